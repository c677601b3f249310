//go:build extras

package lua_test

import "github.com/redlatch/redlatch/interop/redisproc"

func init() { oldReleases = []redisproc.Version{redisproc.Redis6} }
