package main

import (
	"context"
	_ "embed"
	"fmt"
	"go/ast"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

const (
	toolFolder = "cmd/redlatch"
	// jsonObject begins a line with the fields of one object. It has no name, as users see none.
	jsonObject = "JSON object: "
)

//go:embed testdata/commands.go
var commandsSource []byte

func isOfTool(p *listed) bool {
	return len(p.GoFiles) > 0 && strings.HasPrefix(p.folder+"/", toolFolder+"/")
}

func describeTool(ctx context.Context, m *module) ([]string, error) {
	// The help text would leave out hidden commands and flags, and some types and defaults.
	lines, err := printedWith(ctx, m, toolFolder, commandsSource)
	if err != nil {
		return nil, err
	}
	for _, p := range m.packages {
		if !isOfTool(p) {
			continue
		}
		info := &types.Info{Defs: make(map[*ast.Ident]types.Object), Types: make(map[ast.Expr]types.TypeAndValue)}
		if _, err := m.importer.check(p, info); err != nil {
			return nil, err
		}
		for _, o := range info.Defs {
			switch c, isConst := o.(*types.Const); {
			case !isConst:
			case isExitCode(c):
				lines = append(lines, fmt.Sprintf("exit code %s: %s", c.Val(), strings.TrimPrefix(c.Name(), "Exit")))
			case strings.HasPrefix(c.Val().String(), `"REDLATCH_`):
				lines = append(lines, "variable "+c.Val().String())
			}
		}
		for _, t := range info.Types {
			if s, isStruct := t.Type.(*types.Struct); isStruct && hasJSONTag(s) {
				lines = append(lines, jsonObject+strings.Join(jsonFields(s), ", "))
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines), nil
}

func isExitCode(c *types.Const) bool {
	return strings.HasPrefix(c.Name(), "Exit") && c.Type().Underlying().(*types.Basic).Info()&types.IsInteger != 0
}

func hasJSONTag(s *types.Struct) bool {
	for i := range s.NumFields() {
		if _, has := reflect.StructTag(s.Tag(i)).Lookup("json"); has {
			return true
		}
	}
	return false
}

// jsonFields returns the name and the kind of each field. One that can be absent has a "?".
func jsonFields(s *types.Struct) (fields []string) {
	for i := range s.NumFields() {
		f := s.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		if inner, isStruct := pointee(f.Type()).Underlying().(*types.Struct); isStruct && f.Embedded() && name == "" {
			fields = append(fields, jsonFields(inner)...)
			continue
		}
		if !f.Exported() || name == "-" {
			continue
		}
		if name == "" {
			name = f.Name()
		}
		if strings.Contains(options, "omit") {
			name += "?"
		}
		fields = append(fields, name+" "+jsonKind(f.Type()))
	}
	slices.Sort(fields)
	return fields
}

func pointee(t types.Type) types.Type {
	if p, isPointer := t.Underlying().(*types.Pointer); isPointer {
		return p.Elem()
	}
	return t
}

func jsonKind(t types.Type) string {
	t = types.Unalias(pointee(t))
	methods := types.NewMethodSet(types.NewPointer(t))
	if named, isNamed := t.(*types.Named); isNamed && methods.Lookup(nil, "MarshalJSON") != nil {
		return named.Obj().Name()
	}
	if methods.Lookup(nil, "MarshalText") != nil {
		return "string"
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		if u.Info()&types.IsNumeric != 0 {
			return "number"
		}
		return u.Name()
	case *types.Slice:
		return "[" + jsonKind(u.Elem()) + "]"
	case *types.Interface:
		return "any"
	}
	return "object"
}
