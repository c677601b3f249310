package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/internal/valuehash"
)

var (
	codecNames = []string{"kryo5", "string", "jackson", "jackson3"}
	keyTypes   = []string{"string", "long", "int", "uuid", "uuid-before-4.2", "uuid-since-4.2"}
	// mapSuffixes are how the names of the locks on a key of a map end, by kind.
	mapSuffixes = map[string]string{
		"plain": "lock", "fair": "fairlock", "read": "rw_lock", "write": "rw_lock",
		ticket.Permits: "permitexpirablesemaphore", "semaphore": "semaphore", "latch": "countdownlatch",
	}
	// targetFlags mean nothing for a name as it is in Redis.
	targetFlags = []string{"codec", "key-type", "kind", "name-prefix", "unmapped-names"}
)

// mapFlags make of NAME a key of a map, or a value of a set, as in RMap.getLock(key).
type mapFlags struct{ collection, codec, keyType string }

func (m *mapFlags) registerMap(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&m.collection, "map", "", "NAME is a key of the map, or a value of the set, with this `name`, as in getMap(name).getLock(key)")
	flags.StringVar(&m.codec, "codec", "", "`codec` of --map in Java: "+strings.Join(codecNames, ", ")+" (default: that of --config)")
	flags.StringVar(&m.keyType, "key-type", "", "Java `type` of the key of --map: "+strings.Join(keyTypes, ", ")+"; needed unless it is a String")
	completes(cmd, "codec", codecNames...)
	completes(cmd, "key-type", keyTypes...)
}

// given returns the first of the flags that is on the command line; empty if none is.
func given(flags *pflag.FlagSet, names []string) string {
	if i := slices.IndexFunc(names, flags.Changed); i >= 0 {
		return names[i]
	}
	return ""
}

// lockName returns the name of the lock that NAME stands for, before the name mapper.
func (m *mapFlags) lockName(flags *pflag.FlagSet, cfg config.Config, name, kind string) (string, error) {
	if !flags.Changed("map") {
		if flag := given(flags, []string{"codec", "key-type"}); flag != "" {
			return "", usagef("--%s needs --map NAME", flag)
		}
		return name, nil
	}
	collection, err := cfg.MapName(m.collection)
	if err != nil {
		return "", usagef("--map: %w", err)
	}
	if mapSuffixes[kind] == "" {
		return "", usagef("--kind is %q; a key of a map has a plain, a fair, a read and a write lock", kind)
	}
	codecName := cmp.Or(m.codec, cfg.JavaCodec())
	if codecName == "" {
		return "", usagef("--map needs --codec, because each codec gives another lock: %s; Redisson's default is kryo5", strings.Join(codecNames, ", "))
	}
	hash, err := hashOf(name, codecName, cmp.Or(m.keyType, "string"))
	if err != nil {
		return "", err
	}
	// A wrong guess would give another lock than Java's, and no error.
	if asLong, err := hashOf(name, codecName, "long"); m.keyType == "" && err == nil && asLong != hash {
		return "", usagef("the key %s can be a String, a Long or an Integer in Java, which are not the same lock; add --key-type string, long or int", name)
	}
	return config.Suffixed(collection, hash+":"+mapSuffixes[kind]), nil
}

// hashOf is the part of a lock's name that stands for the key.
func hashOf(key, codecName, keyType string) (string, error) {
	c, err := codec.Parse(codecName)
	if err != nil {
		return "", usagef("--codec: %w", err)
	}
	encoded, err := encodeKey(c, key, keyType)
	if err != nil {
		return "", usagef("the key can't be encoded: %w", err)
	}
	return valuehash.Of(encoded), nil
}

// encodeKey returns the bytes that Java makes of the key.
func encodeKey(c codec.Codec, key, keyType string) ([]byte, error) {
	long, notLong := strconv.ParseInt(key, 10, 64)
	integer, notInt := strconv.ParseInt(key, 10, 32)
	switch {
	case keyType == "string":
		return codec.Encode(c, key)
	case keyType == "long" && notLong == nil:
		return codec.Encode(c, long)
	case keyType == "int" && notInt == nil:
		return codec.Encode(c, int32(integer))
	case keyType == "uuid":
		return codec.Encode(c, codec.UUID(key))
	case keyType == "uuid-before-4.2":
		return codec.Encode(c, codec.UUIDBefore42(key))
	case keyType == "uuid-since-4.2":
		return codec.Encode(c, codec.UUIDSince42(key))
	case slices.Contains(keyTypes, keyType):
		return nil, fmt.Errorf("--key-type is %s, but %q is no whole number that fits into this type of Java", keyType, key)
	default:
		return nil, fmt.Errorf("--key-type is %q; the types are: %s", keyType, strings.Join(keyTypes, ", "))
	}
}

