package catalog

import (
	"cmp"
	_ "embed" // for the definitions
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The emulated system views and functions. Each line of empty.txt defines a view without rows: its name and its
// columns, which are BIGINT unless a type follows the colon.
var (
	//go:embed catalog.sql
	catalogSQL string
	//go:embed empty.txt
	emptyViews string
)

// definition is an emulated PostgreSQL system view or function.
type definition struct {
	isFunction bool
	text       string // CREATE OR REPLACE TEMP …
	statement  syntax.Statement
}

var definitions = sync.OnceValue(func() map[string]definition {
	all := map[string]definition{}
	for _, st := range syntax.Split(catalogSQL) {
		text := "CREATE OR REPLACE TEMP " + st.From(1).String()
		all[st.Tokens[2].Name()] = definition{isFunction: st.Tokens[1].Is("macro"), text: text, statement: st.From(3)}
	}
	for line := range strings.Lines(emptyViews) {
		name, columns, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[name] = definition{text: "CREATE OR REPLACE TEMP VIEW " + name + " AS " + noRows(columns)}
	}
	return all
})

var columnTypes = map[string]string{
	"":      "BIGINT",
	"text":  "VARCHAR",
	"bool":  "BOOLEAN",
	"list":  "BIGINT[]",
	"texts": "VARCHAR[]",
}

func noRows(columns string) string {
	var items []string
	for _, column := range strings.Fields(columns) {
		name, kind, _ := strings.Cut(column, ":")
		items = append(items, fmt.Sprintf("NULL::%s AS %s", columnTypes[kind], name))
	}
	return "SELECT " + strings.Join(items, ", ") + " WHERE false"
}

// definer defines on a connection the views and functions that a statement uses, with their dependencies.
type definer struct {
	conn    *duck.Conn
	session Session
	load    func() error // sets objects and views, which most statements do not need
	objects []object
	views   func() (map[string]*arrow.Schema, error) // columns by name
	done    map[string]bool

	loadRights func() error // sets rights
	rights     *rights

	sessions func() (wire.SessionList, error)
}

func (d *definer) define(st syntax.Statement) error {
	for _, t := range st.Tokens {
		name := t.Name()
		if name == "" || d.done[name] {
			continue
		}
		d.done[name] = true
		if err := d.add(name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (d *definer) addSource(name string) error {
	var err error
	switch name {
	case "tarn_settings", "tarn_sessions":
	case "tarn_roles", "tarn_members":
		err = d.loadRights()
	case "tarn_grants", "tarn_policies":
		err = cmp.Or(d.load(), d.loadRights())
	default:
		err = d.load()
	}
	if err == nil {
		_, err = d.conn.AddTable(name, sources[name](d))
	}
	return err
}

func (d *definer) add(name string) error {
	if sources[name] != nil {
		return d.addSource(name)
	}

	found, ok := definitions()[name]
	if !ok {
		return nil
	}
	if err := d.define(found.statement); err != nil {
		return err
	}

	var path []string
	for _, schema := range SearchPath(d.session.Settings["search_path"]) {
		path = append(path, syntax.QuoteText(schema))
	}
	texts := strings.NewReplacer("$catalogs", catalogMap(), "$pid", strconv.FormatInt(d.session.ID, 10),
		"$user", syntax.QuoteText(d.session.User), "$database", syntax.QuoteText(d.session.Database), "$path",
		"["+strings.Join(path, ", ")+"]")
	return d.conn.Define(texts.Replace(found.text))
}
