package e2e

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/test/kit"
)

// TestDifferentialPostgres sends random queries and changes to the PostgreSQL port and to PostgreSQL. Values, column
// names, changed rows and error classes must be equal, apart from the differences in docs/reference/postgresql.md.
//
// TARN_DIFF_FOR=20m runs it for that long, and for at least statementsPerMinute.
// TARN_DIFF_SEED=n replays the round with that seed.
func TestDifferentialPostgres(t *testing.T) {
	t.Parallel()
	d := &pgDiff{t: t, postgres: connectTo(t, startPostgreSQL(t)), tarn: connectTo(t, startPostgresPort(t))}
	duration, _ := time.ParseDuration(os.Getenv("TARN_DIFF_FOR"))
	seed, err := strconv.ParseUint(os.Getenv("TARN_DIFF_SEED"), 10, 64)
	rounds := 1
	switch {
	case err == nil:
	case duration > 0:
		seed = rand.Uint64N(1e12)
		rounds += int(statementsPerMinute*duration.Minutes()) / pgRoundStatements
	default:
		rounds = kit.Size(1, 12) // enough for a share of 1 %
	}

	for start := time.Now(); (rounds > 0 || time.Since(start) < duration) && d.failures < maxPgFailures; rounds-- {
		d.round(seed)
		seed++
	}
	t.Logf("%d statements: %d refused, %d invalid only in PostgreSQL, %d invalid in both",
		d.statements, d.refused, d.lenient, d.invalid)
	if d.refused*100 >= max(d.statements, minPgSample) {
		t.Errorf("1 %% of the statements or more were refused")
	}
}

const (
	pgRoundStatements = 60
	minPgSample       = 200 // so that a single refusal does not fail a short run
	maxPgFailures     = 25
)

type pgDiff struct {
	t              *testing.T
	postgres, tarn *pgx.Conn
	seed           uint64

	statements, refused, lenient, invalid, failures int
}

// round fills new tables and runs statements on them, in one time zone.
func (d *pgDiff) round(seed uint64) {
	d.seed = seed
	g := &pgGenerator{Rand: rand.New(rand.NewPCG(seed, 39))}
	for _, statement := range g.setup() {
		for _, c := range []*pgx.Conn{d.postgres, d.tarn} {
			if r := askPg(d.t, c, pgStatement{text: statement}); r.err != nil {
				d.t.Fatalf("seed %d: %s: %v", seed, statement, r.err)
			}
		}
	}
	for range pgRoundStatements {
		if st := g.statement(); st.changes {
			d.change(st)
		} else {
			d.compare(st)
		}
	}
}

// change keeps a change only if its effect is the same on both servers, so that the tables stay equal.
func (d *pgDiff) change(st pgStatement) {
	d.both("BEGIN")
	end := "ROLLBACK"
	if d.compare(st) {
		want, got := d.both("SELECT * FROM t")
		switch {
		case got.err != nil || !sameRows(got, want, choosesAmongTies.MatchString(st.text)):
			d.report(st, got, want)
		case slices.EqualFunc(got.rows, want.rows, slices.Equal): // and not only within rounding
			end = "COMMIT"
		}
	}
	if _, got := d.both(end); got.err != nil {
		d.t.Fatalf("seed %d: %s after %s: %v", d.seed, end, st.text, got.err)
	}
}

// compare runs a statement on both servers, and reports whether it succeeded with equal results.
func (d *pgDiff) compare(st pgStatement) bool {
	want := askPg(d.t, d.postgres, st)
	got := askPg(d.t, d.tarn, st)
	d.statements++
	switch {
	case got.class() == "XX" || want.class() == "42": // an internal error, or a fault of the generator
		d.report(st, got, want)
	case got.err != nil && got.class() == want.class():
		d.invalid++
	case got.err != nil && (want.err == nil || got.class() == "0A"):
		d.refused++
		d.t.Logf("seed %d: refused: %s %q: %.300v", d.seed, st.text, st.parameters, got.err)
	case got.err != nil && st.changes && slices.Contains([]string{"22", "23"}, got.class()) &&
		slices.Contains([]string{"22", "23"}, want.class()):
		d.invalid++ // with several faults, the first one is not defined
	case got.err == nil && want.isIntegerOverflow() && returnsBigint.MatchString(st.text):
		d.lenient++
	case got.err == nil && want.class() == "22" && (want.isFloatOverflow() || d.skipsError(st, got)):
		d.lenient++
	case got.err != nil || want.err != nil || got.tag != want.tag || !sameNames(got.names, want.names) ||
		!sameRows(got, want, choosesAmongTies.MatchString(st.text)):
		d.report(st, got, want)
	default:
		return true
	}
	return false
}

