package connect

import (
	"crypto/tls"
	"os"

	"github.com/redlatch/redlatch/config"
)

// Reload is a conn.Reload that reads the files of the flags again. A file can be missing or half
// written while it is replaced. What it had at the start is tried then.
func (c *Flags) Reload(cfg config.Config) config.Config {
	if rereadable(c.passwordFile) {
		if password, err := c.password(); err == nil {
			cfg.Password = password
		}
	}
	cfg.TLS, cfg.SentinelTLS = c.reloadTLS(cfg.TLS), c.reloadTLS(cfg.SentinelTLS)
	return cfg
}

func (c *Flags) reloadTLS(first *tls.Config) *tls.Config {
	if first == nil {
		return nil
	}
	next := first.Clone()
	if rereadable(c.ca) {
		if roots, err := c.authorities(); err == nil {
			next.RootCAs = roots
		}
	}
	if len(first.Certificates) > 0 && rereadable(c.cert) && rereadable(c.key) {
		next.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if pair, err := tls.LoadX509KeyPair(c.cert, c.key); err == nil && request.SupportsCertificate(&pair) == nil {
				return &pair, nil
			}
			if request.SupportsCertificate(&first.Certificates[0]) == nil {
				return &first.Certificates[0], nil
			}
			return new(tls.Certificate), nil // none, as crypto/tls does by itself
		}
	}
	return next
}

// rereadable is false for a pipe: a second read would block, or take the input of the command.
func rereadable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
