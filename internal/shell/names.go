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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/schema"
)

// names are the words for completion that a node knows. Without an answer in time there are fewer.
type names struct {
	tables    []table // with the views
	schemas   []string
	functions []string
}

// table is a table or view.
type table struct {
	name    string // in the catalog, as in shop.orders
	view    bool
	columns []string
}

// columnsOf returns the names of columns without those that have control characters: the editor would send them to
// the terminal, and they may come from the files of others.
func columnsOf(fields []schema.Field) (all []string) {
	for _, f := range fields {
		if sink.Printable(f.Name) == f.Name {
			all = append(all, f.Name)
		}
	}
	return all
}

// answerTime is how long the Tab key waits for the node.
const answerTime = time.Second

// lookup asks the node for names. The tables are asked for again at each prompt, the functions only once. It is
// for one goroutine.
type lookup struct {
	client    *client.Client
	known     *names // since the last prompt
	functions func() []string
}

func newLookup(c *client.Client) *lookup {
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

// forget makes the next call of names ask for the tables again.
func (l *lookup) forget() { l.known = nil }

// names returns the names that the shell has read from the node, with the columns of the views in the statement.
func (l *lookup) names(statement string) names {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	if l.known == nil {
		l.known = l.load(ctx)
	}

	for i, t := range l.known.tables {
		if t.view && t.columns == nil && strings.Contains(statement, t.name) {
			info, err := l.client.Table(ctx, t.name, expr.At{})
			if err == nil {
				l.known.tables[i].columns = columnsOf(info.Schema.Fields)
			}
		}
	}
	return *l.known
}

func (l *lookup) load(ctx context.Context) *names {
	n := &names{functions: l.functions()}
	list, err := l.client.List(ctx)
	if err != nil {
		return n
	}

	n.schemas = list.Schemas
	for _, t := range list.Tables {
		n.tables = append(n.tables, table{name: t.Name, columns: columnsOf(t.Schema.Fields)})
	}
	for _, t := range list.Views {
		n.tables = append(n.tables, table{name: t.Name, view: true})
	}
	return n
}

// engineFunctions are the functions that each node has.
func engineFunctions() []string {
	aggregates := []string{string(expr.Count), string(expr.Sum), string(expr.Min), string(expr.Max), string(expr.Avg), "cast", "extract"}
	return slices.Sorted(slices.Values(append(aggregates, slices.Collect(maps.Keys(expr.Functions))...)))
}

var functionName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// functionsOf returns the functions of DuckDB, or none if the node has no tarn-sqld.
func functionsOf(c *client.Client) (all []string) {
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
