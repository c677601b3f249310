package ticket_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ticket"
)

// Users store tickets, so a later release must read this one.
const stored = "rl1.AnBEZyEbDE9enTosjn9qW02_________1gAAAaMYXFAAb3JkZXI6MTAwMfENOHw"

var example = ticket.Ticket{
	Kind: "fenced", Key: "order:1001", LeaseEnd: time.UnixMilli(1_800_000_000_000),
	ClientOrPermitID: uuid.MustParse("70446721-1b0c-4f5e-9d3a-2c8e7f6a5b4d"), ThreadOrPermitCount: -1<<62 - 42,
}

func TestFormatStays(t *testing.T) {
	require.Equal(t, stored, example.String())
	read, err := ticket.Parse("\ufeff" + stored + "\r\n")
	require.NoError(t, err)
	require.Equal(t, example, *read)
}

func TestEachWrongCharacterIsNoticed(t *testing.T) {
	for i := range stored {
		for _, text := range []string{stored[:i], stored[:i] + stored[i+1:], stored[:i] + string(stored[i]^1) + stored[i+1:]} {
			_, err := ticket.Parse(text)
			require.ErrorIs(t, err, fault.ErrBadTicket, text)
		}
	}
}

func TestTicketNamesNoOwnerThatWorks(t *testing.T) {
	forged := example
	forged.ThreadOrPermitCount = 7
	_, err := ticket.Parse(forged.String())
	require.ErrorIs(t, err, fault.ErrBadTicket)
}

func FuzzParse(f *testing.F) {
	f.Add(stored)
	f.Fuzz(func(t *testing.T, text string) {
		read, err := ticket.Parse(text)
		if err != nil {
			require.ErrorIs(t, err, fault.ErrBadTicket)
			return
		}
		again, err := ticket.Parse(read.String())
		require.NoError(t, err)
		require.Equal(t, read, again)
	})
}
