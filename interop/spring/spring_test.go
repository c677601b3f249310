//go:build spring

// Package spring compares what the files of a service mean to Redlatch and to the real Spring Boot
// with Redisson's starter. Neither side connects to a server.
package spring

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/springtest"
)

// release is one of Spring Boot, with a starter of its time.
type release struct {
	boot, starter string
	keys, tlsKey  string
	prefixMapper  bool // Redisson has that class
	// The starter gives the sentinels no log-in, and uses TLS only for a single server.
	plainNodes bool
}

var releases = []release{
	{boot: "2.7.18", starter: "3.17.7", keys: "spring.redis.", tlsKey: "ssl", plainNodes: true},
	{boot: "3.0.13", starter: "3.21.3", keys: "spring.data.redis.", tlsKey: "ssl", plainNodes: true},
	{boot: "3.5.16", starter: "3.52.0", keys: "spring.data.redis.", tlsKey: "ssl.enabled"},
	{boot: "4.1.3", starter: "4.9.0", keys: "spring.data.redis.", tlsKey: "ssl.enabled", prefixMapper: true},
}

type service struct {
	springtest.Service
	unpacked bool // the files are in the working folder, not on the class path
	written  bool // it is from services.txt
}

var generated = flag.Uint64("services", 200, "how many services are generated for each release")

// Both sides read all services. REDLATCH_SEED gives other generated ones.
func TestSpringBootMeansTheSameLockOrTheFilesAreRefused(t *testing.T) {
	seed, _ := strconv.ParseUint(os.Getenv("REDLATCH_SEED"), 10, 64)
	for _, r := range releases {
		t.Run(r.boot, func(t *testing.T) {
			var services []service
			for _, s := range springtest.Services() {
				if s.Boot2 == (r.keys == "spring.redis.") && (r.tlsKey != "ssl" || !strings.Contains(show(s), "ssl.enabled")) {
					services = append(services, service{Service: s, written: true})
				}
			}
			for i := range *generated {
				services = append(services, generate(r, seed, i))
			}
			compare(t, r, services)
		})
	}
}

// counts says how Go's results compare with Spring's.
type counts struct{ same, safer, urlAlone, refused, different int }

func (c counts) String() string {
	return fmt.Sprintf("%d same (%d with TLS or a sentinels' log-in that the starter drops), "+
		"%d with a URL alone that the starter ignores, %d refused, %d different",
		c.same+c.safer, c.safer, c.urlAlone, c.refused, c.different)
}

func isUnchosen(err error) bool {
	return err != nil && strings.Contains(err.Error(), "is not active, and may specify different servers")
}

// maxUnchosen is the percentage of services that may be refused for their profiles at first. Of
// the generated services, 6 to 10 % have no settings for any active profile.
const maxUnchosen = 15

var emptyFile = regexp.MustCompile(`create the empty file "([^"]+)"`)

// followAdvice does what an error about an inactive profile says. Neither step changes anything
// for Java, so Spring's answer still holds.
func followAdvice(s *service, err error) {
	if m := emptyFile.FindStringSubmatch(err.Error()); m != nil {
		s.Files = maps.Clone(s.Files)
		s.Files[m[1]] = ""
	} else if strings.Contains(err.Error(), `"default" if it has none`) {
		s.Profiles = []string{"default"}
	}
}

func compare(t *testing.T, r release, services []service) {
	var named, unnamed counts
	var noStart, unchosen int
	for i, inJava := range askSpring(t, r, services) {
		s := services[i]
		if inJava.Fails != "" {
			// Those of services.txt use what only the newest Redisson has.
			noStart++
			if s.Refused == "" && (!s.written || s.Boot2 || r.prefixMapper) {
				t.Errorf("Spring does not start: %s\n%s", inJava.Fails, show(s.Service))
			}
			continue
		}
		folder := s.Write(t)
		_ = unnamed.add(t, r, s, folder, inJava.Meaning) // where releases differ, it has to refuse
		s.SpringBoot = r.boot
		if _, _, err := s.InGo(folder); isUnchosen(err) {
			unchosen++
			followAdvice(&s, err)
			folder = s.Write(t)
		}
		err := named.add(t, r, s, folder, inJava.Meaning)
		if isUnchosen(err) {
			t.Errorf("the advice does not end the refusal: %v\n%s", err, show(s.Service))
		}
		if err != nil && s.Refused == "" && (!s.written || s.Boot2 || r.prefixMapper) {
			t.Errorf("an ordinary service is refused: %v\n%s", err, show(s.Service))
		}
	}
	t.Logf("starter %s, %d services; Spring does not start with %d; %d need the advice on profiles\nwithout options: %v\nwith SpringBoot: %v",
		r.starter, len(services), noStart, unchosen, unnamed, named)
	require.LessOrEqual(t, unchosen, 2+len(services)*maxUnchosen/100, "too many services are refused for their profiles")
}

