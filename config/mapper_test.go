package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

const prefixMapper = "nameMapper: !<org.redisson.config.PrefixNameMapper>"

func TestThePrefixMapperOfAFileIsFollowed(t *testing.T) {
	for text, want := range map[string]string{
		single + prefixMapper + "\n  prefix: 'shop:'\n":                                   "shop:order",
		single + "  " + prefixMapper + " {prefix: 'shop:'}\n":                             "shop:order",
		single + prefixMapper + " {prefix: ord}\n":                                        "order",
		single + prefixMapper + " {}\n":                                                   "order",
		single + "  nameMapper: !<a.B> {}\n" + prefixMapper + " {prefix: a}\n":            "aorder",
		single + "  " + prefixMapper + " {prefix: a}\nnameMapper: !<DefaultNameMapper>\n": "aorder",
		"spring.redis.host: h\nredisson:\n  keyPrefix:\n":                                 "order",
	} {
		cfg, warnings := read(t, text)
		require.Empty(t, warnings, text)
		got, err := complete(t, cfg).MapName("order")
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
}

func TestAMapperThatOnlyJavaKnowsIsRefusedUntilTheProgramHasOne(t *testing.T) {
	for text, want := range map[string]string{
		single + "nameMapper: !<com.acme.Mapper> {}\n":                      "nameMapper (line 3) is the Java class com.acme.Mapper",
		single + "  nameMapper: !<com.acme.PrefixNameMapper> {prefix: a}\n": "nameMapper (line 3) is the Java class",
		"spring.redis.host: h\nredisson:\n  keyPrefix: shop\n":              `redisson.keyPrefix (line 3) is "shop", so the Java code probably prefixes each name with "shop:"`,
	} {
		cfg, _ := read(t, text)
		cfg.Servers = config.Single("other:1")
		_, err := cfg.WithDefaults()
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "; set Config.NameMapper")
		_, err = cfg.MapName("order")
		require.ErrorIs(t, err, config.ErrName)

		cfg.NameMapper = config.Unmapped
		got, err := complete(t, cfg).MapName("order")
		require.NoError(t, err)
		require.Equal(t, "order", got)
	}
}

func TestAProgramCanNameItsFlagsInMessages(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redisson.yaml")
	require.NoError(t, os.WriteFile(path, []byte(encrypted+"nameMapper: !<a.B> {}\nsslTruststore: file:/t.jks\n"), 0o600))
	cfg, warnings, err := config.LoadFile(path, config.FileOptions{
		Advice: map[string]string{"NameMapper": "give --prefix", "TLS.RootCAs": "give --ca"},
	})
	require.NoError(t, err)
	require.Contains(t, lines(warnings), "is a Java key store: give --ca")
	require.NotContains(t, lines(warnings), "Config")
	_, err = cfg.WithDefaults()
	require.EqualError(t, err, "config: nameMapper (line 3) is the Java class a.B, which cannot be used from Go; give --prefix")
}

func TestTheCodecOfAFileIsKnown(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "org.redisson.codec.Kryo5Codec",
		"codec: !<a.StringCodec> {}": "a.StringCodec",
		"codec: {class: a.B}":        "a.B",
	} {
		cfg, _ := read(t, single+text)
		require.Equal(t, want, complete(t, cfg).JavaCodec())
	}
	require.Empty(t, config.Config{}.JavaCodec())
}
