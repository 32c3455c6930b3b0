package client_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/admin"
	"github.com/tarnlake/tarn/client/tarntest"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/login"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"pgregory.net/rapid"
)

// run runs statements that are separated by semicolons.
func run(t testing.TB, q client.Querier, script string, args ...any) {
	t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		if _, err := q.Exec(t.Context(), statement, args...); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

func collect[T any](rows iter.Seq2[T, error]) (all []T, _ error) {
	for row, err := range rows {
		if err != nil {
			return all, err
		}
		all = append(all, row)
	}
	return all, nil
}

// want compares the values of a query's only column, separated by spaces.
func want(t *testing.T, q client.Querier, want, query string, args ...any) {
	t.Helper()
	rows, err := collect(client.Select[string](t.Context(), q, query, args...))
	if got := strings.Join(rows, " "); got != want || err != nil {
		t.Errorf("%s %v: got %q, %v; want %q", query, args, got, err, want)
	}
}

func wantError(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v; want %v", err, target)
		}
	}
}

type Keys struct {
	ID  int
	Key uuid.UUID
}

type point struct {
	X    float32
	Tags map[string]*int16
}

// everyType has a field for each kind of column.
type everyType struct {
	Keys
	Flag     *bool
	Tiny     int8
	Huge     uint64
	Half     float32
	Ratio    sql.Null[float64]
	Price    client.Decimal
	Name     sql.NullString
	Bytes    []byte
	Digest   [4]byte
	Day      time.Time
	Clock    time.Duration
	Local    time.Time
	Instant  *time.Time
	Precise  time.Time
	Span     client.Interval
	Took     time.Duration
	Document json.RawMessage
	Settings map[string]int
	Vector   []float32
	Matrix   [][]int32
	Points   []*point
	Skipped  func() `db:"-"`
}

const everyColumn = `id BIGINT, key UUID, flag BOOLEAN, tiny TINYINT, huge UBIGINT, half FLOAT16, ratio DOUBLE,
	price DECIMAL(30,7), name VARCHAR, bytes BLOB, digest BINARY(4), day DATE, clock TIME, local TIMESTAMP,
	instant TIMESTAMPTZ, precise TIMESTAMP_NS, span INTERVAL, took INTERVAL, document JSON, settings JSON,
	vector FLOAT[2], matrix INTEGER[][], points STRUCT(x FLOAT, tags MAP(VARCHAR, SMALLINT))[]`

// drawRow returns a row whose values its columns hold exactly.
func drawRow(t *rapid.T, id int) everyType {
	type drawn struct {
		Key      uuid.UUID
		Flag     *bool
		Tiny     int8
		Huge     uint64
		Ratio    float64
		Name     string
		Bytes    []byte
		Digest   [4]byte
		Settings map[string]int
		Matrix   [][]int32
		Points   []*point
		N        int32
	}
	d := rapid.Make[drawn]().Draw(t, "row")
	n := int64(d.N)
	row := everyType{
		Keys: Keys{id, d.Key}, Flag: d.Flag, Tiny: d.Tiny, Huge: d.Huge, Half: float32(d.Tiny) / 4,
		Price: client.Decimal{Unscaled: decimal128.New(n/100, d.Huge), Scale: 7}, Digest: d.Digest,
		Day: time.Unix(n/1000*86400, 0).UTC(), Clock: time.Duration(max(n, 0)) * time.Microsecond,
		Local: time.UnixMicro(n * 1_000_003).UTC(), Precise: time.Unix(n, 999_999_999).UTC(),
		Span: client.Interval{Months: d.N / 100, Days: -1, Nanoseconds: n * 1000}, Took: time.Duration(n * 1000),
	}
	if n%3 == 0 {
		return row
	}
	row.Ratio = sql.Null[float64]{V: d.Ratio, Valid: true}
	row.Name = sql.NullString{String: d.Name, Valid: true}
	row.Bytes = d.Bytes
	row.Instant = &row.Local
	row.Document = fmt.Appendf(nil, `[%d, "é"]`, n)
	row.Settings = d.Settings
	row.Vector = []float32{row.Half, 1}
	row.Matrix = d.Matrix
	row.Points = d.Points
	return row
}

