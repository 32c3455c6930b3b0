package postgres

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// parsedStatement is a query or a write.
type parsedStatement struct {
	written syntax.Statement // empty for a query that the port has built
	tree    syntax.Stmt      // with resolved table names; it does not change after planning
}

// parseAndResolve parses a query or a write, and applies search_path. The node reports syntax errors.
func (s *session) parseAndResolve(st syntax.Statement) (parsedStatement, error) {
	tree, err := dialect.Parse(st)
	if err != nil {
		return parsedStatement{}, err
	}
	return parsedStatement{st, tree}, s.resolveRelations(tree)
}

// resolveRelations resolves the tables and sequences that a statement names, in place.
func (s *session) resolveRelations(tree syntax.Stmt) error {
	if err := s.resolve(cmp.Or(taskBody(tree), tree)); err != nil {
		return err
	}
	return s.readSequences(tree)
}

// taskBody returns the statement within CREATE TASK, or nil. It is resolved and translated as if it ran now.
func taskBody(tree syntax.Stmt) syntax.Stmt {
	if create, ok := tree.(*syntax.Utility); ok && create.Object == "TASK" {
		return create.Body()
	}
	return nil
}

// statementOf prints an edited tree, as if the client had sent it.
func statementOf(tree syntax.Stmt) syntax.Statement {
	return syntax.First(syntax.FormatAs(tree, syntax.PostgreSQL))
}

// countParameters returns the highest parameter number. Only the parser can tell the operator ? from a parameter.
func countParameters(st syntax.Statement) int {
	count := st.Parameters()
	if count == 0 || !strings.Contains(st.Source(), "?") {
		return count
	}
	tree, _ := st.ParseAs(syntax.PostgreSQL) // an invalid statement has its parameters too
	return dialect.CountParameters(tree)
}

// planStatement plans a query or a write.
func (s *session) planStatement(st parsedStatement, parameters wire.Parameters) job {
	switch {
	case !st.written.IsWrite():
		return s.planQuery(st, parameters)
	case !st.written.ReturnsRows() || taskBody(st.tree) != nil:
		return s.planChange(st, parameters)
	}
	j := s.planNode(st.tree, parameters)
	j.changes = st.written.CommandName()
	j.verb = strings.TrimSuffix(changeTag(st, ""), " ")
	return j
}

// planQuery plans a query, with the catalog emulation if it reads system catalogs.
func (s *session) planQuery(st parsedStatement, parameters wire.Parameters) job {
	if readsSystemCatalogs(st) {
		return s.planCatalog(st.tree, parameters)
	}

	j := s.planNode(st.tree, parameters)
	j.verb = queryTag(st.written)
	return j
}

// queryTag returns the command tag of a query, without its row count.
func queryTag(st syntax.Statement) string {
	if verb := st.Verb(); verb == "SHOW" || verb == "EXPLAIN" {
		return verb
	}
	return "SELECT"
}

// readsSystemCatalogs reports whether a query needs the catalog emulation.
func readsSystemCatalogs(st parsedStatement) bool {
	return sql.ParsePing(st.written) == nil && catalog.Knows(st.tree)
}

// planNode plans a statement whose rows come from a node.
func (s *session) planNode(st syntax.Stmt, parameters wire.Parameters) job {
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			request, err := s.forNode(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			return sendNarrowing(ctx, s.node.Schema, request)
		},
		open: func(ctx context.Context) (source, error) {
			request, err := s.forNode(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			rows, err := queryNode(ctx, s.node, request)
			if err != nil {
				return nil, err
			}
			s.noteTaken(rows.Schema())
			return rows, nil
		},
	}
}

// sendNarrowing sends a statement. If the common type of some numerics would round one of them, it sends the statement
// again with narrower numerics; see dialect.NarrowNumerics.
func sendNarrowing[R any](
	ctx context.Context, send func(context.Context, wire.Statement) (R, error), request wire.Statement,
) (R, error) {
	response, err := send(ctx, request)
	if err == nil || fault.FromError(err).State != wire.ImplicitRounding {
		return response, err
	}
	request.SQL = syntax.Format(dialect.NarrowNumerics(syntax.First(request.SQL).Tree()))
	return send(ctx, request)
}

// forNode returns the request for a statement whose table names are resolved.
func (s *session) forNode(ctx context.Context, st syntax.Stmt, parameters wire.Parameters) (wire.Statement, error) {
	p, err := s.translatePlan(ctx, st, parameters)
	return s.request(p, parameters), err
}

// translateTask translates the body of CREATE TASK.
func (s *session) translateTask(ctx context.Context, create, body syntax.Stmt) (syntax.Stmt, error) {
	translated, err := s.translateDialect(ctx, body, nil)
	if err != nil {
		return nil, err
	}
	return syntax.CloneWith(create, func(n syntax.Node) syntax.Node {
		if n == body {
			return dialect.NarrowComputed(translated)
		}
		return nil
	}), nil
}

