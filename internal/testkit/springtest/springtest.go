// Package springtest has the files of Spring Boot services, and what each of them means. The tests
// of package config read them in Go, and those of interop/spring also with the real Spring Boot.
package springtest

import (
	_ "embed" // for services.txt
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

// Service is the files of one service, and how it is started.
type Service struct {
	Name     string
	Files    map[string]string
	Load     string   // the file that Go is given
	Env      []string // "{folder}" stands for the folder of the files
	Profiles []string

	// These are the options of the same names.
	SpringBoot, PropertyPrefix, Fetched string

	System map[string]string // the system properties that a JVM makes of Env

	Means   string // as Meaning prints it
	Refused string // instead: words of the error
	Warns   string // words of a warning; empty if there is none
	Boot2   bool   // Spring Boot 4 does not read these files
}

//go:embed services.txt
var services string

// Services returns those of services.txt. There "=== " starts a service and ">>> " a file.
func Services() []Service {
	var all []Service
	for _, text := range strings.Split("\n"+services, "\n=== ")[1:] {
		parts := strings.Split(text, "\n>>> ")
		head := strings.Split(parts[0], "\n")
		s := Service{Name: head[0], Files: map[string]string{}, System: map[string]string{}}
		for _, line := range head[1:] {
			key, value, _ := strings.Cut(line, ": ")
			switch key {
			case "env":
				s.Env = append(s.Env, value)
			case "profiles":
				s.Profiles = strings.Split(value, ",")
			case "system":
				name, text, _ := strings.Cut(value, "=")
				s.System[name] = text
			case "boot 2":
				s.Boot2 = true
			default:
				*map[string]*string{"means": &s.Means, "refused": &s.Refused, "warns": &s.Warns}[key] = value
			}
		}
		for i, part := range parts[1:] {
			name, content, _ := strings.Cut(part, "\n")
			s.Files[name] = content + "\n"
			if i == 0 {
				s.Load = name
			}
		}
		all = append(all, s)
	}
	return all
}

// Write writes the files into a new folder.
func (s Service) Write(t testing.TB) (folder string) {
	t.Helper()
	folder = t.TempDir()
	for name, content := range s.Files {
		path := filepath.Join(folder, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	}
	return folder
}

// Meaning is all that decides which lock is meant, and how a client gets to it.
type Meaning struct {
	Mode, Master                       string
	Servers                            []string
	Database                           int
	TLS                                bool
	Username, Password                 string
	SentinelUsername, SentinelPassword string
	Names                              []string // of "order:1" and "shop:order:1", in Redis
}

// String leaves out what is not set.
func (m Meaning) String() string {
	words := []string{m.Mode, strings.Join(m.Servers, ",")}
	for _, part := range []struct {
		name        string
		value, none any
	}{
		{"master", m.Master, ""},
		{"database", m.Database, 0},
		{"tls", m.TLS, false},
		{"user", m.Username, ""},
		{"password", m.Password, ""},
		{"sentinelUser", m.SentinelUsername, ""},
		{"sentinelPassword", m.SentinelPassword, ""},
		{"names", strings.Join(m.Names, ","), "order:1,shop:order:1"},
	} {
		if part.value != part.none {
			words = append(words, fmt.Sprintf("%s=%v", part.name, part.value))
		}
	}
	return strings.Join(words, " ")
}

// InGo returns what the files in a folder mean to Redlatch. An error is one that Open would return.
func (s Service) InGo(folder string) (Meaning, []config.Warning, error) {
	env := make([]string, len(s.Env))
	for i, entry := range s.Env {
		env[i] = strings.ReplaceAll(entry, "{folder}", folder)
	}
	cfg, warnings, err := config.LoadFile(filepath.Join(folder, s.Load), config.FileOptions{
		Profiles: s.Profiles, Env: env,
		SpringBoot: s.SpringBoot, PropertyPrefix: s.PropertyPrefix, Fetched: s.Fetched,
	})
	if err == nil {
		_, err = cfg.WithDefaults()
	}
	if err != nil {
		return Meaning{}, warnings, err
	}
	m := Meaning{
		Mode: cfg.Servers.Mode().String(), Master: cfg.Servers.MasterName(), Database: cfg.Database, TLS: cfg.TLS != nil,
		Username: cfg.Username, Password: cfg.Password,
		SentinelUsername: cfg.SentinelUsername, SentinelPassword: cfg.SentinelPassword,
	}
	for _, address := range cfg.Servers.Addresses() {
		m.Servers = append(m.Servers, address.Addr)
	}
	for _, name := range []string{"order:1", "shop:order:1"} {
		mapped, err := cfg.MapName(name)
		if err != nil {
			return Meaning{}, warnings, err
		}
		m.Names = append(m.Names, mapped)
	}
	return m, warnings, nil
}
