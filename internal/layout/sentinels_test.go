package layout

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// tables makes a view of each word. Each letter is a sentinel in the table of the first letter's
// sentinel, which hears from the capital ones.
func tables(words string) (views []View) {
	for word := range strings.FieldsSeq(words) {
		v := View{By: word[:1], Servers: make(map[string]string), Heard: make(map[string]time.Duration)}
		for letter := range strings.SplitSeq(word, "") {
			id := strings.ToUpper(letter)
			v.Servers[id] = id
			if id == letter {
				v.Heard[id] = 0
			}
		}
		views = append(views, v)
	}
	return views
}

func TestSentinelCount_FollowsTheLivingSentinels(t *testing.T) {
	for name, c := range map[string]struct {
		configured    int
		first, second string
		want          [3]int // after the first scan, after the second, and when that has lasted
	}{
		"StartsFromTheSmallestTable":  {1, "ABCxy BACy CAB", "BaCy CaB", [3]int{3, 3, 3}},
		"DoesNotGrowByTheDead":        {1, "ABC BAC CAB", "ABcxyz BAcxyz", [3]int{3, 3, 3}},
		"GrowsByTheLiving":            {1, "ABC", "ABCDE", [3]int{3, 5, 5}},
		"DoesNotShrinkBySilence":      {1, "ABCDE", "ABcde BAcde", [3]int{5, 5, 5}},
		"CountsTheSilentAtTheStart":   {1, "ABcde BAcde", "", [3]int{5, 5, 5}},
		"OutlastsAReset":              {1, "ABC", "A", [3]int{3, 3, 1}},
		"ShrinksToTheYoungestTable":   {1, "ABxyz BAxyz", "ABCxyz BACxyz CAB", [3]int{5, 5, 3}},
		"IsNotMisledByANewSentinel":   {1, "A BCDEA", "A BCDEA", [3]int{5, 5, 5}},
		"CountsThreeOfAnyTable":       {1, "A", "Abc", [3]int{1, 3, 3}},
		"CountsEachConfiguredAddress": {5, "AB", "AB", [3]int{5, 5, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			first := SentinelCount{}.Next(now, tables(c.first), c.configured)
			second := first.Next(now.Add(votersRemembered), tables(c.second), c.configured)
			last := second.Next(now.Add(3*votersRemembered), tables(c.second), c.configured)
			require.Equal(t, c.want, [3]int{first.Voters, second.Voters, last.Voters})
		})
	}
}

func TestSentinelCount_SaysWhatAResetWouldTakeOff(t *testing.T) {
	now := time.Now()
	count := SentinelCount{}.Next(now, tables("ABxyz"), 1)
	require.Equal(t, 3, count.Forgettable)
	require.Equal(t, 1, count.Next(now, tables("ABxyz"), 4).Forgettable, "configured addresses stay")
	require.Zero(t, count.Next(now, tables("AB"), 1).Forgettable, "the reset is done")
}
