package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	files "github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/valuetest"
)

const conversionZone = "Europe/Berlin"

// sqlWay stores texts in a table with one statement. Each row has the way's name, a text, and its converted value.
type sqlWay struct {
	name    string
	dialect convert.Dialect
	store   func(table, way string, texts []string) error
}

// TestEveryTypeOnEveryWayIn checks that only the mode and the dialect decide what a text becomes. Package convert tests
// the values themselves, and cmd/tarn-sync has the same test for replication.
func TestEveryTypeOnEveryWayIn(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	conn := servePort(t, dialerOf(n), nil).dial(t, "sslmode=disable&timezone="+conversionZone).PgConn()
	ways := append(nativeWays(t.Context(), n.Client), portWays(t.Context(), conn)...)

	for i, c := range valuetest.Columns() {
		checkLoads(t, c)

		table := fmt.Sprint("t", i)
		n.RunAll(fmt.Sprintf("CREATE TABLE %s (way VARCHAR, sent VARCHAR, v %s)", table, c.Name))
		wanted := map[[2]string]string{}
		for _, way := range ways {
			way.run(t, table, c, wanted)
		}
		for batch, err := range n.Client.Scan(t.Context(), kit.Must(sql.Parse("SELECT * FROM "+table))) {
			if err != nil {
				t.Fatal(err)
			}
			values := kit.Must(convert.Load.Array(memory.DefaultAllocator, batch.Column(2), c.Type))
			for row := range values.Len() {
				key := [2]string{batch.Column(0).ValueStr(row), batch.Column(1).ValueStr(row)}
				if got, want := valuetest.Outcome(values, row), cmp.Or(wanted[key], valuetest.Refused); got != want {
					t.Errorf("%s, %q: got %s; want %s", c.Name, key, got, want)
				}
				delete(wanted, key)
			}
		}
		if len(wanted) > 0 {
			t.Errorf("%s: these rows are missing: %q", c.Name, wanted)
		}
	}
}

// run sends each invalid text alone and the valid ones together, and adds the rows that it expects to wanted.
func (w sqlWay) run(t *testing.T, table string, c valuetest.Column, wanted map[[2]string]string) {
	rules := convert.Rules{Mode: convert.Assign, Dialect: w.dialect, Zone: kit.Must(schema.LoadZone(conversionZone))}
	var valid []string
	for _, text := range c.Texts {
		if want := c.Want(rules, text); want != valuetest.Refused {
			wanted[[2]string{w.name, text}] = want
			valid = append(valid, text)
		} else if w.store(table, w.name, []string{text}) == nil {
			t.Errorf("%s, %s: %q was accepted", c.Name, w.name, text)
		}
	}
	if err := w.store(table, w.name, valid); err != nil {
		t.Errorf("%s, %s: %v", c.Name, w.name, err)
	}
}

// insertTexts returns an INSERT whose values are literals or parameters.
func insertTexts(table, way string, texts []string, hasParameters bool) string {
	var rows []string
	for i, text := range texts {
		value := expr.Str(text).String()
		if hasParameters {
			value = fmt.Sprint("$", i+1)
		}
		rows = append(rows, fmt.Sprintf("('%s', %s, %s)", way, expr.Str(text), value))
	}
	return "INSERT INTO " + table + " VALUES " + strings.Join(rows, ", ")
}

func nativeWays(ctx context.Context, c *rpc.Client) []sqlWay {
	run := func(statement wire.Statement) error {
		got := nativeSession{send: c.Execute, format: textFormatter}.execute(
			rpc.WithTimeZone(ctx, conversionZone), statement,
		)
		if got.err != nil {
			return got.err
		}
		return nil
	}
	return []sqlWay{
		{"literal", convert.DuckDB, func(table, way string, texts []string) error {
			return run(wire.Statement{SQL: insertTexts(table, way, texts, false)})
		}},
		{"parameter", convert.DuckDB, func(table, way string, texts []string) error {
			statement := wire.Statement{SQL: insertTexts(table, way, texts, true)}
			b := array.NewStringBuilder(memory.DefaultAllocator)
			for _, text := range texts {
				b.Append(text)
				statement.Parameters = append(statement.Parameters, b.NewArray())
			}
			return run(statement)
		}},
	}
}

func portWays(ctx context.Context, conn *pgconn.PgConn) []sqlWay {
	return []sqlWay{
		{"PostgreSQL literal", convert.PostgreSQL, func(table, way string, texts []string) error {
			return conn.Exec(ctx, insertTexts(table, way, texts, false)).Close()
		}},
		{"PostgreSQL parameter", convert.PostgreSQL, func(table, way string, texts []string) error {
			var values [][]byte
			for _, text := range texts {
				values = append(values, []byte(text))
			}
			return conn.ExecParams(ctx, insertTexts(table, way, texts, true), values, nil, nil, nil).Read().Err
		}},
		{"COPY", convert.PostgreSQL, func(table, way string, texts []string) error {
			var rows bytes.Buffer
			for _, text := range texts {
				fmt.Fprintf(&rows, "%s,%s,%[2]s\n", way, csvCell(text))
			}
			_, err := conn.CopyFrom(ctx, &rows, "COPY "+table+" FROM STDIN (FORMAT csv)")
			return err
		}},
	}
}

func csvCell(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

// checkLoads reads each text from a CSV file, a JSON file and the record of a topic.
func checkLoads(t *testing.T, c valuetest.Column) {
	table := &schema.Schema{ID: 1, Fields: []schema.Field{{ID: 1, Name: "v", Type: c.Type, Nullable: true}}}
	assignment := convert.Rules{Mode: convert.Assign, Dialect: convert.PostgreSQL, Zone: time.UTC}
	topic := kit.Must(decode.New(decode.Config{Format: "json", Table: table}))
	for _, text := range c.Texts {
		document := fmt.Sprintf(`{"v": %s}`, kit.Must(json.Marshal(text)))
		if arrow.IsNested(c.Type.ID()) || schema.IsJSON(c.Type) {
			document = fmt.Sprintf(`{"v": %s}`, text)
		}
		outcomes := map[string]string{
			"CSV":   loadValue(t, table, "v.csv", "v\n"+csvCell(text)),
			"JSON":  loadValue(t, table, "v.ndjson", document),
			"topic": valuetest.Refused,
		}
		if rows := topic.Decode([]decode.Record{{Value: []byte(document)}}).Rows; rows != nil {
			outcomes["topic"] = valuetest.Outcome(rows.Column(0), 0)
		}
		want := c.Want(convert.Load, text)
		for way, got := range outcomes {
			hasMoreSpellings := text != strings.TrimSpace(text) || c.Type.ID() == arrow.BOOL
			if got != want && (want != valuetest.Refused || !hasMoreSpellings || got != c.Want(assignment, text)) {
				t.Errorf("%s, %s, %q: got %s; want %s", c.Name, way, text, got, want)
			}
		}
	}
}

func loadValue(t *testing.T, table *schema.Schema, name, content string) string {
	options := files.Options{Want: table}
	if strings.HasSuffix(name, ".csv") {
		options.CSV = files.CSVOptions{Delimiter: ',', Header: new(true)}
	}
	file, err := files.OpenReader(t.Context(), strings.NewReader(content+"\n"), name, options)
	if err != nil {
		return valuetest.Refused
	}
	defer file.Close()
	for batch, err := range file.Batches() {
		if err == nil {
			return valuetest.Outcome(batch.Column(0), 0)
		}
	}
	return valuetest.Refused
}
