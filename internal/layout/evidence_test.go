package layout

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/config"
)

// deployment makes the views of servers that know each other: s1 is the server with the id s1 at
// s1:1, and so on.
type deployment []string

func (d deployment) view(by string, claims ...Claim) View {
	v := View{By: by, At: by + ":1", Servers: make(map[string]string), Claims: claims}
	for _, id := range d {
		v.Servers[id] = id + ":1"
	}
	return v
}

// names is a claim of the first ten slots. Sentinels name an address.
func names(master string, epoch uint64) Claim { return holds(master, epoch, 0, 9) }

func holds(master string, epoch uint64, first, last int) Claim {
	return Claim{Master: master, Epoch: epoch, Slots: SlotRange(first, last)}
}

// serving gives the address that serves a slot.
func (d Draft) serving(slot int) string {
	if d.Slots[slot] == 0 {
		return ""
	}
	return d.Masters[d.Slots[slot]-1]
}

const forget = 30 * time.Second

var (
	three  = deployment{"s1", "s2", "s3"}
	others = deployment{"x1", "x2", "x3"}
)

func TestLayoutChangesOnEvidenceOnly(t *testing.T) {
	inForce := []View{three.view("s1", names("old:1", 5)), three.view("s2", names("old:1", 5))}
	anew := []View{others.view("x1", names("x:1", 9)), others.view("x2", names("x:1", 9))}
	for name, c := range map[string]struct {
		answers []View
		after   time.Duration // since the first answers of this kind
		master  string
		err     error
	}{
		"HigherEpoch":                     {[]View{three.view("s3", names("new:1", 6))}, 0, "new:1", nil},
		"HigherEpochAgainstAMajority":     {[]View{three.view("s3", names("new:1", 6)), inForce[0], inForce[1]}, 0, "new:1", nil},
		"OneAnswerInTheSameEpoch":         {[]View{three.view("s3", names("new:1", 5))}, 0, "old:1", ErrUnverifiedLayout},
		"OneAnswerOfAServerThatIsCutOff":  {[]View{deployment{"s3"}.view("s3", names("new:1", 5))}, forget, "old:1", ErrUnverifiedLayout},
		"OneServerWithTwoAddresses":       {[]View{three.view("s3", names("new:1", 5)), three.view("s3", names("new:1", 5))}, 0, "old:1", ErrUnverifiedLayout},
		"MajorityInTheSameEpoch":          {[]View{three.view("s2", names("new:1", 5)), three.view("s3", names("new:1", 5))}, 0, "new:1", nil},
		"MajorityInALowerEpoch":           {[]View{three.view("s2", names("new:1", 1)), three.view("s3", names("new:1", 1))}, 0, "old:1", ErrUnverifiedLayout},
		"MajorityInALowerEpochForLong":    {[]View{three.view("s2", names("new:1", 1)), three.view("s3", names("new:1", 1))}, forget, "new:1", nil},
		"OneAnswerInALowerEpochForLong":   {[]View{three.view("s3", names("new:1", 1))}, forget, "old:1", ErrUnverifiedLayout},
		"Silence":                         {nil, forget, "old:1", ErrUnverifiedLayout},
		"Strangers":                       {anew, forget - 1, "old:1", errForeign},
		"StrangersBesideAKnownServer":     {append(anew, inForce[0]), forget, "old:1", nil},
		"MajorityOfTheConfiguredIsNew":    {anew, forget, "x:1", nil},
		"MinorityOfTheConfiguredIsNew":    {anew[:1], forget, "old:1", errForeign},
		"KnownServerInAnotherDeployment":  {[]View{deployment{"s3", "x1", "x2"}.view("s3", names("x:1", 9))}, 0, "old:1", errForeign},
		"KnownServersAreReplacedByOthers": {[]View{deployment{"s1", "s2", "s4", "s5"}.view("s4", names("new:1", 6))}, 0, "new:1", nil},
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			now, err := (*Evidence)(nil).Next(Scan[View]{Replies: inForce, Configured: 3}, forget)
			require.NoError(t, err)
			require.Equal(t, "old:1", now.Draft.serving(0))
			if c.after > 0 {
				now, err = now.Next(Scan[View]{Replies: c.answers, Began: began, Ended: began, Configured: 3}, forget)
				require.Equal(t, "old:1", now.Draft.serving(0))
				if c.err != nil {
					require.ErrorIs(t, err, c.err)
				}
			}
			for range 3 { // the same answers again are no further evidence
				now, err = now.Next(Scan[View]{Replies: c.answers, Began: began.Add(c.after), Ended: began.Add(c.after), Configured: 3}, forget)
				require.ErrorIs(t, err, c.err)
				require.Equal(t, c.master, now.Draft.serving(0))
			}
		})
	}
}

