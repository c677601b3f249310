package tlsverify

import (
	"crypto/tls"
	"errors"
	"reflect"
	"runtime"
	"sync"
	"weak"
)

// anyName has the empty name, for which package x509 checks only the chain.
var anyName = []string{""}

// AnyName returns a clone of t that accepts a valid certificate for any name. The callbacks of t
// stay in force. The result checks the chain without [ForDial] too, because programs hand such
// settings to other clients.
func AnyName(t *tls.Config) *tls.Config {
	t = t.Clone()
	install(t, anyName)
	return t
}

// loaded has the live results of [CAOnly] as keys of type weak.Pointer[tls.Config]. A tls.Config
// has no room for a mark, and a program can move the pointer from one config.Config to another.
var loaded sync.Map

// CAOnly is [AnyName] for the settings of a file, which the program completes afterwards. If the
// program replaces the result's VerifyConnection, [Clone] and [ForDial] restore the check of the
// chain, and run it before the new callback.
func CAOnly(t *tls.Config) *tls.Config {
	t = AnyName(t)
	key := weak.Make(t)
	loaded.Store(key, nil)
	runtime.AddCleanup(t, loaded.Delete, any(key))
	return t
}

// Clone is t.Clone, except that a check of the chain is kept, and uses the clone's own fields.
func Clone(t *tls.Config) *tls.Config {
	if acceptsAnyName(t) {
		return AnyName(t)
	}
	return t.Clone()
}

// Skipped reports whether t encrypts, but neither crypto/tls nor this package verifies.
func Skipped(t *tls.Config) bool {
	return t != nil && t.InsecureSkipVerify && !acceptsAnyName(t)
}

// acceptsAnyName reports whether t has the callback of [AnyName], or is a result of [CAOnly] with
// any callback. Other settings are the program's own. t must not be a result of [ForDial].
func acceptsAnyName(t *tls.Config) bool {
	if t == nil || !t.InsecureSkipVerify || t.VerifyConnection == nil {
		return false
	}
	_, isLoaded := loaded.Load(weak.Make(t))
	return isLoaded || verifierOf(t) != nil
}

// verifierOf returns the verifier behind t.VerifyConnection, or nil. It never calls a callback of
// the program. Functions can't be compared, but all values of one method share a code pointer.
func verifierOf(t *tls.Config) *verifier {
	if reflect.ValueOf(t.VerifyConnection).Pointer() != reflect.ValueOf(new(verifier).verify).Pointer() {
		return nil
	}
	refusal, _ := errors.AsType[*noCertificateError](t.VerifyConnection(tls.ConnectionState{}))
	return refusal.by
}

// noCertificateError refuses a state without certificates, which no client's handshake has. It
// leads verifierOf from a callback to the callback's receiver.
type noCertificateError struct{ by *verifier }

func (*noCertificateError) Error() string { return "tls: the server did not send a certificate" }
