package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// infer sets the types of the parameters for which the client gives none. The default is text, which is coerced like a
// string literal. Errors in the statement are left to its execution.
func (s *session) infer(ctx context.Context, p *prepared) error {
	if err := s.tx.check(); err != nil {
		return err
	}
	ctx, err := s.within(ctx)
	if err != nil {
		return err
	}
	st, err := s.resolve(innermost(p.statement))
	if err != nil {
		return err
	}

	types := slices.Clone(p.parameters)
	s.inferTypes(ctx, st, types)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	for i := range types {
		resolveType(types, i+1, value.Parameter{OID: value.Text})
	}
	p.parameters = types
	return nil
}

// inferTypes sets the unknown types that a query or a write determines. Its table names are resolved.
func (s *session) inferTypes(ctx context.Context, st syntax.Statement, types []value.Parameter) {
	st = withoutVersionParameters(st, types)
	if st.IsWrite() {
		w := outlineWrite(st)
		s.inferAssigned(ctx, w, types)
		st = w.query()
	}
	inferCompared(st, types, func(probe syntax.Statement) map[int]arrow.DataType {
		return s.catalog(s.settings.current).Parameters(ctx, probe)
	})
}

// withoutVersionParameters removes the time travel clauses whose value is a parameter, so that a statement can be
// analyzed with the newest table versions before Bind. It sets the unknown types of these parameters.
func withoutVersionParameters(st syntax.Statement, types []value.Parameter) syntax.Statement {
	edited := st
	edited.Tokens = slices.Clone(st.Tokens)
	for _, table := range st.Tables() {
		at := table.TimeTravel
		if at == nil || at.Value.Parameters() == 0 {
			continue
		}
		oid := uint32(value.TimestampTZ)
		if at.Unit != "TIMESTAMP" {
			oid = value.Int8
		}
		resolveType(types, at.Value.Parameters(), value.Parameter{OID: oid})
		edited.Replace(at.Start, at.End-at.Start, "")
	}
	if slices.Equal(edited.Tokens, st.Tokens) {
		return st
	}
	return syntax.First(edited.String())
}

// resolveType sets the type of parameter $n, unless it is already known.
func resolveType(types []value.Parameter, n int, t value.Parameter) {
	if types[n-1].OID == 0 {
		types[n-1] = t
	}
}

// innermost returns the query or write inside EXPLAIN, DECLARE, COPY or CREATE TABLE AS, or else the statement itself.
func innermost(st syntax.Statement) syntax.Statement {
	switch st.Word(0) {
	case "COPY":
		return inside(st, 1)
	case "EXPLAIN", "DECLARE", "CREATE":
		_, rest := cut(st, "as", "for", "select", "with", "insert", "update", "delete", "merge")
		switch {
		case rest.Is(0, "with", "hold") || st.Is(0, "create"):
			_, rest = cut(rest, "as", "for")
			return skip(rest, 1)
		case rest.Is(0, "for"):
			return rest.From(1)
		}
		return rest
	}
	return st
}

// inferAssigned gives each parameter that is assigned to a column the type of that column.
func (s *session) inferAssigned(ctx context.Context, w *write, types []value.Parameter) {
	if len(w.assigned) == 0 {
		return
	}
	table, err := s.planNode(syntax.First("SELECT * FROM "+w.target), nil).schema(ctx)
	if err != nil {
		return
	}

	fields := table.Fields()
	for _, a := range w.assigned {
		i := a.position
		if a.column != "" {
			i = slices.IndexFunc(fields, func(f arrow.Field) bool { return strings.EqualFold(f.Name, a.column) })
		}
		if i >= 0 && i < len(fields) {
			resolveType(types, a.parameter, value.ParameterOf(fields[i].Type))
		}
	}
}
