// Package catalog emulates PostgreSQL's system catalogs, for commands such as \d in psql. DuckDB runs the queries on views that
// have PostgreSQL's names and columns and describe the cluster's tables.
//
//	c := catalog.New(db, node, catalog.Session{User: "ana", Database: "shop"})
//	rows, err := c.Query(ctx, syntax.Split("SELECT relname FROM pg_catalog.pg_class")[0], nil)
package catalog

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/duck"
	"github.com/tarnlake/tarn/sqld/lake"
	"github.com/tarnlake/tarn/sqld/postgres/value"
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

// Query starts a query on the emulated system catalogs. The caller must close the result.
func (c *Catalog) Query(ctx context.Context, st syntax.Statement, parameters wire.Parameters) (*lake.Answer, error) {
	return c.engine.Query(ctx, c.translate(st, parameters))
}

// Schema returns a statement's columns.
func (c *Catalog) Schema(ctx context.Context, st syntax.Statement, parameters wire.Parameters) (*arrow.Schema, error) {
	return c.engine.Schema(ctx, c.translate(st, parameters))
}

// Parameters returns the parameter types of a statement by number, as far as they can be inferred.
func (c *Catalog) Parameters(ctx context.Context, st syntax.Statement) map[int]arrow.DataType {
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

// ForNode rewrites PostgreSQL idioms for the nodes: shop.public.orders becomes orders, LIMIT '5' becomes LIMIT 5, ANY('{a,b}')
// becomes ANY(['a', 'b']), and x = ANY(['a', 'b']) becomes x IN ('a', 'b'). TABLESAMPLE SYSTEM (5) means percent.
func ForNode(st syntax.Statement, database string) syntax.Statement {
	plain := st
	plain.Tokens = slices.Clone(st.Tokens)
	for i, t := range st.Tokens {
		switch {
		case is(st, i-1, "limit") || is(st, i-1, "offset"):
			if _, err := strconv.ParseUint(t.Value(), 10, 63); err == nil {
				plain.Tokens[i].Text = t.Value()
			}
		case is(st, i-3, "tablesample") && is(st, i-1, "(") && is(st, i+1, ")"):
			plain.Tokens[i].Text += " PERCENT"
		case is(st, i, "float", "(") && is(st, i+3, ")"):
			plain.Replace(i, 4, floatType(st.Tokens[i+2].Text))
		case strings.HasPrefix(t.Text, "'{") && isArray(st, i):
			plain.Tokens[i].Text = listLiteral(t)
		default:
			if n := qualifiers(st, i, database); n > 0 {
				plain.Replace(i, n, "")
			}
		}
	}
	listValues(plain)
	return plain
}

// floatType returns the type FLOAT(bits), which pandas uses for new tables.
func floatType(bits string) string {
	if n, err := strconv.Atoi(bits); err == nil && n <= 24 {
		return "REAL"
	}
	return "DOUBLE"
}

// listValues rewrites = ANY as IN, and <> ALL as NOT IN, before a non-empty list. Unlike array elements, IN values take the
// left operand's type, and the built-in engine supports IN.
func listValues(st syntax.Statement) {
	for i := range st.Tokens {
		word := ""
		switch {
		case is(st, i, "=", "any", "("):
			word = "IN"
		case is(st, i, "<>", "all", "(") || is(st, i, "!=", "all", "("):
			word = "NOT IN"
		}
		if word == "" || !is(st, i+4, ")") {
			continue
		}
		list, isList := strings.CutPrefix(st.Tokens[i+3].Text, "[")
		values := strings.TrimSuffix(list, "]")
		if isList && values != "" {
			st.Replace(i, 2, word)
			st.Tokens[i+3].Text = values
		}
	}
}

// isArray reports whether the string literal at token i is an array, as in ANY('{a}') or '{1}'::int[].
func isArray(st syntax.Statement, i int) bool {
	return is(st, i-2, "any", "(") || is(st, i-2, "all", "(") || is(st, i+1, "::") && is(st, i+3, "[", "]")
}

// listLiteral converts a one-dimensional array literal to a list of strings. It returns other strings unchanged.
func listLiteral(t syntax.Token) string {
	list, err := value.Parameter{OID: value.TextArray}.Decode(value.TextFormat, []byte(t.Value()), nil)
	if err != nil {
		return t.Text
	}
	elements, ok := list.(*array.List).ListValues().(*array.String)
	if !ok {
		return t.Text
	}
	literals := slices.Repeat([]string{"NULL"}, elements.Len())
	for i := range literals {
		if elements.IsValid(i) {
			literals[i] = syntax.QuoteText(elements.Value(i))
		}
	}
	return "[" + strings.Join(literals, ", ") + "]"
}

// qualifiers returns the number of tokens from i on that are redundant database and schema qualifiers.
func qualifiers(st syntax.Statement, i int, database string) int {
	qualifier := func(i int, name string) bool {
		return i+2 < len(st.Tokens) && st.Tokens[i+1].IsSymbol(".") && strings.EqualFold(st.Tokens[i].Name(), name)
	}
	switch {
	case i > 0 && st.Tokens[i-1].IsSymbol("."):
		return 0
	case qualifier(i, "public"):
		return 2
	case qualifier(i, database) && qualifier(i+2, "public"):
		return 4
	case qualifier(i, database) && i+3 < len(st.Tokens) && st.Tokens[i+3].IsSymbol("."): // shop.sales.orders
		return 2
	}
	return 0
}