// translate returns a statement, whose table names are resolved, in Tarn's dialect.
func (s *session) translate(ctx context.Context, st syntax.Stmt, parameters wire.Parameters) (syntax.Stmt, error) {
	translated, err := s.translateDialect(ctx, st, parameters)
	if err != nil {
		return nil, err
	}
	return s.bindSequences(ctx, translated, parameters)
}

func (s *session) translateDialect(
	ctx context.Context, st syntax.Stmt, parameters wire.Parameters,
) (syntax.Stmt, error) {
	if body := taskBody(st); body != nil && taskBody(body) == nil {
		return s.translateTask(ctx, st, body)
	}

	infer := func(probe syntax.Stmt) ([]value.Parameter, error) {
		s.plans.catalogReads++
		types := make([]value.Parameter, dialect.CountParameters(probe))
		return types, s.inferTypes(ctx, probe, types)
	}
	return dialect.Translate(st, dialect.Session{
		Database:   s.settings.database,
		Parameters: parameters,
		DateOrder:  s.settings.dateOrder(),
		IsUTC:      slices.Contains([]string{"UTC", "Etc/UTC", "GMT"}, s.settings.zone().String()),
		Tables:     func() (wire.TableList, error) { return s.findTables(ctx, st) },
		Infer:      infer,
		Canceled:   ctx.Err,
		Columns:    sync.OnceValue(func() map[string]uint32 { return s.columnTypes(ctx, st) }),
	})
}

// findTables implements dialect.Session.Tables.
func (s *session) findTables(ctx context.Context, st syntax.Stmt) (wire.TableList, error) {
	var names []string
	for _, t := range syntax.Tables(st) {
		if !wire.IsSystemSchema(t.Schema()) {
			names = append(names, naming.JoinName(t.Schema(), t.Name()))
		}
	}
	s.plans.catalogReads++
	for {
		list, err := s.node.Find(ctx, names...)
		missing := missingSources(list, names)
		if err != nil || len(missing) == 0 {
			return list, err
		}
		names = append(names, missing...)
	}
}

// missingSources returns the sources of the listed materialized views that are not in requested. They have the declared
// types of the views' columns.
func missingSources(list wire.TableList, requested []string) (missing []string) {
	for _, t := range list.Tables {
		if v := t.Options.View; v != nil {
			missing = append(missing, v.Dependencies...)
		}
	}
	return slices.DeleteFunc(missing, func(name string) bool { return slices.Contains(requested, name) })
}

// columnTypes implements dialect.Session.Columns. A missing table is left to the statement's execution.
func (s *session) columnTypes(ctx context.Context, st syntax.Stmt) map[string]uint32 {
	if catalog.Knows(st) {
		return catalog.ColumnTypes(st)
	}
	s.plans.catalogReads++
	types := map[string]uint32{}
	seen := map[string]bool{}
	for _, t := range syntax.Tables(st) {
		query := syntax.Format(selectFrom(&syntax.TableRef{Path: t.Path, IsString: t.IsString, Reader: t.Reader}, nil))
		hasVisibleColumns := t.Role == syntax.Source || t.Role == syntax.Target || t.Role == syntax.Operand
		if seen[query] || !hasVisibleColumns {
			continue
		}
		seen[query] = true
		columns, err := s.node.Schema(ctx, wire.Statement{SQL: query})
		if err != nil {
			continue
		}
		for _, f := range columns.Fields() {
			name := ident.Fold(f.Name)
			oid := value.TypeOf(f.Type).OID
			if other, ok := types[name]; (ok && other != oid) || (oid == value.JSON && !schema.IsJSON(f.Type)) {
				oid = 0
			}
			types[name] = oid
		}
	}
	return types
}

// planChange plans a write without RETURNING, whose command tag has the affected row count.
func (s *session) planChange(st parsedStatement, parameters wire.Parameters) job {
	return job{changes: st.written.CommandName(), do: func(ctx context.Context) (string, error) {
		request, err := s.forNode(ctx, st.tree, parameters)
		if err != nil {
			return "", err
		}
		result, err := sendNarrowing(ctx, s.node.Execute, request)
		if err != nil {
			return "", err
		}

		s.noteTaken(result.Schema())
		switch notice, isWarning := strings.CutPrefix(result.Notice(), transport.WarningPrefix); {
		case isWarning:
			s.warn(warning, notice)
		case notice != "":
			s.notice(notice)
		}
		count := "0"
		for rows, err := range result.Batches() {
			if err != nil {
				return "", err
			}
			if rows.NumRows() == 1 && rows.NumCols() == 1 {
				count = strings.Clone(rows.Column(0).ValueStr(0))
			}
		}
		return changeTag(st, count), nil
	}}
}

// changeTag returns the command tag of a write, such as INSERT 0 5 or CREATE TABLE.
func changeTag(st parsedStatement, count string) string {
	switch name := st.written.CommandName(); {
	case name == "INSERT":
		return insertTag + count
	case name == "UPDATE" || name == "DELETE" || name == "MERGE" || name == "COPY" || name == "REVERT":
		return name + " " + count
	case name == "CREATE TABLE" && innermost(st.tree) != st.tree:
		return "SELECT " + count
	default:
		return name
	}
}
