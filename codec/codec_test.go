package codec_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/codec"
)

// Random values are compared with a JVM in package interop.

func encode[V codec.Value](t *testing.T, c codec.Codec, value V) string {
	t.Helper()
	b, err := codec.Encode(c, value)
	require.NoError(t, err)
	return string(b)
}

func TestKryoHasAFormForEachLengthAndType(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	for text, want := range map[string]string{
		"": "\x81", "a": "\x82a", "ab": "a\xe2", x(32): x(31) + "\xf8", x(33): "\xa2" + x(33), x(63): "\xc0\x01" + x(63),
		"aé": "\x83aé", "😀": "\x83\xed\xa0\xbd\xed\xb8\x80",
	} {
		require.Equal(t, "\x03"+want, encode(t, codec.Kryo5, text), "%q", text)
	}
	require.Equal(t, "\x02\x01", encode(t, codec.Kryo5, int32(-1)))
	require.Equal(t, "\x09\x01", encode(t, codec.Kryo5, int64(-1)))
	require.Equal(t, "\x09"+strings.Repeat("\xff", 9), encode(t, codec.Kryo5, int64(math.MinInt64)))
}

func TestJacksonsDifferInLongsAndLargeCharacters(t *testing.T) {
	const text = "<\"\n\x1f\u2028😀"
	require.Equal(t, `"<\"\n\u001F`+"\u2028"+`\uD83D\uDE00"`, encode(t, codec.Jackson, text))
	require.Equal(t, `"<\"\n\u001F`+"\u2028"+`😀"`, encode(t, codec.Jackson3, text))
	require.Equal(t, `["java.lang.Long",7]`, encode(t, codec.Jackson, int64(7)))
	require.Equal(t, "7", encode(t, codec.Jackson, int32(7)))
	require.Equal(t, "7", encode(t, codec.Jackson3, int64(7)))
}

func TestAUUIDIsNoString(t *testing.T) {
	const id, typed = "00112233-4455-6677-8899-aabbccddeeff", `["java.util.UUID","00112233-4455-6677-8899-aabbccddeeff"]`
	require.Equal(t, "01006a6176612e7574696c2e555549c47766554433221100ffeeddccbbaa9988",
		fmt.Sprintf("%x", encode(t, codec.Kryo5, codec.UUID(id))))
	require.Equal(t, id, encode(t, codec.String, codec.UUID(strings.ToUpper(id))))
	for _, c := range []codec.Codec{codec.Jackson, codec.Jackson3} {
		require.Equal(t, `"`+id+`"`, encode(t, c, codec.UUIDBefore42(id)))
		require.Equal(t, typed, encode(t, c, codec.UUIDSince42(id)))
		_, err := codec.Encode(c, codec.UUID(id))
		require.ErrorContains(t, err, "use codec.UUIDBefore42 or UUIDSince42")
	}
	for _, text := range []string{"", "1001", "{" + id + "}", strings.ReplaceAll(id, "-", ""), id[:35] + "g"} {
		_, err := codec.Encode(codec.Kryo5, codec.UUID(text))
		require.ErrorContains(t, err, "is not a 36-character UUID")
	}
}

func TestNamedTypesAreEncodedAsWhatTheyAre(t *testing.T) {
	type (
		sku   string
		user  int64
		shard int32
	)
	require.Equal(t, encode(t, codec.Kryo5, "lamp"), encode(t, codec.Kryo5, sku("lamp")))
	require.Equal(t, encode(t, codec.Kryo5, int64(7)), encode(t, codec.Kryo5, user(7)))
	require.Equal(t, encode(t, codec.Kryo5, int32(7)), encode(t, codec.Kryo5, shard(7)))
}

func TestWhatJavaCannotHaveIsRefused(t *testing.T) {
	for c := codec.String; c <= codec.Jackson3; c++ {
		for _, text := range []string{"a\xff", "\xed\xa0\xbd", strings.Repeat("\xc0", 1<<20)} {
			_, err := codec.Encode(c, text)
			require.ErrorContains(t, err, "not valid UTF-8")
			require.Less(t, len(err.Error()), 1000)
		}
	}
	for _, c := range []codec.Codec{-1, 0, codec.Jackson3 + 1} {
		_, err := codec.Encode(c, int64(1))
		require.ErrorContains(t, err, "is not a codec")
	}
}

func TestParseKnowsOnlyCodecsThatEncodeAlike(t *testing.T) {
	for c := codec.String; c <= codec.Jackson3; c++ {
		parsed, err := codec.Parse(c.String())
		require.NoError(t, err)
		require.Equal(t, c, parsed)
	}
	for _, name := range []string{"", "kryo", "org.redisson.codec.KryoCodec", "org.redisson.codec.TypedJsonJacksonCodec"} {
		_, err := codec.Parse(name)
		require.ErrorContains(t, err, "use string, kryo5, jackson or jackson3")
	}
}

// The same number is three different keys of a map.
func ExampleEncode() {
	asString, _ := codec.Encode(codec.Kryo5, "1001")
	asLong, _ := codec.Encode(codec.Kryo5, int64(1001))
	asInteger, _ := codec.Encode(codec.Kryo5, int32(1001))
	fmt.Printf("%x %x %x\n", asString, asLong, asInteger)
	// Output: 03313030b1 09d20f 02d20f
}
