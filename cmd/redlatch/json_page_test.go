package main

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

func TestToolsPageNamesEachFieldOfJSON(t *testing.T) {
	page, err := os.ReadFile("../../docs/tool.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(page), "## The fields of --json")
	var check func(reflect.Type)
	check = func(of reflect.Type) {
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice:
			check(of.Elem())
		case reflect.Struct:
			for field := range of.Fields() {
				name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
				if name != "" && name != "-" {
					want := "`" + name + "`" + map[bool]string{true: "?"}[options != ""]
					require.Contains(t, table, want, "%s of %s", want, of)
				}
				if name != "" || field.Anonymous {
					check(field.Type)
				}
			}
		}
	}
	for _, v := range []any{locks.Details{}, locks.Row{}, locks.Event{}, doctor.Verdict{}, unlocked{}, issued{}, extended{}, note{}} {
		check(reflect.TypeOf(v))
	}
}
