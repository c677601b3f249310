//go:build unix

package main

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

func TestHelpNamesEachFieldOfJSON(t *testing.T) {
	code, help, _ := here(t, "help", "json")
	require.Zero(t, code)
	words := regexp.MustCompile(`\w+\??`).FindAllString(help, -1)
	var check func(reflect.Type)
	check = func(of reflect.Type) {
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice:
			check(of.Elem())
		case reflect.Struct:
			for field := range of.Fields() {
				name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
				if name != "" && name != "-" {
					want := name + map[bool]string{true: "?"}[options != ""]
					require.Contains(t, words, want, "%s of %s", want, of)
				}
				if name != "" || field.Anonymous {
					check(field.Type)
				}
			}
		}
	}
	for _, v := range []any{locks.Details{}, locks.Row{}, locks.Event{}, doctor.Verdict{}, unlocked{}, issued{}, extended{}, cli.JSONMessage{}} {
		check(reflect.TypeOf(v))
	}
}

func TestPackageCommentListsEachCommand(t *testing.T) {
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)
	for _, cmd := range newRoot(cli.Stdio{}).Commands() {
		if cmd.Runnable() {
			require.Contains(t, string(source), "//\t"+cmd.CommandPath()+" ")
		}
	}
}
