package codec

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"

	"github.com/redlatch/redlatch/internal/clip"
)

// Codec is one of Redisson's codecs, with its default settings. The zero Codec is none, and encodes
// nothing.
type Codec int

const (
	// String is StringCodec, and LongCodec.
	String Codec = iota + 1
	// Kryo5 is Kryo5Codec without useReferences, the default since Redisson 3.19.
	Kryo5
	// Jackson is JsonJacksonCodec. An ObjectMapper of the application can encode differently.
	Jackson
	// Jackson3 is JsonJackson3Codec of Redisson 4, with its default ObjectMapper.
	Jackson3
)

// Value is what a codec can encode: a String, a Long or an Integer of Java, or a [UUID].
type Value interface{ ~string | ~int64 | ~int32 }

// String is "string", "kryo5", "jackson" or "jackson3".
func (c Codec) String() string {
	switch c {
	case String:
		return "string"
	case Kryo5:
		return "kryo5"
	case Jackson:
		return "jackson"
	case Jackson3:
		return "jackson3"
	}
	return "Codec(" + strconv.Itoa(int(c)) + ")"
}

// Parse returns the codec of a name: what [Codec.String] returns, or the full name of the class in
// Java, such as "org.redisson.codec.Kryo5Codec". Any other name is an error.
func Parse(name string) (Codec, error) {
	switch name {
	case "string", "org.redisson.client.codec.StringCodec", "org.redisson.client.codec.LongCodec":
		return String, nil
	case "kryo5", "org.redisson.codec.Kryo5Codec":
		return Kryo5, nil
	case "jackson", "org.redisson.codec.JsonJacksonCodec":
		return Jackson, nil
	case "jackson3", "org.redisson.codec.JsonJackson3Codec":
		return Jackson3, nil
	}
	return 0, fmt.Errorf("the codec %q is not supported; use string, kryo5, jackson or jackson3", clip.Text(name))
}

// Encode returns the bytes that the codec makes of a value in Java. It fails if c is none of the
// four codecs, or if a string is not valid UTF-8: no String in Java equals such a one. [UUID] has
// its own errors.
func Encode[V Value](c Codec, value V) ([]byte, error) {
	if c < String || c > Jackson3 {
		return nil, errors.New(c.String() + " is not a codec; use codec.String, Kryo5, Jackson or Jackson3")
	}
	switch id := any(value).(type) {
	case UUID:
		return c.uuid(string(id), formUnknown)
	case UUIDBefore42:
		return c.uuid(string(id), formPlain)
	case UUIDSince42:
		return c.uuid(string(id), formTyped)
	}
	v := reflect.ValueOf(value) // a type switch would miss named types
	if v.Kind() != reflect.String {
		return c.number(v.Int(), v.Kind() == reflect.Int64), nil
	}
	text := v.String()
	if !utf8.ValidString(text) {
		return nil, fmt.Errorf("%q is not valid UTF-8, so it cannot equal any Java String", clip.Text(text))
	}
	return c.text(text), nil
}

func (c Codec) number(n int64, long bool) []byte {
	switch {
	case c == Kryo5:
		return kryoNumber(n, long)
	case c == Jackson && long: // a bare number would be read as an Integer
		return fmt.Appendf(nil, `["java.lang.Long",%d]`, n)
	}
	return strconv.AppendInt(nil, n, 10)
}

func (c Codec) text(s string) []byte {
	if c == Kryo5 {
		return kryoString(s)
	}
	if c == String {
		return []byte(s)
	}
	return jsonString(s, c == Jackson)
}
