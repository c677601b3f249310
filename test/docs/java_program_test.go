package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
)

func TestMigrationFromJavaBeginsWithAProgramThatTakesTheLock(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	code := readDocument(t, portPages[0]).blocks("go")[0].code
	require.Equal(t, code, readDocument(t, portPages[1]).blocks("go")[0].code)
	dir := t.TempDir()
	source, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "program.exe")
	require.NoError(t, os.WriteFile(source, []byte(code), 0o600))
	yaml := "singleServerConfig:\n  address: " + server.URL() + "\nmisspeltSetting: 1\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "redisson.yaml"), []byte(yaml), 0o600))
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, source).CombinedOutput()
	require.NoError(t, err, "%s", out)

	hold := fixture.Take(t, rlock.New(client, "order:1001"))
	run := exec.CommandContext(t.Context(), program)
	run.Dir = dir
	running := fixture.Go(t, func() (err error) {
		out, err = run.CombinedOutput()
		return err
	})
	fixture.AwaitWaiter(t, server, "order:1001")
	fixture.Release(t, hold)
	require.NoError(t, running.Ends())
	require.Regexp(t, "(?s)misspeltSetting.*shipping order 1001", string(out))
}
