package javaconfig

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

var (
	// jvmVariables have options that the JVM reads itself. The last wins.
	jvmVariables = []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"}
	// scriptVariables have options that count only if a start script puts them on the command line.
	scriptVariables = []string{"JAVA_OPTS", "JAVA_OPTIONS", "JAVA_OPTS_APPEND", "JVM_OPTS", "CATALINA_OPTS"}

	jvmOption = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	quoted    = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// systemProperties returns the -D options in some variables, and the first variable that has one.
func systemProperties(env map[string]string, variables []string) (all map[string]string, first string) {
	all = map[string]string{}
	for _, variable := range variables {
		for _, option := range jvmOption.FindAllString(env[variable], -1) {
			if property, ok := strings.CutPrefix(quoted.ReplaceAllString(option, "$1$2"), "-D"); ok {
				name, value, _ := strings.Cut(property, "=")
				all[name], first = value, cmp.Or(first, variable)
			}
		}
	}
	return all, first
}

// meaning returns what decides which lock is meant and how a client gets to it, for comparison.
func meaning(f redissonyaml.File) string {
	parts := []string{
		f.Kind, f.MasterName.Value, strconv.Itoa(f.Database.Value), f.Codec,
		f.NameMapper.Prefix, strconv.FormatBool(f.NameMapper.Unknown != nil),
		f.Username.Value, f.Password.Value, f.SentinelUsername.Value, f.SentinelPassword.Value,
	}
	for _, address := range f.Addresses {
		parts = append(parts, address.Value)
	}
	return strings.Join(parts, "\x00")
}
