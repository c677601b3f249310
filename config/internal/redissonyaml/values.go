package redissonyaml

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// text returns the text of a scalar value. It returns false if the value is missing or invalid.
// Unset variables are reported here, so that they only cause a fault in values that are needed.
func (r *Reader) text(v yamltree.Value) (string, bool) {
	text, ok := v.Scalar()
	if !ok {
		r.Wrong(v.Position, "a mapping or a list", "a single value")
		return "", false
	}
	r.Spend(javafile.OnLookUps, 20+len(text), 20+len(r.missing))
	p := properties.Property{Position: v.Position, Text: text}
	switch {
	case v.Final:
		p.Unknown = v.Unknown
	case r.placeholders != nil:
		p = r.placeholders.Resolved(p)
	default:
		p.Unknown = r.unknownIn(p)
		if m := springVariable.FindStringSubmatch(p.Text); m != nil && p.Known() {
			if !r.springForm { // one message is enough
				r.Refuse(v.Position, "has ${"+m[1]+":…}, which is Spring syntax",
					"write ${"+m[1]+":-default}, because Redisson requires \":-\" before each default in this file")
			}
			r.springForm = true
			return "", false
		}
	}
	if !r.Sure(p.Position, p.Unknown) {
		return "", false
	}
	return p.Text, !v.Empty()
}

// unknownIn returns the reason why a value cannot be determined, such as an unset variable. It
// returns zero if the value is known.
func (r *Reader) unknownIn(p properties.Property) javafile.Unknown {
	for _, name := range r.missing {
		if strings.Contains(p.Text, "${"+name+"}") {
			return javafile.NotSet(name)
		}
	}
	for _, m := range variable.FindAllStringSubmatch(p.Text, -1) {
		if r.tree.Unset[m[1]] {
			return javafile.Unknown{
				What:   "requires ${" + m[1] + "}, which is not set",
				WayOut: "set it in the environment, or write ${" + m[1] + ":-default}",
			}
		}
	}
	if r.tree.Built || strings.ContainsRune(p.Text, utf8.RuneError) {
		return javafile.UnknownIn(p.Key, p.Text)
	}
	return javafile.Unknown{}
}

// set stores a setting, and warns if that replaces an earlier value. The file's top-level keys are
// read after the servers' section, such as singleServerConfig, so they win, as in Redisson 4.
func set[T any](r *Reader, s *Setting[T], v yamltree.Value, to T) {
	if s.Key != "" {
		r.Warn(v.Position, fmt.Sprintf("overrides %s, as in Redisson 4", s.Position))
	}
	*s = Setting[T]{v.Position, to}
}

// stringSetting returns a reader for a string. An empty string leaves the setting unset.
func stringSetting(of func(*File) *Setting[string]) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		if text, _ := r.text(v); text != "" {
			set(r, of(&r.File), v, text)
		}
	}
}

// readClientName reads the key clientName. The name is only a label, so a name with an unresolved
// placeholder is ignored without a fault.
func (r *Reader) readClientName(v yamltree.Value) {
	if v.Unknown != (javafile.Unknown{}) {
		return
	}
	if text, _ := v.Scalar(); r.tree.Built && r.unknownIn(properties.Property{Position: v.Position, Text: text}) != (javafile.Unknown{}) {
		return
	}
	stringSetting(func(f *File) *Setting[string] { return &f.ClientName })(r, v)
}

// encrypted matches encrypted values in the formats of Jasypt, Redisson PRO and Spring Cloud.
var encrypted = regexp.MustCompile(`^(ENC\(.*\)|\{(aes|cipher)\}.*)$`)

// secret returns a reader for a password. The reader ignores an encrypted password with a warning,
// because only the Java service can decrypt it.
func secret(of func(*File) *Setting[string]) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		text, _ := v.Scalar()
		if encrypted.MatchString(text) {
			r.File.HiddenLogIn = true
			r.Warn(v.Position, "is encrypted, and only the Java service can decrypt it: "+
				r.Advise("Password", "set the password in Config, or Config.Credentials"))
			return
		}
		if setting := of(&r.File); setting == &r.File.Password && text == "" && !v.Empty() {
			r.File.EmptyPassword = true
		}
		stringSetting(of)(r, v)
	}
}

// number returns a reader for an integer from low to 2147483647.
func number(low int64, of func(*File) *Setting[int]) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		if n, ok := r.integer(v, "", low, math.MaxInt32); ok {
			set(r, of(&r.File), v, int(n))
		}
	}
}

const maxMillis = math.MaxInt64 / int64(time.Millisecond)

