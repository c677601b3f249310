package javaconfig

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

var (
	// jvmVariables are the environment variables from which the JVM itself reads options. A later
	// variable overrides an earlier one.
	jvmVariables = []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"}
	// scriptVariables hold JVM options that apply only if a start script passes them to the JVM.
	scriptVariables = []string{"JAVA_OPTS", "JAVA_OPTIONS", "JAVA_OPTS_APPEND", "JVM_OPTS", "CATALINA_OPTS"}

	jvmOption = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	quoted    = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// systemProperties returns the -D options in the given environment variables, and the name of the
// first variable that has such an option.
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

// fingerprint joins the settings that select the server, the lock names and the credentials, so
// that two results can be compared.
func fingerprint(f redissonyaml.File) string {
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
