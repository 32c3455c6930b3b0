package catalog

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/lake"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session holds the client's identity and settings as the system catalogs report them.
type Session = wire.PostgresSession

// Catalog translates and analyzes the statements of one session.
type Catalog struct {
	Node     *rpc.Client
	Session  Session
	TimeZone string // as in wire.Statement
}

// Statement returns the request that runs a query in Tarn's dialect on the emulated system catalogs.
func (c *Catalog) Statement(tree syntax.Stmt, parameters wire.Parameters) wire.Statement {
	return c.Request(translate(tree, c.Session), parameters)
}

// Request returns another request for the text in a result of Statement.
func (c *Catalog) Request(text string, parameters wire.Parameters) wire.Statement {
	session := c.Session
	if !dependsOn(syntax.Identifiers(text), "tarn_settings", map[string]bool{}) {
		// Encoding all settings twice is a large part of a short query.
		session.Settings = map[string]string{
			"application_name": session.Settings["application_name"],
			"search_path":      session.Settings["search_path"],
		}
	}
	return wire.Statement{
		SQL:           text,
		Parameters:    parameters,
		TimeZone:      c.TimeZone,
		ExactDecimals: true,
		Postgres:      &session,
	}
}

// Parameters returns the parameter types of a statement by number, as far as they can be inferred. An invalid
// statement has none. It fails if the probe could not run, because a missing type can change a result.
func (c *Catalog) Parameters(ctx context.Context, tree syntax.Stmt) (map[int]arrow.DataType, error) {
	tree, err := dialect.Normalize(tree, c.Session.Database, c.Session.Settings["datestyle"])
	if err != nil {
		return nil, nil
	}

	request := c.Statement(tree, nil)
	request.Postgres.Probe = wire.ProbeParameters
	found, err := c.Node.Schema(ctx, request)
	if fault.IsCode(err, fault.Internal) || fault.IsCode(err, fault.Unavailable) ||
		fault.IsCode(err, fault.LimitExceeded) {
		return nil, err
	}
	if err != nil {
		return nil, nil
	}

	types := map[int]arrow.DataType{}
	for _, f := range found.Fields() {
		number, _ := strconv.Atoi(f.Name)
		types[number] = f.Type
	}
	return types, nil
}

// Parses reports whether a statement is syntactically valid for DuckDB. It is also true if that is unknown.
func (c *Catalog) Parses(ctx context.Context, tree syntax.Stmt) bool {
	if normal, err := dialect.Normalize(tree, c.Session.Database, c.Session.Settings["datestyle"]); err == nil {
		tree = normal
	}
	request := wire.Statement{SQL: syntax.Format(tree), Postgres: &Session{Probe: wire.ProbeSyntax}}
	problems, err := c.Node.Schema(ctx, request)
	return err != nil || problems.NumFields() == 0
}

// Extend returns an engine that also has the system catalogs of a session. sent is transport.Forwarded.Tables.
func Extend(tables *lake.Engine, s Session, sent *wire.TableList) *lake.Engine {
	return tables.With(extension{tables, s, sent})
}

type extension struct {
	tables  *lake.Engine // without the system catalogs
	session Session
	sent    *wire.TableList // may be nil
}

// find is lake.Engine.Find, but makes no call for a table that the node has sent with the statement.
func (x extension) find(ctx context.Context, names []string) (wire.TableList, error) {
	isWanted := func(t wire.TableInfo) bool { return len(names) == 1 && t.Name == names[0] }
	if x.sent != nil && slices.ContainsFunc(x.sent.Tables, isWanted) {
		return *x.sent, nil
	}
	return x.tables.Find(ctx, names...)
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
	d.find = func(names []string) (wire.TableList, error) { return x.find(ctx, names) }
	d.bindViews = func(all wire.TableList, views []wire.TableInfo) (map[string]*arrow.Schema, error) {
		return x.tables.ViewColumns(ctx, all, views)
	}
	d.load = sync.OnceValue(func() error {
		all, err := x.tables.List(ctx)
		if x.session.Settings["application_name"] == "pg_dump" {
			// it would fail at a large or archived object; the login warns it
			all.Tables = slices.DeleteFunc(slices.Clone(all.Tables), func(t wire.TableInfo) bool {
				return t.Kind == wire.KindBucket
			})
			all.Schemas = slices.DeleteFunc(slices.Clone(all.Schemas), naming.IsTemporary)
		}
		d.setObjects(all, newObjects(all))
		return err
	})

	return d.define(syntax.Identifiers(text))
}

// Knows reports whether the catalog should run a statement: it names a PostgreSQL system object, or it reads no table,
// like the SELECT 1 with which tools test a connection.
func Knows(tree syntax.Stmt) bool {
	query, ok := tree.(*syntax.Query)
	if !ok || rewrite.Is[*syntax.Describe](query.Body) {
		return false
	}
	for n := range syntax.All[syntax.Node](query) {
		if isSystemObject(n) {
			return true
		}
	}
	return !readsRows(query)
}

// readsRows reports whether a statement has a table or a FROM clause.
func readsRows(tree syntax.Stmt) bool {
	for n := range syntax.All[syntax.Node](tree) {
		switch n.(type) {
		case *syntax.TableRef, *syntax.TableFunction, *syntax.DerivedTable:
			return true
		}
	}
	return false
}

// isSystemObject reports whether a node names a PostgreSQL system object.
func isSystemObject(n syntax.Node) bool {
	if _, i := findSystemSchema(n); i >= 0 {
		return true
	}
	switch n := n.(type) {
	case *syntax.TableRef:
		d, known := definitions()[n.Path.Last().Folded()]
		return known && !d.isFunction
	case *syntax.Call:
		return definitions()[n.Name.Last().Folded()].isFunction
	case *syntax.TypeName:
		return slices.Contains(objectTypes, n.Name)
	case *syntax.ColumnRef:
		return rewrite.IsSessionKeyword(n) && !n.Path.Is("user")
	}
	return false
}
