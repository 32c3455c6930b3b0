package shell

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// names holds the table, column and function names for completion. It is incomplete if the node answers too slowly.
type names struct {
	tables    []table // including views
	schemas   []string
	functions []string
}

// table is a table or view with its column names, for tab completion.
type table struct {
	name    string // in the catalog, as in shop.orders
	view    bool
	columns []string
}

// columnsOf returns the column names, except those with control characters: names may come from untrusted files, and
// the editor does not escape them.
func columnsOf(fields []schema.Field) (all []string) {
	for _, f := range fields {
		if sink.Printable(f.Name) == f.Name {
			all = append(all, f.Name)
		}
	}
	return all
}

// answerTime limits how long completion waits for the node.
const answerTime = time.Second

// lookup fetches names for tab completion from the node: tables once per prompt, functions once per session. It is not
// safe for concurrent use.
type lookup struct {
	client    *rpc.Client
	known     *names // cached until the next prompt
	functions func() []string
}

func newLookup(c *rpc.Client) *lookup {
	loaded := make(chan []string, 1)
	start := sync.OnceFunc(func() { go func() { loaded <- functionsOf(c) }() })
	found := engineFunctions()
	return &lookup{client: c, functions: func() []string {
		start()
		select {
		case more := <-loaded:
			found = slices.Compact(slices.Sorted(slices.Values(append(found, more...))))
			loaded <- nil // for the next call
		case <-time.After(answerTime):
		}
		return found
	}}
}

// forget drops the cached table names.
func (l *lookup) forget() { l.known = nil }

// maxGuessedTables is the number of tables whose columns are offered before a statement mentions any table.
const maxGuessedTables = 50

// names returns the names for completion, including the columns of the tables that the statement mentions.
func (l *lookup) names(statement string) names {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	if l.known == nil {
		l.known = l.load(ctx)
	}

	mentioned := map[string]bool{}
	for _, t := range l.known.tablesOf(slices.Collect(syntax.Scan(statement))) {
		mentioned[ident.Fold(t.name)] = true
	}

	missing := map[string]*table{}
	for i, t := range l.known.tables {
		guessed := len(mentioned) == 0 && !t.view && i < maxGuessedTables
		if t.columns == nil && (guessed || mentioned[ident.Fold(t.name)]) {
			missing[t.name] = &l.known.tables[i]
		}
	}
	l.loadColumns(ctx, missing)
	if l.known.functions == nil {
		l.known.functions = l.functions() // last, because it may wait for tarn-sqld beyond the deadline of ctx
	}
	return *l.known
}

// loadColumns sets the columns of tables, by name, with one call. Each view needs another call, in which the node binds
// its query.
func (l *lookup) loadColumns(ctx context.Context, tables map[string]*table) {
	if len(tables) == 0 {
		return
	}
	// empty after an error
	list, _ := rpc.Call(ctx, l.client, wire.ActionFindTables, wire.FindTables{
		Names: slices.Collect(maps.Keys(tables)),
	})
	for _, info := range append(list.Tables, list.Views...) {
		t := tables[info.Name]
		if t == nil { // a dependency of a view
			continue
		}
		if t.view {
			info, _ = l.client.Table(ctx, t.name, expr.At{})
		}
		t.columns = columnsOf(info.Schema.Fields)
	}
}

func (l *lookup) load(ctx context.Context) *names {
	n := &names{}
	list, err := rpc.Call(ctx, l.client, wire.ActionTableSizes, wire.None{})
	if err != nil {
		return n
	}

	n.schemas = list.Schemas
	for _, t := range list.Tables {
		n.tables = append(n.tables, table{name: t.Name})
	}
	for _, t := range list.Views {
		n.tables = append(n.tables, table{name: t.Name, view: true})
	}
	return n
}

// Completer offers the shell's completions to other editors. It is safe for concurrent use.
type Completer struct {
	mu     sync.Mutex
	lookup *lookup
	loaded time.Time
}

// NewCompleter returns a Completer for the tables that a client can see.
func NewCompleter(c *rpc.Client) *Completer { return &Completer{lookup: newLookup(c)} }

// Completion is a word that may replace the partial word at the cursor.
type Completion struct {
	Text string `json:"text"`
	Kind string `json:"kind"` // columns, tables, schemas, functions or keywords
}

// Complete returns the partial word before a byte offset of text, and its completions. Table names may be five seconds
// old.
func (c *Completer) Complete(text string, cursor int) (start string, found []Completion) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.loaded) > 5*time.Second {
		c.lookup.forget()
		c.loaded = time.Now()
	}

	start, all := c.lookup.names(text).complete(text, cursor)
	for _, one := range all {
		if one.kind != "commands" {
			found = append(found, Completion{one.text, one.kind})
		}
	}
	return start, found
}

// engineFunctions returns the functions of the built-in engine.
func engineFunctions() []string {
	return slices.Sorted(slices.Values(append(expr.FunctionNames(), "cast", "extract")))
}

var functionName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// functionsOf returns the functions of DuckDB, or none if the node has no tarn-sqld.
func functionsOf(c *rpc.Client) (all []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rows, err := c.SQL(ctx, "SELECT DISTINCT function_name FROM duckdb_functions() WHERE function_type <> 'pragma'")
	if err != nil {
		return nil
	}

	for batch, err := range rows.Batches() {
		if err != nil {
			return all
		}
		texts, ok := batch.Column(0).(array.StringLike)
		for i := 0; ok && i < texts.Len(); i++ {
			if functionName.MatchString(texts.Value(i)) {
				all = append(all, strings.Clone(texts.Value(i)))
			}
		}
	}
	return all
}
