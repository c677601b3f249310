#!/usr/bin/env bash
# Makes the commit and the tags of a release. It pushes nothing.
#
#   scripts/release.sh VERSION
#
# All work is done in a clone, so a step that fails or is interrupted changes nothing here. One
# commit gets all tags: the nested modules can require the core's version before it exists, because
# their replace lines keep Go from looking for it.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly version=${1:-} clone=$PWD/.build/release

# These match the line of each README that names the latest version, or says that there is none.
readonly english='^(No version has been tagged yet|The latest tagged version is).*'
readonly chinese='^(目前还没有版本标签|最新的版本标签是).*'

refuse() {
  echo "release: $*" >&2
  exit 1
}

tags=("$version")
for file in $(git ls-files 'observe/*/go.mod' 'adapters/*/go.mod'); do
  tags+=("${file%go.mod}$version")
done

check_version() {
  local number='(0|[1-9][0-9]*)' tag newest
  [[ $version =~ ^v$number\.$number\.$number(-(alpha|beta|rc)\.$number)?$ ]] ||
    refuse "'$version' is not a version: use make release VERSION=v0.1.0, or VERSION=v0.1.0-rc.1"
  [[ $version == v[01].* ]] || refuse "$version needs module paths that end in /${version%%.*}"
  for tag in "${tags[@]}"; do
    [ -z "$(git tag --list "$tag")" ] || refuse "the tag $tag already exists"
  done
  # With a tilde, sort puts v0.1.0-rc.1 before v0.1.0.
  newest=$({ git tag --merged HEAD --list 'v[01].*.*' && echo "$version"; } | sed 's/-/~/' | sort -V | sed -n '$s/~/-/; $p')
  [ "$newest" = "$version" ] || refuse "$version is older than $newest, which is released"
}

check_tree() {
  local changes
  changes=$(git status --porcelain --untracked-files=normal)
  [ -z "$changes" ] || refuse "commit or remove your changes first:"$'\n'"$changes"
}

check_changelog() {
  [ "$(grep -m 1 '^## ' CHANGELOG.md)" = "## $version" ] ||
    refuse "the first section of CHANGELOG.md must have the heading '## $version'"
  awk '/^## / { n++ } n == 1 && NF && !/^#/ { found = 1 } END { exit !found }' CHANGELOG.md ||
    refuse "the section $version of CHANGELOG.md is empty"
}

check_readme() {
  local file=$1 line=$2
  [ "$(grep -cE "$line" "$file")" = 1 ] || refuse "$file must have one line that matches '$line'"
}

# rewrite applies a sed expression to a file. sed -i would differ between GNU and BSD.
rewrite() {
  local file=$1 expression=$2
  git show "HEAD:$file" | sed -E "$expression" >"$file"
}

# prepare leaves the files of the release in the clone's HEAD.
prepare() (
  git clone --quiet --shared . "$clone"
  cd "$clone"
  scripts/pins.sh "$version"
  rm -f "test/upgrade/testdata/$version.jsonl" # a record from before must not pass for this one
  make --no-print-directory api-record upgrade VERSION="$version"
  [ -s "test/upgrade/testdata/$version.jsonl" ] || refuse "make upgrade has not recorded $version"
  rewrite CHANGELOG.md "s/^## $version\$/& - $(date -u +%F)/"
  rewrite README.md "s/$english/The latest tagged version is $version./"
  rewrite README.zh-CN.md "s/$chinese/最新的版本标签是 ${version}。/"
  git add --all
  git -c user.name=release -c user.email= commit --quiet --no-verify --no-gpg-sign --message "$version"
)

# finish makes the commit here, where git knows who releases. All tags are made, or none.
finish() {
  local commit tag
  git fetch --quiet --no-tags "$clone" HEAD
  check_tree
  [ "$(git rev-parse HEAD)" = "$start" ] && [ "$(git branch --show-current)" = "$branch" ] ||
    refuse "HEAD has moved meanwhile: run this again"
  commit=$(git commit-tree -p "$start" -m "release: publish $version" \
    -m "Record its API and its data, and make the nested modules require it." 'FETCH_HEAD^{tree}')
  trap '' INT TERM HUP
  for tag in "${tags[@]}"; do echo "create refs/tags/$tag $commit"; done | git update-ref --stdin
  if ! git merge --quiet --ff-only "$commit"; then
    git tag --delete "${tags[@]}" >/dev/null
    refuse "$branch could not be moved, so the tags are removed again"
  fi
}

check_version
check_tree
check_changelog
check_readme README.md "$english"
check_readme README.zh-CN.md "$chinese"
start=$(git rev-parse HEAD)
branch=$(git branch --show-current)
[ -n "$branch" ] || refuse "HEAD is on no branch: switch to main"
[ "$(git rev-parse --is-shallow-repository)" = false ] || refuse "make upgrade needs the history: run git fetch --unshallow"
git var GIT_COMMITTER_IDENT >/dev/null

mkdir -p .build
mkdir "$clone" || refuse "if no other release is under way, remove $clone"
trap 'rm -rf "$clone"' EXIT
prepare
finish

cat <<END
release: $version is committed and tagged, and nothing is pushed. To publish it:

  git push --atomic origin $branch ${tags[*]}
  GORELEASER_CURRENT_TAG=$version goreleaser release --clean
END
