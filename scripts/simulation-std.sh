#!/usr/bin/env bash
# Prepares the Go runtime of the simulation, and then runs a command that builds with it.
# .build/std/overlay.json is for the flag -overlay of go build and go test.
#
#   scripts/simulation-std.sh COMMAND…
#
# The order of goroutines depends on random numbers, on preemption, on addresses and on a counter of
# the Go runtime. This writes copies of some of its files in which the numbers follow the seed, and
# the others play no part. It stops if a release of Go has other lines there.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

root=$(go env GOROOT)
copies=$PWD/.build/std
mkdir -p "$copies"

# Go refuses an overlay for files in the module cache, where it keeps the toolchains that it
# downloads. So the command uses such a toolchain through a link.
if [[ $root == "$(go env GOMODCACHE)"/* ]]; then
  ln -sfn "$root" "$copies/toolchain"
  root=$copies/toolchain
  export GOROOT=$root GOTOOLCHAIN=local PATH=$root/bin:$PATH
fi
sources=$root/src

# change FILE FROM TO: replaces a text that must be in the file once.
change() {
  if [ "$(grep -cF -- "$2" "$copies/$1")" != 1 ]; then
    echo "simulation-std: $sources/$1 has not one line with: $2" >&2
    exit 1
  fi
  FROM=$2 TO=$3 perl -0pi -e 's/\Q$ENV{FROM}\E/$ENV{TO}/' "$copies/$1"
}

files=(runtime/{rand,select,time,proc,stack}.go math/rand/rand.go math/rand/v2/rand.go context/context.go)
for file in "${files[@]}"; do
  mkdir -p "$copies/${file%/*}"
  install -m 644 "$sources/$file" "$copies/$file" # the module cache is read-only
done

# The maps of goroutines in a bubble are in an order that depends on the time there. So it does not
# matter how many maps a process has made before. The first goroutine is the simulation itself.
change runtime/rand.go 'func rand() uint64 {' 'func rand() uint64 {
	if gp := getg(); simulation.seed != 0 && gp.bubble != nil && gp != gp.bubble.main {
		return scatter(simulation.seed + uint64(gp.bubble.now))
	}'
cat >>"$copies/runtime/rand.go" <<'GO'

//go:linkname simulation
var simulation struct{ seed, drawn uint64 }

//go:nosplit
func scatter(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// simulatedRand is for what a program draws by itself.
//
//go:linkname simulatedRand
func simulatedRand() uint64 {
	if gp := getg(); simulation.seed == 0 || gp.bubble == nil || gp == gp.bubble.main {
		return rand()
	}
	simulation.drawn++
	return scatter((simulation.seed<<32 + simulation.drawn) * 0x9e3779b97f4a7c15)
}
GO
# The order of a map with more than eight entries also depends on the key of the hash function,
# which each process draws at its start.
change runtime/rand.go 'globalRand.state.Init(*seed)' 'globalRand.state.Init([32]byte{})'
change runtime/select.go 'cheaprandn(uint32(norder + 1))' 'uint32(simulatedRand() % uint64(norder+1))'
change runtime/time.go 't.rand = cheaprand()' 't.rand = uint32(simulatedRand())'
change math/rand/rand.go '//go:linkname runtime_rand runtime.rand' '//go:linkname runtime_rand runtime.simulatedRand'
change math/rand/v2/rand.go '//go:linkname runtime_rand runtime.rand' '//go:linkname runtime_rand runtime.simulatedRand'
change runtime/proc.go 'pp.schedtick%61 == 0 && !sched.runq.empty()' 'simulation.seed == 0 && pp.schedtick%61 == 0 && !sched.runq.empty()'
change runtime/proc.go 'const forcePreemptNS = 10 * 1000 * 1000 ' 'const forcePreemptNS = 3600 * 1000 * 1000 * 1000 '

# A context keeps its children in a map with pointers as keys. With more than eight children, as in
# a peak, their addresses would decide which is cancelled first. Here the oldest is first.
change context/context.go '"sync/atomic"' '"sync/atomic"; "maps"; "slices"'
change context/context.go 'children map[canceler]struct{}' 'added int; children map[canceler]int'
change context/context.go 'make(map[canceler]struct{})' 'make(map[canceler]int)'
change context/context.go 'p.children[child] = struct{}{}' 'p.added++; p.children[child] = p.added'
change context/context.go 'for child := range c.children {' 'byAge := func(a, b canceler) int { return c.children[a] - c.children[b] }
	for _, child := range slices.SortedFunc(maps.Keys(c.children), byAge) {'
gofmt -w "$copies/context/context.go" # make lint also looks into .build

# Most goroutines of a schedule live for a short time. With 2 KB at the start, their stacks would
# grow again and again: that was a fifth of all work.
change runtime/stack.go 'var startingStackSize uint32 = fixedStack' 'var startingStackSize uint32 = 16 << 10'
change runtime/stack.go 'if debug.adaptivestackstart == 0 {' 'if true {'

{
  printf '{"Replace":{'
  separator=
  for file in "${files[@]}"; do
    printf '%s"%s":"%s"' "$separator" "$sources/$file" "$copies/$file"
    separator=,
  done
  printf '}}\n'
} >"$copies/overlay.json"

exec "$@"
