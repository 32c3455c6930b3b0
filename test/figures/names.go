package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"strings"
	"unicode"
)

// checkNames finds identifiers, file names and folder names that contain a retired (banned) word.
func (t *tree) checkNames(r *rules) []string {
	var findings []string
	report := func(file string, line int, name string) {
		for _, rule := range r.find(file, name, false) {
			findings = append(findings, fmt.Sprintf("%s:%d: %s: %q is retired, write %q",
				file, line, name, strings.Join(rule.words, " "), rule.standard))
		}
	}

	folders := map[string]bool{}
	for _, s := range t.files {
		if !folders[s.pkg()] {
			folders[s.pkg()] = true
			report(s.name, 1, path.Base(s.pkg()))
		}
		report(s.name, 1, strings.TrimSuffix(path.Base(s.name), ".go"))
		for _, id := range declared(s.code) {
			report(s.name, t.fset.Position(id.Pos()).Line, id.Name)
		}
	}
	return findings
}

// declared returns the identifiers that a file declares: types, functions, fields, variables, parameters and labels.
func declared(code *ast.File) []*ast.Ident {
	var names []*ast.Ident
	add := func(exprs ...ast.Expr) {
		for _, e := range exprs {
			if id, ok := e.(*ast.Ident); ok {
				names = append(names, id)
			}
		}
	}
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			add(n.Name)
		case *ast.TypeSpec:
			add(n.Name)
		case *ast.ValueSpec:
			names = append(names, n.Names...)
		case *ast.Field:
			names = append(names, n.Names...)
		case *ast.LabeledStmt:
			add(n.Label)
		case *ast.ImportSpec:
			if n.Name != nil {
				add(n.Name)
			}
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				add(n.Lhs...)
			}
		case *ast.RangeStmt:
			if n.Tok == token.DEFINE {
				add(n.Key, n.Value)
			}
		}
		return true
	})
	return names
}

var (
	lowerUpper = regexp.MustCompile(`([\p{Ll}\d])(\p{Lu})`)
	acronym    = regexp.MustCompile(`(\p{Lu})(\p{Lu}\p{Ll})`)
)

// splitName splits an identifier into lower-case words: "toHTTPServer_2" is "to", "http", "server", "2".
func splitName(name string) []string {
	name = lowerUpper.ReplaceAllString(name, "$1 $2")
	name = acronym.ReplaceAllString(name, "$1 $2")
	return strings.FieldsFunc(strings.ToLower(name), func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c)
	})
}
