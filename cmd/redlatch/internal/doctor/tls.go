package doctor

import (
	"cmp"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/tlsverify"
)

// checkTLS warns of unverified certificates, and of a password sent to sentinels without TLS. The
// defaults must already be applied to cfg.
func checkTLS(cfg config.Config) (found []Finding) {
	if tlsverify.Skipped(cfg.TLS) || tlsverify.Skipped(cfg.SentinelTLS) {
		found = append(found, Finding{
			Level: Warning, Text: "Certificates are not verified, so others on the network can pose as a server, read the password and grant locks.",
			Advice: "Specify the CA with --tls-ca, or TLS.RootCAs in Go. Remove --tls-insecure, skip_verify and ssl_cert_reqs=none. " +
				"In a Java configuration file, remove sslVerificationMode: NONE and sslEnableEndpointIdentification: false.",
		})
	}
	plainSentinels := cfg.Servers.Mode() == config.ModeSentinel && cfg.SentinelTLS == nil
	sharedPassword := cfg.Password != "" && cmp.Or(cfg.SentinelPassword, cfg.Password) == cfg.Password
	if cfg.TLS != nil && plainSentinels && sharedPassword {
		found = append(found, Finding{
			Level: Warning, Text: "The servers use TLS, but the sentinels do not. A sentinel that requires authentication receives the servers' password unencrypted.",
			Advice: "Use rediss:// for the sentinels, or give them their own password, either in their addresses or as SentinelPassword in Go.",
		})
	}
	return found
}
