package flight

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
)

// handlerFiles match the code in daemon that runs on behalf of a caller.
var handlerFiles = []string{
	"port/flight/*.go", "sql/*/*.go", "admin/*.go",
	"service/history/*.go", "service/segments/*.go", "service/system/*.go", "service/system/*/*.go",
	"service/topic/format_change.go", "services.go", "actions.go",
}

// TestHandlersUseAccess fails if a handler looks up a table or view in the catalog, and so bypasses the privilege check
// of package access. Only a table that is already resolved may be looked up again, as in view.History(t.Name).
func TestHandlersUseAccess(t *testing.T) {
	lookups := lookupMethods()
	if lookups["Snapshot"] != 2 {
		t.Fatalf("found the lookups %v; want Snapshot among them", lookups)
	}

	fset := token.NewFileSet()
	for _, pattern := range handlerFiles {
		files, _ := filepath.Glob(filepath.Join("../..", pattern))
		if len(files) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, name := range files {
			file, err := parser.ParseFile(fset, name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				call, ok := n.(*ast.CallExpr)
				if ok && !strings.HasSuffix(name, "_test.go") && isDirectLookup(call, lookups) {
					t.Errorf("%s: %s bypasses package access", fset.Position(call.Pos()), types.ExprString(call))
				}
			}
		}
	}
}

// lookupMethods returns the methods of catalog.State and its parts that find tables, views or their commits, with their
// number of arguments.
func lookupMethods() map[string]int {
	tableResult := regexp.MustCompile(`\) .*(mvcc\.(Snapshot|Commit)|catalog\.Dropped|wire\.View)\b`)
	found := map[string]int{}
	for _, part := range []any{&catalog.State{}, &catalog.TableStore{}, &namespace.Namespace{}} {
		for m := range reflect.TypeOf(part).Methods() {
			if tableResult.MatchString(m.Type.String()) {
				found[m.Name] = m.Type.NumIn() - 1
			}
		}
	}
	delete(found, "FutureTable") // it builds a table from a request
	return found
}

func isDirectLookup(call *ast.CallExpr, lookups map[string]int) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || types.ExprString(method.X) == "access" || strings.HasPrefix(types.ExprString(method.X), "syntax.") {
		// the names in a statement
		return false
	}
	if arguments, isLookup := lookups[method.Sel.Name]; !isLookup || arguments != len(call.Args) {
		return false
	}
	return len(call.Args) == 0 || !resolvedTable.MatchString(types.ExprString(call.Args[0]))
}

var resolvedTable = regexp.MustCompile(`^(t|snap)(\.Name|\.ID)?$`)
