package main

import (
	"fmt"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
)

// ours begins the paths of our packages. Others can have an internal type with a public alias.
const ours = "github.com/redlatch/redlatch/"

// key identifies the name of a type, also between modules.
type key struct{ path, name string }

func keyOf(o *types.TypeName) key {
	if o.Pkg() == nil {
		return key{name: o.Name()}
	}
	return key{o.Pkg().Path(), o.Name()}
}

// publicNames gives each type of the repository the one name by which the lines call it. A type can
// move and leave an alias behind without harm. So a name that was released wins, then the name of
// the declaration, then any alias.
func publicNames(packages map[string]*types.Package, promised promises) map[key]key {
	public, ranks := make(map[key]key), make(map[key]int)
	for _, folder := range slices.Sorted(maps.Keys(packages)) {
		scope := packages[folder].Scope()
		for _, name := range scope.Names() {
			o, isType := scope.Lookup(name).(*types.TypeName)
			if !isType || !o.Exported() {
				continue
			}
			named, isNamed := types.Unalias(o.Type()).(*types.Named)
			if !isNamed || named.TypeArgs().Len() > 0 {
				continue
			}
			rank := 0
			switch {
			case slices.ContainsFunc(promised[folder], func(l string) bool { return strings.HasPrefix(l, "type "+name+" ") }):
				rank = 3
			case !o.IsAlias():
				rank = 2
			case isHidden(named.Obj()):
				rank = 1
			}
			if k := keyOf(named.Obj()); rank > ranks[k] {
				public[k], ranks[k] = keyOf(o), rank
			}
		}
	}
	return public
}

func isHidden(o *types.TypeName) bool {
	return o.Pkg() != nil && (!o.Exported() || isInternal(o.Pkg().Path()))
}

// printer writes types without what callers can't see: the names of parameters and of hidden types.
type printer struct {
	in     *types.Package
	public map[key]key
}

func (p printer) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return p.name(t)
	case *types.TypeParam:
		return fmt.Sprintf("T%d", t.Index()+1)
	case *types.Pointer:
		return "*" + p.text(t.Elem())
	case *types.Slice:
		return "[]" + p.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), p.text(t.Elem()))
	case *types.Map:
		return "map[" + p.text(t.Key()) + "]" + p.text(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + p.text(t.Elem())
	case *types.Signature:
		return "func" + p.signature(t)
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte and uint8 are one type
	default:
		return strings.ReplaceAll(types.TypeString(t, (*types.Package).Name), "interface{}", "any")
	}
}

func (p printer) name(t *types.Named) string {
	k, isPublic := p.public[keyOf(t.Obj())]
	if !isPublic {
		if o := t.Obj(); isHidden(o) && (!o.Exported() || strings.HasPrefix(o.Pkg().Path(), ours)) {
			return "_"
		}
		k = keyOf(t.Obj())
	}
	name := k.name
	switch {
	case k.path == "" || k.path == p.in.Path():
	case isPublic:
		name = path.Base(k.path) + "." + name
	default: // the whole path, because another major version has other types
		name = k.path + "." + name
	}
	if t.TypeArgs().Len() == 0 {
		return name
	}
	var arguments []string
	for a := range t.TypeArgs().Types() {
		arguments = append(arguments, p.text(a))
	}
	return name + "[" + strings.Join(arguments, ", ") + "]"
}

func (p printer) signature(s *types.Signature) string {
	parameters, results := p.tuple(s.Params()), p.tuple(s.Results())
	if s.Variadic() {
		last := len(parameters) - 1
		parameters[last] = "..." + strings.TrimPrefix(parameters[last], "[]")
	}
	text := strings.TrimSpace(p.typeParameters(s.TypeParams())) + "(" + strings.Join(parameters, ", ") + ")"
	switch len(results) {
	case 0:
		return text
	case 1:
		return text + " " + results[0]
	}
	return text + " (" + strings.Join(results, ", ") + ")"
}

func (p printer) tuple(t *types.Tuple) (texts []string) {
	for v := range t.Variables() {
		texts = append(texts, p.text(v.Type()))
	}
	return texts
}

// typeParameters is empty, or ends with a space.
func (p printer) typeParameters(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var texts []string
	for t := range list.TypeParams() {
		constraint := p.text(t.Constraint())
		if constraint == "_" { // callers must still meet it
			constraint = p.text(t.Constraint().Underlying())
		}
		texts = append(texts, p.text(t)+" "+constraint)
	}
	return "[" + strings.Join(texts, ", ") + "] "
}
