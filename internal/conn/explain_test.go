package conn

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACertificateForOtherHostsSaysForWhich(t *testing.T) {
	t.Parallel()
	const host = "redis.internal"
	for advice, certificate := range map[string]x509.Certificate{
		"is for other names (a.internal, b.internal); check the address": {DNSNames: []string{"a.internal", "b.internal"}},
		`its common name ("redis.internal"); issue one with the host`:    {Subject: pkix.Name{CommonName: host}},
	} {
		err := AddConnectAdvice(&NotSentError{Address: host + ":6379", Err: x509.HostnameError{Certificate: &certificate, Host: host}})
		require.ErrorContains(t, err, advice)
	}
}

func TestAnInvalidCertificateLeadsItsError(t *testing.T) {
	t.Parallel()
	cause := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.IncompatibleUsage}}
	require.EqualError(t, AddConnectAdvice(&NotSentError{Address: "h:1", Err: cause}), "connect to h:1: the server's certificate is invalid: "+cause.Error())
}

func TestOnlyAnAnswerIsCalledAnAnswer(t *testing.T) {
	t.Parallel()
	for cause, explanation := range map[error]string{
		ErrServerSilent: "no answer in time; check", ErrNoAnswer: "no answer in time; check", ErrServerRemoved: "the server has left",
		ErrBrokenBeforeSend: "the connection was closed without an answer", errInvalidRESP: "the response is not from a Redis server",
	} {
		require.ErrorContains(t, AddConnectAdvice(&NotSentError{Address: "h:1", Err: cause}), "connect to h:1: "+explanation)
	}
}
