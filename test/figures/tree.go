package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// A tree is the source of a checkout: all Go files, whatever their build tags, and the documentation.
type tree struct {
	root  string
	fset  *token.FileSet
	files []source
	docs  []document
}

type source struct {
	name string // relative to the root, with slashes
	code *ast.File
}

type document struct {
	name string
	text string
}

func readTree(root string) (*tree, error) {
	t := &tree{root: root, fset: token.NewFileSet()}

	err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skipped(root, file, d)
		}
		name, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		return t.read(filepath.ToSlash(name))
	})
	return t, err
}

func skipped(root, dir string, d fs.DirEntry) error {
	if dir != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "bin") {
		return filepath.SkipDir
	}
	return nil
}

func (t *tree) read(name string) error {
	ext := path.Ext(name)
	if ext != ".go" && ext != ".md" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(t.root, name))
	if err != nil {
		return err
	}
	if ext == ".md" {
		t.docs = append(t.docs, document{name, string(text)})
		return nil
	}
	return t.add(name, text)
}

// add parses a Go file. Generated files are left out.
func (t *tree) add(name string, text []byte) error {
	code, err := parser.ParseFile(t.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	if ast.IsGenerated(code) {
		return nil
	}

	t.files = append(t.files, source{name, code})
	return nil
}

func (s source) pkg() string { return path.Dir(s.name) }

func (s source) test() bool { return strings.HasSuffix(s.name, "_test.go") }
