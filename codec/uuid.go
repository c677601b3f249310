package codec

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/redlatch/redlatch/internal/clip"
)

// UUID is a java.util.UUID, as its text of 36 characters in upper or lower case:
// codec.UUID(id.String()). Any other text is an error. So is the codec [Jackson], whose bytes
// depend on the release of Redisson: use [UUIDRedisson3] or [UUIDRedisson4] there.
type UUID string

// UUIDRedisson3 is a [UUID] of a service on Redisson 3.
type UUIDRedisson3 string

// UUIDRedisson4 is a [UUID] of a service on Redisson 4.
type UUIDRedisson4 string

// kryoClassUUID introduces a class that has no number. The top bit marks the end of its name.
const kryoClassUUID = "\x01\x00java.util.UUI\xc4"

// uuid encodes the text of a UUID. redisson is the major release, or 0 if it is not known.
func (c Codec) uuid(text string, redisson int) ([]byte, error) {
	id, err := uuid.Parse(text)
	if err != nil || len(text) != len(id.String()) {
		return nil, fmt.Errorf("%q is no UUID of 36 characters", clip.Text(text))
	}
	switch {
	case c == Kryo5: // two longs, each with its lowest byte first
		b := binary.LittleEndian.AppendUint64([]byte(kryoClassUUID), binary.BigEndian.Uint64(id[:8]))
		return binary.LittleEndian.AppendUint64(b, binary.BigEndian.Uint64(id[8:])), nil
	case c == Jackson && redisson == 0:
		return nil, errors.New("with Jackson, a UUID is another key in Redisson 3 than in 4; use codec.UUIDRedisson3 or UUIDRedisson4")
	case c == Jackson3, c == Jackson && redisson == 4:
		return fmt.Appendf(nil, `["java.util.UUID","%s"]`, id), nil
	}
	return c.text(id.String()), nil
}
