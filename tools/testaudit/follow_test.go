package main

import (
	"strings"
	"testing"
)

func TestFollow_ShowsProgressAndEndsWithTheCount(t *testing.T) {
	t.Parallel()
	const (
		packagePassed = `{"Action":"pass","Package":"p","Elapsed":2}` + "\n"
		packageFailed = `{"Action":"fail","Package":"p"}` + "\n"
		compilerSays  = `{"Action":"build-output","Output":"undefined: x\n"}` + "\n"
	)
	for name, tt := range map[string]struct{ run, shows, count string }{
		"success":        {"step\n" + passed + packagePassed, "step\nok    p: 1 in 2.0 s", "1 passed, 0 failed"},
		"large package":  {strings.Repeat(passed, 201), "p: 200 tests so far", "201 passed, 0 failed"},
		"failure":        {passed + failed + packageFailed, "p TestA failed", "1 passed, 1 failed"},
		"broken build":   {passed + compilerSays + packageFailed, "undefined: x", "1 passed, 1 failed"},
		"TestMain fails": {passed + says("", "no JVM") + packageFailed, "no JVM", "1 passed, 1 failed"},
		"skip by -short": {passed + says("TestB/on_a_cluster", shortSkip) + skipped, "", "1 passed, 0 failed"},
		"other skip":     {passed + skipped, "was skipped", "1 passed, 1 failed"},
		"nothing ran":    {empty, "no test ran", "0 passed, 1 failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			ok := follow(strings.NewReader(tt.run), &out)
			if got := out.String(); !strings.Contains(got, tt.shows) || !strings.HasSuffix(got, tt.count+"\n") {
				t.Errorf("got %q, want %q in it and %q at its end", got, tt.shows, tt.count)
			}
			if want := strings.HasSuffix(tt.count, " 0 failed"); ok != want {
				t.Errorf("follow returned %t, want %t", ok, want)
			}
		})
	}
}