// TestRoundTrip writes random rows with an appender and as parameters, and reads them back.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	c := tarntest.Start(t).Client
	run(t, c, "CREATE TABLE appended ("+everyColumn+"); CREATE TABLE inserted ("+everyColumn+")")
	appender := kit.Must(client.NewAppender[everyType](t.Context(), c, "appended"))

	var rows []everyType
	for id := range kit.Size(200, 20_000) {
		row := rapid.Custom(func(t *rapid.T) everyType { return drawRow(t, id) }).Example(id)
		rows = append(rows, row)
		kit.NoError(t, appender.Append(row))
	}
	kit.NoError(t, appender.Flush())

	inserted := rows[:len(rows)/20]
	for _, row := range inserted {
		var args []any
		for _, f := range reflect.VisibleFields(reflect.TypeOf(row)) {
			if !f.Anonymous && f.Tag == "" {
				args = append(args, reflect.ValueOf(row).FieldByIndex(f.Index).Interface())
			}
		}
		run(t, c, "INSERT INTO inserted VALUES (?"+strings.Repeat(", ?", len(args)-1)+")", args...)
	}

	for table, want := range map[string][]everyType{"appended": rows, "inserted": inserted} {
		got := kit.Must(collect(client.Select[everyType](t.Context(), c, "SELECT * FROM "+table+" ORDER BY id")))
		kit.WantEqual(t, "rows", len(got), len(want))
		for i := range got {
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Fatalf("%s:\n got %+v\nwant %+v", table, got[i], want[i])
			}
		}
	}
}

func TestParametersTakeTheTypesOfColumns(t *testing.T) {
	t.Parallel()
	c := tarntest.Start(t).Client
	run(t, c, `CREATE TABLE g (id INT PRIMARY KEY, day DATE, doc JSON, valid_to TIMESTAMPTZ, r FLOAT, name VARCHAR);
		INSERT INTO g (id, valid_to) VALUES (0, '9999-12-31')`)
	midnight := time.Date(2026, 3, 1, 0, 0, 0, 123_456_789, time.FixedZone("", 3600))
	run(t, c, "INSERT INTO G VALUES (1, $1, $2, $3, $4, $5)", midnight, []byte(`{"a":1}`), midnight, 0.1, []byte("é"))

	want(t, c, "2026-03-01", "SELECT day FROM g WHERE id = 1")
	want(t, c, `{"a":1}`, "SELECT doc FROM g WHERE id = 1")
	want(t, c, "0", "SELECT id FROM g WHERE valid_to > $1", time.Now().AddDate(10, 0, 0))
	for condition, value := range map[string]any{
		"day = $1": midnight, "$1 <= g.day": midnight, "day BETWEEN $1 AND $1": midnight, "day IN ($1)": midnight,
		"day = $1::date": midnight, "valid_to = $1": midnight,
		"r = $1": 0.1, "id > $1": 0.5, "name = $1": []byte("é"), "id = $1": sql.NullInt16{Int16: 1, Valid: true},
	} {
		want(t, c, "1", "SELECT id FROM g WHERE "+condition, value)
	}

	tx := kit.Must(c.Begin(t.Context()))
	run(t, tx, "CREATE TABLE fresh (day DATE)")
	run(t, tx, "INSERT INTO fresh VALUES ($1)", midnight)
	want(t, tx, "2026-03-01", "SELECT day FROM fresh WHERE day = $1", midnight)
	kit.NoError(t, tx.Commit(t.Context()))

	_, err := c.Exec(t.Context(), "UPDATE g SET id = $1", 1.5)
	wantError(t, err, client.ErrSchemaMismatch)
	_, err = c.Exec(t.Context(), "UPDATE g SET day = $1, valid_to = $1", midnight)
	wantError(t, err, client.ErrInvalidArgument)
	huge := "SELECT [?" + strings.Repeat(", ?", 4000) + "]::STRUCT(" + strings.Repeat("a", 250) + " INT, " +
		strings.Repeat("b", 250) + " INT, " + strings.Repeat("c", 250) + " INT)[]"
	_, err = c.Exec(t.Context(), huge, midnight)
	wantError(t, err, client.ErrLimitExceeded)
	_, err = c.Exec(t.Context(), "UPDATE missing SET day = $1", midnight)
	wantError(t, err, client.ErrTableNotFound)
}

