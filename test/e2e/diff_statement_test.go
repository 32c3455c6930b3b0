package e2e

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/duckdb/duckdb-go/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestDifferentialStatements runs random queries and changes over all types in four ways: as written, forced through
// tarn-sqld, with parameters, and in plain DuckDB. Values, types, names, error classes and changed rows must be equal.
//
// TARN_DIFF_FOR=20m runs from a random seed on all cores, for that long and for at least statementsPerMinute.
// TARN_DIFF_SEED=n replays the statement with seed n.
func TestDifferentialStatements(t *testing.T) {
	t.Parallel()
	duration, _ := time.ParseDuration(os.Getenv("TARN_DIFF_FOR"))
	seeds := &seedRange{last: kit.Size[uint64](30, 2000)}
	workers := 1
	switch seed := uint64(envInt(t, "TARN_DIFF_SEED", 0)); {
	case duration > 0:
		first := rand.Uint64N(1e12)
		seeds = &seedRange{
			until: time.Now().Add(duration),
			last:  first + uint64(statementsPerMinute*duration.Minutes()),
		}
		seeds.taken.Store(first)
		workers = runtime.GOMAXPROCS(0)
	case seed > 0:
		seeds.taken.Store(seed - 1)
		seeds.last = seed
	}

	var counts statementCounts
	var running sync.WaitGroup
	for range workers {
		d := newStatementDiffer(t, &counts)
		running.Go(func() { d.run(seeds) })
	}
	running.Wait()

	alike := counts.alike.Load()
	all := counts.compared.Load()
	t.Logf("%d statements: %d results alike, %d errors alike, %d exempt",
		all, alike, counts.failed.Load(), counts.exempt.Load())
	if all > 1 && alike < all/2 {
		t.Errorf("too few statements have a result")
	}
}

// statementsPerMinute is the minimum statement count for each minute of TARN_DIFF_FOR. On a slow machine, the run takes
// longer.
const statementsPerMinute = 1000

// seedRange hands out consecutive seeds, until it has passed both a last seed and a deadline. It is safe for concurrent
// use.
type seedRange struct {
	taken atomic.Uint64
	last  uint64
	until time.Time
}

func (r *seedRange) next() (seed uint64, ok bool) {
	seed = r.taken.Add(1)
	return seed, seed <= r.last || time.Now().Before(r.until)
}

type statementCounts struct{ compared, alike, failed, exempt, different atomic.Int64 }

// run compares the statements of the seeds, until too many have differed.
func (d *statementDiffer) run(seeds *seedRange) {
	for seed, ok := seeds.next(); ok && d.different.Load() < 40; seed, ok = seeds.next() {
		s := (&statementAsker{edgeAsker{asker{Rand: rand.New(rand.NewPCG(seed, 0))}}}).statement()
		if problem := d.compare(s); problem != "" {
			d.different.Add(1)
			d.t.Errorf("TARN_DIFF_SEED=%d, in %s: %s", seed, s.zone, problem)
		}
		if n := d.compared.Add(1); n%1000 == 0 {
			d.t.Logf("%d statements so far", n)
		}
	}
}

// statementDiffer has the table edges in a node and in plain DuckDB.
type statementDiffer struct {
	t    *testing.T
	tarn *rpc.Client
	duck *sql.DB
	*statementCounts
}

func newStatementDiffer(t *testing.T, counts *statementCounts) *statementDiffer {
	d := &statementDiffer{t: t, tarn: diffNode(t, nil, testproc.SQLD), duck: diffDuck(t, nil), statementCounts: counts}
	for _, text := range edgeTableScript() {
		_, duckErr := d.duck.Exec(text)
		if _, err := d.tarn.SQL(t.Context(), text); err != nil || duckErr != nil {
			t.Fatalf("%.200s: %v; DuckDB: %v", text, err, duckErr)
		}
	}
	return d
}

// statementOutcome is what a statement has returned and done.
type statementOutcome struct {
	columns []string // names and types
	rows    []cells
	table   []cells // after a change
	err     error
}

