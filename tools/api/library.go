package main

import (
	"context"
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// promoted marks a field of an embedded struct. A composite literal can't name such a field.
const promoted = " (promoted)"

// movingConstant means "the release of Redisson that the tests use", so its value is no promise.
const movingConstant = "javaagent.DefaultRedisson"

// describeLibrary returns the lines of all packages that others can import.
func describeLibrary(ctx context.Context, modules []*module, promised promises) (promises, error) {
	packages, offered := make(map[string]*types.Package), make(promises)
	for _, m := range modules {
		for _, p := range m.packages {
			if !p.isForUsers() {
				continue
			}
			var err error
			packages[p.folder], err = m.importer.Import(p.ImportPath)
			if err != nil {
				return nil, fmt.Errorf("read the types of %s: %w", p.folder, err)
			}
			offered[p.folder], err = describeTelemetry(ctx, m, p)
			if err != nil {
				return nil, err
			}
		}
	}
	public := publicNames(packages, promised)
	for folder, p := range packages {
		d := &describer{printer: printer{in: p, public: public}}
		d.add("package %s", p.Name())
		d.add("import %q", p.Path())
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				d.object(o)
			}
		}
		offered[folder] = append(offered[folder], d.lines...)
	}
	return offered, nil
}

// describer collects the lines of one package.
type describer struct {
	printer
	lines []string
}

func (d *describer) add(format string, args ...any) {
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

func (d *describer) object(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		if o.Pkg().Name()+"."+o.Name() == movingConstant {
			d.add("const %s %s", o.Name(), d.text(o.Type()))
			return
		}
		d.add("const %s %s = %s", o.Name(), d.text(o.Type()), o.Val().ExactString())
	case *types.Var:
		d.add("var %s %s", o.Name(), d.text(o.Type()))
	case *types.Func:
		d.add("func %s%s", o.Name(), d.signature(o.Signature()))
	case *types.TypeName:
		d.namedType(o)
	}
}

func (d *describer) namedType(o *types.TypeName) {
	name, t := o.Name(), types.Unalias(o.Type())
	named, isNamed := t.(*types.Named)
	if !isNamed || d.public[keyOf(named.Obj())] != keyOf(o) {
		d.add("alias %s = %s", name, d.text(t))
		return
	}
	head := "type " + name + " " + d.typeParameters(named.TypeParams())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		d.add("%sstruct", head)
		d.fields(name, named)
	case *types.Interface:
		d.add("%sinterface%s", head, d.demands(u))
	default:
		d.add("%s%s", head, d.text(u))
	}
	if !types.IsInterface(t) && types.Comparable(t) {
		if _, isBasic := t.Underlying().(*types.Basic); !isBasic {
			d.add("type %s is comparable", name)
		}
	}
	d.methods(name, t)
}

// demands lists all that an implementation needs, so that a further method changes the line. It is
// empty if others can't implement the interface.
func (d *describer) demands(i *types.Interface) string {
	if !i.IsMethodSet() {
		return " " + i.String()
	}
	var names []string
	for m := range i.Methods() {
		if !m.Exported() {
			return ""
		}
		names = append(names, m.Name())
	}
	return " { " + strings.Join(names, ", ") + " }"
}

func (d *describer) methods(name string, t types.Type) {
	ofValue := types.NewMethodSet(t)
	for receiver, set := range map[string]*types.MethodSet{name: ofValue, "*" + name: types.NewMethodSet(types.NewPointer(t))} {
		for m := range set.Methods() {
			if o := m.Obj(); o.Exported() && (set == ofValue || ofValue.Lookup(nil, o.Name()) == nil) {
				d.add("method (%s) %s%s", receiver, o.Name(), d.signature(m.Type().(*types.Signature)))
			}
		}
	}
}

// fields describes each field that a selector can reach.
func (d *describer) fields(name string, t types.Type) {
	for _, field := range fieldNames(t, make(map[types.Type]bool)) {
		o, path, _ := types.LookupFieldOrMethod(t, true, nil, field)
		v, isField := o.(*types.Var)
		switch {
		case !isField:
		case len(path) > 1:
			d.add("field %s.%s %s%s", name, field, d.text(v.Type()), promoted)
		default:
			d.add("field %s.%s %s", name, field, d.text(v.Type()))
			if tag := t.Underlying().(*types.Struct).Tag(path[0]); tag != "" {
				for part := range strings.FieldsSeq(tag) {
					d.add("field %s.%s has the tag %s", name, field, part)
				}
			}
		}
	}
}

func fieldNames(t types.Type, seen map[types.Type]bool) (names []string) {
	if p, isPointer := t.Underlying().(*types.Pointer); isPointer {
		t = p.Elem()
	}
	s, isStruct := t.Underlying().(*types.Struct)
	if !isStruct || seen[t] {
		return nil
	}
	seen[t] = true
	for f := range s.Fields() {
		if f.Exported() {
			names = append(names, f.Name())
		}
		if f.Embedded() {
			names = append(names, fieldNames(f.Type(), seen)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
