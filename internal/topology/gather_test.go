package topology

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/conn"
)

var errDown = errors.New("down")

// A frozen server keeps nobody from the others' answers, and quick answers do not keep out the one
// that decides.
func TestAnswersAreWaitedForUntilTheyAreEnough(t *testing.T) {
	type answer struct {
		after time.Duration
		err   error
	}
	const patience = 3 * time.Second
	for name, c := range map[string]struct {
		answers map[string]answer
		enough  string // whose answer it is that decides
		want    []string
		after   time.Duration
	}{
		"AllAnswer":       {map[string]answer{"a": {}, "b": {after: time.Second}}, "", []string{"a", "b"}, time.Second},
		"OneIsFrozen":     {map[string]answer{"a": {after: 1}, "b": {after: time.Hour}}, "a", []string{"a"}, 1 + gracePeriod},
		"TheLastDecides":  {map[string]answer{"a": {}, "b": {after: time.Second}, "c": {after: time.Hour}}, "b", []string{"a", "b"}, time.Second + gracePeriod},
		"NoneDecides":     {map[string]answer{"a": {}, "b": {after: time.Hour}}, "", []string{"a"}, patience},
		"TheFirstIsLate":  {map[string]answer{"a": {after: patience + 1}, "b": {after: time.Hour}}, "", []string{"a"}, patience + gracePeriod},
		"TheOthersFail":   {map[string]answer{"a": {err: errDown}, "b": {after: 1}}, "", []string{"b"}, 1},
		"AllFail":         {map[string]answer{"a": {err: errDown}, "b": {err: errDown}}, "", nil, 0},
		"TheContextEnds":  {map[string]answer{"a": {after: time.Hour}}, "", nil, 10 * time.Second},
		"NobodyIsAsked":   {nil, "", nil, 0},
		"DecidesAtOnce":   {map[string]answer{"a": {}}, "a", []string{"a"}, 0},
		"FailureIsNoWait": {map[string]answer{"a": {err: errDown}, "b": {}}, "b", []string{"b"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				var nodes []*Node
				for address := range c.answers {
					nodes = append(nodes, &Node{Server: new(conn.Server), address: address})
				}
				began := time.Now()
				got, err := gather(ctx, patience, nodes, func(_ context.Context, n *Node) (string, error) {
					time.Sleep(c.answers[n.address].after)
					return n.address, c.answers[n.address].err
				}, func(got []string) bool { return got[len(got)-1] == c.enough })
				require.Equal(t, c.after, time.Since(began))
				time.Sleep(time.Hour) // until all questions have ended
				require.ElementsMatch(t, c.want, got)
				switch name {
				case "AllFail":
					require.ErrorIs(t, err, errDown)
				case "TheContextEnds":
					require.ErrorIs(t, err, context.DeadlineExceeded)
				}
			})
		})
	}
}

func TestServerThatIsBackIsHeardBesideASilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		silent, back, began := &Node{}, &Node{}, time.Now()
		got, err := gather(ctx, 3*time.Second, []*Node{silent, back}, func(_ context.Context, n *Node) (*Node, error) {
			if n == silent {
				<-t.Context().Done()
			}
			if time.Since(began) < time.Second {
				return nil, errDown
			}
			return n, nil
		}, func([]*Node) bool { return true })
		require.NoError(t, err)
		require.Same(t, back, got[0])
		require.LessOrEqual(t, time.Since(began), time.Second+maxBackoff+gracePeriod)
	})
}
