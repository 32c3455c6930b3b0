package catalog

import (
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

const specificationPath = "../../docs/internals/catalog-format.md"

// typeComments returns the doc comment of each type of this package.
func typeComments() map[string]string {
	comments := map[string]string{}
	for _, path := range kit.Must(filepath.Glob("*.go")) {
		file := kit.Must(parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments))
		for _, declaration := range file.Decls {
			if d, ok := declaration.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				comments[d.Specs[0].(*ast.TypeSpec).Name.Name] = d.Doc.Text()
			}
		}
	}
	return comments
}

// TestSpecificationOfCommands generates the table at the end of the page, from the first sentences of the doc comments.
func TestSpecificationOfCommands(t *testing.T) {
	const head = "| kind | Go type | meaning |\n|---|---|---|\n"
	prose, _, _ := strings.Cut(string(kit.Must(os.ReadFile(specificationPath))), head)
	page := prose + head
	comments := typeComments()
	for _, name := range slices.Sorted(maps.Keys(changeTypes)) {
		goName := changeTypes[name].Name()
		meaning, isDocumented := strings.CutPrefix(new(doc.Package).Synopsis(comments[goName]), goName+" ")
		if !isDocumented {
			t.Errorf("%s needs a doc comment that begins with its name", goName)
		}
		page += fmt.Sprintf("| `%s` | `%s` | %s |\n", name, goName, strings.TrimRight(meaning, ".:"))
	}

	current := strings.Split(strings.TrimSpace(page), "\n")
	if !slices.Equal(pinnedLines(t, specificationPath, current), current) {
		t.Errorf("%s is outdated: go test ./daemon/catalog -run TestSpecification -update", specificationPath)
	}
}

func TestSpecificationOfSnapshots(t *testing.T) {
	page := string(kit.Must(os.ReadFile(specificationPath)))
	_, section, _ := strings.Cut(page, "\n## Snapshots\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for field := range reflect.TypeFor[stateRecord]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !strings.Contains(section, "\n| `"+name+"` |") {
			t.Errorf("%s has no row for the snapshot record %s", specificationPath, name)
		}
	}
}
