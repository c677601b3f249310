package redissonyaml

import (
	"crypto/tls"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// tlsOnly returns the handler for a TLS key that Go cannot apply. The handler records a warning,
// which is shown only if the connections use TLS.
func tlsOnly(what, field, inGo string) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		if v.Absent() {
			return
		}
		text := what + ": " + r.Advise(field, inGo)
		r.File.TLS.Warnings = append(r.File.TLS.Warnings, javafile.Warning{Key: v.Key, Line: v.Line, Text: text, File: v.File})
		r.hasTruststore = r.hasTruststore || v.Name == "sslTruststore"
	}
}

func (r *Reader) readVerificationMode(v yamltree.Value) {
	text, given := r.text(v)
	switch mode := strings.ToUpper(text); {
	case mode == VerifyNothing, mode == VerifyCA, mode == VerifyAll:
		r.File.TLS.Verification = mode
	case given:
		r.Wrong(v.Position, javafile.Quote(text), "STRICT, CA_ONLY or NONE")
	}
}

// readEndpointIdentification reads the older form of sslVerificationMode. Redisson 4 reads false as
// NONE. If a file has both keys, the later key wins.
func (r *Reader) readEndpointIdentification(v yamltree.Value) {
	switch check, ok := r.truth(v); {
	case ok && check:
		r.File.TLS.Verification = VerifyAll
	case ok:
		r.File.TLS.Verification = VerifyNothing
	}
}

var tlsVersions = map[string]uint16{
	"TLSv1": tls.VersionTLS10, "TLSv1.1": tls.VersionTLS11, "TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13,
}

func (r *Reader) readProtocols(v yamltree.Value) {
	items, ok := r.tree.Items(v)
	if !ok && !v.Empty() {
		r.Refuse(v.Position, "is not a list", "write [TLSv1.2, TLSv1.3]")
		return
	}
	r.File.TLS.Versions = nil
	for _, item := range items {
		text, _ := r.text(item)
		version, known := tlsVersions[text]
		if !known {
			r.Wrong(item.Position, javafile.Quote(text), "TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3")
			return
		}
		r.File.TLS.Versions = append(r.File.TLS.Versions, version)
	}
}

// WarnOfCertificates records a warning that Go cannot load the certificates that p names. The
// warning is shown only if the connections use TLS.
func (r *Reader) WarnOfCertificates(p properties.Property) {
	tlsOnly("names the Java service's certificates", "TLS.RootCAs", "set them in Config.TLS")(r, p.Value())
}