func TestRowsAreReadOnce(t *testing.T) {
	t.Parallel()
	c := tarntest.Start(t).Client
	run(t, c, "CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
	rows := kit.Must(c.Query(t.Context(), "SELECT n FROM t"))
	kit.WantEqual(t, "rows", len(kit.Must(collect(client.Structs[int](rows)))), 1)
	_, err := collect(rows.Batches())
	wantError(t, err, client.ErrInvalidArgument)

	// Any other code would say that nothing has changed.
	_, err = collect(client.Select[time.Time](t.Context(), c, "INSERT INTO t VALUES (2)"))
	wantError(t, err, client.ErrOutcomeUnknown)

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = c.Query(canceled, "SELECT n FROM t")
	wantError(t, err, context.Canceled, client.ErrCanceled)
}

func TestAppenderStopsAfterAFailedFlush(t *testing.T) {
	t.Parallel()
	c := tarntest.Start(t).Client
	run(t, c, "CREATE TABLE t (n INT CHECK (n >= 0), note VARCHAR DEFAULT 'none')")
	type row struct{ N int }
	a := kit.Must(client.NewAppender[row](t.Context(), c, "t"))
	const flushed = 1 << 16
	for n := range flushed + 1 {
		kit.NoError(t, a.Append(row{n}))
	}
	kit.NoError(t, a.Append(row{-1}))
	wantError(t, a.Flush(), client.ErrCheckViolation)
	wantError(t, a.Append(row{1}), client.ErrCheckViolation)
	kit.WantEqual(t, "committed", a.Committed(), flushed)
	want(t, c, fmt.Sprint(flushed), "SELECT count(*) FROM t WHERE note = 'none'")
}

func TestAppenderChecksItsTable(t *testing.T) {
	t.Parallel()
	c := tarntest.Start(t).Client
	run(t, c, `CREATE TABLE t (n DECIMAL(10,1)); CREATE TABLE numbered (n BIGINT GENERATED ALWAYS AS IDENTITY);
		CREATE TABLE strict (n INT, m INT NOT NULL)`)
	type row struct{ N float64 }
	_, err := client.NewAppender[row](t.Context(), c, "numbered")
	wantError(t, err, client.ErrSchemaMismatch)
	_, err = client.NewAppender[row](t.Context(), c, "strict")
	wantError(t, err, client.ErrNotNullViolation)

	a := kit.Must(client.NewAppender[row](t.Context(), c, "t"))
	run(t, c, "ALTER TABLE t ADD other INT")
	kit.NoError(t, a.Append(row{1.2}))
	kit.NoError(t, a.Flush())
	run(t, c, "ALTER TABLE t ALTER n TYPE DECIMAL(12,3)")
	kit.NoError(t, a.Append(row{1.26}))
	wantError(t, a.Flush(), client.ErrSchemaMismatch)
	want(t, c, "1.200", "SELECT n FROM t")
}

func TestEndOfTransaction(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := tarntest.Start(t).Client
	run(t, c, "CREATE TABLE t (n INT)")
	type row struct{ N int }

	tx := kit.Must(c.Begin(ctx))
	a := kit.Must(client.NewAppender[row](ctx, tx, "t"))
	kit.NoError(t, a.Append(row{1}))
	kit.NoError(t, tx.Commit(ctx))
	kit.NoError(t, a.Append(row{2}))
	_, err := tx.Exec(ctx, "INSERT INTO t VALUES (3)")
	for _, err := range []error{err, a.Flush(), tx.Commit(ctx)} {
		wantError(t, err, client.ErrInvalidArgument) // ErrConflict would make the caller repeat the transaction
	}

	tx = kit.Must(c.Begin(ctx))
	run(t, tx, "INSERT INTO t VALUES (4)")
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	kit.NoError(t, tx.Rollback(canceled))
	wantError(t, tx.Commit(ctx), client.ErrInvalidArgument)
	want(t, c, "1", "SELECT n FROM t")

	c.Close()
	if _, err := c.Exec(ctx, "SELECT n FROM t"); !strings.Contains(fmt.Sprint(err), "closed") {
		t.Errorf("after Close: %v", err)
	}
}

func TestObjects(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := tarntest.Start(t).Client
	kit.NoError(t, admin.New(c).CreateBucket(ctx, "files"))
	_, err := c.OpenObject(ctx, "files", "a")
	wantError(t, err, client.ErrObjectNotFound, fs.ErrNotExist)

	content := bytes.Repeat([]byte("0123456"), 400_000)
	kit.Must(c.PutObject(ctx, "files", "a", bytes.NewReader(content), client.PutOptions{IfAbsent: true}))
	_, err = c.PutObject(ctx, "files", "a", strings.NewReader("b"), client.PutOptions{IfAbsent: true})
	wantError(t, err, client.ErrKeyExists, fs.ErrExist)
	_, err = c.PutObject(ctx, "files", "a", iotest.ErrReader(io.ErrClosedPipe), client.PutOptions{})
	wantError(t, err, io.ErrClosedPipe)

	object := kit.Must(c.OpenObject(ctx, "files", "a"))
	defer object.Close()
	kit.NoError(t, c.DeleteObject(ctx, "files", "a"))
	kit.NoError(t, c.DeleteObject(ctx, "files", "a"))
	if !bytes.Equal(kit.Must(io.ReadAll(object)), content) {
		t.Error("the content has changed")
	}
}

func TestDialUsesTheEnvironment(t *testing.T) {
	n := testnode.StartSecured(t, daemon.Config{})
	testnode.RunScript(t, n.Client, "CREATE TABLE t (n INT); INSERT INTO t VALUES (7)")
	token := testnode.Call(t, n.Client, wire.ActionCreateToken, wire.CreateToken{Name: "ana", Role: "reader"}).Text
	ca := kit.Must(n.Client.Authorities(t.Context()))
	home := t.TempDir()
	t.Setenv("XDG_STATE_HOME", home)
	t.Setenv("TARN_ADDR", n.Addr())
	_, err := client.Dial(t.Context(), "")
	wantError(t, err, client.ErrUnavailable)

	dial := func() {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		c := kit.Must(client.Dial(ctx, ""))
		defer c.Close()
		cancel()
		want(t, c, "7", "SELECT n FROM t")
	}
	file, _ := login.Find(os.Getenv, n.Addr())
	saved := login.Login{Token: token, CA: string(ca), Expires: 1 << 40, RenewAt: 1 << 40}
	kit.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	kit.NoError(t, os.WriteFile(file, kit.Must(json.Marshal(saved)), 0o600))
	dial()

	kit.NoError(t, os.WriteFile(file, nil, 0o600)) // the variables take precedence
	kit.NoError(t, os.WriteFile(filepath.Join(home, "ca.pem"), ca, 0o600))
	t.Setenv("TARN_CA", filepath.Join(home, "ca.pem"))
	t.Setenv("TARN_TOKEN", token)
	dial()
}

func TestDecimalText(t *testing.T) {
	for text, want := range map[string]string{"19.90": "19.90", "-.5": "-0.5", "1e3": "1000", "1e40": "", "x": ""} {
		var d client.Decimal
		if err := d.UnmarshalText([]byte(text)); (err == nil) != (want != "") || (err == nil && d.String() != want) {
			t.Errorf("%s: got %s, %v; want %q", text, d, err, want)
		}
	}
}
