package lint

import (
	"bufio"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/tarnlake/tarn/"

// TestImportOrder enforces the table in docs/internals/architecture.md, as go/build/deps_test.go does for the standard
// library.
func TestImportOrder(t *testing.T) {
	allowed := readImportTable(t)
	seen := map[string]bool{}
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if file == "test" || file == "bench" { // they may import anything
			return filepath.SkipDir
		}
		if d.IsDir() {
			return skipOutput(file, d)
		}
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		group := allowed.groupOf(path.Dir(filepath.ToSlash(file)))
		if group == "" {
			t.Errorf("%s: the import table of docs/internals/architecture.md has no group for this file", file)
			return nil
		}
		seen[group] = true
		for _, imp := range importsOf(t, file) {
			if other := allowed.groupOf(imp); other != group && !allowed[group][other] {
				t.Errorf("%s: %s may not import %s", file, group, imp)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for group := range allowed {
		if !seen[group] {
			t.Errorf("docs/internals/architecture.md: group %s of the import table has no code", group)
		}
	}
}

// importTable maps each group to the set of groups that it may import.
type importTable map[string]map[string]bool

// groupOf returns the innermost group that contains a package, or "".
func (table importTable) groupOf(pkg string) string {
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if table[pkg] != nil {
			return pkg
		}
	}
	return ""
}

// TestClientIsLight: a program that uses the Go client links neither the parser nor
// what only the node and the command need.
func TestClientIsLight(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "./client").Output()
	if err != nil {
		t.Fatal(err)
	}
	deps := strings.Fields(string(out))
	if !slices.Contains(deps, module+"client") {
		t.Fatalf("go list gave %d packages without the client", len(deps))
	}
	for _, dep := range deps {
		for _, heavy := range []string{
			module + "internal/sql", module + "daemon", "arrow/compute", "/parquet", "prometheus", "hashicorp",
		} {
			if strings.Contains(dep, heavy) && dep != module+"internal/sql/syntax" { // the scanner has no dependencies
				t.Errorf("client depends on %s", dep)
			}
		}
	}
}

// TestTestsRecompileFewPackages keeps make test fast. If a package has internal test files, Go compiles again each of
// its importers that its external tests use. One small file can thus repeat the build of half the node.
func TestTestsRecompileFewPackages(t *testing.T) {
	const maxRecompiled = 12 // with the tested package and its external tests
	list := exec.Command("go", "list", "-test", "-deps", "-f", "{{.ForTest}}", "./...")
	list.Env = append(os.Environ(), "GOFLAGS=") // the patterns of -gcflags make the list ten times slower
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	recompiled := map[string]int{}
	for tested := range strings.FieldsSeq(string(out)) {
		recompiled[tested]++
	}
	if recompiled[module+"test/node"] == 0 {
		t.Fatal("go list gave no tests of the node")
	}
	for tested, count := range recompiled {
		if count > maxRecompiled {
			t.Errorf("the tests of %s compile %d packages; make its internal test files external", tested, count)
		}
	}
}

func readImportTable(t *testing.T) importTable {
	t.Helper()
	f, err := os.Open("docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	table := importTable{}
	inside := false
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "```") {
			inside = line == "```imports"
			continue
		}
		if !inside || line == "" {
			continue
		}
		pkg, right, ok := strings.Cut(line, "<")
		if !ok {
			t.Fatalf("import table: no < in %q", line)
		}
		may := map[string]bool{}
		for _, name := range strings.Fields(right) {
			if name == "NONE" {
				continue
			}
			below, ok := table[name]
			if !ok {
				t.Fatalf("import table: %q names %q before its own line", line, name)
			}
			may[name] = true
			for b := range below {
				may[b] = true
			}
		}
		table[strings.TrimSpace(pkg)] = may
	}
	if len(table) == 0 {
		t.Fatal("docs/internals/architecture.md holds no import table")
	}
	return table
}

// importsOf returns the packages of this module that file imports.
func importsOf(t *testing.T, file string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var imports []string
	for _, imp := range f.Imports {
		p, err := strconv.Unquote(imp.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		if name, ok := strings.CutPrefix(p, module); ok {
			imports = append(imports, name)
		}
	}
	return imports
}

// skipOutput skips the folders that hold no source of Tarn.
func skipOutput(dir string, d fs.DirEntry) error {
	hidden := dir != "." && strings.HasPrefix(d.Name(), ".")
	if hidden || d.Name() == "testdata" || dir == "bin" || dir == "demo-lake" {
		return filepath.SkipDir
	}
	return nil
}
