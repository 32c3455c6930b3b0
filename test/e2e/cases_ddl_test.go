package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestDefinitionCases runs the cases of table definitions that need more than a SQL script.
func TestDefinitionCases(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	c := n.Dial()
	for name, test := range map[string]func(ddlSession){
		"files":           testConstraintsInFiles,
		"appends":         testConstraintsInAppends,
		"describe":        testDescribeShowsDefinition,
		"history":         testHistoryStatements,
		"sequence values": testSequenceValuesInFiles,
	} {
		t.Run(name, func(t *testing.T) { test(ddlSession{t, t.Context(), n, c}) })
	}
}

// ddlSession runs statements with the Go client.
type ddlSession struct {
	*testing.T
	ctx    context.Context
	node   *testproc.Node
	client *rpc.Client
}

// try returns a statement's rows as "a,b;c,d".
func (s ddlSession) try(statement wire.Statement) (string, error) {
	result, err := s.client.Execute(s.ctx, statement)
	if err != nil {
		return "", err
	}
	var rows []string
	for batch, err := range result.Batches() {
		if err != nil {
			return "", err
		}
		for row := range int(batch.NumRows()) {
			cells := make([]string, batch.NumCols())
			for i, col := range batch.Columns() {
				if col.IsValid(row) {
					cells[i] = string(schema.CellOf(col)(nil, row))
				}
			}
			rows = append(rows, strings.Join(cells, ","))
		}
	}
	return strings.Join(rows, ";"), nil
}

func (s ddlSession) run(statements ...string) (rows string) {
	s.Helper()
	for _, text := range statements {
		var err error
		rows, err = s.try(wire.Statement{SQL: text})
		if err != nil {
			s.Fatalf("%s: %v", text, err)
		}
	}
	return rows
}

func (s ddlSession) want(query, rows string) {
	s.Helper()
	if got := s.run(query); got != rows {
		s.Errorf("%s\n got %s\nwant %s", query, got, rows)
	}
}

func (s ddlSession) file(name, content string) string {
	path := filepath.Join(s.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.Fatal(err)
	}
	return path
}

// rowWithID returns one row with the single column id.
func rowWithID(id int64) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	b.Append(id)
	return array.NewRecordBatch(
		arrow.NewSchema([]arrow.Field{{Name: "id", Type: b.Type()}}, nil), []arrow.Array{b.NewArray()}, 1,
	)
}

func testConstraintsInFiles(s ddlSession) {
	s.run(
		"CREATE TABLE f (id BIGINT PRIMARY KEY CHECK (id > 0), state VARCHAR DEFAULT 'new', n INT NOT NULL DEFAULT 5)",
	)
	s.node.Tarn("ingest", "f", s.file("a.csv", "id,state\n1,\n"))
	s.node.Tarn(
		"ingest", "f", s.file("a.ndjson", `{"id":2,"state":null}`+"\n"+`{"id":3,"n":1}`+"\n"), "--mode", "upsert",
	)
	s.node.Tarn(
		"ingest",
		"f",
		s.file("a.parquet", s.node.Tarn("query", "SELECT id + 3 AS id FROM f WHERE id = 1", "--output", "parquet")),
	)

	bad := s.file("bad.csv", "id,n\n5,1\n\n-6,2\n7,3\n")
	wantFailure(s.T, s.node, "f_id_check", "ingest", "f", bad)
	wantFailure(s.T, s.node, "f_id_check", "ingest", "f", bad, "--mode", "replace")
	rejects := s.file("rejects.csv", "")
	s.node.Tarn("ingest", "f", bad, "--max-rejects", "1", "--reject-file", rejects)
	text, _ := os.ReadFile(rejects)
	if !strings.Contains(string(text), `,4,,"violates check constraint ""f_id_check""`) ||
		!strings.Contains(string(text), `"-6,2`) {
		s.Errorf("rejected rows:\n%s", text)
	}
	s.want("SELECT * FROM f ORDER BY id", "1,,5;2,,5;3,new,1;4,new,5;5,new,1;7,new,3")
}

