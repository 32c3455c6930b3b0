package postgres

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/infer"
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
	st, err := s.parseAndResolve(p.statement)
	if err != nil {
		return err
	}

	types := slices.Clone(p.parameters)
	if err := s.inferTypes(ctx, st.tree, types); err != nil {
		return err
	}

	for i := range types {
		resolveType(types, i+1, value.Parameter{OID: value.Text})
	}
	p.parameters = types
	return nil
}

// inferTypes sets the unknown types that a query or a write determines. Its table names are resolved. It destroys the
// tree.
func (s *session) inferTypes(ctx context.Context, st syntax.Stmt, types []value.Parameter) (failure error) {
	removeVersionParameters(st, types)
	st = syntax.Rewrite(innermost(st), simplifyForProbe)
	inferInsertedCasts(st, types)
	if w := infer.SplitWrite(st); w != nil {
		s.inferAssigned(ctx, w, types)
		st = w.Query()
	}
	if query, ok := st.(*syntax.Query); ok {
		inferCompared(query, types, func(probe syntax.Stmt) map[int]arrow.DataType {
			var found map[int]arrow.DataType
			if failure == nil {
				found, failure = s.catalog(s.settings.current).Parameters(ctx, probe)
			}
			return found
		})
	}
	return cmp.Or(ctx.Err(), failure)
}

// removeVersionParameters removes the time travel clauses whose value is a parameter, so that a statement can be
// analyzed with the newest table versions before Bind. It sets the unknown types of these parameters.
func removeVersionParameters(st syntax.Stmt, types []value.Parameter) (removed bool) {
	for table := range syntax.All[*syntax.TableRef](st) {
		if table.AsOf == nil || !syntax.Has[*syntax.Param](table.AsOf) {
			continue
		}
		oid := uint32(value.TimestampTZ)
		if table.AsOf.Unit != "TIMESTAMP" {
			oid = value.Int8
		}
		resolveType(types, dialect.CountParameters(table.AsOf), value.Parameter{OID: oid})
		table.AsOf = nil
		removed = true
	}
	return removed
}

// withoutVersionParameters returns the statement to describe before Bind; see removeVersionParameters.
func (p *prepared) withoutVersionParameters() syntax.Statement {
	if len(p.parameters) == 0 {
		return p.statement
	}
	tree, err := dialect.Parse(p.statement)
	if err != nil || !removeVersionParameters(tree, p.parameters) {
		return p.statement
	}
	return statementOf(tree)
}

// isUntyped reports whether parameter $n exists, and has no type yet.
func isUntyped(types []value.Parameter, n int) bool {
	return 1 <= n && n <= len(types) && types[n-1].OID == 0
}

// resolveType sets the type of parameter $n, unless it is already known.
func resolveType(types []value.Parameter, n int, t value.Parameter) {
	if isUntyped(types, n) {
		types[n-1] = t
	}
}

// innermost returns the query or write inside EXPLAIN, DECLARE, COPY or CREATE … AS, or else the statement itself.
func innermost(st syntax.Stmt) syntax.Stmt {
	switch outer := st.(type) {
	case *syntax.ExplainStmt:
		return innermost(outer.Body)
	case *syntax.Utility:
		if body := outer.Body(); body != nil {
			return innermost(body)
		}
	}
	return st
}

// inferInsertedCasts types the parameters in INSERT … VALUES ($1::text, …). SQLAlchemy sends thousands, for which a
// probe would cost more than the INSERT.
func inferInsertedCasts(st syntax.Stmt, types []value.Parameter) {
	if sql.PlainValues(st) == nil {
		return
	}
	for cast := range syntax.All[*syntax.Cast](st) {
		p, isParameter := cast.X.(*syntax.Param)
		if !isParameter || !isUntyped(types, p.Index) {
			continue
		}
		if t := plainType(cast.Type); t != nil {
			resolveType(types, p.Index, value.ComparedWith(t))
		}
	}
}

// plainType returns a type to which drivers cast their values, if both dialects agree on it, and otherwise nil.
func plainType(name *syntax.TypeName) arrow.DataType {
	switch strings.ToLower(syntax.Canonical(name)) {
	case "text", "varchar":
		return arrow.BinaryTypes.String
	case "boolean":
		return arrow.FixedWidthTypes.Boolean
	case "smallint":
		return arrow.PrimitiveTypes.Int16
	case "integer":
		return arrow.PrimitiveTypes.Int32
	case "bigint":
		return arrow.PrimitiveTypes.Int64
	case "date":
		return arrow.FixedWidthTypes.Date32
	case "timestamp", "timestamp without time zone":
		return &arrow.TimestampType{Unit: arrow.Microsecond}
	}
	return nil
}

// inferAssigned gives each parameter that is assigned to a column the type of that column.
func (s *session) inferAssigned(ctx context.Context, w *infer.Write, types []value.Parameter) {
	if len(w.Assignments) == 0 {
		return
	}
	table, err := s.planNode(selectFrom(w.Target, nil), nil).schema(ctx)
	if err != nil {
		return
	}

	var names []string
	for _, f := range table.Fields() {
		names = append(names, f.Name)
	}
	for _, a := range w.Assignments {
		p, isParameter := a.Value.(*syntax.Param)
		if i := a.Column(names); isParameter && i >= 0 {
			resolveType(types, p.Index, value.ParameterOf(table.Field(i).Type))
		}
	}
}
