// Package tlsverify verifies a server's certificate where the check of its name is relaxed.
//
// crypto/tls accepts exactly one name, and its check of the name can only be switched off together
// with the check of the chain. So this package sets InsecureSkipVerify, and does in a
// VerifyConnection what crypto/tls would have done. The exception is FIPS mode, whose filter of
// chains crypto/tls does not export.
package tlsverify

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// ForDial returns the settings for a connection to host, and leaves t unchanged. Unless t has a
// ServerName, the certificate may be for host or for one of the aliases. If t comes from [AnyName],
// the certificate may be for any name. If no name is relaxed, ForDial returns t, which may be nil.
func ForDial(t *tls.Config, host string, aliases []string) *tls.Config {
	var names []string
	switch {
	case acceptsAnyName(t):
		t = t.Clone()
		names = anyName
	case t == nil || t.InsecureSkipVerify || t.ServerName != "" || len(aliases) == 0:
		return t
	default:
		t = t.Clone()
		t.ServerName = aliases[0]
		names = append([]string{host}, aliases...)
	}
	v := install(t, names)
	// crypto/tls would call VerifyPeerCertificate before the verifier, and without chains.
	v.verifyPeer = t.VerifyPeerCertificate
	t.VerifyPeerCertificate = nil
	return t
}

// verifier stands in for the verification of crypto/tls.
type verifier struct {
	settings *tls.Config // RootCAs and Time are read at each handshake
	names    []string    // the certificate must be valid for one of these names

	// The program's own callbacks, which may be nil.
	verifyPeer       func([][]byte, [][]*x509.Certificate) error
	verifyConnection func(tls.ConnectionState) error
}

// install changes t so that a new verifier takes the place of crypto/tls, or of an earlier
// verifier.
func install(t *tls.Config, names []string) *verifier {
	v := &verifier{settings: t, names: names, verifyConnection: t.VerifyConnection}
	if earlier := verifierOf(t); earlier != nil {
		v.verifyConnection = earlier.verifyConnection
	}
	t.InsecureSkipVerify = true
	t.VerifyConnection = v.verify
	return v
}

// verify checks the certificate, and then calls the program's callbacks as crypto/tls does.
func (v *verifier) verify(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return &noCertificateError{v}
	}
	chains, err := v.chains(state.PeerCertificates)
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	if v.verifyPeer != nil && !state.DidResume {
		raw := make([][]byte, len(state.PeerCertificates))
		for i, certificate := range state.PeerCertificates {
			raw[i] = certificate.Raw
		}
		if err := v.verifyPeer(raw, chains); err != nil {
			return err
		}
	}
	if v.verifyConnection == nil {
		return nil
	}
	state.VerifiedChains = chains
	return v.verifyConnection(state)
}

// chains returns the verified chains for the first name that the certificate is valid for.
func (v *verifier) chains(presented []*x509.Certificate) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: v.settings.RootCAs, Intermediates: x509.NewCertPool()}
	if v.settings.Time != nil {
		options.CurrentTime = v.settings.Time()
	}
	for _, certificate := range presented[1:] {
		options.Intermediates.AddCert(certificate)
	}
	var cause error
	for _, options.DNSName = range v.names {
		chains, err := presented[0].Verify(options)
		if err == nil {
			return chains, nil
		}
		// A wrong name is the cause only if all names are wrong.
		if cause == nil || errors.As(cause, new(x509.HostnameError)) {
			cause = err
		}
	}
	return nil, cause
}
