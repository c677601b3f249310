#!/usr/bin/env bash
# Runs the commands of the tool on a server with some locks, and shows what they print and draw.
#
#   scripts/tool-views.sh           check the views; the examples go to .build/tool-views.md
#   scripts/tool-views.sh --write   also put those into docs/tool.md
#
# It needs redis-server and tmux.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly page=docs/tool.md views=.build/tool-views.md
readonly dead=8743c9c0-0795-4907-87fd-6c719a6b4586:47 live=d5b64eb1-5e2c-47d1-b70b-08e0b33e3b14:52
port=${REDLATCH_VIEWS_PORT:-7379} # or the next one that is free
dir=$(mktemp -d)
mkdir -p .build
go build -o .build/redlatch ./cmd/redlatch # make lint has linked it already
cp .build/redlatch "$dir"
export PATH="$dir:$PATH" TERM=xterm-256color LC_ALL=C.UTF-8
unset REDLATCH_CONFIG REDLATCH_PASSWORD TMUX

screen() { tmux -L "redlatch-$$" -f /dev/null "$@"; }

started=()
finish() {
  screen kill-server 2>/dev/null || true
  for pid in "${started[@]}"; do kill "$pid" 2>/dev/null || true; done
  wait
  rm -rf "$dir"
}
trap finish EXIT

# until_true CMD… waits until a command succeeds, for up to a minute.
until_true() {
  local try
  for try in $(seq 600); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 0.1
  done
  echo "tool-views: this did not succeed: $*" >&2
  exit 1
}

# shows WORDS… checks that the last view has them.
shows() {
  local words
  for words in "$@"; do
    if ! grep -qF -- "$words" "$dir/view"; then
      printf 'tool-views: a view does not show "%s":\n' "$words" >&2
      cat "$dir/view" >&2
      exit 1
    fi
  done
}

# runs CMD… takes the output of a command as the last view.
runs() { "$@" >"$dir/view" || true; }

# prints CMD… runs a command and adds it with its output to the page.
prints() {
  runs "$@"
  { printf '```console\n$ %s\n' "$*"; cat "$dir/view"; printf '```\n\n'; } >>"$views"
}

# draws takes what the terminal shows as the last view.
draws() { screen capture-pane -p -t view | sed 's/ *$//' | cat -s >"$dir/view"; }

hold() {
  redlatch run "$@" -- sleep 600 </dev/null >/dev/null 2>&1 &
  started+=($!)
}

# The server opens its socket after its port, and ends if the port is taken.
up_or_gone() { [ -S "$dir/socket" ] || ! kill -0 "$server"; }
for port in $(seq "$port" $((port + 50))); do
  redis-server --port "$port" --bind 127.0.0.1 --unixsocket "$dir/socket" --save '' --appendonly yes --dir "$dir" >"$dir/log" &
  server=$!
  until_true up_or_gone
  if [ -S "$dir/socket" ]; then break; fi
done
started+=("$server")
until_true redis-cli -s "$dir/socket" ping
export REDLATCH_REDIS=redis://127.0.0.1:$port

hold --label web-1 order:1001
until_true redlatch inspect order:1001
hold --label web-2 order:1001
hold --label importer --kind write catalogue
hold --label nightly --lease 10m report
hold --label cron-7 --kind fenced invoice
# As of two Java services: a waiter of Redlatch would remove the dead one in a moment.
redis-cli -p "$port" rpush 'redisson_lock_queue:{payment:7}' $dead $live >/dev/null
for waiter in "280 $dead" "580 $live"; do
  redis-cli -p "$port" zadd 'redisson_lock_timeout:{payment:7}' $((($(date +%s) + ${waiter% *}) * 1000)) "${waiter#* }" >/dev/null
done
redis-cli -p "$port" subscribe "redisson_lock__channel:{payment:7}:$live" >/dev/null &
started+=($!)
queued() { redlatch inspect payment:7 | grep -q 'waiter 2' && [ "$(redlatch ls | grep -c -e web-1 -e importer -e nightly -e cron-7)" = 4 ]; }
until_true queued

: >"$views"
prints redlatch ls
shows web-1 importer "2 queued" fenced
prints redlatch inspect order:1001
shows "web-1 at 127.0.0.1" "unless it is renewed"
runs redlatch inspect payment:7
shows "not listening" "redlatch fair drop payment:7 $dead"
runs redlatch fair drop payment:7 $dead
shows "removed $dead"
runs redlatch unlock --force report
shows "freed report"
hold --label cron-8 --kind fenced invoice
waited() { redlatch inspect invoice | grep -q subscriber; }
until_true waited
redlatch watch invoice >"$dir/watched" &
watcher=$!
started+=("$watcher")
watched() { [ "$(redis-cli -p "$port" pubsub numpat)" -gt 0 ] && grep -q 'held ' "$dir/watched"; }
until_true watched
redlatch unlock --force invoice >/dev/null
for words in "released " "message " "acquired " cron-8; do until_true grep -q "$words" "$dir/watched"; done
kill "$watcher"
wait "$watcher" || true
mv "$dir/watched" "$dir/view"
shows "held " cron-7 "released " "message " "acquired " cron-8
runs redlatch doctor
shows "passed to a waiter"

for size in 80x24 200x50; do
  screen new-session -d -s view -x "${size%x*}" -y "${size#*x}" "redlatch top"
  drawn() { screen capture-pane -p -t view | grep -q web-1; }
  until_true drawn
  draws
  shows "order:1001" "PER SEC" "q quit"
  screen send-keys -t view / o r d e r Enter Enter
  examined() { screen capture-pane -p -t view | grep -q 'unless it is renewed'; }
  until_true examined
  draws
  shows "esc back" "web-1 at 127.0.0.1"
  screen send-keys -t view q
  gone() { ! screen has-session -t view; }
  until_true gone
done

if [ "${1:-}" = --write ]; then
  awk -v views="$views" '
    /^<!-- views -->$/ { print; print ""; while ((getline line < views) > 0) print line; skip = 1; next }
    /^<!-- end of the views -->$/ { skip = 0 }
    !skip' "$page" >"$dir/page"
  cp "$dir/page" "$page"
fi
echo "the views are as they should be; see $views"
