package grouped

import (
	"fmt"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/valuehash"
)

// MaxValues is the maximum number of values in a group. A single script visits all of them on every
// acquisition, renewal and release, and blocks the server while it does so.
const MaxValues = 50_000

var errTooManyValues = fmt.Errorf("the group has more than %d values, so its scripts would block the server for all clients; "+
	"lock the values in batches, or use one lock for all of them", MaxValues)

// valueSet has each value of a group as text, by its field.
type valueSet map[string]string

// add fails as soon as there are too many, so that a huge list costs no more than the limit.
func (s valueSet) add(text string, encoded []byte) error {
	s[valuehash.Of(encoded)] = text
	if len(s) > MaxValues {
		return errTooManyValues
	}
	return nil
}

// rawValues takes the bytes of each value as they are.
func rawValues(values []string) (valueSet, error) {
	set := make(valueSet, min(len(values), MaxValues))
	for _, value := range values {
		if err := set.add(value, []byte(value)); err != nil {
			return nil, err
		}
	}
	return set, nil
}

func encodedValues[V codec.Value](c codec.Codec, values []V) (valueSet, error) {
	set := make(valueSet, min(len(values), MaxValues))
	for _, value := range values {
		encoded, err := codec.Encode(c, value)
		if err != nil {
			return nil, fmt.Errorf("%w: encode a value: %w", redlatch.ErrBadName, err)
		}
		text, _ := codec.Encode(codec.String, value) // it takes all that another codec takes
		if err := set.add(string(text), encoded); err != nil {
			return nil, err
		}
	}
	return set, nil
}

// warnOfOtherCodec logs if the Java services of the client's file make other fields than New. New
// can't follow the file: running pods have made these fields, and other fields would be another
// lock.
func warnOfOtherCodec(client *redlatch.Client, name string) {
	e := ref.InternalOf(client)
	if e == nil {
		return
	}
	class := e.Session().Config.JavaCodec()
	if class == "" {
		return
	}
	if c, _ := codec.Parse(class); c != codec.String {
		e.WarnOnce("grouped.New encodes values as StringCodec, but the Redisson configuration uses a different codec, "+
			"so Go and Java do not exclude each other; use grouped.NewWithCodec", "name", name, "codec", class)
	}
}