func testSequenceValuesInFiles(s ddlSession) {
	s.run("CREATE TABLE sequenced (id BIGINT PRIMARY KEY CHECK (id > 0), seq BIGINT) WITH (sequence_by = 'seq')",
		"INSERT INTO sequenced VALUES (1, 5)")
	changes := s.file("changes.csv", "id,seq\n1,\n2,3\n3,3\n4,3\n-1,4\n")
	wantFailure(
		s.T, s.node, `sequence column "seq"`, "ingest", "sequenced", s.file("keys.csv", "id\n1\n"), "--mode", "upsert",
	)
	rejects := s.file("rejects.csv", "")
	s.node.Tarn("ingest", "sequenced", changes, "--mode", "upsert", "--max-rejects", "2", "--reject-file", rejects)
	text, _ := os.ReadFile(rejects)
	if !strings.Contains(string(text), `,2,,"has no value in the sequence column ""seq""`) {
		s.Errorf("rejected rows:\n%s", text)
	}
	s.want("SELECT * FROM sequenced ORDER BY id", "1,5;2,3;3,3;4,3")
}

func testConstraintsInAppends(s ddlSession) {
	s.run("CREATE TABLE a (id BIGINT CHECK (id % 2 = 0), n INT DEFAULT 3) WITH (flush_interval = '100ms')")
	var appends sync.WaitGroup
	for id := range int64(8) {
		appends.Go(func() {
			_, err := s.client.Append(s.ctx, "a", rowWithID(id))
			if (err != nil) != (id%2 == 1) || (err != nil && !fault.IsCode(err, fault.CheckViolation)) {
				s.Errorf("append of %d: %v", id, err)
			}
		})
	}
	appends.Wait()
	s.want("SELECT sum(id), sum(n) FROM a", "12,12")
}

func testDescribeShowsDefinition(s ddlSession) {
	s.run("CREATE SCHEMA shop", `CREATE TABLE shop."order" (id BIGINT COMMENT 'Ada''s', "desc" TEXT CHECK ("desc" > ''),
		at TIMESTAMP DEFAULT now()) COMMENT 'All orders'`)
	described := s.node.Tarn("table", "show", "shop.order")
	for _, want := range []string{"All orders", "Ada's", "now()", "order_desc_check"} {
		if !strings.Contains(described, want) {
			s.Errorf("tarn table show lacks %q:\n%s", want, described)
		}
	}
}

func testHistoryStatements(s ddlSession) {
	s.run("CREATE TABLE h (id BIGINT)", "INSERT INTO h VALUES (1)", "INSERT INTO h VALUES (2)")
	second := strings.Split(strings.Split(s.run("DESCRIBE HISTORY h"), ";")[1], ",")
	for i, text := range []string{
		"RESTORE TABLE h TO TIMESTAMP AS OF '" + second[1] + "'", "CREATE TABLE h2 CLONE h", "DROP TABLE h, h2",
		"UNDROP TABLE h2 AS h3", "UNDROP TABLE h",
		"COMMENT ON TABLE h IS 'x'", "ALTER TABLE h ADD n INT DEFAULT 1",
	} {
		for range 2 { // a retry has no effect
			if _, err := s.try(wire.Statement{SQL: text, ID: fmt.Sprint("history", i)}); err != nil {
				s.Fatalf("%s: %v", text, err)
			}
		}
	}
	s.run("CREATE TABLE IF NOT EXISTS h CLONE h3", "ALTER TABLE IF EXISTS h2 ADD n INT")
	s.want("SELECT * FROM h", "1,1")
	s.want("SELECT * FROM h3", "1")
	if newest := s.run("SHOW HISTORY h LIMIT 1"); !strings.HasPrefix(newest, "8,") || strings.Contains(newest, ";") {
		s.Errorf("the newest version is %s; want 8", newest)
	}
}
