package main

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// header begins a test file. nth counts the runs of a test in a file, because they are spread over
// several processes.
const header = `package p

import (
	"os"
	"testing"
	"time"
)

func nth(t *testing.T) int {
	marks, _ := os.ReadFile(t.Name())
	os.WriteFile(t.Name(), append(marks, '.'), 0o600)
	return len(marks) + 1
}

func hang() { time.Sleep(time.Hour) }
`

func write(t *testing.T, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// module returns the options for a new module whose only package has these tests.
func module(t *testing.T, tests string) options {
	t.Helper()
	root := t.TempDir()
	write(t, root, "go.mod", "module m\n\ngo 1.26\n")
	write(t, root, "p/p_test.go", header+tests)
	return options{root: root, folders: []string{"./p/"}, hang: time.Minute, jobs: 2}
}

func requireReport(t *testing.T, o options, want error, parts ...string) {
	t.Helper()
	var out strings.Builder
	if err := repeat(t.Context(), o, &out); !errors.Is(err, want) {
		t.Fatalf("got %v, want %v\n%s", err, want, &out)
	}
	requireParts(t, out.String(), parts...)
}

func requireParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
}

func requireLogs(t *testing.T, o options, test string, want int, part string) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(o.root, logFolder, "*-"+test+".log"))
	if err != nil || len(logs) != want {
		t.Fatalf("%s has the logs %q, want %d; error %v", test, logs, want, err)
	}
	for _, log := range logs {
		text, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}
		requireParts(t, string(text), part)
	}
}

func TestEachKindOfFailureIsReportedWithItsRateAndOutput(t *testing.T) {
	t.Parallel()
	o := module(t, `
func TestSound(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Skip() }) }
func TestFlaky(t *testing.T) { t.Parallel(); if nth(t)%20 == 0 { t.Error("bad luck") } }
func TestCrash(t *testing.T) { if nth(t) == 7 { go panic("boom"); hang() } }
func TestExit(t *testing.T) { if nth(t) == 7 { os.Exit(0) } }
func TestBroken(t *testing.T) { t.Fail() }
func TestLong(t *testing.T) { if testing.Short() { t.Skip() }; t.Fail() }
func Example() {
	// Output:
}
func BenchmarkOther(b *testing.B) { b.Fail() }
`)
	o.count = 100
	requireReport(t, o, errFailures,
		"FAIL p TestFlaky: 5 of 100 runs (5 %)", "FAIL p TestCrash: 1 of 100 runs", "FAIL p TestExit: 1 of 100 runs",
		"FAIL p TestBroken: 10 of 10 runs", "510 runs of 6 tests, 17 failed; 1 tests skip")
	requireLogs(t, o, "TestFlaky", 5, "bad luck")
	requireLogs(t, o, "TestCrash", 1, "panic: boom")
}

func TestHangIsAFailure(t *testing.T) {
	t.Parallel()
	o := module(t, `func TestHang(t *testing.T) { if nth(t) == 2 { hang() } }`)
	o.count, o.hang = 2, 2*time.Second
	requireReport(t, o, errFailures, "FAIL p TestHang: 1 of 2 runs")
	requireLogs(t, o, "TestHang", 1, "p.hang(")
}

func TestFailureAfterTheLastRunCounts(t *testing.T) {
	t.Parallel()
	o := module(t, `
var leaked bool
func TestMain(m *testing.M) { m.Run(); if leaked { os.Exit(1) } }
func TestLeak(t *testing.T) { leaked = true }
`)
	o.count = 1
	requireReport(t, o, errFailures, "FAIL p TestLeak: 1 of 1 runs")
}

func TestTestsThatTestMainLeavesOutCountAsSkipped(t *testing.T) {
	t.Parallel()
	o := module(t, `
func TestMain(m *testing.M) { if os.Args[len(os.Args)-1] == "-test.list=." { m.Run() } }
func TestLong(t *testing.T) { t.Fail() }
`)
	o.count = 3
	requireReport(t, o, nil, "0 runs of 0 tests, 0 failed; 1 tests skip")
}

func TestBrokenBuildFailsAndOtherPackagesStillRun(t *testing.T) {
	t.Parallel()
	o := module(t, `func TestSound(t *testing.T) {}`)
	write(t, o.root, "q/q_test.go", "package q\n\nvar _ = missing\n")
	o.count, o.folders = 3, []string{"p", "q"}
	requireReport(t, o, errFailures, "undefined: missing", "3 runs of 1 tests, 1 failed")
}

// The time can end in the build or in the test.
func TestEndOfTheTimeIsNoFailure(t *testing.T) {
	t.Parallel()
	for _, limit := range []time.Duration{time.Millisecond, 3 * time.Second} {
		o := module(t, `func TestSlow(t *testing.T) { hang() }`)
		o.time = limit
		requireReport(t, o, nil, "no time was left", "0 runs of 0 tests, 0 failed")
	}
}

func TestTestWithTheLeastTimeSoFarIsNext(t *testing.T) {
	t.Parallel()
	slow, fresh := &test{runs: 1, spent: time.Minute}, new(test)
	fast, faster := &test{runs: 900, spent: time.Second}, &test{runs: 1, spent: time.Millisecond}
	q := queue{tests: []*test{slow, fresh, fast, faster}, unbuilt: []*suite{{}}}
	for i, want := range []*test{faster, fresh, nil, fast, slow} {
		q.nextJob()
		if want == nil && len(q.unbuilt) > 0 || want != nil && !want.running {
			t.Fatalf("job %d is not for %+v", i, want)
		}
	}
}

func TestOnlyAddedAndEditedTestsRunSinceACommit(t *testing.T) {
	t.Parallel()
	const kept = `
func TestSame(t *testing.T) { t.Fail() }
func TestUser(t *testing.T) { _ = limit }
`
	const moved = "func TestMoved(t *testing.T) { t.Fail() }\n"
	o := module(t, kept+moved+"const limit = 1\nfunc TestEdited(t *testing.T) {}\nfunc TestGone(t *testing.T) {}")
	write(t, o.root, "gone/gone_test.go", header+kept)
	write(t, o.root, "same/same_test.go", header+kept)
	for _, command := range []string{"init", "add .", "-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -m a", "rm -r gone"} {
		if _, err := git(o.root, strings.Fields(command)...); err != nil {
			t.Fatal(err)
		}
	}
	o.count, o.since, o.folders = 2, "HEAD", []string{"p", "same"}
	requireReport(t, o, nil, "0 runs of 0 tests")

	write(t, o.root, "p/p_test.go", header+kept+"const limit = 2\nfunc TestEdited(t *testing.T) { t.Log() }")
	write(t, o.root, "p/q_test.go", "package p\nimport \"testing\"\n"+moved+"func TestNew(t *testing.T) {}")
	got, err := changedTests(o.root, "HEAD")
	if want := map[string][]string{"p": {"TestUser", "TestEdited", "TestNew"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v and %v, want %v", got, err, want)
	}
	requireReport(t, o, nil, "6 runs of 3 tests, 0 failed")

	if _, err := changedTests(o.root, "no-commit"); err == nil {
		t.Error("an unknown commit is accepted")
	}
}
