// Package catalog emulates PostgreSQL's system catalogs, for commands such as \d in psql. DuckDB runs the queries on views that
// have PostgreSQL's names and columns and describe the cluster's tables.
//
//	c := catalog.New(db, node, catalog.Session{User: "ana", Database: "shop"})
//	rows, err := c.Query(ctx, syntax.Split("SELECT relname FROM pg_catalog.pg_class")[0], nil)
package catalog

import (
	"context"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/duck"
	"github.com/tarnlake/tarn/sqld/lake"
	"github.com/tarnlake/tarn/sqld/postgres/dialect"
)

// Session holds the client's identity and settings as the system catalogs report them.
type Session struct {
	User     string
	Database string
	Settings map[string]string
	TimeZone string // as in wire.Statement
}

// Catalog runs the system catalog queries of one session.
type Catalog struct {
	session Session
	engine  *lake.Engine
	tables  *lake.Engine // without the system catalogs
}

// New returns the emulated system catalogs for a session, which describe the cluster's tables and views.
func New(db *duck.DB, node *client.Client, s Session) *Catalog {
	c := &Catalog{session: s, tables: lake.New(db, node)}
	c.engine = c.tables.With(c)
	return c
}

// Query starts a translated query on the emulated system catalogs. The caller must close the result.
func (c *Catalog) Query(ctx context.Context, st syntax.Statement, parameters wire.Parameters) (*lake.Answer, error) {
	return c.engine.Query(ctx, c.translate(st, parameters))
}

// Schema returns a statement's columns.
func (c *Catalog) Schema(ctx context.Context, st syntax.Statement, parameters wire.Parameters) (*arrow.Schema, error) {
	return c.engine.Schema(ctx, c.translate(st, parameters))
}

// Parameters returns the parameter types of a statement by number, as far as they can be inferred.
func (c *Catalog) Parameters(ctx context.Context, st syntax.Statement) map[int]arrow.DataType {
	st, err := dialect.Normalize(st, c.session.Database)
	if err != nil || len(st.Tokens) == 0 {
		return nil
	}
	return c.engine.Parameters(ctx, c.translate(st, nil))
}

func (c *Catalog) translate(st syntax.Statement, parameters wire.Parameters) wire.Forwarded {
	return wire.Forwarded{Statement: wire.Statement{SQL: translate(st, c.session), Parameters: parameters, TimeZone: c.session.TimeZone}}
}

// Extend implements lake.Extension: it adds the views and functions that a statement names.
func (c *Catalog) Extend(ctx context.Context, conn *duck.Conn, text string, all wire.TableList) error {
	d := &definer{conn: conn, session: c.session, objects: newObjects(all), done: map[string]bool{}}
	d.views = sync.OnceValues(func() (map[string]*arrow.Schema, error) { return c.tables.ViewColumns(ctx, all.Views) })
	for _, st := range syntax.Split(text) {
		if err := d.define(st); err != nil {
			return err
		}
	}
	return nil
}

// Knows reports whether the catalog should run a statement: it names a PostgreSQL system object, or it reads no table, like the
// SELECT 1 with which tools test a connection.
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
