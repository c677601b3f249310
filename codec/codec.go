package codec

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"

	"github.com/redlatch/redlatch/internal/clip"
)

// Codec is one of Redisson's codecs, with its default settings. The zero Codec is invalid and
// cannot encode anything.
type Codec int

const (
	// String corresponds to StringCodec and LongCodec.
	String Codec = iota + 1
	// Kryo5 is Kryo5Codec without useReferences, the default since Redisson 3.19.
	Kryo5
	// Jackson is JsonJacksonCodec. An application's custom ObjectMapper may encode values
	// differently.
	Jackson
	// Jackson3 is Redisson 4's JsonJackson3Codec, with its default ObjectMapper.
	Jackson3
)

// Value is the set of types that a codec can encode: a Java String, Long or Integer, or a [UUID].
type Value interface{ ~string | ~int64 | ~int32 }

// String returns "string", "kryo5", "jackson" or "jackson3".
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

// Parse returns the codec with the given name, which is either a result of [Codec.String] or a
// fully qualified Java class name, such as "org.redisson.codec.Kryo5Codec". It returns an error for
// any other name.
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

// Encode returns the bytes that the codec produces for a value in Java. It fails if c is not one of
// the four codecs, or if a string is not valid UTF-8, because no Java String equals such a string.
// See [UUID] for the errors specific to that type.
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