// add counts one service, and returns the error if Go refuses it.
func (c *counts) add(t *testing.T, r release, s service, folder string, inJava springtest.Meaning) error {
	t.Helper()
	inGo, _, err := s.InGo(folder)
	// Go follows these keys on every release, since an old Spring Boot may have a new starter. They
	// can't lead to another lock.
	plain := inGo
	if r.plainNodes && inGo.Mode != "single" {
		plain.TLS, plain.SentinelUsername, plain.SentinelPassword = false, "", ""
	}
	switch {
	case err != nil:
		c.refused++
	case inGo.String() == inJava.String():
		c.same++
	case plain.String() == inJava.String():
		c.safer++
	case s.SpringBoot == "" && strings.HasPrefix(r.boot, "3.0.") && strings.HasPrefix(inJava.String(), "single localhost:") &&
		strings.Contains(show(s.Service), "redis://"):
		c.urlAlone++ // unless the release is named, Go follows a URL without a host, as later releases do
	default:
		c.different++
		t.Errorf("with SpringBoot %q\nGo:     %s\nSpring: %s\n%s", s.SpringBoot, inGo, inJava, show(s.Service))
	}
	return err
}

var mavenValue = regexp.MustCompile(`@[\w.]+@`)

// built returns the service as Maven leaves it. Go reads the sources.
func built(s springtest.Service) springtest.Service {
	s.Files = maps.Clone(s.Files)
	for name, content := range s.Files {
		s.Files[name] = mavenValue.ReplaceAllString(content, "built")
	}
	return s
}

func show(s springtest.Service) string {
	text := fmt.Appendf(nil, "=== %s\nprofiles: %q\nenv: %q\n", s.Name, s.Profiles, s.Env)
	for name, content := range s.Files {
		text = fmt.Appendf(text, ">>> %s\n%s", name, content)
	}
	return string(text)
}

type answer struct {
	springtest.Meaning
	Fails string
}

// askSpring builds the oracle, and has one JVM start all services.
func askSpring(t *testing.T, r release, services []service) []answer {
	t.Helper()
	work := t.TempDir()
	var questions []map[string]any
	for i, s := range services {
		env, args := map[string]string{}, []string{}
		for _, entry := range s.Env {
			name, value, _ := strings.Cut(entry, "=")
			env[name] = value
		}
		if len(s.Profiles) > 0 && !slices.Equal(s.Profiles, []string{"default"}) { // which means none
			args = append(args, "--spring.profiles.active="+strings.Join(s.Profiles, ","))
		}
		folder := "service-" + strconv.Itoa(i)
		require.NoError(t, os.Rename(built(s.Service).Write(t), filepath.Join(work, folder)))
		questions = append(questions, map[string]any{
			"folder": folder, "unpacked": s.unpacked, "env": env, "system": s.System, "args": args,
		})
	}
	run := func(program string, args ...string) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir, cmd.Env = work, append(os.Environ(), "JAVA_TOOL_OPTIONS=-XX:+UseSerialGC -XX:TieredStopAtLevel=1")
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(work, name))
		require.NoError(t, err)
		return content
	}
	asked, err := json.Marshal(questions)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(work, "questions.json"), asked, 0o600))
	require.NoError(t, os.CopyFS(work, os.DirFS("oracle")))
	run("mvn", "-q", "-B", "-Dboot="+r.boot, "-Dstarter="+r.starter, "compile")
	classpath := filepath.Join("target", "classes") + string(os.PathListSeparator) + string(read("target/classpath.txt"))
	run("java", "-cp", classpath, "Oracle", "questions.json", "answers.json")
	var answers []answer
	require.NoError(t, json.Unmarshal(read("answers.json"), &answers))
	require.Len(t, answers, len(services))
	return answers
}