func TestFirstLayoutIsThatOfTheLargestGroup(t *testing.T) {
	ours, foreign := three.view("s1", names("old:1", 5)), others.view("x1", names("x:1", 9))
	second := three.view("s2", names("old:1", 5))
	for name, c := range map[string]struct {
		answers  []View
		complete bool
		master   string
		err      error
	}{
		"MajorityOfTheConfigured":      {[]View{ours, second}, false, "old:1", nil},
		"OneOfThreeSoFar":              {[]View{ours}, false, "", ErrUnverifiedLayout},
		"OneOfThreeAndNoMoreToCome":    {[]View{ours}, true, "old:1", nil},
		"MajorityAgainstAHigherEpoch":  {[]View{foreign, ours, second}, true, "old:1", nil},
		"TwoDeployments":               {[]View{ours, foreign}, true, "", errNoMasters},
		"TwoMastersInOneEpoch":         {[]View{ours, three.view("s2", names("new:1", 5))}, true, "", errNoMasters},
		"SentinelsThatHaveJustStarted": {[]View{deployment{"s1"}.view("s1", names("old:1", 0)), deployment{"s2"}.view("s2", names("old:1", 0))}, true, "old:1", nil},
		"NoSlotIsServed":               {[]View{three.view("s1")}, true, "", errNoMasters},
		"BesideAnEmptyNode":            {[]View{ours, deployment{"x1"}.view("x1")}, true, "old:1", nil},
		"Nobody":                       {nil, true, "", errNoMasters},
	} {
		t.Run(name, func(t *testing.T) {
			first, err := (*Evidence)(nil).Next(Scan[View]{Replies: c.answers, Configured: 3, Complete: c.complete}, forget)
			require.ErrorIs(t, err, c.err)
			if err == nil {
				require.Equal(t, c.master, first.Draft.serving(0))
			}
		})
	}
}

// A stranger at the address of a master that has died gets none of its slots, and no other ones.
func TestStrangerAtAReusedAddressServesNothing(t *testing.T) {
	all := []Claim{holds("s1", 1, 0, 4), holds("s2", 2, 5, 9)}
	now, err := (*Evidence)(nil).Next(Scan[View]{Replies: []View{three.view("s1", all...)}, Configured: 1}, forget)
	require.NoError(t, err)
	stranger := deployment{"x1"}.view("x1", holds("x1", 100, 0, config.Slots-1))
	stranger.At = "s2:1"
	for _, answers := range [][]View{{stranger, three.view("s1", all...)}, {three.view("s1", all...)}} {
		now, err = now.Next(Scan[View]{Replies: answers, Configured: 1}, forget)
		require.NoError(t, err)
		require.Equal(t, []string{"s1:1", "", ""}, []string{now.Draft.serving(4), now.Draft.serving(5), now.Draft.serving(10)})
	}
	now, err = now.Next(Scan[View]{Replies: []View{three.view("s2", all...)}, Configured: 1}, forget)
	require.NoError(t, err)
	require.Equal(t, "s2:1", now.Draft.serving(5), "it is back")
}

// A server answers at another address and says so itself, before the others have noticed.
func TestServerIsWhereItSaysThatItIs(t *testing.T) {
	now, err := (*Evidence)(nil).Next(Scan[View]{Replies: []View{three.view("s1", names("s2", 1))}, Configured: 1}, forget)
	require.NoError(t, err)
	moved := three.view("s2", names("s2", 1))
	moved.At, moved.Servers["s2"] = "elsewhere:1", "elsewhere:1"
	now, err = now.Next(Scan[View]{Replies: []View{three.view("s1", names("s2", 1)), moved, three.view("s3", names("s2", 1))}}, forget)
	require.NoError(t, err)
	require.Equal(t, "elsewhere:1", now.Draft.serving(0))
}

// Other nodes can take a master to have a slot that it gave away before its last epoch began.
func TestMastersOwnWordDecidesWhatItHasInItsEpoch(t *testing.T) {
	mistaken := three.view("s3", holds("s1", 9, 0, 5), holds("s2", 8, 6, 9))
	own := three.view("s1", holds("s1", 9, 0, 4), holds("s2", 8, 5, 9))
	for _, answers := range [][]View{{mistaken, own}, {own, mistaken}} {
		now, err := (*Evidence)(nil).Next(Scan[View]{Replies: answers, Configured: 3}, forget)
		require.NoError(t, err)
		require.Equal(t, []string{"s1:1", "s2:1"}, []string{now.Draft.serving(4), now.Draft.serving(5)})
	}
}

