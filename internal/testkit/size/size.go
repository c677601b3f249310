// Package size says how much a run of the tests takes on.
package size

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"
)

// Of chooses between the amount of make test and that of make test-long. Both must show the same
// thing: the long one only repeats it more often, or for longer.
func Of[T any](usual, long T) T {
	if os.Getenv("REDLATCH_LONG") != "" {
		return long
	}
	return usual
}

// Sampled returns few where the make targets run the race detector, which makes a load four or five
// times slower, and learns little from its repetitions. Otherwise it returns all. make test runs
// the library's tests in full, so a test that calls Sampled must not skip under -short.
func Sampled[T any](all, few T) T {
	if os.Getenv("REDLATCH_SAMPLE") != "" {
		return few
	}
	return all
}

// Sample is like Sampled, and keeps every fourth case, in the order of their names.
func Sample[V any](cases map[string]V) map[string]V {
	few := make(map[string]V)
	for names := range slices.Chunk(slices.Sorted(maps.Keys(cases)), 4) {
		few[names[0]] = cases[names[0]]
	}
	return Sampled(cases, few)
}

// SampleOf is like Sample for a list. It keeps the first case, and every fourth after that.
func SampleOf[V any](cases []V) []V {
	var few []V
	for chunk := range slices.Chunk(cases, 4) {
		few = append(few, chunk[0])
	}
	return Sampled(cases, few)
}

// DefaultParallel lets n tests run at a time, unless the command line has -parallel. TestMain must
// call it before it runs the tests.
func DefaultParallel(n int) {
	const name = "test.parallel"
	if !flag.Parsed() {
		flag.Parse()
	}
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if given {
		return
	}
	if err := flag.Set(name, strconv.Itoa(n)); err != nil {
		panic(err)
	}
}

// NotShort skips the test under -short. Whatever starts a real server, a JVM or a build calls it
// first, so that no list of the quick tests has to be kept.
func NotShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short starts no real server, JVM or build")
	}
}
