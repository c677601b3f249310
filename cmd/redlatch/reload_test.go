//go:build unix

package main

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func writeCertificate(t *testing.T, certFile, keyFile string) {
	t.Helper()
	pair := redistest.ClientCertificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600))
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

func TestRunKeepsItsLockWhenPasswordAndCertificateAreReplaced(t *testing.T) {
	t.Parallel()
	cert, key, password := write(t, "cert.pem", ""), write(t, "key.pem", ""), write(t, "password", "old")
	writeCertificate(t, cert, key)
	o := redistest.Options{Dir: t.TempDir(), TLS: true}
	redistest.WithConfig("tls-ca-cert-file", cert)(&o)
	redistest.WithConfig("tls-auth-clients", "optional")(&o) // the test's own connection has no certificate
	size.NotShort(t)
	server, err := redistest.Launch(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	server.Do(t, "ACL", "SETUSER", "cron", "on", ">old", "allkeys", "allchannels", "allcommands")
	job := launch(t, with(server, []string{
		"--username", "cron", "--password-file", password, "--tls-cert", cert, "--tls-key", key, "--tls-ca", filepath.Join(o.Dir, "ca.pem"),
	}, []string{"--", "sh", "-c", "echo begun; exec sleep 600"})...)
	job.says("begun")

	writeCertificate(t, cert, key)
	require.NoError(t, os.WriteFile(password, []byte("new"), 0o600))
	authority, err := os.ReadFile(cert)
	require.NoError(t, err)
	server.Do(t, "CONFIG", "SET", "tls-ca-cert-file", write(t, "next.pem", string(authority)))
	server.Do(t, "ACL", "SETUSER", "cron", "resetpass", ">new")
	server.Do(t, "PEXPIRE", "job", "20000")
	server.Do(t, "CLIENT", "KILL", "USER", "cron")
	fixture.Until(t, func() bool { return server.TTL(t, "job") > 20*time.Second }, "a renewal")
	job.signal(syscall.SIGTERM)
	job.ends()
	require.False(t, locked(t, server))
}
