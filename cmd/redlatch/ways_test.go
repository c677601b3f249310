//go:build unix

package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/codec"
)

// A way is one spelling of a setting. Where a setting is given twice, the value that must lose is
// wrong. In a way that fails, the value that must lose is right. stage.prepare fills in the words
// in angle brackets.
type way struct {
	given        string // flags, and variables as NAME=value
	file         string // lines of the redisson.yaml
	logIn, query string // parts of the server's URL
	needs        need
	fails        int // the exit code of each command that uses the setting

	// These fields say what the way means.
	topology, database string
	prefix             string
	codec              codec.Codec
	suffix             string // of the lock on a key of a map
}

// need limits a way to some ways of naming the servers.
type need int

const (
	aFile need = iota + 1
	noFile
)

const (
	singleFile   = "singleServerConfig: {address: 'redis://<logIn><address>', database: 3}"
	clusterFile  = "clusterServersConfig: {nodeAddresses: ['redis://<logIn><address>']}"
	sentinelFile = "sentinelServersConfig: {masterName: <master>, sentinelAddresses: ['redis://<address>'], database: 3}"
)

// Unless a way sets $REDLATCH_REDIS, that variable names another server, as <otherFile> does.
var serverWays = []way{
	{database: "3", given: "--redis redis://<logIn><address>/3<query> REDLATCH_CONFIG=<otherFile>"},
	{database: "3", given: "--redis <address> --database 3"},
	{database: "3", given: "--primary --redis redis://<logIn><address>?db=3"},
	{database: "3", given: "REDLATCH_REDIS=redis://<logIn><address>/3<query>"},
	{database: "3", given: "REDLATCH_REDIS=redis://<logIn><address> --database 3 REDLATCH_CONFIG=<otherFile>"},
	{database: "3", given: "--config <file> REDLATCH_CONFIG=<otherFile>", file: singleFile},
	{database: "3", given: "REDLATCH_CONFIG=<file>", file: singleFile},
	{database: "3", given: "REDLATCH_CONFIG=<springFile> --profile prod --primary", file: singleFile},
	{database: "0", given: "REDLATCH_CONFIG=<file> --database 0", file: "masterSlaveServersConfig: {masterAddress: 'redis://<logIn><address>'}"},
	{database: "3", given: "--config <file>", file: "replicatedServersConfig: {nodeAddresses: ['redis://<logIn><address>'], database: 3}"},
	{topology: "cluster", database: "0", given: "--cluster REDLATCH_REDIS=redis://<logIn><address> REDLATCH_CONFIG=<otherFile>"},
	{topology: "cluster", database: "0", given: "REDLATCH_CONFIG=<file>", file: clusterFile},
	{topology: "sentinel", database: "3", given: "--sentinel <master> --redis <address> --database 3"},
	{topology: "sentinel", database: "3", given: "REDLATCH_CONFIG=<file>", file: sentinelFile},

	{database: "3", fails: cli.ExitUsage, given: "REDLATCH_CONFIG=<file> --database 0", file: singleFile},
	{database: "3", fails: cli.ExitUsage, given: "--redis redis://<logIn><address>/3 --database 0"},
	{database: "3", fails: cli.ExitUsage, given: "REDLATCH_CONFIG=<file>.missing", file: singleFile},
	{database: "3", fails: cli.ExitUnavailable, given: "--redis unix://<logIn>/no/such/socket REDLATCH_CONFIG=<otherFile>"},
	{database: "3", fails: cli.ExitUnavailable, given: "REDLATCH_CONFIG=<file>", file: "singleServerConfig: {address: 'redis+uds://<logIn>/no/such/socket'}"},
}

// The servers know the user ops with the password "right", and the default user with "sesame".
var logInWays = []way{
	{logIn: "ops:right@"},
	{query: "?username=ops&password=right"},
	{logIn: "ops:@", given: "--password-file <right>"},
	{logIn: ":right@", given: "--username ops"},
	{given: "--username ops --password-file <right> REDLATCH_PASSWORD=wrong"},
	{given: "--username ops REDLATCH_PASSWORD=right"},
	{given: "--password-file <sesame>"},
	{given: "REDLATCH_PASSWORD=sesame"},
	{file: "username: ops\npassword: right", given: "REDLATCH_PASSWORD=wrong"},
	{file: "username: ops", given: "REDLATCH_PASSWORD=right"},
	{file: "username: ops\npassword: ENC(x)", given: "REDLATCH_PASSWORD=right"},
	{file: "username: ops\npassword: wrong", given: "--password-file <right>"},
	{file: "username: app\npassword: right", given: "--username ops"},
	{file: "username: app\npassword: wrong", given: "--username default --password-file <sesame>"},
	{needs: aFile, logIn: "app:right@", given: "--username ops"},
	{needs: aFile, logIn: "ops:wrong@", given: "--password-file <right>"},

	{fails: cli.ExitUnavailable},
	{fails: cli.ExitUnavailable, logIn: "ops:wrong@"},
	{fails: cli.ExitUnavailable, given: "--username ops --password-file <wrong> REDLATCH_PASSWORD=right"},
	{fails: cli.ExitUnavailable, file: "username: ops\npassword: right", given: "--password-file <wrong>"},
	{fails: cli.ExitUnavailable, file: "username: ops\npassword: right", given: "--username app"},
	{fails: cli.ExitUnavailable, file: "password: wrong", given: "REDLATCH_PASSWORD=sesame"},
	{fails: cli.ExitUsage, given: "--username ops"},
	{fails: cli.ExitUsage, file: "password: sesame", given: "--password-file <right>.missing"},
	{fails: cli.ExitUsage, needs: noFile, logIn: "ops:right@", given: "--password-file <wrong>"},
}

