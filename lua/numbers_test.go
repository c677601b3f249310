package lua_test

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/lua"
)

// A server formats a Lua number by itself, and each release in its own way: Redis 7.2.0 to 7.2.4
// make 1e+8 of 100000000, and the others 1e+17 of a number as large. So commands get text only.
// This reads the scripts, and sees every branch.
func TestNoScriptPassesANumberToACommand(t *testing.T) {
	for _, s := range size.SampleOf(lua.Catalog()) {
		assert.Empty(t, numbersPassed(t, s.Source), s.Name)
	}
	for _, wrong := range []string{
		"redis.call('set', KEYS[1], 1)",
		"local n = tonumber(ARGV[1]) if n then redis.pcall('set', KEYS[1], n) end",
		"local function set(n) redis.call('set', KEYS[1], n) end set(ARGV[1] or #KEYS + 1)",
		"local left = redis.call('pttl', KEYS[1]) redis.call('pexpire', KEYS[2], left)",
	} {
		assert.Len(t, numbersPassed(t, wrong), 1, wrong)
	}
}

// This runs the scripts, and also sees the numbers that come out of tables and functions.
func TestNoCommandOfATrialGetsANumber(t *testing.T) {
	const textOnly = `
		local server = redis
		local function checked(call)
			return function(...)
				for _, word in ipairs({...}) do
					assert(type(word) == 'string', (...) .. ' gets the number ' .. word)
				end
				return call(...)
			end
		end
		local redis = setmetatable({call = checked(server.call), pcall = checked(server.pcall)}, {__index = server})
	`
	server := redistest.Start(t)
	server.KeepConnection(t)
	all := trials()
	for _, c := range counterCases() {
		all = append(all, trial{name: c.name, prepare: c.prepare})
	}
	for _, c := range all {
		server.Do(t, "FLUSHALL")
		r := c.prepare(t, server)
		_, err := server.TryDo(slices.Concat([]string{"EVAL", textOnly + r.script.Source, strconv.Itoa(len(r.keys))}, r.keys, r.args)...)
		assert.NoError(t, err, c.name)
	}
}

// variable is a local of a script. For a function, it has the parameters.
type variable struct {
	number bool
	params []*variable
}

// numberFinder follows numbers through the locals and the parameters of a script.
type numberFinder struct {
	variables map[string]*variable // by the place of their declaration
	scope     []string             // such places, the innermost last
	passed    []string             // the commands that can get a number
}

func numbersPassed(t *testing.T, source string) []string {
	t.Helper()
	chunk, err := parse.Parse(strings.NewReader(source), "script")
	require.NoError(t, err)
	f := numberFinder{variables: map[string]*variable{}}
	for known := -1; known != f.findings(); { // each pass takes a number one call further
		known, f.passed = f.findings(), nil
		f.walk(chunk)
	}
	return f.passed
}

// findings grow with each variable that is found, and with each that turns out to be a number.
func (f *numberFinder) findings() int {
	n := len(f.variables)
	for _, v := range f.variables {
		if v.number {
			n++
		}
	}
	return n
}

func (f *numberFinder) declare(name string, by any) *variable {
	place := fmt.Sprintf("%s %p", name, by)
	f.scope = append(f.scope, place)
	if f.variables[place] == nil {
		f.variables[place] = new(variable)
	}
	return f.variables[place]
}

func (f *numberFinder) find(e ast.Expr) *variable {
	name := nameOf(e) + " "
	for _, place := range slices.Backward(f.scope) {
		if strings.HasPrefix(place, name) {
			return f.variables[place]
		}
	}
	return new(variable)
}

// nameOf is the text of a name such as math.max, or of a string.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return e.Value
	case *ast.StringExpr:
		return e.Value
	case *ast.AttrGetExpr:
		return nameOf(e.Object) + "." + nameOf(e.Key)
	}
	return "?"
}

func isCommand(call *ast.FuncCallExpr) bool {
	return nameOf(call.Func) == "redis.call" || nameOf(call.Func) == "redis.pcall"
}

func (f *numberFinder) isNumber(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.NumberExpr, *ast.ArithmeticOpExpr, *ast.UnaryMinusOpExpr, *ast.UnaryLenOpExpr:
		return true
	case *ast.IdentExpr:
		return f.find(e).number
	case *ast.LogicalOpExpr:
		return f.isNumber(e.Rhs) || e.Operator == "or" && f.isNumber(e.Lhs)
	case *ast.FuncCallExpr:
		if isCommand(e) {
			return slices.Contains(strings.Fields("pttl hlen exists incr incrby zcard zcount zrem hdel"), nameOf(e.Args[0]))
		}
		return nameOf(e.Func) == "tonumber" || strings.HasPrefix(nameOf(e.Func), "math.")
	}
	return false
}

func (f *numberFinder) assign(to []*variable, values []ast.Expr) {
	for i, v := range to[:min(len(to), len(values))] {
		v.number = v.number || f.isNumber(values[i])
	}
}

func (f *numberFinder) walk(node any) {
	if local, ok := node.(*ast.LocalAssignStmt); ok {
		f.local(local)
		return
	}
	defer func(outer int) { f.scope = f.scope[:outer] }(len(f.scope))
	switch n := node.(type) {
	case *ast.AssignStmt:
		for i, name := range n.Lhs[:min(len(n.Lhs), len(n.Rhs))] {
			f.assign([]*variable{f.find(name)}, n.Rhs[i:])
		}
	case *ast.NumberForStmt:
		f.declare(n.Name, n).number = true
	case *ast.GenericForStmt:
		for _, name := range n.Names {
			f.declare(name, n)
		}
	case *ast.FuncCallExpr:
		f.assign(f.find(n.Func).params, n.Args)
		if isCommand(n) && slices.ContainsFunc(n.Args, f.isNumber) {
			f.passed = append(f.passed, fmt.Sprintf("%s in line %d", nameOf(n.Args[0]), n.Line()))
		}
	}
	switch v := reflect.Indirect(reflect.ValueOf(node)); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			f.walk(v.Index(i).Interface())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				f.walk(field.Interface())
			}
		}
	default:
	}
}

// local declares variables for the rest of their block.
func (f *numberFinder) local(n *ast.LocalAssignStmt) {
	numbers := make([]bool, len(n.Names)+len(n.Exprs))
	var params []*variable
	for i, e := range n.Exprs {
		outer := len(f.scope)
		if function, ok := e.(*ast.FunctionExpr); ok {
			for _, name := range function.ParList.Names {
				params = append(params, f.declare(name, function))
			}
		}
		f.walk(e)
		f.scope, numbers[i] = f.scope[:outer], f.isNumber(e)
	}
	for i, name := range n.Names {
		v := f.declare(name, n)
		v.number, v.params = v.number || numbers[i], params
	}
}
