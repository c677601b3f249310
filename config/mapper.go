package config

import "strings"

// PrefixMapper returns a Config.NameMapper that prepends prefix to each name, unless the name
// already starts with it. Redisson 4.9's PrefixNameMapper does the same. Many custom Java mappers
// always add the prefix; to match such a mapper, write your own function.
func PrefixMapper(prefix string) func(name string) string {
	return func(name string) string {
		if strings.HasPrefix(name, prefix) {
			return name
		}
		return prefix + name
	}
}

// Unmapped is a Config.NameMapper that returns each name unchanged. Use it if a loaded file
// specifies a mapper that only Java can run, and your program already uses the lock names as they
// appear in Redis.
func Unmapped(name string) string { return name }

// missingMapper returns an error if the loaded file has a mapper that only Java can run, and
// NameMapper is nil. Go and Java would otherwise silently take different locks.
func (c Config) missingMapper() *FieldError {
	if c.NameMapper != nil || c.file.unknownMapper == nil {
		return nil
	}
	return new(*c.file.unknownMapper)
}
