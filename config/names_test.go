package config_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/config"
)

func TestNamesAreBytesAndGoThroughUnchanged(t *testing.T) {
	for _, name := range []string{
		"a", " ", "Bestellung:größer", "注文", "\x00\xff\xfe", "a\nb", "{t}:x", strings.Repeat("n", config.MaxNameLength),
	} {
		got, err := config.Config{}.MapName(name)
		require.NoError(t, err)
		require.Equal(t, name, got)
	}
}

func TestBadNamesAreRefused(t *testing.T) {
	long := strings.Repeat("n", config.MaxNameLength)
	none := func(string) string { return "" }
	prefix := func(name string) string { return "app:" + name }
	for _, c := range []struct {
		mapper     func(string) string
		name, want string
	}{
		{nil, "", "bad lock name: the name is empty; must be between 1 and 65536 bytes"},
		{prefix, "", "bad lock name: the name is empty; must be between 1 and 65536 bytes"},
		{none, "order:1", `bad lock name: NameMapper turned "order:1" into an empty name; must be between 1 and 65536 bytes`},
		{nil, long + "n", "is 65537 bytes long in Redis; must be between 1 and 65536 bytes"},
		{prefix, long, "is 65540 bytes long in Redis; must be between 1 and 65536 bytes"},
	} {
		got, err := config.Config{NameMapper: c.mapper}.MapName(c.name)
		require.ErrorIs(t, err, config.ErrName)
		require.ErrorContains(t, err, c.want)
		require.Empty(t, got)
		require.Less(t, len(err.Error()), 300, "an error does not repeat a name of any length")
	}
}

func TestCompanionsFollowTheBraceRule(t *testing.T) {
	for _, c := range []struct{ name, prefixed, suffixed string }{
		{"order:1", "p:{order:1}", "{order:1}:s"},
		{"{order}:1", "p:{order}:1", "{order}:1:s"},
		{"a{b", "p:a{b", "a{b:s"},
		{"a}b", "p:{a}b}", "{a}b}:s"},
		{"{}x", "p:{}x", "{}x:s"},
		{"größe\xff", "p:{größe\xff}", "{größe\xff}:s"},
	} {
		require.Equal(t, c.prefixed, config.Prefixed("p", c.name))
		require.Equal(t, "before "+c.prefixed, string(config.AppendPrefixed([]byte("before "), "p", c.name)))
		require.Equal(t, c.suffixed, config.Suffixed(c.name, "s"))
	}
	require.Equal(t, "redisson_lock__channel:{order:1}", config.Prefixed(config.ChannelPrefix, "order:1"))
}

// The first is the check value in the cluster specification. The others are the answers of CLUSTER
// KEYSLOT in Redis 7.0.
func TestSlotIsThatOfTheClusterSpecification(t *testing.T) {
	for key, want := range map[string]uint16{
		"123456789":            0x31C3,
		"":                     0,
		"foo":                  12182,
		"bar":                  5061,
		"hello":                866,
		"{foo}":                12182,
		"{foo}:bar":            12182,
		"x{foo}{bar}":          12182,
		"{user1000}.following": 3443,
		"user1000":             3443,
		"foo{}{bar}":           8363,
		"foo{{bar}}zap":        4015,
		"{bar":                 4015,
		"foo{bar}{zap}":        5061,
	} {
		require.Equal(t, want, config.Slot(key), "%q", key)
	}
}

func TestNamesThatBreakInAClusterSayWhy(t *testing.T) {
	for name, want := range map[string]string{
		"a{b":     `its "{" has no closing "}"`,
		"a}b{c":   `its "{" has no closing "}"`,
		"{}x":     `its first "{" is immediately followed by "}"`,
		"a{}b{c}": `its first "{" is immediately followed by "}"`,
		"a}b": `its "}" prematurely closes the hash tag that is wrapped around the name, so "redisson_lock__channel:{a}b}" is in slot 15495 ` +
			"but the lock itself is in slot",
		"}x": `its "}" prematurely closes the hash tag`,
		"":   "the name is empty",
	} {
		err := config.SlotSafe(name)
		require.ErrorIs(t, err, config.ErrName)
		require.ErrorContains(t, err, want, "%q", name)
	}
	for _, name := range []string{"order:1", "{t}:x", "a}b{c}d", "a{b}c}d", "{{x}", "größe", "\xff\x00", "x{a}{}"} {
		require.NoError(t, config.SlotSafe(name), "%q", name)
	}
}