// skipsError reports whether Tarn has only avoided PostgreSQL's error by not evaluating a subexpression, as a plan may:
// alone, that subexpression fails on both servers, or has a value for which only Tarn has room. PostgreSQL assigns
// constants while it plans, even if no row gets them.
func (d *pgDiff) skipsError(st pgStatement, got pgResult) bool {
	if st.changes { // PostgreSQL's transaction is aborted
		d.both("ROLLBACK")
		d.both("BEGIN")
	}
	if got.tag == "UPDATE 0" || strings.HasPrefix(got.tag, "MERGE") {
		if askPg(d.t, d.postgres, pgStatement{text: "EXPLAIN " + st.text, parameters: st.parameters}).err != nil {
			return true
		}
	}
	for _, e := range st.subexpressions {
		if want, got := d.both("SELECT " + st.withLiterals(e) + " FROM t"); want.err != nil {
			if got.err == nil && want.isFloatOverflow() { // a documented difference, and not the statement's error
				continue
			}
			return want.class() == "22" && (got.err != nil || got.exceedsPostgreSQL(e))
		}
	}
	return false
}

func (d *pgDiff) both(text string) (postgres, tarn pgResult) {
	return askPg(d.t, d.postgres, pgStatement{text: text}), askPg(d.t, d.tarn, pgStatement{text: text})
}

func (d *pgDiff) report(st pgStatement, got, want pgResult) {
	d.failures++
	d.t.Errorf("TARN_DIFF_SEED=%d: %s %q\n      Tarn: %.400s\nPostgreSQL: %.400s",
		d.seed, st.text, st.parameters, got.beside(want), want.beside(got))
}

// pgResult is a statement's result, with sorted rows in text format.
type pgResult struct {
	names []string
	types []uint32
	rows  [][]string
	tag   string
	err   error
}

// beside describes a result by its first row that differs from another result.
func (r pgResult) beside(other pgResult) string {
	if r.err != nil {
		return r.err.Error()
	}
	for i, row := range r.rows {
		var cells []string
		for k, cell := range row {
			if i >= len(other.rows) || k >= len(other.names) || cell != other.rows[i][k] {
				cells = append(cells, r.names[k]+" "+cell)
			}
		}
		if cells != nil {
			return fmt.Sprintf("%s, row %s: %q", r.tag, row[0], cells)
		}
	}
	return fmt.Sprintf("%s %q", r.tag, r.names)
}

func (r pgResult) state() string {
	var e *pgconn.PgError
	if errors.As(r.err, &e) {
		return e.Code
	}
	return "XX000"
}

func (r pgResult) class() string {
	if r.err == nil {
		return ""
	}
	if r.state() == "0A000" && strings.Contains(r.err.Error(), "cannot convert ") {
		// PostgreSQL's error for NaN or infinity as an integer
		return "22"
	}
	return r.state()[:2]
}

// isFloatOverflow reports whether the result is the error for which Tarn is documented to return infinity or 0.
func (r pgResult) isFloatOverflow() bool {
	return r.err != nil && strings.Contains(r.err.Error(), "value out of range: ")
}

func (r pgResult) isIntegerOverflow() bool {
	return r.err != nil && strings.Contains(r.err.Error(), "ERROR: integer out of range")
}

// ancientTime matches the cell of a date or timestamp before 4713 BC.
var ancientTime = regexp.MustCompile(`^=(\d{5,}|[5-9]\d{3}|4[7-9]\d\d)-.* BC$`)

// exceedsPostgreSQL reports whether the result of an expression has an ancientTime, or is the negation of the constant
// -2^31.
func (r pgResult) exceedsPostgreSQL(expression string) bool {
	negatesConstant := strings.HasPrefix(expression, "(- ") && !strings.Contains(expression, "t.c_")
	return slices.ContainsFunc(r.rows, func(row []string) bool {
		return ancientTime.MatchString(row[0]) || (negatesConstant && row[0] == "=2147483648")
	})
}

// returnsBigint matches the functions that are documented to return a bigint, so that arithmetic has more room.
var returnsBigint = regexp.MustCompile(`(length|strpos)\(`)

