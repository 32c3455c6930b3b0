package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// checkInitialisers finds side effects hidden in a condition, such as `if n -= k; n == 0 {`.
func (t *tree) checkInitialisers() []string {
	var findings []string
	for _, s := range t.files {
		for _, at := range initialisers(s.code) {
			findings = append(findings, t.finding(at,
				"the initialiser modifies an existing variable: put it on its own line before the statement"))
		}
	}
	return findings
}

// checkParallel enforces the limit on parallel assignments, such as `a, b = x, y`.
func (t *tree) checkParallel(r *rules) []string {
	var found []token.Pos
	for _, s := range t.files {
		found = append(found, parallels(s.code)...)
	}

	if len(found) < r.parallel {
		fmt.Printf("note: lower the limit of parallel assignments in %s to %d\n", rulesFile, len(found))
	}
	if len(found) <= r.parallel {
		return nil
	}
	last := found[len(found)-1]
	return []string{
		t.finding(last, fmt.Sprintf(
			"%d parallel assignments, at most %d may remain: write one assignment per line, except to swap",
			len(found), r.parallel)),
	}
}

func (t *tree) finding(at token.Pos, what string) string {
	p := t.fset.Position(at)
	return fmt.Sprintf("%s:%d: %s", p.Filename, p.Line, what)
}

// initialisers finds the if and switch statements whose initialiser changes existing state.
func initialisers(code *ast.File) []token.Pos {
	var found []token.Pos
	ast.Inspect(code, func(n ast.Node) bool {
		var init ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			init = n.Init
		case *ast.SwitchStmt:
			init = n.Init
		case *ast.TypeSwitchStmt:
			init = n.Init
		}
		if changesState(init) {
			found = append(found, init.Pos())
		}
		return true
	})
	return found
}

func changesState(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.IncDecStmt, *ast.ExprStmt, *ast.SendStmt:
		return true
	}
	return false
}

// parallels finds the second and further assignments of `a, b = x, y` and `a, b := x, y`,
// except in swaps and in the clauses of a for.
func parallels(code *ast.File) []token.Pos {
	clauses := map[ast.Stmt]bool{}
	var found []token.Pos
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ForStmt:
			clauses[n.Init] = true
			clauses[n.Post] = true
		case *ast.AssignStmt:
			if len(n.Lhs) > 1 && len(n.Rhs) > 1 && !clauses[n] && !swaps(n) {
				for _, further := range n.Lhs[1:] {
					found = append(found, further.Pos())
				}
			}
		}
		return true
	})
	return found
}

// swaps reports whether an assignment only permutes its operands, such as `a, b = b, a`.
func swaps(s *ast.AssignStmt) bool {
	return slices.Equal(sortedText(s.Lhs), sortedText(s.Rhs))
}

func sortedText(exprs []ast.Expr) []string {
	var text []string
	for _, e := range exprs {
		text = append(text, types.ExprString(e))
	}
	slices.Sort(text)
	return text
}