// All companions of a name with only a "}" share one hash tag. If that has the slot of the name by
// chance, nothing breaks.
func TestANameThatWorksByChanceIsNotRefused(t *testing.T) {
	for i := range 1_000_000 {
		if name := "t}" + strconv.Itoa(i); config.Slot(name) == config.Slot("t") {
			require.NoError(t, config.SlotSafe(name))
			requireSlotSafeIsRight(t, name)
			return
		}
	}
	t.Fatal("no such name found")
}

func TestSlotSafeMeansThatEveryCompanionSharesTheSlot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[ab{}]{1,8}`).Draw(t, "name")
		requireSlotSafeIsRight(t, name)
	})
}

// requireSlotSafeIsRight compares SlotSafe with its definition: all companions are in the slot of
// the name.
func requireSlotSafeIsRight(t require.TestingT, name string) {
	apart := 0
	for _, key := range companionsOf(name) {
		if config.Slot(key) != config.Slot(name) {
			apart++
		}
	}
	if err := config.SlotSafe(name); err == nil {
		require.Zero(t, apart, "%q is called safe", name)
	} else {
		require.NotZero(t, apart, "%q is refused: %v", name, err)
	}
}

// companionsOf returns the keys and channels that a lock can have besides its own key.
func companionsOf(name string) []string {
	const owner = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	companions := []string{config.Suffixed(name, owner+":"+config.ReadTimeoutSuffix) + ":1"}
	for _, prefix := range []string{
		config.ChannelPrefix, config.RWChannelPrefix, config.QueuePrefix, config.TimeoutPrefix, config.TokenPrefix,
		config.AlivePrefix, config.UnlockLatchPrefix,
	} {
		companions = append(companions, config.Prefixed(prefix, name), config.Prefixed(prefix, name)+":"+owner)
	}
	return companions
}

// A search through all short names: two of them share a companion only if one is the other in
// braces.
func TestOnlyANameInBracesSharesItsCompanions(t *testing.T) {
	names := []string{""}
	for first := 0; len(names[first]) < 6; first++ {
		for _, letter := range "a:{}" {
			names = append(names, names[first]+string(letter))
		}
	}
	nameOf := make(map[string]string)
	shared := 0
	for _, name := range names[1:] {
		for _, key := range companionsOf(name) {
			if other, taken := nameOf[key]; taken {
				shared++
				require.Equal(t, "{"+other+"}", name, key)
			}
			nameOf[key] = name
		}
	}
	require.Positive(t, shared)
}

var tag = regexp.MustCompile(`(?s)^[^{]*\{([^}]+)\}`)

// slotByHand computes a slot from the words of the cluster specification, bit by bit.
func slotByHand(key string) uint16 {
	if match := tag.FindStringSubmatch(key); match != nil {
		key = match[1]
	}
	rest := 0
	for _, b := range append([]byte(key), 0, 0) {
		for bit := 7; bit >= 0; bit-- {
			rest = rest<<1 | int(b)>>bit&1
			if rest > 0xFFFF {
				rest ^= 0x11021
			}
		}
	}
	return uint16(rest % 16384)
}

// Any bytes are a name. Its slot is that of the specification, and a name that SlotSafe accepts has
// all its companions there.
func FuzzNames(f *testing.F) {
	for _, name := range []string{
		"123456789", "{t}:x", "a{b", "a}b", "{}x", "a{}b{c}", "{{x}", "a}b{c}d", "line\nbreak{\n}", "\xff{\xfe}", "{\x00}",
	} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		require.Equal(t, slotByHand(name), config.Slot(name))
		if mapped, err := (config.Config{}).MapName(name); err == nil {
			require.Equal(t, name, mapped)
			requireSlotSafeIsRight(t, name)
		}
	})
}
