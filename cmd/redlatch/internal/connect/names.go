package connect

import (
	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
)

// nameFlags say how the name in the Java code becomes the name in Redis.
type nameFlags struct {
	prefix   string
	unmapped bool
}

// RegisterNames adds --name-prefix and --unmapped-names, for commands that take a lock's name as
// the Java code has it. [Flags.MappedConfig] applies these flags.
func (c *Flags) RegisterNames(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&c.names.prefix, "name-prefix", "", "prepend this `prefix` to the name, unless it is already there (default: the name mapper in --config)")
	flags.BoolVar(&c.names.unmapped, "unmapped-names", false, "treat the name as the key in Redis, ignoring any name mapper in --config; with --map, the file must not have one")
	cmd.MarkFlagsMutuallyExclusive("name-prefix", "unmapped-names")
}

// UseUnmappedNames acts like --unmapped-names, and overrides --name-prefix.
func (c *Flags) UseUnmappedNames() { c.names = nameFlags{unmapped: true} }

// MappedConfig is like [Flags.Config], but uses the name mapper from the flags or else from
// --config. It fails if the file's mapper is a Java class that Go can't reproduce.
func (c *Flags) MappedConfig(warn func(string)) (config.Config, error) {
	switch {
	case c.names.unmapped && c.ofMap():
		cfg, err := c.configWith(nil, warn)
		if err == nil && cfg.NameMapper != nil {
			return config.Config{}, cli.Usagef("%s has a name mapper, so omit --unmapped-names; %s", c.file, mapperOfMap)
		}
		return cfg, err
	case c.names.unmapped:
		return c.Config(warn)
	case c.names.prefix != "":
		return c.configWith(config.PrefixMapper(c.names.prefix), warn)
	case c.flags.Changed("name-prefix") && c.ofMap():
		return config.Config{}, cli.Usagef("--name-prefix is empty; pass a prefix, or omit the flag")
	case c.flags.Changed("name-prefix"): // probably a variable of the shell that is not set
		return config.Config{}, cli.Usagef("--name-prefix is empty; pass a prefix, or use --unmapped-names for none")
	}
	return c.configWith(nil, warn)
}

// mapperOfMap is the advice for an unknown name mapper with --map. Java applies the mapper to the
// map's name and again to the lock's name, so --unmapped-names can't produce the right key.
const mapperOfMap = "--map needs the real mapper, because Java applies it twice: pass --name-prefix with the prefix that Java adds; " +
	"if Java really has no mapper, use --redis, or a copy of the file without that key"

func (c *Flags) ofMap() bool { return c.flags != nil && c.flags.Changed("map") }

// MappedName applies the name mapper of --config to name, and returns the resulting key. It returns
// "" if the name stays the same. Commands that expect a Redis key show the result as a hint,
// because users often type the unmapped name from their code.
func (c *Flags) MappedName(name string) string {
	if c.file == "" || c.ofMap() {
		return ""
	}
	cfg, err := c.configWith(nil, func(string) {}) // the warnings were given before
	if err != nil {
		return "" // only Java can run this mapper
	}
	if key, err := cfg.MapName(name); err == nil && key != name {
		return key
	}
	return ""
}
