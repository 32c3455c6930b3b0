package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"strconv"
	"strings"
)

// checkProse finds retired (banned) words in comments, string literals and documentation.
func (t *tree) checkProse(r *rules) []string {
	var findings []string
	report := func(file string, line int, text string) {
		for i, l := range strings.Split(text, "\n") {
			for _, rule := range r.find(file, l, true) {
				findings = append(findings, fmt.Sprintf("%s:%d: %q is not a standard database term, write %q",
					file, line+i, strings.Join(rule.words, " "), rule.standard))
			}
		}
	}

	for _, s := range t.files {
		for _, group := range s.code.Comments {
			for _, c := range group.List {
				report(s.name, t.fset.Position(c.Pos()).Line, c.Text)
			}
		}
		for _, text := range sentences(s.code) {
			report(s.name, t.fset.Position(text.Pos()).Line, text.Value)
		}
	}
	for _, d := range t.docs {
		report(d.name, 1, d.text)
	}
	return findings
}

// sentences returns the string literals with more than one word. Single words and struct tags are skipped, because they
// may be stored or wire names that cannot change.
func sentences(code *ast.File) []*ast.BasicLit {
	tags := map[*ast.BasicLit]bool{}
	var found []*ast.BasicLit
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			tags[n.Tag] = true
		case *ast.BasicLit:
			if n.Kind == token.STRING && !tags[n] && severalWords(n.Value) {
				found = append(found, n)
			}
		}
		return true
	})
	return found
}

func severalWords(literal string) bool {
	text, err := strconv.Unquote(literal)
	return err == nil && strings.Contains(strings.TrimSpace(text), " ")
}
