package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	codeSpan   = regexp.MustCompile("`[^`]+`")
	identifier = regexp.MustCompile(`^[A-Za-z]\w*(\.[A-Za-z]\w*)?$`)
)

// TestWhereTable checks that docs/internals/code-map.md names files and functions that
// are there, so that a renamed function does not mislead newcomers.
func TestWhereTable(t *testing.T) {
	text, err := os.ReadFile("docs/internals/code-map.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "## Where is")
	table, _, _ = strings.Cut(table, "\n## ")

	rows := 0
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		if len(cells) == 4 && !strings.HasPrefix(cells[1], "--") && strings.TrimSpace(cells[1]) != "question" {
			checkAnswer(t, cells[1], cells[2])
			rows++
		}
	}
	if rows < 15 {
		t.Errorf("found %d rows", rows)
	}
}

// checkAnswer looks for each name of an answer in the folders that the answer names.
func checkAnswer(t *testing.T, question, answer string) {
	t.Helper()
	folders := map[string]bool{".": true, "docs/internals": true}
	var names []string
	for _, span := range codeSpan.FindAllString(answer, -1) {
		name := strings.Trim(span, "`")
		info, err := os.Stat(name)
		switch {
		case err == nil && info.IsDir():
			folders[name] = true
		case err == nil:
			folders[path.Dir(name)] = true
		default:
			names = append(names, name)
		}
	}

	declared := map[string]bool{}
	for folder := range folders {
		addDeclared(t, folder, declared)
	}
	for _, name := range names {
		isFile := strings.HasSuffix(name, ".go")
		missingFile := isFile && !exists(folders, name)
		missingName := !isFile && identifier.MatchString(name) && !declared[name]
		if missingFile || missingName {
			t.Errorf("docs/internals/code-map.md:%sno %s in the folders of the answer", question, name)
		}
	}
}

func exists(folders map[string]bool, pattern string) bool {
	for folder := range folders {
		if found, _ := filepath.Glob(filepath.Join(folder, pattern)); len(found) > 0 {
			return true
		}
	}
	return false
}

// addDeclared adds the names of a folder: types, variables, functions, and methods such as Client.Append.
func addDeclared(t *testing.T, folder string, names map[string]bool) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				names[d.Name.Name] = true
				if d.Recv != nil {
					names[receiverName(d)+"."+d.Name.Name] = true
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					addSpec(spec, names)
				}
			}
		}
	}
}

func addSpec(spec ast.Spec, names map[string]bool) {
	switch s := spec.(type) {
	case *ast.TypeSpec:
		names[s.Name.Name] = true
	case *ast.ValueSpec:
		for _, n := range s.Names {
			names[n.Name] = true
		}
	}
}
