package render

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

func TestListThatIsCutOffShowsItsTrueLength(t *testing.T) {
	t.Parallel()
	d := locks.Details{Lock: locks.Lock{Kind: locks.Plain, WaitList: make([]locks.Place, 100), Listed: 137}}
	require.Equal(t, "clients that use no wait list, for at least 2s", placeText(locks.Place{Waited: locks.Millis(2 * time.Second)}))
	require.Equal(t, "clients that use no wait list (3 clients), for at least 0s", placeText(locks.Place{Others: 3}))
	require.Equal(t, "137 in wait list, >0s: clients that use no wait list", State(d.Lock)[4])
	var text strings.Builder
	require.NoError(t, Table(&text, DetailRows(&d)))
	require.Regexp(t, `wait list +and 37 more`, text.String())
}
