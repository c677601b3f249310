package codec

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/redlatch/redlatch/internal/clip"
)

// UUID is a java.util.UUID in its 36-character text form, in upper or lower case:
// codec.UUID(id.String()). Any other text is an error. Using it with [Jackson] or [Jackson3] is
// also an error, because their output depends on the Redisson version; use [UUIDBefore42] or
// [UUIDSince42] with those codecs. Go encodes a UUID the same way as Redisson 3.27 to 4.9.
type UUID string

// UUIDBefore42 is a [UUID] for a service that uses a Redisson version before 4.2.
type UUIDBefore42 string

// UUIDSince42 is a [UUID] for a service that uses Redisson 4.2 or later.
type UUIDSince42 string

// kryoClassUUID introduces a class that has no number. The top bit marks the end of its name.
const kryoClassUUID = "\x01\x00java.util.UUI\xc4"

// uuidForm is how Jackson's codecs write a UUID.
type uuidForm int

const (
	formUnknown uuidForm = iota
	formPlain            // as a string
	formTyped            // with its class
)

// uuid encodes the text of a UUID.
func (c Codec) uuid(text string, form uuidForm) ([]byte, error) {
	id, err := uuid.Parse(text)
	if err != nil || len(text) != len(id.String()) {
		return nil, fmt.Errorf("%q is not a 36-character UUID", clip.Text(text))
	}
	switch {
	case c == Kryo5: // two longs, each with its lowest byte first
		b := binary.LittleEndian.AppendUint64([]byte(kryoClassUUID), binary.BigEndian.Uint64(id[:8]))
		return binary.LittleEndian.AppendUint64(b, binary.BigEndian.Uint64(id[8:])), nil
	case c != String && form == formUnknown:
		return nil, errors.New("with Jackson, the key for a UUID changed in Redisson 4.2; use codec.UUIDBefore42 or UUIDSince42")
	case c != String && form == formTyped:
		return fmt.Appendf(nil, `["java.util.UUID","%s"]`, id), nil
	}
	return c.text(id.String()), nil
}