// millis returns a reader for a time of at least low milliseconds. In a Config, 0 would select the
// default, so low is 1 unless Redisson allows 0. The reader then ignores 0 with a warning. low is
// -1 for the DNS monitoring interval, where -1 means off.
func millis(low int64, of func(*File) *Setting[time.Duration]) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		switch n, ok := r.integer(v, " of milliseconds", low, maxMillis); {
		case !ok:
		case n != 0:
			set(r, of(&r.File), v, time.Duration(n)*time.Millisecond)
		case low < 0:
			r.Warn(v.Position, "0 is ignored, and the default is used; use -1 to disable monitoring")
		default:
			r.Warn(v.Position, "0 is ignored, and the default is used")
		}
	}
}

// shortestQueueTime is the lower limit of Config.FairLockWaitTimeout.
const shortestQueueTime = 100

// readFairLockWaitTimeout reads the key fairLockWaitTimeout. Redisson has no minimum, so a value
// that is too short is raised with a warning.
func (r *Reader) readFairLockWaitTimeout(v yamltree.Value) {
	n, ok := r.integer(v, " of milliseconds", 0, maxMillis)
	if !ok {
		return
	}
	if n < shortestQueueTime {
		r.Warn(v.Position, fmt.Sprintf("%d is too short, so %d is used; set at least that value in all services that share a fair lock",
			n, shortestQueueTime))
	}
	set(r, &r.File.FairLockWaitTimeout, v, time.Duration(max(n, shortestQueueTime))*time.Millisecond)
}

// integer reads a whole number in the notations of YAML 1.1, as Redisson does: 5_000, 0x10, and 010
// for eight.
func (r *Reader) integer(v yamltree.Value, unit string, low, high int64) (int64, bool) {
	allowed := fmt.Sprintf("a whole number%s between %d and %d", unit, low, high)
	text, _ := r.text(v)
	if text == "" {
		if v.Empty() {
			r.Wrong(v.Position, "empty", allowed+", or omitted")
		}
		return 0, false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 0, 64)
	if err != nil || n < low || n > high {
		r.Wrong(v.Position, javafile.Quote(text), allowed)
		return 0, false
	}
	return n, true
}

// truth reads a YAML 1.1 boolean, as Redisson does: true, yes, on, false, no or off.
func (r *Reader) truth(v yamltree.Value) (value, ok bool) {
	text, given := r.text(v)
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	if given || v.Empty() {
		r.Wrong(v.Position, javafile.Quote(text), "true or false")
	}
	return false, false
}

// flag returns a reader for a boolean.
func flag(of func(*File) *Setting[bool]) func(*Reader, yamltree.Value) {
	return func(r *Reader, v yamltree.Value) {
		if on, ok := r.truth(v); ok {
			set(r, of(&r.File), v, on)
		}
	}
}

func (r *Reader) readCommandMapper(v yamltree.Value) {
	if v.ClassName() != "DefaultCommandMapper" && !v.Absent() {
		r.warnClass(v, "commands that are renamed on the server cannot be used from Go: EVAL, EVALSHA, PUBLISH and "+
			"the others must be available under their original names")
	}
}

func (r *Reader) readCredentialsResolver(v yamltree.Value) {
	if v.ClassName() != "DefaultCredentialsResolver" && !v.Absent() {
		r.warnClass(v, r.Advise("Credentials", "set Config.Credentials to a function that returns the same credentials"))
		r.File.HiddenLogIn = true
	}
}

func (r *Reader) warnClass(v yamltree.Value, instead string) {
	class := "a Java class"
	if v.Class != "" {
		class = "the Java class " + v.Class
	}
	r.Warn(v.Position, class+" cannot be used from Go: "+instead)
}

func (r *Reader) readAddress(v yamltree.Value) {
	if v.Empty() {
		return
	}
	r.addressed[v.Name] = true
	if text, ok := r.text(v); ok {
		r.File.Addresses = append(r.File.Addresses, Setting[string]{v.Position, text})
	}
}

// readMasterAddress puts the master's address first, even if the file lists the replicas earlier.
func (r *Reader) readMasterAddress(v yamltree.Value) {
	replicas := r.File.Addresses
	r.File.Addresses = nil
	r.readAddress(v)
	r.File.Addresses = append(r.File.Addresses, replicas...)
}

func (r *Reader) readAddresses(v yamltree.Value) {
	items, ok := r.tree.Items(v)
	if !ok && !v.Empty() {
		r.addressed[v.Name] = true
		r.Refuse(v.Position, "is not a list", `put each address on its own line, after "- "`)
	}
	for _, item := range items {
		item.Name = v.Name
		r.readAddress(item)
	}
}

func (r *Reader) readShardedSubscriptionMode(v yamltree.Value) {
	if text, given := r.text(v); given {
		set(r, &r.File.ShardedSubscriptionMode, v, text)
	}
}

