package connect

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/tlsverify"
)

// encrypt applies the --tls-* flags to cfg.
func (c *Flags) encrypt(cfg *config.Config) error {
	if c.ca == "" && c.cert == "" && c.serverName == "" && !c.insecure {
		return nil
	}
	if cfg.TLS == nil {
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	cfg.TLS.ServerName = cmp.Or(c.serverName, cfg.TLS.ServerName)
	if c.insecure {
		cfg.TLS.InsecureSkipVerify, cfg.TLS.VerifyConnection = true, nil
	}
	if c.cert != "" {
		pair, err := c.keyPair()
		if err != nil {
			return cli.Usagef("--tls-cert and --tls-key cannot be used: %w", err)
		}
		cfg.TLS.Certificates = []tls.Certificate{pair}
	}
	if c.ca == "" {
		return nil
	}
	roots, err := c.authorities()
	cfg.TLS.RootCAs = roots
	return err
}

func (c *Flags) keyPair() (tls.Certificate, error) {
	cert, err := readFile(c.cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readFile(c.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func (c *Flags) authorities() (*x509.CertPool, error) {
	pem, err := readFile(c.ca)
	if err != nil {
		return nil, cli.Usagef("--tls-ca cannot be read: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, cli.Usagef("--tls-ca is %s, which contains no PEM certificate", c.ca)
	}
	return roots, nil
}

// warnOfTLS warns if --tls-insecure is set. It also warns if --tls-ca has no effect, because
// another setting turns off the verification of certificates.
func (c *Flags) warnOfTLS(cfg config.Config, warn func(string)) {
	if c.insecure {
		warn("--tls-insecure: the server's certificate is not checked, so others on the network can read the password and forge replies")
	}
	if complete, err := cfg.WithDefaults(); err != nil || c.ca == "" || !tlsverify.Skipped(complete.TLS) {
		return
	}
	cause := "skip_verify or ssl_cert_reqs=none from the address"
	if c.file != "" {
		cause = "sslVerificationMode: NONE or sslEnableEndpointIdentification: false from " + c.file
	}
	warn("--tls-ca has no effect, because the server's certificate is not checked; remove " + cause)
}