const stringCodecInFile = "codec: !<org.redisson.client.codec.StringCodec> {}"

var mapWays = []way{
	{},
	{codec: codec.Kryo5, given: "--map carts --codec kryo5"},
	{codec: codec.String, given: "--map carts --codec string"},
	{codec: codec.Kryo5, given: "--map carts --key-type long", needs: aFile},
	{codec: codec.String, given: "--map carts", file: stringCodecInFile},
	{codec: codec.Kryo5, given: "--map carts --codec kryo5", file: stringCodecInFile},
	{codec: codec.Jackson, given: "--map carts --codec jackson", file: "codec: !<com.example.Codec> {}"},

	{codec: codec.Kryo5, fails: cli.ExitUsage, given: "--map carts", needs: noFile},
	{codec: codec.Kryo5, fails: cli.ExitUsage, given: "--map carts", file: "codec: !<com.example.Codec> {}"},
	{codec: codec.String, fails: cli.ExitUsage, given: "--map carts --codec other", file: stringCodecInFile},
}

var prefixWays = []way{
	{},
	{prefix: "shop:", given: "--name-prefix shop:"},
	{prefix: "shop:", file: "nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}"},
	{prefix: "shop:", given: "--name-prefix shop:", file: "nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'wrong:'}"},
	{prefix: "shop:", given: "--name-prefix shop:", file: "nameMapper: !<com.example.Mapper> {}"},
}

var kindWays = []way{
	{suffix: "lock"},
	{suffix: "fairlock", given: "--kind fair"},
	{suffix: "rw_lock", given: "--kind write"},
	{suffix: "permitexpirablesemaphore", given: "--permits 1"},
}

var outputWays = []way{{}, {given: "--json"}}

// A mix has one way for each setting.
type mix struct{ server, logIn, ofMap, prefix, kind, output *way }

func (m mix) ways() []*way { return []*way{m.server, m.logIn, m.ofMap, m.prefix, m.kind, m.output} }

func (m mix) String() string {
	var words []string
	for _, w := range m.ways() {
		words = append(words, w.given, w.logIn, w.query, w.file)
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// possible reports whether the way of naming the servers has a place for the other ways, and
// whether at most one way fails.
func (m mix) possible() bool {
	hasFile, server := m.server.file != "", m.server.given+m.server.file
	for _, w := range m.ways()[1:] {
		switch {
		case (w.file != "" || w.needs == aFile) && !hasFile, w.needs == noFile && hasFile,
			w.logIn != "" && !strings.Contains(server, "<logIn>"), w.query != "" && !strings.Contains(server, "<query>"),
			w.fails != 0 && w != m.failing():
			return false
		}
	}
	return true
}

// failing returns the first way that fails, or nil.
func (m mix) failing() *way {
	if i := slices.IndexFunc(m.ways(), func(w *way) bool { return w.fails != 0 }); i >= 0 {
		return m.ways()[i]
	}
	return nil
}

// pairs returns the pairs of ways that the mix tests. A way that fails hides what the other ways do
// together.
func (m mix) pairs() (pairs [][2]*way) {
	ways, failing := m.ways(), m.failing()
	for i, a := range ways {
		for _, b := range ways[:i] {
			if cmp.Or(failing, a) == a || failing == b {
				pairs = append(pairs, [2]*way{a, b})
			}
		}
	}
	return pairs
}

func allMixes() []mix {
	all := []mix{{}}
	cross := func(ways []way, place func(*mix) **way) {
		var longer []mix
		for _, m := range all {
			for i := range ways {
				*place(&m) = &ways[i]
				longer = append(longer, m)
			}
		}
		all = longer
	}
	cross(serverWays, func(m *mix) **way { return &m.server })
	cross(logInWays, func(m *mix) **way { return &m.logIn })
	cross(mapWays, func(m *mix) **way { return &m.ofMap })
	cross(prefixWays, func(m *mix) **way { return &m.prefix })
	cross(kindWays, func(m *mix) **way { return &m.kind })
	cross(outputWays, func(m *mix) **way { return &m.output })
	return slices.DeleteFunc(all, func(m mix) bool { return !m.possible() })
}

// pairwiseMixes returns few mixes, in which each way meets each way of each other setting. All
// mixes would take many minutes. The mixes that add the most pairs are chosen first.
func pairwiseMixes() (chosen []mix) {
	all, met := allMixes(), make(map[[2]*way]bool)
	for wanted := len(all[0].pairs()); wanted > 0; wanted-- {
		for _, m := range all {
			fresh := slices.DeleteFunc(m.pairs(), func(pair [2]*way) bool { return met[pair] })
			if len(fresh) < wanted {
				continue
			}
			chosen = append(chosen, m)
			for _, pair := range fresh {
				met[pair] = true
			}
		}
	}
	return chosen
}