// sendPg runs a statement with the simple protocol, or with the extended protocol if it has parameters.
func sendPg(t *testing.T, c *pgconn.PgConn, st pgStatement) *pgconn.Result {
	if len(st.parameters) == 0 {
		all, err := c.Exec(t.Context(), st.text).ReadAll()
		if err != nil {
			return &pgconn.Result{Err: err}
		}
		return all[0]
	}
	if _, err := c.Prepare(t.Context(), "", st.text, nil); err != nil {
		return &pgconn.Result{Err: err}
	}
	return c.ExecPrepared(t.Context(), "", st.parameters, nil, nil).Read()
}

func askPg(t *testing.T, c *pgx.Conn, st pgStatement) (r pgResult) {
	result := sendPg(t, c.PgConn(), st)
	for _, f := range result.FieldDescriptions {
		r.names = append(r.names, f.Name)
		r.types = append(r.types, f.DataTypeOID)
	}
	for _, cells := range result.Rows {
		var row []string
		for i, cell := range cells {
			if r.types[i] == pgtype.BPCharOID { // Tarn does not pad char(n)
				cell = cell[:len(bytes.TrimRight(cell, " "))]
			}
			row = append(row, map[bool]string{true: "null", false: "=" + string(cell)}[cell == nil])
		}
		r.rows = append(r.rows, row)
	}
	slices.SortFunc(r.rows, slices.Compare)
	r.tag = result.CommandTag.String()
	r.err = result.Err
	return r
}

// sameNames allows the numbers that Tarn appends to duplicate names.
func sameNames(got, want []string) bool {
	return slices.EqualFunc(got, want, func(g, w string) bool { return g == w || strings.HasPrefix(g, w+"_") })
}

// choosesAmongTies matches the statements that may return any of several equal values, such as '1 day' and '24 hours'.
var choosesAmongTies = regexp.MustCompile(`(greatest|min|max)\(`)

func sameRows(got, want pgResult, ties bool) bool {
	return slices.EqualFunc(got.rows, want.rows, func(g, w []string) bool {
		for i := range g {
			isTie := ties && want.types[i] == pgtype.IntervalOID && equalIntervals(g[i][1:], w[i][1:])
			if g[i] != w[i] && !isTie && !samePgNumber(g[i][1:], w[i][1:], got.types[i], want.types[i]) {
				return false
			}
		}
		return true
	})
}

// equalIntervals compares two intervals as SQL does, with months of 30 days and days of 24 hours.
func equalIntervals(a, b string) bool {
	var x, y pgtype.Interval
	if x.Scan(a) != nil || y.Scan(b) != nil {
		return false
	}
	days := 30*int64(x.Months-y.Months) + int64(x.Days-y.Days)
	return days*24*time.Hour.Microseconds() == y.Microseconds-x.Microseconds
}

// samePgNumber compares numbers regardless of their types: decimals at the smaller scale, and floats within rounding.
func samePgNumber(got, want string, gotType, wantType uint32) bool {
	tolerances := map[uint32]float64{
		pgtype.Float4OID:  1e-6,
		pgtype.Float8OID:  1e-12,
		pgtype.NumericOID: 0,
		pgtype.Int2OID:    0,
		pgtype.Int4OID:    0,
		pgtype.Int8OID:    0,
	}
	_, isNumber := tolerances[wantType]
	a, okA := new(big.Rat).SetString(got)
	b, okB := new(big.Rat).SetString(want)
	if !isNumber || !okA || !okB {
		return false
	}
	if gotType == pgtype.NumericOID && wantType == pgtype.NumericOID {
		// Only a quotient or a product with many places may have fewer than in PostgreSQL, whose quotients have at
		// least as many digits.
		const quotientScale = 16
		if len(want) < quotientScale {
			return a.Cmp(b) == 0
		}
		scale := min(max(scaleOf(got), quotientScale), scaleOf(want))
		limit, _ := new(big.Rat).SetString(fmt.Sprintf("0.5e-%d", scale))
		return a.Abs(a.Sub(a, b)).Cmp(limit) <= 0
	}
	x, _ := a.Float64()
	y, _ := b.Float64()
	tolerance := cmp.Or(tolerances[gotType], tolerances[wantType])
	return a.Cmp(b) == 0 || math.Abs(x-y) < tolerance*math.Abs(y)
}

func scaleOf(decimal string) int {
	_, fraction, _ := strings.Cut(decimal, ".")
	return len(fraction)
}
