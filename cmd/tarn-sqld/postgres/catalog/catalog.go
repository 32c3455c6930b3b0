package catalog

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/lake"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session holds the client's identity and settings as the system catalogs report them.
type Session = wire.PostgresSession

// Catalog translates and analyzes the statements of one session.
type Catalog struct {
	Node     *client.Client
	Session  Session
	TimeZone string // as in wire.Statement
}

// Statement returns the request that runs a query in Tarn's dialect on the emulated system catalogs.
func (c *Catalog) Statement(st syntax.Statement, parameters wire.Parameters) wire.Statement {
	session := c.Session
	return wire.Statement{
		SQL:           translate(st, session),
		Parameters:    parameters,
		TimeZone:      c.TimeZone,
		ExactDecimals: true,
		Postgres:      &session,
	}
}

// Parameters returns the parameter types of a statement by number, as far as they can be inferred.
func (c *Catalog) Parameters(ctx context.Context, st syntax.Statement) map[int]arrow.DataType {
	st, err := dialect.Normalize(st, c.Session.Database)
	if err != nil || len(st.Tokens) == 0 {
		return nil
	}

	request := c.Statement(st, nil)
	request.Postgres.Probe = wire.ProbeParameters
	found, err := c.Node.Schema(ctx, request)
	if err != nil {
		return nil
	}

	types := map[int]arrow.DataType{}
	for _, f := range found.Fields() {
		number, _ := strconv.Atoi(f.Name)
		types[number] = f.Type
	}
	return types
}

// Parses reports whether a statement is syntactically valid for DuckDB. It is also true if that is unknown.
func (c *Catalog) Parses(ctx context.Context, st syntax.Statement) bool {
	st, _ = dialect.Normalize(st, c.Session.Database)
	problems, err := c.Node.Schema(ctx, wire.Statement{SQL: st.String(), Postgres: &Session{Probe: wire.ProbeSyntax}})
	return err != nil || problems.NumFields() == 0
}

// Extend returns an engine that also has the system catalogs of a session.
func Extend(tables *lake.Engine, s Session) *lake.Engine { return tables.With(extension{tables, s}) }

type extension struct {
	tables  *lake.Engine // without the system catalogs
	session Session
}

// Extend implements lake.Extension: it adds the views and functions that a statement names.
func (x extension) Extend(ctx context.Context, conn *duck.Conn, text string) error {
	d := &definer{conn: conn, session: x.session, done: map[string]bool{}}
	d.sessions = sync.OnceValues(func() (wire.SessionList, error) { return x.tables.Sessions(ctx) })
	d.loadRights = sync.OnceValue(func() error {
		list, err := x.tables.Rights(ctx)
		d.rights = newRights(list)
		return err
	})
	d.load = sync.OnceValue(func() error {
		all, err := x.tables.List(ctx)
		if x.session.Settings["application_name"] == "pg_dump" {
			// it would fail at a large or archived object; the login warns it
			all.Tables = slices.DeleteFunc(slices.Clone(all.Tables), func(t wire.TableInfo) bool {
				return t.Kind == wire.KindBucket
			})
		}
		d.objects = newObjects(all)
		d.views = sync.OnceValues(func() (map[string]*arrow.Schema, error) { return x.tables.ViewColumns(ctx, all) })
		return err
	})

	for _, st := range syntax.Split(text) {
		if err := d.define(st); err != nil {
			return err
		}
	}
	return nil
}

// Knows reports whether the catalog should run a statement: it names a PostgreSQL system object, or it reads no table,
// like the SELECT 1 with which tools test a connection.
func Knows(st syntax.Statement) bool {
	if first := st.Word(0); first != "SELECT" && first != "WITH" && first != "VALUES" {
		return false
	}
	reads := false
	for i, t := range st.Tokens {
		reads = reads || t.Is("from")
		if isOurs(st, i) {
			return true
		}
	}
	return !reads
}

// isOurs reports whether token i names a PostgreSQL system object.
func isOurs(st syntax.Statement, i int) bool {
	t := st.Tokens[i]
	name := t.Name()
	called := i+1 < len(st.Tokens) && st.Tokens[i+1].IsSymbol("(")
	qualified := i+1 < len(st.Tokens) && st.Tokens[i+1].IsSymbol(".")
	d, known := definitions()[name]
	switch {
	case name == "":
		return false
	case known:
		return d.isFunction == called
	case name == "pg_catalog" || name == "information_schema":
		return qualified
	case i > 0 && st.Tokens[i-1].IsSymbol("::"):
		return slices.Contains(objectTypes, name)
	}
	return sessionWord(st, i) && !t.Is("user")
}
