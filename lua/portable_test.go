package lua_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/lua"
)

// Tair's cluster does not support unpack, and Lua 5.4 has neither that nor the libraries which
// Redis adds. A proxy that reads scripts may not follow a command within another one's arguments.
func TestScriptsUseNothingThatOtherServersLack(t *testing.T) {
	lacking := regexp.MustCompile(`\b(unpack|cjson|cmsgpack|struct|bit)\b|redis\.p?call\(([^()]|\([^()]*\))*(\([^()]*)?redis\.p?call`)
	for _, source := range []string{"table.unpack(ids)", "redis.call('set', KEYS[1], f(a), g(redis.call('get', KEYS[2])))"} {
		require.Regexp(t, lacking, source)
	}
	for _, script := range size.SampleOf(lua.Catalog()) {
		require.Empty(t, lacking.FindString(script.Source), script.Name)
	}
}
