package javafile

import (
	"regexp"
	"strings"
)

var withoutHyphens = strings.NewReplacer("-", "", "_", "")

// PlainName normalises a key for relaxed binding: client-name, clientName and client_name all
// become clientname.
func PlainName(name string) string { return strings.ToLower(withoutHyphens.Replace(name)) }

// EnvName returns the name of the environment variable for a key: A_B_0 for a.b[0].
func EnvName(key string) string { return strings.TrimSuffix(strings.ToUpper(Underscored(key)), "_") }

// Underscored is like EnvName, but keeps the case: it returns a_b_0 for a.b[0].
func Underscored(key string) string { return toEnv.Replace(key) }

var toEnv = strings.NewReplacer(".", "_", "-", "_", "[", "_", "]", "")

// NotSet returns the explanation for a placeholder that has no value.
func NotSet(name string) Unknown {
	return Unknown{
		"requires ${" + name + "}, which is not set",
		"set " + EnvName(name) + " in the environment to the value that the Java service uses",
	}
}

// mavenValue matches a Maven placeholder such as @redis.host@, which Maven replaces during the
// build.
var mavenValue = regexp.MustCompile(`@[\w.-]+@`)

// UnknownIn returns a reason if the text is not the value that Java sees: the text has a Maven
// placeholder or invalid UTF-8. An "@" inside a password does not start a placeholder.
func UnknownIn(key, text string) Unknown {
	maven := mavenValue.FindString(text)
	if name := PlainName(key); strings.HasSuffix(name, "password") && maven != text ||
		strings.Contains(text, "://") && strings.Count(text, "@") == 2 && !strings.Contains(text, "/"+maven) {
		maven = ""
	}
	switch {
	case maven != "":
		return Unknown{"has an @…@ placeholder, which Maven fills in at build time", "load the built file from target/classes"}
	case strings.ContainsRune(text, '\ufffd'):
		return Unknown{"contains invalid UTF-8", "save the file as UTF-8"}
	}
	return Unknown{}
}
