package syntax

import (
	"fmt"
	"strings"
	"testing"
)

// TestDefinitionErrors has statements with a mark before the token at which the definition fails. Their trees must
// still have the nodes that the PostgreSQL port translates.
func TestDefinitionErrors(t *testing.T) {
	for marked, want := range map[string]string{
		"CREATE »TEMP TABLE t (a float) ON COMMIT DROP": "Opaque TableRef ColumnDef Opaque",
		"CREATE TABLE db.s».t (a float, CHECK (a > 0))": "TableRef ColumnDef Check",
		"CREATE TABLE t (a »interval(6), b float)":      "TableRef ColumnDef ColumnDef",
		"CREATE TABLE t (a text »COLLATE x, b float)":   "TableRef ColumnDef",
		"CREATE TABLE t CLONE s »ON COMMIT DROP":        "TableRef TableRef Opaque",
		"CREATE »MACRO m(a) AS s.f(a)":                  "TableRef",
		"CREATE POLICY p ON t USING (a > »)":            "TableRef",
		"COPY (FROM t) TO »STDOUT":                      "Query",
	} {
		before, after, _ := strings.Cut(marked, "»")
		s := First(before + after)
		tree, err := s.Parse()
		if err != nil || Format(tree) != s.String() {
			t.Errorf("%s: got %s and %v", marked, Format(tree), err)
		}
		if _, e := DefinitionIn(tree); e == nil || e.Start() != len(before) {
			t.Errorf("%s: got %#v", marked, e)
		}

		var got []string
		for n := range Children(tree) {
			if _, isText := n.(*Verbatim); !isText {
				got = append(got, strings.TrimPrefix(fmt.Sprintf("%T", n), "*syntax."))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s; want %s", marked, got, want)
		}
	}
}

// TestDefinitionInInvalidTree: DuckDB reports the errors in a query, and package schema those in a type.
func TestDefinitionInInvalidTree(t *testing.T) {
	for _, text := range []string{
		"CREATE VIEW v AS SELECT a FROM WHERE",
		"CREATE TABLE t (a decimal(1,,2), b int)",
		"COPY (SELECT a b c) TO 's3://bucket/key'",
	} {
		tree, err := First(text).Parse()
		definition, definitionErr := DefinitionIn(tree)
		if err == nil || definition == nil || definitionErr != nil {
			t.Errorf("%s: got %v, %T and %v", text, err, definition, definitionErr)
		}
	}
}
