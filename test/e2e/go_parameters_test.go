package e2e

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/test/kit"
)

// dialLibrary returns a client of the public library, and runs statements with it.
func dialLibrary(t *testing.T, addr string, statements ...string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), addr, client.WithoutCredentials())
	kit.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	for _, statement := range statements {
		_, err := c.Exec(t.Context(), statement)
		kit.NoError(t, err)
	}
	return c
}

func selectAll[T any](t *testing.T, q client.Querier, query string, args ...any) (rows []T, _ error) {
	for row, err := range client.Select[T](t.Context(), q, query, args...) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// TestGoParametersBesidePgx inserts each value into each type of column. Tarn stores what pgx stores in PostgreSQL, or
// fails. The short form has the pairs that must succeed, and a random tenth of the others.
func TestGoParametersBesidePgx(t *testing.T) {
	t.Parallel()
	postgres := startPostgreSQL(t)
	n := startSQLNode(t)
	for i, column := range slices.Sorted(maps.Keys(goColumns)) {
		t.Run(column, func(t *testing.T) {
			t.Parallel()
			p := &columnPair{t: t, column: column, table: fmt.Sprint("t", i)}
			create := "CREATE TABLE " + p.table + " (id INTEGER, v %s)"
			p.tarn = dialLibrary(t, n.Addr, fmt.Sprintf(create, column))
			p.postgres = connectTo(t, postgres, fmt.Sprintf(create, goColumns[column]))

			for columns, values := range ordinaryGoValues {
				for _, v := range values {
					p.insert(v, slices.Contains(strings.Fields(columns), column))
				}
			}
			for _, v := range oddGoValues {
				p.insert(v, false)
			}
			p.compare()
		})
	}
}

// columnPair is a table with the same column in Tarn and in PostgreSQL.
type columnPair struct {
	t             *testing.T
	column, table string
	tarn          *client.Client
	postgres      *pgx.Conn

	stored []storedValue // by id
}

// storedValue is a value that Tarn has accepted.
type storedValue struct {
	value      any
	isOrdinary bool
}

func (p *columnPair) insert(v any, isOrdinary bool) {
	if testing.Short() && !isOrdinary && rand.N(10) > 0 {
		return
	}
	_, err := p.tarn.Exec(p.t.Context(), "INSERT INTO "+p.table+" VALUES ($1, $2)", len(p.stored), v)
	if err == nil {
		p.stored = append(p.stored, storedValue{v, isOrdinary})
		return
	}
	if isOrdinary {
		p.t.Errorf("%s: %v", describeGoValue(v), err)
	}
}

func describeGoValue(v any) string {
	return fmt.Sprintf("%T(%q)", v, fmt.Sprint(reflect.Indirect(reflect.ValueOf(v))))
}

func (p *columnPair) compare() {
	texts, err := selectAll[*string](p.t, p.tarn, "SELECT v FROM "+p.table+" ORDER BY id")
	kit.NoError(p.t, err)
	if len(texts) != len(p.stored) {
		p.t.Fatalf("the table has %d rows after %d successful inserts", len(texts), len(p.stored))
	}

	for id, stored := range p.stored {
		v := stored.value
		got, gotErr := p.canonical(texts[id])
		var want string
		insert := "INSERT INTO " + p.table + " VALUES ($1, $2) RETURNING quote_nullable(v)"
		switch err := p.postgres.QueryRow(p.t.Context(), insert, id, v).Scan(&want); {
		case err != nil && !isPlainlyMeant(v, p.column):
			p.t.Errorf("%s: Tarn stores %s, but pgx fails: %.60v", describeGoValue(v), got, err)
		case err != nil, p.column == "JSON" && pgxDistortsJSON(v):
		case gotErr != nil || got != want:
			p.t.Errorf("%s: Tarn stores %s (%v), but pgx %s", describeGoValue(v), got, gotErr, want)
		default:
			p.compareSearch(id, stored)
		}
	}
}

// canonical returns Tarn's text of a value as PostgreSQL writes that value.
func (p *columnPair) canonical(text *string) (literal string, _ error) {
	if text == nil {
		return "NULL", nil
	}
	var arg any = *text
	value := "$1::text"
	switch {
	case p.column == "BLOB":
		arg = []byte(*text)
		value = "$1"
	case strings.HasSuffix(p.column, "[]"):
		value = "ARRAY(SELECT json_array_elements_text($1::text::json))"
	}
	query := fmt.Sprintf("SELECT quote_nullable(%s::%s)", value, goColumns[p.column])
	if err := p.postgres.QueryRow(p.t.Context(), query, arg).Scan(&literal); err != nil {
		return *text, err
	}
	return literal, nil
}

// compareSearch expects a value to find its own row if it does in PostgreSQL, where rounding may prevent that.
func (p *columnPair) compareSearch(id int, stored storedValue) {
	v := stored.value
	query := "SELECT id FROM " + p.table + " WHERE id = $1 AND v = $2"
	want, err := p.postgres.Exec(p.t.Context(), query, id, v)
	kit.NoError(p.t, err)
	if want.RowsAffected() == 0 {
		return
	}

	// A compared string is a literal of Tarn's SQL, which lacks some spellings of PostgreSQL, and keeps nanoseconds.
	got, err := p.tarn.Exec(p.t.Context(), query, id, v)
	text, isString := v.(string)
	mayMiss := isString && !stored.isOrdinary && (err != nil || belowMicroseconds.MatchString(text))
	if got != 1 && !mayMiss {
		p.t.Errorf("%s: = finds %d rows (%v), but one in PostgreSQL", describeGoValue(v), got, err)
	}
}

var belowMicroseconds = regexp.MustCompile(`:\d\d\.\d{7}`)

// pgxDistortsJSON reports whether pgx stores another document than json.Marshal of the value. It writes {} for a number
// of math/big, and widens the float.
func pgxDistortsJSON(v any) bool {
	switch v.(type) {
	case *big.Float, *big.Rat, sql.Null[float32]:
		return true
	}
	return false
}

// isPlainlyMeant reports whether Tarn may store a value that pgx or PostgreSQL refuses.
func isPlainlyMeant(v any, column string) bool {
	switch v := v.(type) {
	case namedTime, client.Interval, [3]byte, [16]byte: // pgx does not know these types
		return true
	case time.Duration: // since midnight
		return column == "TIME"
	case uuid.UUID, *uuid.UUID: // as json.Marshal writes it
		return column == "JSON"
	case net.IP: // as its MarshalText writes it
		return column == "VARCHAR"
	case time.Time: // before PostgreSQL's first day
		return v.Year() < -4713
	case string:
		isTarnList := strings.HasSuffix(column, "[]") && (strings.HasPrefix(v, "[") || v == "null")
		isBeyondPostgresText := strings.Contains(v, "\x00") || v == `"\u0000"` || (v == "\xff" && column == "BLOB")
		isInPostgres16 := slices.Contains([]string{"1_000", "0x1F", "0b11"}, v)
		return isTarnList || isBeyondPostgresText || isInPostgres16
	}
	return false
}

// TestGoParametersInQueries has the places of parameters whose types only tarn-sqld can find.
func TestGoParametersInQueries(t *testing.T) {
	t.Parallel()
	c := dialLibrary(t, startSQLNode(t).Addr,
		"CREATE TABLE g (id INTEGER, day DATE, key UUID, seen TIMESTAMP, valid_to TIMESTAMPTZ)",
		"INSERT INTO g VALUES (0, '2026-02-28', NULL, '2026-02-28 23:00:00', '9999-12-31')",
		"CREATE VIEW renamed AS SELECT id, day AS d, seen AS s FROM g",
	)
	now := time.Now().Truncate(time.Microsecond).Add(999)
	_, err := c.Exec(t.Context(), "INSERT INTO g VALUES (1, $1, $2, $3, $4)", eastMidnight, someUUID, eastMidnight, now)
	kit.NoError(t, err)

	// In UTC, eastMidnight would find row 0.
	for query, arg := range map[string]any{
		"SELECT id FROM g WHERE day = ANY($1)":                                   []time.Time{eastMidnight},
		"SELECT id FROM g WHERE seen = ANY($1)":                                  []time.Time{eastMidnight},
		"SELECT id FROM g WHERE valid_to = ANY($1)":                              []time.Time{now},
		"SELECT id FROM g WHERE g.day = ANY($1)":                                 []string{"2026-03-01"},
		"SELECT id FROM g WHERE key = ANY($1)":                                   []string{someUUID.String()},
		"SELECT id FROM g WHERE g.key = ANY($1)":                                 []uuid.UUID{someUUID},
		"SELECT id FROM renamed WHERE d = $1":                                    eastMidnight,
		"SELECT id FROM renamed WHERE s >= $1":                                   eastMidnight,
		"SELECT a.id FROM g a JOIN renamed b USING (id) WHERE b.d = $1":          eastMidnight,
		"SELECT a.id FROM g a JOIN g b ON a.id = b.id AND b.seen = $1":           eastMidnight,
		"WITH x AS (SELECT id, day AS d FROM g) SELECT id FROM x WHERE d = $1":   eastMidnight,
		"WITH x AS (SELECT id FROM g WHERE day = $1) SELECT id FROM x":           eastMidnight,
		"SELECT id FROM (SELECT id, seen AS day FROM g) WHERE day = $1":          eastMidnight,
		"SELECT id FROM g WHERE id IN (SELECT id FROM renamed WHERE d = $1)":     eastMidnight,
		"SELECT max(id) FROM g GROUP BY day HAVING day = $1":                     eastMidnight,
		"SELECT a.id FROM g a JOIN g b USING (id) WHERE b.valid_to = $1":         now,
		"SELECT count(*) FROM g a JOIN g b USING (id) WHERE b.valid_to > $1":     now,
		"SELECT count(*) FROM g WHERE valid_to - INTERVAL 1 DAY > $1":            now,
		"SELECT count(*) FROM g WHERE valid_to > $1 + INTERVAL 1 DAY AND id = 0": now,
	} {
		if ids, err := selectAll[int](t, c, query, arg); !slices.Equal(ids, []int{1}) {
			t.Errorf("%s with %v: got %v (%v); want [1]", query, arg, ids, err)
		}
	}

	yesterday, err := selectAll[time.Time](t, c, "SELECT $1 - INTERVAL 1 DAY", now)
	kit.NoError(t, err)
	kit.WantEqual(t, "yesterday", yesterday[0], now.UTC().Truncate(time.Microsecond).AddDate(0, 0, -1))

	before := time.Now().In(eastMidnight.Location())
	_, err = c.Exec(t.Context(), "DELETE FROM g")
	kit.NoError(t, err)
	for _, query := range []string{
		"SELECT id FROM g AS OF TIMESTAMP $1",
		"WITH x AS (SELECT id FROM g AS OF TIMESTAMP $1) SELECT id FROM x",
	} {
		if rows, err := c.Exec(t.Context(), query, before); rows != 2 {
			t.Errorf("%s: got %d rows (%v); want 2", query, rows, err)
		}
	}
}

// TestGoRowsOfSQLDAreReadOnce: a second range would run the query again, on another version.
func TestGoRowsOfSQLDAreReadOnce(t *testing.T) {
	t.Parallel()
	c := dialLibrary(t, startSQLNode(t).Addr, "CREATE TABLE r (id INTEGER)")
	rows, err := c.Query(t.Context(), "WITH x AS (SELECT id FROM r) SELECT count(*) FROM x")
	kit.NoError(t, err)
	for _, want := range []error{nil, client.ErrInvalidArgument} {
		var got []error
		for _, err := range client.Structs[int](rows) {
			got = append(got, err)
		}
		if len(got) != 1 || !errors.Is(got[0], want) {
			t.Errorf("got %v; want %v", got, want)
		}
	}
}