// readRetryInterval reads Redisson 3's constant delay between retries. A delay of 0 becomes 1 ms,
// which is Redlatch's minimum.
func (r *Reader) readRetryInterval(v yamltree.Value) {
	if n, ok := r.integer(v, " of milliseconds", 0, maxMillis); ok {
		pause := time.Duration(max(n, 1)) * time.Millisecond
		r.retryInterval = Setting[Delay]{v.Position, Delay{pause, pause}}
	}
}

// defaultDelays has the default values of each delay class of Redisson 4.
var defaultDelays = map[string]Delay{
	"EqualJitterDelay":        {100 * time.Millisecond, time.Second},
	"FullJitterDelay":         {100 * time.Millisecond, time.Second},
	"DecorrelatedJitterDelay": {100 * time.Millisecond, time.Second},
	"ConstantDelay":           {100 * time.Millisecond, 100 * time.Millisecond},
}

// readRetryDelay reads Redisson 4's delay between retries. Delays below 1 ms become 1 ms.
func (r *Reader) readRetryDelay(v yamltree.Value) {
	class := v.ClassName()
	delay, known := defaultDelays[class]
	if !known {
		if !v.Absent() {
			r.warnClass(v, r.Advise("RetryDelay", "set Config.RetryDelay; until then, the default applies"))
		}
		return
	}
	parts := map[string]time.Duration{}
	for _, entry := range r.tree.Entries(v) {
		text, given := r.text(entry)
		d, ok := ISODuration(text)
		if given && !ok {
			r.Wrong(entry.Position, javafile.Quote(text), "an ISO 8601 duration such as PT1.5S")
			return
		}
		parts[entry.Name] = max(d, time.Millisecond)
	}
	if len(parts) > 0 {
		low, high := cmp.Or(parts["baseDelay"], parts["minDelay"]), parts["maxDelay"]
		needed := "baseDelay and maxDelay"
		if class == "ConstantDelay" {
			low, high, needed = parts["delay"], parts["delay"], "delay"
		}
		if low == 0 || high == 0 {
			r.Refuse(v.Position, "is missing a duration", "set "+needed+" to a value such as PT1S")
			return
		}
		delay = Delay{min(low, high), high}
	}
	r.File.RetryDelay = Setting[Delay]{v.Position, delay}
}

var isoForm = regexp.MustCompile(`^(?i)P(?:(\d{1,5})D)?(?:T(?:(\d{1,7})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?$`)

// ISODuration parses an ISO 8601 duration such as PT1.5S. It returns false for negative durations,
// and for durations that overflow a time.Duration.
func ISODuration(text string) (time.Duration, bool) {
	m := isoForm.FindStringSubmatch(text)
	if m == nil || strings.ContainsAny(text[len(text)-1:], "PpTt") {
		return 0, false // "P", "PT" or "P1DT"
	}
	var sum float64
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(m[i+1], 64) // a missing part gives 0
		sum += n * float64(unit)
	}
	return time.Duration(math.Round(sum)), sum < math.MaxInt64
}

// readNATMapper reads HostPortNatMapper and HostNatMapper, which are lookup tables. It warns of
// custom classes.
func (r *Reader) readNATMapper(v yamltree.Value) {
	switch class := v.ClassName(); class {
	case "HostPortNatMapper", "HostNatMapper":
		for _, entry := range r.tree.Entries(v) {
			r.readNATTable(entry, class == "HostNatMapper")
		}
	case "DefaultNatMapper":
	default:
		if !v.Absent() {
			r.warnClass(v, r.Advise("NATMapper", "set Config.NATMapper to a function that returns the same addresses"))
		}
	}
}

// readNATMap reads the older form of natMapper.
func (r *Reader) readNATMap(v yamltree.Value) { r.readNATTable(v, false) }

func (r *Reader) readNATTable(v yamltree.Value, hostsOnly bool) {
	valid, form := isHostPort, "each host:port to a host:port"
	if hostsOnly {
		valid, form = isHost, "each host to a host"
	}
	table := map[string]string{}
	for _, entry := range r.tree.Entries(v) {
		to, given := r.text(entry)
		if !given || !valid(entry.Name) || !valid(to) {
			r.Refuse(v.Position, "has an invalid entry on line "+strconv.Itoa(entry.Line), "map "+form)
			return
		}
		table[entry.Name] = to
	}
	if len(table) > 0 {
		set(r, &r.File.NATMap, v, table)
	}
}

// isHost reports whether the text is not empty, and has only characters that a URL's host allows.
func isHost(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return r <= ' ' || r == 0x7f || strings.ContainsRune(`/@?#\"<>^{|}`+"`", r)
	})
}

func isHostPort(text string) bool {
	host, port, err := net.SplitHostPort(text)
	n, numberErr := strconv.ParseUint(port, 10, 16)
	return err == nil && numberErr == nil && n > 0 && isHost(host)
}