// compare returns how a way to run the statement differs from plain DuckDB, or "".
func (d *statementDiffer) compare(s diffStatement) string {
	want := d.inDuckDB(s)
	if usesNanoseconds.MatchString(s.format) && hasCoarseCast.MatchString(s.format) {
		want = d.inTarn(s, s.ways()[0]) // plain DuckDB would round, so the ways can only agree with each other
	}
	exempt := false
	for _, way := range s.ways() {
		got := d.inTarn(s, way)
		problem := ""
		switch {
		case s.exempts(got.err, want.err):
			exempt = true
		case got.err != nil || want.err != nil:
			problem = errorDifference(got.err, want.err)
		default:
			d.forgiveCancellation(s, got, want)
			problem = s.difference(got, want, len(way.Parameters) == 0)
		}
		if problem != "" {
			return fmt.Sprintf("%s %v\n%s", way.SQL, way.Parameters, problem)
		}
	}

	switch {
	case exempt:
		d.exempt.Add(1)
	case want.err != nil:
		d.failed.Add(1)
	default:
		d.alike.Add(1)
	}
	return ""
}

// forgiveCancellation replaces Tarn's float aggregates by DuckDB's where they differ only by the rounding of the
// group's largest term. The order of additions decides whether 9e18 + 4.5 - 9e18 is 4.5 or 0.
func (d *statementDiffer) forgiveCancellation(s diffStatement, got, want statementOutcome) {
	if s.largest == "" || lastWord(want.columns[2]) != "DOUBLE" || s.difference(got, want, false) == "" {
		return
	}
	largest, err := duckTextRows(d.t.Context(), d.duck, s.largest)
	if err != nil || len(largest) != len(got.rows) || len(largest) != len(want.rows) {
		return
	}

	tarn := sortedRows(got.rows) // shares its cells with got
	duck := sortedRows(want.rows)
	for i, group := range sortedRows(largest) {
		x, errX := strconv.ParseFloat(tarn[i][2], 64)
		y, errY := strconv.ParseFloat(duck[i][2], 64)
		term, _ := strconv.ParseFloat(group[1], 64)
		if errX == nil && errY == nil && !math.IsInf(term, 0) && math.Abs(x-y) <= 1e-14*term {
			tarn[i][2] = duck[i][2]
		}
	}
}

// inTarn runs a statement, and rolls its changes back.
func (d *statementDiffer) inTarn(s diffStatement, way wire.Statement) (o statementOutcome) {
	ctx := rpc.WithTimeZone(d.t.Context(), s.zone)
	if s.isChange {
		tx, err := d.tarn.Begin(ctx)
		if err != nil {
			return statementOutcome{err: err}
		}
		defer tx.Rollback(ctx)
		ctx = tx.In(ctx)
	}

	result, err := d.tarn.Execute(ctx, way)
	if err != nil {
		return statementOutcome{err: err}
	}
	o.columns = columnsOf(result.Schema())
	o.rows, o.err = textRows(result.Batches())
	if s.isChange && o.err == nil {
		result, o.err = d.tarn.SQL(ctx, "SELECT * FROM edges")
	}
	if s.isChange && o.err == nil {
		o.table, o.err = textRows(result.Batches())
	}
	return o
}

// inDuckDB is like inTarn for plain DuckDB.
func (d *statementDiffer) inDuckDB(s diffStatement) (o statementOutcome) {
	if _, err := d.duck.Exec("SET TimeZone = '" + s.zone + "'; BEGIN"); err != nil {
		return statementOutcome{err: err}
	}
	defer d.duck.Exec("ROLLBACK")

	o.rows, o.err = duckTextRows(d.t.Context(), d.duck, s.text(""))
	switch {
	case o.err != nil:
	case s.isChange:
		o.table, o.err = duckTextRows(d.t.Context(), d.duck, "SELECT * FROM edges")
	default:
		o.columns, o.err = duckColumns(d.duck, s.text(""))
	}
	return o
}

// difference compares two successful outcomes. Parameters change the names of columns.
func (s diffStatement) difference(got, want statementOutcome, withNames bool) string {
	sameColumn := func(a, b string) bool { return a == b || (!withNames && lastWord(a) == lastWord(b)) }
	if !s.isChange && !slices.EqualFunc(got.columns, want.columns, sameColumn) {
		return fmt.Sprintf(" tarn %q\n duck %q", got.columns, want.columns)
	}
	problem := firstDifference(
		&diffQuery{ordered: s.ordered, approx: s.floatAggregates(want.columns)}, got.rows, want.rows,
	)
	if problem != "" {
		return problem
	}
	return firstDifference(&diffQuery{approx: make([]bool, 1+len(allEdgeColumns))}, got.table, want.table)
}

