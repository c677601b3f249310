// Package open_test tests how a client connects: logins, ACL rules, TLS, proxies and managed
// services, and what Open says when it can't.
package open_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
