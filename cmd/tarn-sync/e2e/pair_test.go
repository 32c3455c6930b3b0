package e2e

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// database is a source database.
type database interface {
	url() string

	// try runs statements, separated by semicolons.
	try(statements string) error

	// dump returns the column names, and each row with its cells as rawText gives them, separated by "|". The server
	// computes the texts, so that they are independent of tarn-sync's conversions.
	dump(table string) (columns, rows []string)

	// query returns a result as lake.query does.
	query(statement string) (string, error)
}

// pair is a database and a lake that replicates it into the schema shop.
type pair struct {
	*lake
	db      database
	program *testproc.Process
}

func newPair(t testing.TB, db database, nodes int, statements string, nodeFlags ...string) *pair {
	p := &pair{startLake(t, nodes, nodeFlags...), db, testproc.New(t)}
	if !p.nodes[0].Production {
		p.cli.Env = append(p.cli.Env, "TARN_TUNING=test") // for tarn-sync
	}
	p.exec(statements)
	return p
}

func (p *pair) exec(statements string) {
	p.t.Helper()
	if err := p.db.try(statements); err != nil {
		p.t.Fatalf("%.500s: %v", statements, err)
	}
}

// args returns a command of tarn sync; "" is tarn sync itself.
func (p *pair) args(command string, flags ...string) []string {
	return slices.Concat([]string{"sync"}, strings.Fields(command), []string{p.db.url(), "--into", "shop"}, flags)
}

// start starts tarn sync, or kills and starts it.
func (p *pair) start(flags ...string) { p.program.Start(p.cli.Command(p.args("", flags...)...)) }

// follow starts tarn sync, and waits until it has published its tables.
func (p *pair) follow(flags ...string) {
	p.t.Helper()
	p.start(flags...)
	p.program.Await("following ")
}

// state returns the state of a table.
func (p *pair) state(table string) (found objdef.SyncTable) {
	positions, _ := p.Positions(p.t.Context(), naming.SyncStateName("shop")) // the table may not exist yet
	for _, position := range positions {
		var t objdef.SyncTable
		if json.Unmarshal([]byte(position.Value), &t) == nil && t.Name == "shop."+table {
			found = t
		}
	}
	return found
}

// awaitState waits until a table has a state, and an error with a text.
func (p *pair) awaitState(table string, want objdef.SyncState, text string) objdef.SyncTable {
	p.t.Helper()
	kit.Until(p.t, func() error {
		if got := p.state(table); got.State != want || !strings.Contains(got.Error, text) {
			return fmt.Errorf("table %s is %+v; want %s with %q", table, got, want, text)
		}
		return nil
	})
	return p.state(table)
}

// wantKept wants a query to fail on a stopped table, and to have a result on its last version. The query ends with the
// table's name.
func (p *pair) wantKept(query, want string) {
	p.t.Helper()
	if got, err := p.query(query); err == nil || !strings.Contains(err.Error(), "is stopped") {
		p.t.Errorf("%s: got %q, %v; want the refusal of a stopped replica", query, got, err)
	}
	table := query[strings.LastIndexByte(query, ' ')+1:]
	p.await(fmt.Sprint(query, " AS OF VERSION ", kit.Must(p.Table(p.t.Context(), table, noVersion)).Version), want)
}

// awaitEqual waits until tables are following, and have the same columns and cells in the source and the lake.
func (p *pair) awaitEqual(tables ...string) {
	p.t.Helper()
	for _, table := range tables {
		columns, rows := p.db.dump(table)
		slices.Sort(rows)
		kit.Until(p.t, func() error {
			if state := p.state(table); state.State != objdef.SyncFollowing {
				return fmt.Errorf("table %s is %+v", table, state)
			}
			return p.compare(table, columns, rows)
		})
	}
}

// awaitFollowed runs statements, and wants the lake to follow them without a new copy.
func (p *pair) awaitFollowed(statements string, tables ...string) {
	p.t.Helper()
	before := len(p.program.Log())
	p.exec(statements)
	p.awaitEqual(tables...)
	if log := p.program.Log()[before:]; strings.Contains(log, "copy") {
		p.t.Errorf("%s: got a new copy: %s", statements, log)
	}
}

// awaitRecopied runs statements, and wants a new copy for a reason.
func (p *pair) awaitRecopied(statements, table, reason string) {
	p.t.Helper()
	p.program.Begin = len(p.program.Log())
	p.exec(statements)
	p.program.Await(reason)
	p.program.Begin += strings.Index(p.program.Log()[p.program.Begin:], reason)
	p.program.Await("following ")
	p.awaitEqual(table)
}

func (p *pair) compare(table string, columns, want []string) error {
	result, err := p.Query(p.t.Context(), &expr.Query{Table: "shop." + table})
	if err != nil {
		return err
	}
	var names, got []string
	for _, f := range result.Schema().Fields() {
		names = append(names, f.Name)
	}
	if !slices.Equal(names, columns) {
		return fmt.Errorf("table %s has the columns %s; want %s", table, names, columns)
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return err
		}
		cells := make([]string, len(names))
		for i := range int(batch.NumRows()) {
			for c, column := range batch.Columns() {
				cells[c] = rawText(column, i)
			}
			got = append(got, strings.Join(cells, "|"))
		}
	}
	slices.Sort(got)
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("table %s %s of %d rows, in the source %d, has\n%.1000s\nwant\n%.1000s",
				table, names, len(got), len(want), got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("table %s has %d rows; want %d", table, len(got), len(want))
	}
	return nil
}

// rawText returns a stored value: ~ for null, the bits of floats and bytes in hexadecimal, days and microseconds since
// 1970, months/days/ microseconds of an interval, and [a;b] for a list.
func rawText(column arrow.Array, i int) string {
	if column.IsNull(i) {
		return "~"
	}
	switch a := column.(type) {
	case *array.Float32:
		return floatText(float64(a.Value(i)), "%08x", uint64(math.Float32bits(a.Value(i))))
	case *array.Float64:
		return floatText(a.Value(i), "%016x", math.Float64bits(a.Value(i)))
	case *array.Binary:
		return fmt.Sprintf("%x", a.Value(i))
	case *array.Decimal128:
		text := string(schema.TextOf(column)(nil, i))
		if a.DataType().(*arrow.Decimal128Type).Precision == 38 && strings.Contains(text, ".") {
			return strings.TrimSuffix(strings.TrimRight(text, "0"), ".") // the scale may follow the data
		}
		return text
	case *array.Date32:
		return strconv.Itoa(int(a.Value(i)))
	case *array.Timestamp:
		return strconv.FormatInt(int64(a.Value(i)), 10)
	case *array.Time64:
		return strconv.FormatInt(int64(a.Value(i)), 10)
	case *array.MonthDayNanoInterval:
		return fmt.Sprintf("%d/%d/%d", a.Value(i).Months, a.Value(i).Days, a.Value(i).Nanoseconds/1000)
	case *array.List:
		var elements []string
		for at, end := a.ValueOffsets(i); at < end; at++ {
			elements = append(elements, rawText(a.ListValues(), int(at)))
		}
		return "[" + strings.Join(elements, ";") + "]"
	}
	return string(schema.TextOf(column)(nil, i))
}

func floatText(v float64, format string, bits uint64) string {
	if math.IsNaN(v) {
		return "NaN"
	}
	return fmt.Sprintf(format, bits)
}

var noVersion expr.At
