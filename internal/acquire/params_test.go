package acquire

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// place is code that lists the fields of Params by hand.
type place struct {
	file      string
	functions []string
	// omits has the fields that the functions do not name, by the reason why they need not.
	omits map[string]string
}

const ofMultiLocks = "Member Continues Within Age Waited"

var places = []place{
	{"internal/acquire/params.go", []string{"OrDefault"}, map[string]string{
		"no option sets them": "Owner Fresh DefaultLease " + ofMultiLocks,
	}},
	{"multilock/attempt.go", []string{"callMember", "asMember"}, map[string]string{
		"the member's context names the owner": "Owner Fresh",
		"the caller passes the member's lease": "Lease",
		"the member's engine sets it":          "DefaultLease",
		"a multi-lock refuses it":              "MinHold",
	}},
	{"semaphore/semaphore.go", []string{"acquire"}, map[string]string{
		"these permits have no owner":  "Owner Fresh DefaultLease",
		"waitParams follows it":        "Wait",
		"these permits are no members": ofMultiLocks,
	}},
	{"internal/engine/unlock_handoff.go", []string{"canHandOffLocallyLocked", "canInheritLeaseLocked"}, map[string]string{
		"only a Fresh owner takes over a thread id":  "Owner",
		"they change the wait, and nothing in Redis": "Wait Member Continues Within Waited",
		"it has already shortened Lease and MaxHold": "Age",
		"it concerns only re-entries":                "DefaultLease",
	}},
	{"internal/engine/acquire_atomic.go", []string{"AcquireAtomic"}, map[string]string{
		"the attempts and their events follow them":   "Owner Fresh",
		"ApplyClientDefaults and newHold follow them": "Lease MaxHold DefaultLease Age",
		"a multi-lock refuses it":                     "MinHold",
		"they concern members that are taken singly":  "Continues Within Waited",
	}},
	{"internal/engine/ticket_resume.go", []string{"transferFromTicketRelocking"}, map[string]string{
		"Resume replaces them":                        "Owner Fresh Wait",
		"ApplyClientDefaults and newHold follow them": "Lease MaxHold DefaultLease Age",
		"they concern only waits and events":          "Member Continues Within Waited",
	}},
}

// selected returns the names that the place's functions select from a Params. The functions know a
// Params as params, or as p or o.
func (p place) selected(t *testing.T) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", "..", p.file), nil, 0)
	require.NoError(t, err)
	var found []string
	for _, decl := range file.Decls {
		function, ok := decl.(*ast.FuncDecl)
		if !ok || !slices.Contains(p.functions, function.Name.Name) {
			continue
		}
		found = append(found, function.Name.Name)
		for node := range ast.Preorder(function.Body) {
			if selector, ok := node.(*ast.SelectorExpr); ok {
				if of := types.ExprString(selector.X); of == "p" || of == "o" || strings.HasSuffix(of, "params") {
					names = append(names, selector.Sel.Name)
				}
			}
		}
	}
	require.ElementsMatch(t, p.functions, found, "the functions of %s", p.file)
	return names
}

func TestEachPlaceThatListsParamsConsidersEveryField(t *testing.T) {
	t.Parallel()
	for _, p := range places {
		var unnamed []string
		omitted := []string{"Placeholder"} // it is only for plain locks, and newHold follows it
		for _, fields := range p.omits {
			omitted = append(omitted, strings.Fields(fields)...)
		}
		selected := p.selected(t)
		for field := range reflect.TypeFor[Params]().Fields() {
			if !slices.Contains(selected, field.Name) {
				unnamed = append(unnamed, field.Name)
			}
		}
		assert.ElementsMatch(t, omitted, unnamed,
			"%s in %s must follow or refuse each field, or this test must say why it need not", p.functions, p.file)
	}
}