// A minority of the sentinels was cut off together with a former master, and names that one in the
// same epoch. However often and however long only these answer, the master stays.
func TestMinorityOfTheSentinelsNeverDecides(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := deployment{"s1", "s2", "s3", "s4", "s5"}[:rapid.SampledFrom([]int{3, 5}).Draw(t, "sentinels")]
		minority := all[:len(all)/2]
		var now *Evidence
		clock := time.Now()
		answering := []string(all)
		for range rapid.IntRange(1, 20).Draw(t, "rounds") {
			var answers []View
			for _, by := range answering {
				switch {
				case !slices.Contains(minority, by):
					answers = append(answers, all.view(by, names("true:1", 5)))
				case rapid.Bool().Draw(t, "forgot the others"):
					answers = append(answers, minority.view(by, names("former:1", 5)))
				default:
					answers = append(answers, all.view(by, names("former:1", 5)))
				}
			}
			clock = clock.Add(time.Duration(rapid.IntRange(0, 60).Draw(t, "seconds")) * time.Second)
			now, _ = now.Next(Scan[View]{Replies: answers, Began: clock, Ended: clock, Configured: len(all)}, forget)
			if master := now.Draft.serving(0); master != "true:1" {
				t.Fatalf("the master is %s, by the answers of %v", master, answering)
			}
			answering = rapid.SliceOfDistinct(rapid.SampledFrom(all), rapid.ID).Draw(t, "answering")
		}
	})
}

// history is the true course of a cluster: for each version who has which slot, and since which
// one.
type history struct {
	servers deployment
	owner   [][]string // by version and slot
	since   [][]int
}

// moves gives a slot to a master, which gets a new epoch by that.
func (h *history) moves(slot int, to string) {
	last := len(h.owner) - 1
	h.owner, h.since = append(h.owner, slices.Clone(h.owner[last])), append(h.since, slices.Clone(h.since[last]))
	if h.owner[last][slot] != to {
		h.owner[last+1][slot], h.since[last+1][slot] = to, last+1
	}
}

// view is what a server says that has heard of all up to a version.
func (h *history) view(by string, version int) View {
	claims := make(map[string]Claim)
	for v := range version + 1 {
		for slot, master := range h.owner[v] {
			if h.since[v][slot] == v {
				c := claims[master]
				c.Master, c.Epoch = master, uint64(v)+1
				claims[master] = c
			}
			if v == version {
				c := claims[master]
				c.Slots.add(SlotRange(slot, slot))
				claims[master] = c
			}
		}
	}
	return h.servers.view(by, slices.Collect(maps.Values(claims))...)
}

// Replies come in any order, late, from a minority or from strangers: no slot ever goes back to a
// master that had it before, and each one is where it belongs as soon as one server tells the
// truth.
func TestLayoutNeverGoesBackAndGetsToTheTruth(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const slots = 4
		h := &history{
			servers: deployment{"s1", "s2", "s3", "s4", "s5"},
			owner:   [][]string{{"s1", "s1", "s2", "s3"}}, since: [][]int{make([]int, slots)},
		}
		server := rapid.SampledFrom(h.servers)
		now, err := (*Evidence)(nil).Next(Scan[View]{Replies: []View{h.view("s1", 0)}, Configured: 1}, forget)
		require.NoError(t, err)
		reached := make([]int, slots) // the version since which the master in force has the slot
		for range rapid.IntRange(1, 20).Draw(t, "rounds") {
			for range rapid.IntRange(0, 3).Draw(t, "moves") {
				h.moves(rapid.IntRange(0, slots-1).Draw(t, "slot"), server.Draw(t, "to"))
			}
			latest, informed := len(h.owner)-1, false
			var answers []View
			for _, by := range rapid.SliceOfDistinct(rapid.SampledFrom(append(h.servers, "stranger")), rapid.ID).Draw(t, "answers") {
				if by == "stranger" {
					answers = append(answers, others.view("x1", names("x1", 1000)))
					continue
				}
				version := rapid.IntRange(0, latest).Draw(t, "version")
				informed = informed || version == latest
				answers = append(answers, h.view(by, version))
			}
			now, _ = now.Next(Scan[View]{Replies: answers, Configured: 1}, forget)
			for slot := range slots {
				master, since := now.Draft.serving(slot), -1
				for _, c := range now.Claims {
					if c.Master+":1" == master {
						since = h.since[c.Epoch-1][slot]
					}
				}
				if since < reached[slot] {
					t.Fatalf("slot %d went back to %s, which has had it since %d and not %d", slot, master, since, reached[slot])
				}
				if informed && master != h.owner[latest][slot]+":1" {
					t.Fatal(fmt.Sprintf("slot %d is at %s and not at %s", slot, master, h.owner[latest][slot]))
				}
				reached[slot] = since
			}
		}
	})
}