// target has the flags by which a command that only looks finds the key of a lock.
type target struct {
	mapFlags
	kind string
}

func (t *target) registerTarget(cmd *cobra.Command, c *connection) {
	t.registerMap(cmd)
	c.registerNames(cmd)
	cmd.Flags().StringVar(&t.kind, "kind", "plain", "`kind` of the lock of --map: plain, fair, read or write; or semaphore, latch, or permits for its expirable semaphore")
	completes(cmd, "kind", "plain", "fair", "read", "write", ticket.Permits, "semaphore", "latch")
}

// openMapped connects, and returns the key of a lock whose name is as in the code.
func (t *target) openMapped(ctx context.Context, std stdio, v *view, name string) (servers *locks.Servers, key string, err error) {
	servers, err = v.openWith(ctx, std, func(warn func(string)) (config.Config, error) {
		cfg, err := v.mappedConfig(warn)
		if err == nil {
			name, err = t.lockName(v.flags, cfg, name, t.kind)
		}
		if err == nil {
			key, err = cfg.MapName(name)
		}
		return cfg, exit(exitUsage, err)
	})
	return servers, key, err
}

// wanted describes the keys by which a Java service can mean the lock.
func (t *target) wanted(name, key string) doctor.Wanted {
	if t.collection == "" {
		return doctor.Named(name, key)
	}
	endings := make(map[string]string)
	for _, keyType := range keyTypes {
		for _, codecName := range codecNames {
			hash, err := hashOf(name, codecName, keyType)
			for _, kind := range []string{"plain", "fair", "write", ticket.Permits, "semaphore", "latch"} {
				if ending := ":" + hash + ":" + mapSuffixes[kind]; err == nil && endings[ending] == "" {
					endings[ending] = fmt.Sprintf("--codec %s --key-type %s --kind %s", codecName, keyType, kind)
				}
			}
		}
	}
	return doctor.OfMap(t.collection, key, endings)
}

// oneLock has the flags of the commands that look at one lock.
type oneLock struct {
	view
	target
}

func (o *oneLock) register(cmd *cobra.Command, jsonUsage string) {
	o.view.register(cmd, jsonUsage)
	o.registerTarget(cmd, &o.connection)
}

// openAt connects, and returns the key of the lock. Without --map, that is NAME itself.
func (o *oneLock) openAt(ctx context.Context, std stdio, name string) (*locks.Servers, string, error) {
	if o.flags.Changed("map") {
		return o.openMapped(ctx, std, &o.view, name)
	}
	if flag := given(o.flags, targetFlags); flag != "" {
		return nil, "", usagef("--%s needs --map NAME; without it, give the name that the lock has in Redis", flag)
	}
	servers, err := o.open(ctx, std)
	return servers, name, err
}

// mappedName returns the key that the name mapper of --config makes of NAME, if that is another
// one. These commands take the name in Redis, but people know the one in their code.
func (o *oneLock) mappedName(name string) string {
	if o.file == "" || o.flags.Changed("map") {
		return ""
	}
	cfg, err := o.configWith(nil, func(string) {}) // the warnings were given before
	if err != nil {
		return "" // only Java can run this mapper
	}
	if key, err := cfg.MapName(name); err == nil && key != name {
		return key
	}
	return ""
}

func mappedText(name, key string) string {
	return fmt.Sprintf("The name mapper of --config is not applied here. What the code calls %s is %s in Redis.", printable.Text(name), printable.Text(key))
}

// mappedHints point to the mapped name, unless the key is a companion or somebody uses it.
func (o *oneLock) mappedHints(servers *locks.Servers, d *locks.Details) []locks.Hint {
	key := o.mappedName(d.Name)
	if key == "" || d.Exists() || locks.IsCompanion(d.Name) {
		return nil
	}
	return []locks.Hint{{Text: mappedText(d.Name, key), Purpose: "To see that", Command: servers.Command("inspect", key)}}
}
