package lifetime

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCodeNamesThePackageAlsoIfItsPathEndsInAVersion(t *testing.T) {
	t.Parallel()
	for function, want := range map[string]string{
		"main.run":                                   "main.run",
		"v2.Debit":                                   "v2.Debit",
		"shop.test/vault.Open":                       "vault.Open",
		"shop.test/wallet/v2.Debit":                  "wallet/v2.Debit",
		"shop.test/wallet/v2/store.Debit":            "store.Debit",
		"shop.test/wallet/v1beta1.(*Store).Debit-fm": "wallet/v1beta1.(*Store).Debit",
	} {
		assert.Equal(t, want+" (store.go:7)", describeFrame(function, "/src/store.go", 7))
	}
}
