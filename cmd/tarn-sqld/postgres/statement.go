package postgres

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planStatement plans a query or a write, whose table names are resolved.
func (s *session) planStatement(st syntax.Statement, parameters wire.Parameters) job {
	switch {
	case !st.IsWrite():
		return s.planQuery(st, parameters)
	case !st.ReturnsRows():
		return s.planChange(st, parameters)
	}
	j := s.planNode(st, parameters)
	j.changes = commandName(st)
	j.verb = strings.TrimSuffix(changeTag(st, ""), " ")
	return j
}

// planQuery plans a query, with the catalog emulation if it reads system catalogs.
func (s *session) planQuery(st syntax.Statement, parameters wire.Parameters) job {
	if readsSystemCatalogs(st) {
		return s.planCatalog(st, parameters)
	}

	j := s.planNode(st, parameters)
	if st.Is(0, "show") || st.Is(0, "explain") {
		j.verb = st.Word(0)
	}
	return j
}

// readsSystemCatalogs reports whether a query needs the catalog emulation.
func readsSystemCatalogs(st syntax.Statement) bool {
	return sql.ParsePing(st) == nil && !st.ShowsRights() && catalog.Knows(st)
}

// planNode plans a statement whose rows come from a node.
func (s *session) planNode(st syntax.Statement, parameters wire.Parameters) job {
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			request, err := s.forNode(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			return s.node.Schema(ctx, request)
		},
		open: func(ctx context.Context) (source, error) {
			request, err := s.forNode(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			return queryNode(ctx, s.node, request)
		},
	}
}

// forNode returns the request for a statement whose table names are resolved.
func (s *session) forNode(
	ctx context.Context, st syntax.Statement, parameters wire.Parameters,
) (wire.Statement, error) {
	if body := st.TaskBody(); body > 0 && body < len(st.Tokens) {
		return s.forTask(ctx, st.Until(body), st.From(body))
	}
	p, err := s.translatePlan(ctx, st, parameters)
	return s.request(p, parameters), err
}

// forTask returns the request for CREATE TASK. Its statement is resolved and translated as if it ran now.
func (s *session) forTask(ctx context.Context, head, body syntax.Statement) (wire.Statement, error) {
	body, err := s.resolve(syntax.First(body.String()))
	if err != nil {
		return wire.Statement{}, err
	}
	p, err := s.translatePlan(ctx, body, nil)
	request := s.request(p, nil)
	request.SQL = head.String() + " " + request.SQL
	return request, err
}

// translate returns a statement, whose table names are resolved, in Tarn's dialect.
func (s *session) translate(
	ctx context.Context, st syntax.Statement, parameters wire.Parameters,
) (syntax.Statement, error) {
	infer := func(probe syntax.Statement) (oids []uint32, _ error) {
		s.plans.catalogReads++
		types := make([]value.Parameter, probe.Parameters())
		s.inferTypes(ctx, innermost(probe), types)
		for _, t := range types {
			oids = append(oids, t.OID)
		}
		return oids, ctx.Err()
	}
	return dialect.Translate(st, dialect.Session{
		Database:   s.settings.database,
		Parameters: parameters,
		IsUTC:      slices.Contains([]string{"UTC", "Etc/UTC", "GMT"}, s.settings.zone().String()),
		Infer:      infer,
		Columns:    sync.OnceValue(func() map[string]uint32 { return s.columnTypes(ctx, st) }),
	})
}

// columnTypes implements dialect.Session.Columns. A missing table is left to the statement's execution.
func (s *session) columnTypes(ctx context.Context, st syntax.Statement) map[string]uint32 {
	if catalog.Knows(st) {
		return nil
	}
	s.plans.catalogReads++
	types := map[string]uint32{}
	seen := map[string]bool{}
	for _, t := range st.Tables() {
		table := st.Until(t.End).From(t.Start).String()
		if seen[table] || (t.Role != syntax.Source && t.Role != syntax.Target) {
			continue
		}
		seen[table] = true
		columns, err := s.node.Schema(ctx, wire.Statement{SQL: "SELECT * FROM " + table})
		if err != nil {
			continue
		}
		for _, f := range columns.Fields() {
			name := strings.ToLower(f.Name)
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
func (s *session) planChange(st syntax.Statement, parameters wire.Parameters) job {
	return job{changes: commandName(st), do: func(ctx context.Context) (string, error) {
		request, err := s.forNode(ctx, st, parameters)
		if err != nil {
			return "", err
		}
		result, err := s.node.Execute(ctx, request)
		if err != nil {
			return "", err
		}

		if notice := result.Notice(); notice != "" {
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
func changeTag(st syntax.Statement, count string) string {
	switch name := commandName(st); {
	case name == "INSERT":
		return "INSERT 0 " + count
	case name == "UPDATE" || name == "DELETE" || name == "MERGE" || name == "COPY":
		return name + " " + count
	case name == "CREATE TABLE" && find(st, "as") < find(st, "clone"):
		return "SELECT " + count
	default:
		return name
	}
}

// commandName returns the name of a write, such as DELETE or CREATE TABLE.
func commandName(st syntax.Statement) string {
	switch verb := st.Verb(); verb {
	case "TRUNCATE", "RESTORE", "UNDROP":
		return verb + " TABLE"
	case "CREATE", "ALTER", "DROP":
		if st.Is(1, "default") {
			return "ALTER DEFAULT PRIVILEGES"
		}
		if st.Is(1, "copy") {
			return verb + " COPY JOB"
		}
		kind := 1
		for slices.Contains([]string{"OR", "REPLACE", "UNIQUE", "UNLOGGED"}, st.Word(kind)) {
			kind++
		}
		if st.Is(kind, "materialized") {
			return verb + " MATERIALIZED VIEW"
		}
		return strings.TrimSpace(verb + " " + st.Word(kind))
	case "REFRESH":
		return "REFRESH MATERIALIZED VIEW"
	case "EXECUTE":
		return "EXECUTE TASK"
	default:
		return verb
	}
}
