package postgres

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
	"github.com/tarnlake/tarn/sqld/postgres/value"
)

// infer sets the types of the parameters for which the client gives none. The default is text.
func (s *session) infer(ctx context.Context, p *prepared) {
	single, arrays := elementwise(p.statement)
	known := s.insertTypes(ctx, p.statement)
	if known == nil {
		known = s.catalog().Parameters(ctx, single)
	}
	for i, oid := range p.parameters {
		if oid != 0 {
			continue
		}
		oid = value.Text
		if t, ok := known[i+1]; ok {
			oid = value.TypeOf(t).OID
		}
		if arrays[i+1] {
			oid = value.ArrayOf(oid)
		}
		p.parameters[i] = oid
	}
}

// elementwise rewrites x = ANY($1) as x = $1, because DuckDB can infer the element type but not the array type. It also returns
// the rewritten parameters' numbers.
func elementwise(st syntax.Statement) (syntax.Statement, map[int]bool) {
	single := st
	single.Tokens = slices.Clone(st.Tokens)
	arrays := map[int]bool{}
	for i, t := range st.Tokens {
		if t.Index() == 0 || i < 2 || i+1 == len(st.Tokens) || !st.Tokens[i-1].IsSymbol("(") || !st.Tokens[i+1].IsSymbol(")") {
			continue
		}
		if st.Tokens[i-2].Is("any") || st.Tokens[i-2].Is("all") {
			arrays[t.Index()] = true
			single.Replace(i-2, 4, " "+t.Text)
		}
	}
	return single, arrays
}

// insertTypes returns the target column type for each parameter of an INSERT, by parameter number:
//
//	INSERT INTO orders (id, placed) VALUES ($1, $2), ($3, now())
//
// It returns nil for other statements.
func (s *session) insertTypes(ctx context.Context, st syntax.Statement) map[int]arrow.DataType {
	values := indexOf(st, "values")
	if !st.Is(0, "insert", "into") || values < 3 {
		return nil
	}

	columns := "*"
	name := st.From(2).Until(values - 2)
	if st.Tokens[values-1].IsSymbol(")") {
		open := slices.IndexFunc(st.Tokens, func(t syntax.Token) bool { return t.IsSymbol("(") })
		name = st.From(2).Until(open - 2)
		columns = st.From(open + 1).Until(values - open - 2).String()
	}
	query := syntax.Split("SELECT " + columns + " FROM " + name.String())
	if len(query) != 1 {
		return nil
	}
	found, err := s.node.Schema(ctx, wire.Statement{SQL: catalog.ForNode(query[0], s.settings.database).String()})
	if err != nil {
		return nil // executing the statement reports the error
	}
	return valueTypes(st.From(values+1), found)
}

// valueTypes maps each parameter that is a whole value in a VALUES list, such as ($1, $2), ($3, now()), to its column's type.
func valueTypes(st syntax.Statement, columns *arrow.Schema) map[int]arrow.DataType {
	types := map[int]arrow.DataType{}
	depth := 0
	column := 0
	for i, t := range st.Tokens {
		switch {
		case t.IsSymbol("("):
			depth++
			if depth == 1 {
				column = 0
			}
		case t.IsSymbol(")"):
			depth--
		case t.IsSymbol(",") && depth == 1:
			column++
		case t.Index() > 0 && depth == 1 && column < columns.NumFields() && isAlone(st, i):
			types[t.Index()] = columns.Field(column).Type
		}
	}
	return types
}

// isAlone reports whether token i is a whole list element, delimited by brackets or commas.
func isAlone(st syntax.Statement, i int) bool {
	if i == 0 || i+1 == len(st.Tokens) {
		return false
	}
	before := st.Tokens[i-1]
	after := st.Tokens[i+1]
	return (before.IsSymbol("(") || before.IsSymbol(",")) && (after.IsSymbol(",") || after.IsSymbol(")"))
}

// inferOpen infers the types of untyped parameters whose text is ambiguous:
//
//   - A time with an offset. JDBC sends it, and expects the offset to be ignored for a column without
//     a zone.
//   - {a,b}, which psycopg sends for a list of texts. Beside a column of structs it is a text.
func (s *session) inferOpen(p *prepared, sent [][]byte) error {
	isOpen := func(i int) bool { return p.parameters[i] == 0 && (value.HasOffset(sent[i]) || value.InBraces(sent[i])) }
	open := false
	for i := range sent {
		open = open || isOpen(i)
	}
	if !open || p.openKnown {
		return nil
	}

	guess := &prepared{statement: p.statement, parameters: slices.Clone(p.parameters)}
	err := s.study(guess, func(ctx context.Context) error { s.infer(ctx, guess); return ctx.Err() })
	if err != nil {
		return err
	}
	for i, oid := range guess.parameters {
		if isOpen(i) && (oid == value.Timestamp && value.HasOffset(sent[i]) || value.IsArray(oid) && value.InBraces(sent[i])) {
			p.parameters[i] = oid
		}
	}
	p.openKnown = true
	return nil
}