// floatAggregates returns the columns that may differ by rounding. DuckDB rounds an average of decimals twice.
func (s diffStatement) floatAggregates(columns []string) []bool {
	approx := append([]bool{false, false, s.largest != ""}, make([]bool, len(columns))...)
	for i, c := range columns {
		approx[i] = approx[i] || (s.relational && strings.Contains(s.format, "avg(") && lastWord(c) == "DOUBLE")
	}
	return approx
}

func lastWord(text string) string { return text[strings.LastIndexByte(text, ' ')+1:] }

// exempts reports whether the rules of docs/reference/sql.md allow these errors to differ: only one plan has reached a
// value that cannot be computed, or Tarn refuses to drop nanoseconds or to let an interval overflow in Arrow.
// A failed assertion in DuckDB leaves no answer to compare with.
func (s diffStatement) exempts(tarn, duck error) bool {
	if e, ok := errors.AsType[*duckdb.Error](duck); ok && e.Type == duckdb.ErrorTypeInternal {
		return true
	}
	if tarn != nil && strings.Contains(tarn.Error(), "nanosecond") && usesNanoseconds.MatchString(s.format) {
		return true
	}
	if onlyTarnCompares(s.format, tarn, duck) {
		return true
	}
	if tarn != nil && strings.Contains(tarn.Error(), "does not fit the type INTERVAL") {
		return true
	}
	// DuckDB computes a repeated operand ahead, even y in coalesce(x, y, y) where x is not null.
	duckMayComputeMore := tarn == nil && strings.Contains(s.format, "coalesce(")
	onlyOneFails := (tarn == nil) != (duck == nil) && errorClass(errors.Join(tarn, duck)) == "data exception"
	return onlyOneFails && (s.maySkip || duckMayComputeMore)
}

func errorDifference(tarn, duck error) string {
	if errorClass(tarn) == errorClass(duck) {
		return ""
	}
	return fmt.Sprintf(" tarn %s: %.400v\n duck %s: %.400v", errorClass(tarn), tarn, errorClass(duck), duck)
}

// errorClass returns the SQLSTATE class of an error from Tarn or DuckDB.
func errorClass(err error) string {
	if err == nil {
		return "no error"
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		isData := slices.Contains(
			[]duckdb.ErrorType{
				duckdb.ErrorTypeConversion, duckdb.ErrorTypeOutOfRange, duckdb.ErrorTypeDivideByZero,
				duckdb.ErrorTypeInvalidInput,
			},
			e.Type,
		)
		return map[bool]string{true: "data exception", false: "invalid statement"}[isData]
	}
	switch e, _ := errors.AsType[*fault.Error](err); {
	case e == nil || e.Code == fault.Internal:
		return "internal error"
	case strings.HasPrefix(string(e.State), "22"):
		return "data exception"
	}
	return "invalid statement"
}

// textRows returns the values of a result as Tarn displays them.
func textRows(batches iter.Seq2[arrow.RecordBatch, error]) (rows []cells, err error) {
	for batch, err := range batches {
		if err != nil {
			return nil, err
		}
		first := len(rows)
		rows = append(rows, make([]cells, batch.NumRows())...)
		for _, column := range batch.Columns() {
			column, err := schema.ResultValues(memory.DefaultAllocator, column)
			if err != nil {
				return nil, err
			}
			for i := range column.Len() {
				rows[first+i] = append(rows[first+i], textCell(column, i))
			}
		}
	}
	return rows, nil
}

func textCell(column arrow.Array, i int) string {
	if column.IsNull(i) {
		return nullCell
	}
	text := string(schema.CellOf(column)(nil, i))
	if arrow.IsFloating(column.DataType().ID()) && strings.Trim(text, "-0.") == "" {
		return "0" // the sign of zero is unspecified
	}
	return text
}

// duckTextRows runs a statement in plain DuckDB, and reads its result as Arrow.
func duckTextRows(ctx context.Context, db *sql.DB, text string) (rows []cells, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	err = conn.Raw(func(raw any) error {
		exporter, err := duckdb.NewArrowFromConn(raw.(driver.Conn))
		if err != nil {
			return err
		}
		reader, err := exporter.QueryContext(ctx, text)
		if err != nil {
			return err
		}
		defer reader.Release()
		rows, err = textRows(func(yield func(arrow.RecordBatch, error) bool) {
			for reader.Next() && yield(reader.RecordBatch(), nil) {
			}
		})
		return errors.Join(err, reader.Err())
	})
	return rows, err
}
