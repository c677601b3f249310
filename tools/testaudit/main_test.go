package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	passed  = `{"Action":"pass","Package":"p","Test":"TestA"}` + "\n"
	failed  = `{"Action":"fail","Package":"p","Test":"TestA"}` + "\n"
	skipped = `{"Action":"skip","Package":"p","Test":"TestB/on_a_cluster"}` + "\n"
	empty   = `{"Action":"skip","Package":"q"}` + "\n"
)

func TestAuditFindsRunsThatProveNothing(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		record string
		want   []string
	}{
		"all ran":               {record: passed},
		"package without tests": {record: passed + empty},
		"failure":               {record: failed, want: []string{"p TestA failed"}},
		"skip":                  {record: passed + skipped, want: []string{"p TestB/on_a_cluster was skipped"}},
		"nothing ran":           {record: empty, want: []string{"no test ran"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := audit(write(t, tt.record))
			if err != nil {
				t.Fatal(err)
			}
			if len(got) != len(tt.want) {
				t.Fatalf("got %q, want %q", got, tt.want)
			}
			for i, want := range tt.want {
				if !strings.Contains(got[i], want) {
					t.Errorf("got %q, want it to contain %q", got[i], want)
				}
			}
		})
	}
}

func TestOnlyMacOSMaySkipForLackOfLoopbackAddresses(t *testing.T) {
	t.Parallel()
	var v verdict
	if !v.excusesSkip(loopbackSkip, "darwin") {
		t.Error("macOS may not skip")
	}
	if v.excusesSkip(loopbackSkip, "linux") || v.excusesSkip("no server", "darwin") {
		t.Error("another skip is excused")
	}
}

func TestFailureIsShownWithItsReasonAndWithoutServerLogs(t *testing.T) {
	t.Parallel()
	record := says("TestA", "=== RUN   TestA") +
		strings.Repeat(says("TestA", "    a_test.go:5: a step"), 100) +
		says("TestA", "    a_test.go:7: ") +
		says("TestB", "    b_test.go:3: of another test") +
		says("TestA", "        \tError:      \taddress already in use") +
		strings.Repeat(says("TestA", "        \tgoroutine 1"), 100) +
		says("TestA", "    server.go:63: output of the Redis at 127.0.0.1:1:") +
		strings.Repeat(says("TestA", "        1:M Ready to accept connections"), 100) +
		says("TestA", "    client.go:9: "+strings.Repeat("x", 1000)) +
		says("TestA", "--- FAIL: TestA (1.00s)") + failed
	got, err := audit(write(t, record))
	if err != nil {
		t.Fatal(err)
	}
	want := "p TestA failed" + strings.Repeat("\n    a_test.go:5: a step", 5) +
		"\n    a_test.go:7:\n    Error: address already in use" + strings.Repeat("\n    goroutine 1", 8) +
		"\n    client.go:9: " + strings.Repeat("x", 147)
	if !slices.Equal(got, []string{want}) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestTestsThatDidNotEndAreNamed(t *testing.T) {
	t.Parallel()
	record := says("TestA", "=== RUN   TestA") + passed +
		says("TestB", "=== PAUSE TestB") + says("TestC", "=== PAUSE TestC") + says("TestC", "=== CONT  TestC") +
		`{"Action":"fail","Package":"p"}`
	got, err := audit(write(t, record))
	if want := "package p failed\n    did not end: TestC"; err != nil || !slices.Equal(got, []string{want}) {
		t.Fatalf("got %q and %v, want %q", got, err, want)
	}
}

func TestParentsThatWaitDoNotHideAHungTest(t *testing.T) {
	t.Parallel()
	parent := says("TestA", "=== RUN   TestA") + says("TestA/x", "=== PAUSE TestA/x")
	for hung, record := range map[string]string{
		"TestA":   parent,
		"TestB/y": parent + says("TestB", "=== RUN   TestB") + says("TestB/y", "=== RUN   TestB/y"),
	} {
		got, err := audit(write(t, passed+record+`{"Action":"fail","Package":"p"}`))
		if want := "package p failed\n    did not end: " + hung; err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
}

func TestAuditRefusesWhatItCannotJudge(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "absent")
	tests := map[string]struct{ record, want string }{
		"no record":        {record: missing, want: "open the record"},
		"record is folder": {record: t.TempDir(), want: "read test events"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := audit(tt.record); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("got %v, want an error that contains %q", err, tt.want)
			}
		})
	}
}

// says is the event of a line that a test has written.
func says(test, line string) string {
	return fmt.Sprintf(`{"Action":"output","Package":"p","Test":%q,"Output":%q}`+"\n", test, line+"\n")
}

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
