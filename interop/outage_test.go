package interop

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/launch/javaagent"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// outageLease is the watchdog's timeout in the Java programs in testdata.
const outageLease = 4 * time.Second

// manualsFinally finds the body of a finally block in the manual.
var manualsFinally = regexp.MustCompile(`(?s)\n\} finally \{\n(.*?\n)\}`)

// startOutage starts a Java program in testdata with the first finally block that follows the
// heading in the manual.
func startOutage(t *testing.T, file, heading, url string) (io.Writer, *bufio.Scanner) {
	t.Helper()
	manual, err := os.ReadFile("../docs/fencing.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(manual), heading+"\n")
	release := manualsFinally.FindStringSubmatch(section)
	require.NotNil(t, release)
	template, err := os.ReadFile(filepath.Join("testdata", file))
	require.NoError(t, err)
	source := filepath.Join(t.TempDir(), file)
	program := strings.Replace(string(template), "// The test puts the manual's code here.", release[1], 1)
	require.NoError(t, os.WriteFile(source, []byte(program), 0o600))

	classpath, err := javaagent.Classpath(t.Context())
	require.NoError(t, err)
	java := "java"
	if home := os.Getenv("JAVA_HOME"); home != "" {
		java = filepath.Join(home, "bin", java)
	}
	cmd := exec.CommandContext(t.Context(), java, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classpath, source,
		url, strconv.FormatInt(outageLease.Milliseconds(), 10))
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	return input, bufio.NewScanner(output)
}

// In an outage, isHeldByCurrentThread() throws, so an unlock() behind it is never called. Only
// unlock() stops Redisson's watchdog, which it does even if it can't reach Redis.
func TestJavaKeepsItsLockAfterAnOutageUnlessItCallsUnlock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	relay := redistest.NewRelay(t, server)
	input, output := startOutage(t, "Outage.java", "## Java", relay.URL())
	says := func(want string) {
		t.Helper()
		require.True(t, output.Scan(), "the JVM has ended")
		require.Equal(t, want, output.Text())
	}
	expire := func(name string, ttl time.Duration) {
		t.Helper()
		require.EqualValues(t, 1, server.Do(t, "PEXPIRE", name, strconv.FormatInt(ttl.Milliseconds(), 10)).Int(), name)
	}
	says("locked")

	relay.Down()
	// On a busy machine, the outage may take longer than a lease.
	expire("asked", time.Hour)
	expire("unlocked", time.Hour)
	_, err := fmt.Fprintln(input)
	require.NoError(t, err)
	says("threw")
	says("returned")
	relay.Up(t)

	renewed := func() bool { return server.TTL(t, "asked") <= outageLease }
	require.Eventually(t, renewed, patience, lookEvery, "the watchdog has not come back")
	expire("asked", time.Hour)
	expire("unlocked", outageLease)
	client, err := redlatch.Open(t.Context(), config.Config{Servers: config.Single(server.URL())})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close()) }()
	_, err = rlock.New(client, "unlocked").Lock(bounded(t))
	require.NoError(t, err, "the manual's finally block has left the watchdog running")
	require.Eventually(t, renewed, patience, lookEvery, "the watchdog has stopped without unlock()")
	_, err = rlock.New(client, "asked").TryLock(bounded(t))
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
}
