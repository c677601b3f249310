//go:build unix

package connect

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestReloadTakesOnlyFilesThatAreWhole(t *testing.T) {
	t.Parallel()
	first := config.Config{Password: "first", TLS: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}}
	c := Flags{passwordFile: filepath.Join(t.TempDir(), "password"), ca: filepath.Join(t.TempDir(), "ca.pem")}
	require.NoError(t, os.WriteFile(c.passwordFile, nil, 0o600))
	require.NoError(t, os.WriteFile(c.ca, []byte("-----BEGIN"), 0o600))
	require.Equal(t, "first", c.Reload(first).Password)
	require.Same(t, first.TLS.RootCAs, c.Reload(first).TLS.RootCAs)

	whole := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: redistest.ClientCertificate(t).Certificate[0]})
	require.NoError(t, os.WriteFile(c.ca, whole, 0o600))
	require.False(t, first.TLS.RootCAs.Equal(c.Reload(first).TLS.RootCAs))

	c.passwordFile = filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(c.passwordFile, 0o600))
	require.Equal(t, "first", c.Reload(first).Password)
}
