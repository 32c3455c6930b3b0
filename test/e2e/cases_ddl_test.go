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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestDefinitionCases runs the cases of table definitions on one node without tarn-sqld.
func TestDefinitionCases(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	c := n.Dial()
	for name, test := range map[string]func(ddlSession){
		"defaults": testDefaults, "add column": testAddColumnDefault, "checks": testChecks, "evolution": testChecksEvolve,
		"not null": testNotNull, "files": testConstraintsInFiles, "appends": testConstraintsInAppends, "concurrent": testConcurrentConstraints,
		"transactions": testConstraintsInTransactions, "show create": testShowCreate, "history": testHistoryStatements, "refused": testRefusedClauses,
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
	client *client.Client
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

func (s ddlSession) fails(text string, code fault.Code, message string) {
	s.Helper()
	if _, err := s.try(wire.Statement{SQL: text}); !fault.IsCode(err, code) || !strings.Contains(err.Error(), message) {
		s.Errorf("%s: got %v; want %s with %q", text, err, code, message)
	}
}

func (s ddlSession) begin() (ddlSession, *client.Transaction) {
	tx, err := s.client.Begin(s.ctx)
	if err != nil {
		s.Fatal(err)
	}
	s.ctx = tx.In(s.ctx)
	return s, tx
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
	return array.NewRecordBatch(arrow.NewSchema([]arrow.Field{{Name: "id", Type: b.Type()}}, nil), []arrow.Array{b.NewArray()}, 1)
}

func testDefaults(s ddlSession) {
	s.run(`CREATE TABLE d (id BIGINT, n INT DEFAULT -1, price DECIMAL(10,2) DEFAULT (1.495) NOT NULL, state VARCHAR DEFAULT 'new'::character varying(9),
		day DATE DEFAULT DATE '2024-05-06', paid BOOL DEFAULT false, raw BLOB DEFAULT X'41', doc JSON DEFAULT CAST('{}' AS JSON), nothing INT DEFAULT NULL,
		at TIMESTAMPTZ DEFAULT CURRENT_TIMESTAMP, today DATE DEFAULT current_date, u UUID DEFAULT gen_random_uuid(), v VARCHAR DEFAULT uuid())`,
		"INSERT INTO d (id) VALUES (1), (2)",
		"INSERT INTO d (id, n) VALUES (3, NULL)",
		"ALTER TABLE d ALTER COLUMN state SET DEFAULT 'open', ALTER COLUMN paid DROP DEFAULT, ALTER COLUMN n TYPE DECIMAL(12,1)",
		"ALTER TABLE d RENAME COLUMN price TO amount",
		"INSERT INTO d (id) SELECT id FROM d WHERE id = 3")
	s.want("SELECT n, amount, state, day, paid, raw, doc, nothing FROM d WHERE id >= 2 ORDER BY id, state",
		"-1.0,1.50,new,2024-05-06,false,41,{},;,1.50,new,2024-05-06,false,41,{},;-1.0,1.50,open,2024-05-06,,41,{},")
	s.want("SELECT count(DISTINCT u), count(DISTINCT v), count(DISTINCT at), count(today) FROM d", "4,4,3,4")

	for _, zone := range []string{"Pacific/Kiritimati", "Pacific/Pago_Pago"} { // one of them is always on another day than UTC
		s.ctx = client.WithTimeZone(s.ctx, zone)
		s.run("INSERT INTO d (id) VALUES (4)")
		s.want("SELECT count(*) FROM d WHERE id = 4 AND today = date(at)", "1")
		s.run("DELETE FROM d WHERE id = 4")
	}

	s.fails("CREATE TABLE bad (n INT DEFAULT random())", fault.Unsupported, "random")
	s.fails("CREATE TABLE bad (n INT DEFAULT nextval('s'::regclass))", fault.Unsupported, "nextval")
	s.fails("CREATE TABLE bad (who VARCHAR DEFAULT current_user)", fault.Unsupported, "current_user")
	s.fails("CREATE TABLE bad (n TINYINT DEFAULT 300)", fault.SchemaMismatch, "300")
	s.fails("CREATE TABLE bad (n INT DEFAULT now())", fault.InvalidArgument, "now()")
	s.fails("ALTER TABLE d ALTER COLUMN at TYPE VARCHAR", fault.InvalidArgument, "now()")
}

func testAddColumnDefault(s ddlSession) {
	s.run("CREATE TABLE filled (id BIGINT PRIMARY KEY, at TIMESTAMP_NS) PARTITION BY (bucket(2, id))",
		"INSERT INTO filled VALUES (1, '2024-01-01 00:00:00.000000001'), (2, NULL), (3, NULL)",
		"DELETE FROM filled WHERE id = 3",
		"ALTER TABLE filled ADD COLUMN n INT DEFAULT 7 NOT NULL CHECK (n > 0), ADD u UUID DEFAULT uuid(), ADD IF NOT EXISTS id INT CHECK (false)",
		"ALTER TABLE filled ALTER COLUMN n DROP DEFAULT")
	s.want("SELECT id, at, n FROM filled WHERE n = 7 ORDER BY id", "1,2024-01-01 00:00:00.000000001,7;2,,7")
	s.want("SELECT count(DISTINCT u) FROM filled", "2")

	s.fails("ALTER TABLE filled ADD COLUMN m INT NOT NULL", fault.InvalidArgument, "existing rows")
	s.fails("ALTER TABLE filled ADD COLUMN m INT DEFAULT NULL NOT NULL", fault.InvalidArgument, "existing rows")
	s.fails("ALTER TABLE filled ADD COLUMN m INT DEFAULT 0 CHECK (m > 0)", fault.CheckViolation, "filled_m_check")
	s.fails("SELECT m FROM filled", fault.ColumnNotFound, "m")
	s.fails("RESTORE TABLE filled TO VERSION 3", fault.InvalidArgument, "older than")
	s.fails("CREATE TABLE half CLONE filled VERSION AS OF 4", fault.InvalidArgument, "part of a transaction")
	s.run("TRUNCATE filled", "ALTER TABLE filled ADD COLUMN m INT NOT NULL")
}

func testChecks(s ddlSession) {
	s.run(`CREATE TABLE c (id BIGINT, lo INT CHECK (LO >= 0), hi INT, CONSTRAINT ordered CHECK (lo <= hi), CONSTRAINT c_id PRIMARY KEY (id))`,
		"INSERT INTO c VALUES (1, 1, 2), (2, NULL, 2)")
	s.fails("INSERT INTO c VALUES (3, 1, 2), (4, -1, 2)", fault.CheckViolation, `"c_lo_check" (lo >= 0): lo = -1`)
	s.fails("INSERT INTO c SELECT id + 10, hi, lo FROM c", fault.CheckViolation, "ordered")
	s.fails("INSERT OR REPLACE INTO c VALUES (1, 3, 2)", fault.CheckViolation, "ordered")
	s.fails("UPDATE c SET hi = 0", fault.CheckViolation, "ordered")
	s.fails("ALTER TABLE c ADD CHECK (hi > 2)", fault.CheckViolation, "c_hi_check")
	s.fails("ALTER TABLE c ADD CONSTRAINT c_id CHECK (hi > 0)", fault.InvalidArgument, "already has a constraint")
	s.fails("ALTER TABLE c ADD CHECK (nope > 2)", fault.ColumnNotFound, "nope")
	s.fails("ALTER TABLE c ADD CHECK (hi > random())", fault.Unsupported, "random")
	s.fails("ALTER TABLE c ADD CHECK (hi > (SELECT 1))", fault.Unsupported, "subquery")
	s.fails("CREATE TABLE bad (at TIMESTAMPTZ CHECK (at < now()))", fault.Unsupported, "now")
	s.fails("ALTER TABLE c DROP CONSTRAINT orderd", fault.InvalidArgument, "ordered")
	s.want("SELECT count(*), sum(hi) FROM c", "2,4")

	s.run("ALTER TABLE c DROP CONSTRAINT ordered, DROP CONSTRAINT IF EXISTS other, DROP CONSTRAINT c_id", "INSERT INTO c VALUES (1, 3, 2)")
	s.run("CREATE OR REPLACE TABLE c (lo INT)", "INSERT INTO c VALUES (-1)")

	s.ctx = client.WithTimeZone(s.ctx, "Asia/Tokyo")
	s.run("CREATE TABLE zoned (at TIMESTAMPTZ CHECK (year(at) = 2023))", "INSERT INTO zoned VALUES ('2023-12-31 23:30:00+00')")
}

func testChecksEvolve(s ddlSession) {
	s.run("CREATE TABLE e (id BIGINT, n INT)", "INSERT INTO e VALUES (1, -1), (2, 5)", "DELETE FROM e WHERE id = 1",
		"ALTER TABLE e ADD CHECK (n > 0)", "INSERT INTO e VALUES (3, 6)", // versions 4 and 5
		"ALTER TABLE e RENAME n TO m", "ALTER TABLE e ALTER m TYPE BIGINT",
		"CREATE TABLE e_now CLONE e", "CREATE TABLE e_4 CLONE e AS OF VERSION 4", "CREATE TABLE e_2 SHALLOW CLONE e AT (VERSION => 2)")
	for _, table := range []string{"e", "e_now", "e_4"} {
		s.fails("INSERT INTO "+table+" VALUES (9, 0)", fault.CheckViolation, "e_n_check")
	}
	s.run("INSERT INTO e_2 VALUES (9, 0)")

	s.fails("RESTORE TABLE e TO VERSION AS OF 2", fault.InvalidArgument, "e_n_check")
	s.run("RESTORE TABLE e TO VERSION AS OF 4")
	s.want("SELECT id FROM e", "2")
	s.run("ALTER TABLE e DROP COLUMN m CASCADE", "RESTORE e VERSION 2")
	s.want("SELECT count(*) FROM e", "2")

	s.run("CREATE TABLE floats (f FLOAT CHECK (f <= 0.1))", "INSERT INTO floats VALUES (0.1)")
	s.fails("ALTER TABLE floats ALTER f TYPE DOUBLE", fault.CheckViolation, "floats_f_check")
}

func testNotNull(s ddlSession) {
	s.run("CREATE TABLE nn (id BIGINT PRIMARY KEY, n INT)", "INSERT INTO nn VALUES (1, NULL), (2, 2)")
	s.fails("ALTER TABLE nn ALTER COLUMN n SET NOT NULL", fault.NotNullViolation, "contains nulls")
	s.run("UPDATE nn SET n = 1 WHERE n IS NULL", "ALTER TABLE nn ALTER COLUMN n SET NOT NULL")
	s.fails("INSERT INTO nn (id) VALUES (3)", fault.NotNullViolation, `"n"`)
	s.fails("RESTORE TABLE nn TO VERSION 2", fault.InvalidArgument, "NOT NULL")
	s.fails("ALTER TABLE nn ALTER COLUMN id DROP NOT NULL", fault.InvalidArgument, "primary key")
	s.want("DESCRIBE nn", "id,BIGINT,NO,PRI,,;n,INTEGER,NO,,,")
	s.run("ALTER TABLE nn ALTER COLUMN n DROP NOT NULL", "INSERT INTO nn (id) VALUES (3)", "RESTORE TABLE nn TO VERSION 2")
}

func testConstraintsInFiles(s ddlSession) {
	s.run("CREATE TABLE f (id BIGINT PRIMARY KEY CHECK (id > 0), state VARCHAR DEFAULT 'new', n INT NOT NULL DEFAULT 5)")
	s.node.Tarn("ingest", "f", s.file("a.csv", "id,state\n1,\n"))
	s.node.Tarn("ingest", "f", s.file("a.ndjson", `{"id":2,"state":null}`+"\n"+`{"id":3,"n":1}`+"\n"), "--mode", "upsert")
	s.node.Tarn("ingest", "f", s.file("a.parquet", s.node.Tarn("query", "SELECT id + 3 AS id FROM f WHERE id = 1", "--output", "parquet")))

	bad := s.file("bad.csv", "id,n\n5,1\n\n-6,2\n7,3\n")
	wantFailure(s.T, s.node, "f_id_check", "ingest", "f", bad)
	wantFailure(s.T, s.node, "f_id_check", "ingest", "f", bad, "--mode", "replace")
	rejects := s.file("rejects.csv", "")
	s.node.Tarn("ingest", "f", bad, "--max-rejects", "1", "--reject-file", rejects)
	if text, _ := os.ReadFile(rejects); !strings.Contains(string(text), `,4,,"violates check constraint ""f_id_check""`) || !strings.Contains(string(text), `"-6,2`) {
		s.Errorf("rejected rows:\n%s", text)
	}
	s.want("SELECT * FROM f ORDER BY id", "1,,5;2,,5;3,new,1;4,new,5;5,new,1;7,new,3")
}

func testSequenceValuesInFiles(s ddlSession) {
	s.run("CREATE TABLE sequenced (id BIGINT PRIMARY KEY CHECK (id > 0), seq BIGINT) WITH (sequence_by = 'seq')", "INSERT INTO sequenced VALUES (1, 5)")
	changes := s.file("changes.csv", "id,seq\n1,\n2,3\n3,3\n4,3\n-1,4\n")
	wantFailure(s.T, s.node, `sequence column "seq"`, "ingest", "sequenced", s.file("keys.csv", "id\n1\n"), "--mode", "upsert")
	rejects := s.file("rejects.csv", "")
	s.node.Tarn("ingest", "sequenced", changes, "--mode", "upsert", "--max-rejects", "2", "--reject-file", rejects)
	if text, _ := os.ReadFile(rejects); !strings.Contains(string(text), `,2,,"has no value in the sequence column ""seq""`) {
		s.Errorf("rejected rows:\n%s", text)
	}
	s.want("SELECT * FROM sequenced ORDER BY id", "1,5;2,3;3,3;4,3")
}

func testConstraintsInAppends(s ddlSession) {
	s.run("CREATE TABLE a (id BIGINT CHECK (id % 2 = 0), n INT DEFAULT 3) WITH (flush_interval = '100ms')")
	var appends sync.WaitGroup
	for id := range int64(8) {
		appends.Go(func() {
			if _, err := s.client.Append(s.ctx, "a", rowWithID(id)); (err != nil) != (id%2 == 1) || err != nil && !fault.IsCode(err, fault.CheckViolation) {
				s.Errorf("append of %d: %v", id, err)
			}
		})
	}
	appends.Wait()
	s.want("SELECT sum(id), sum(n) FROM a", "12,12")
}

// testConcurrentConstraints adds constraints while writers that have not seen them are about to commit.
func testConcurrentConstraints(s ddlSession) {
	for i, alter := range []string{"ADD CHECK (id > 0)", "ALTER n SET NOT NULL", "ADD m INT DEFAULT 1"} {
		table := fmt.Sprint("race", i)
		s.run("CREATE TABLE "+table+" (id BIGINT, n INT)", "INSERT INTO "+table+" VALUES (1, 1)")
		insert := "INSERT INTO " + table + " VALUES (-1, NULL)"
		alter = "ALTER TABLE " + table + " " + alter

		for _, statements := range [][2]string{{alter, insert}, {insert, alter}} {
			inside, tx := s.begin()
			inside.run("INSERT INTO "+table+" VALUES (2, 2)", statements[0])
			s.run(statements[1])
			if err := tx.Commit(s.ctx); !fault.IsCode(err, fault.Conflict) {
				s.Errorf("%s, committed after %s: %v", statements[0], statements[1], err)
			}
			s.run("DELETE FROM " + table + " WHERE id < 0")
		}
	}
}

func testConstraintsInTransactions(s ddlSession) {
	s.run("CREATE TABLE tx (id BIGINT)", "INSERT INTO tx VALUES (-1)")
	inside, tx := s.begin()
	inside.run("INSERT INTO tx VALUES (1), (-2)", "DELETE FROM tx WHERE id < 0", "ALTER TABLE tx RENAME TO ty", "ALTER TABLE ty ADD CHECK (id > 0)")
	if err := tx.Save(s.ctx, "before"); err != nil {
		s.Fatal(err)
	}
	for text, code := range map[string]fault.Code{
		"ALTER TABLE ty ADD a INT, ADD CHECK (id > 5)": fault.CheckViolation,
		"RESTORE TABLE ty TO VERSION 1":                fault.Unsupported,
		"CREATE TABLE tz CLONE ty VERSION AS OF 1":     fault.Unsupported,
	} {
		inside.fails(text, code, "")
		if err := tx.RollbackTo(s.ctx, "before"); err != nil {
			s.Fatal(err)
		}
	}
	inside.run("ALTER TABLE ty ADD n INT NOT NULL DEFAULT 4", "INSERT INTO ty (id) VALUES (2)")
	if err := tx.Commit(s.ctx); err != nil {
		s.Fatal(err)
	}
	s.want("SELECT * FROM ty ORDER BY id", "1,4;2,4")
	s.fails("INSERT INTO ty (id) VALUES (0)", fault.CheckViolation, "ty_id_check")
}

func testShowCreate(s ddlSession) {
	s.run("CREATE SCHEMA shop", `CREATE TABLE shop."order" (id INT8 CONSTRAINT "the key" PRIMARY KEY, "desc" TEXT DEFAULT 'it''s' CHECK ("desc" IN ('it''s', 'b')),
		"a, b" TIMESTAMP DEFAULT now()) PARTITIONED BY (month("a, b"), /* ids */ bucket(4, id)) WITH (sort_by = 'id desc', retain_versions = 5, profile = 'fast')`,
		`COMMENT ON TABLE shop."order" IS 'All orders'`, `COMMENT ON COLUMN shop."order".id IS 'Ada''s'`,
		`COMMENT ON COLUMN shop."order"."desc" IS 'gone'`, `COMMENT ON COLUMN shop."order"."desc" IS NULL`,
		`ALTER TABLE shop."order" SET (retain_for = '30d', lookup = '"a, b"', sequence_by = "a, b"), RESET (profile)`)
	const definition = `CREATE TABLE shop."order" (
  id BIGINT NOT NULL COMMENT 'Ada''s',
  "desc" VARCHAR DEFAULT 'it''s',
  "a, b" TIMESTAMP DEFAULT now(),
  CONSTRAINT "the key" PRIMARY KEY (id),
  CONSTRAINT order_desc_check CHECK ("desc" IN ('it''s', 'b'))
)
PARTITION BY (month("a, b"), bucket(4, id))
SORTED BY (id DESC)
COMMENT 'All orders'
WITH (retain_versions = '5', retain_for = '30d', lookup = '"a, b"', sequence_by = 'a, b');`
	s.want(`SHOW CREATE TABLE shop."order"`, definition)
	s.run(`DROP TABLE shop."order"`, definition)
	s.want(`SHOW CREATE TABLE shop."order"`, definition)

	described := s.node.Tarn("table", "describe", "shop.order")
	for _, want := range []string{"All orders", "Ada's", "now()", "order_desc_check"} {
		if !strings.Contains(described, want) {
			s.Errorf("tarn table describe lacks %q:\n%s", want, described)
		}
	}
}

func testHistoryStatements(s ddlSession) {
	s.run("CREATE TABLE h (id BIGINT)", "INSERT INTO h VALUES (1)", "INSERT INTO h VALUES (2)")
	second := strings.Split(strings.Split(s.run("DESCRIBE HISTORY h"), ";")[1], ",")
	for i, text := range []string{
		"RESTORE TABLE h TO TIMESTAMP AS OF '" + second[1] + "'", "CREATE TABLE h2 CLONE h", "DROP TABLE h, h2", "UNDROP TABLE h2 AS h3", "UNDROP TABLE h",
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

func testRefusedClauses(s ddlSession) {
	s.run("CREATE TABLE r (a INT)")
	for text, name := range map[string]string{
		"CREATE TABLE x (a INT UNIQUE)":                                     "UNIQUE",
		"CREATE TABLE x (a INT REFERENCES r (a))":                           "REFERENCES",
		"CREATE TABLE x (a INT, CONSTRAINT k FOREIGN KEY (a) REFERENCES r)": "FOREIGN",
		"CREATE TABLE x (a INTERVAL DAY)":                                   "INTERVAL with fields",
		"CREATE TABLE x (a INTERVAL(0))":                                    "INTERVAL with fields",
		"CREATE TABLE x (a TEXT COLLATE NOCASE)":                            "COLLATE",
		"CREATE TABLE x (a INT GENERATED ALWAYS AS IDENTITY)":               "GENERATED",
		"CREATE TABLE x (a INT PRIMARY KEY DEFERRABLE)":                     "DEFERRABLE",
		"CREATE TABLE x (LIKE r)":                                           "LIKE",
		"CREATE TABLE x (a INT) PARTITION BY RANGE (a)":                     "RANGE",
		"CREATE OR REPLACE TEMP TABLE x (a INT)":                            "TEMP",
		"CREATE OR REPLACE TABLE x CLONE r":                                 "OR REPLACE",
		"CREATE INDEX ON r USING gin (a)":                                   "gin",
		"CREATE INDEX ON r (a) WHERE a > 0":                                 "WHERE",
		"ALTER TABLE r ADD CHECK (a > 0) NOT VALID":                         "NOT VALID",
		"ALTER TABLE r ALTER a TYPE BIGINT USING a + 1":                     "USING",
		"ALTER TABLE r ALTER a SET STATISTICS 5":                            "STATISTICS",
		"ALTER TABLE r SET (partition_by = 'a')":                            "partition_by",
		"ALTER TABLE r SET (sort_by = 'a')":                                 "SHOW CREATE TABLE",
		"ALTER TABLE r ADD CHECK (a & 1 = 1)":                               "the operator & is not allowed in a check",
		"ALTER TABLE r ADD CHECK (a = ANY([1]))":                            "ANY with a list or subquery is not allowed in a check",
		"ALTER TABLE r ADD CHECK (now() IS NULL)":                           "now() is not allowed in a check",
		"ALTER TABLE r ALTER a SET DEFAULT random()":                        "random() is not allowed in a default",
		"SHOW TABLES":                     "SHOW TABLES needs tarn-sqld",
		"SELECT 1 + 1":                    "a query without FROM needs tarn-sqld",
		"SELECT reverse(a) FROM r":        "reverse() needs tarn-sqld",
		"UPDATE r SET a = {'a': 5}":       "a struct literal needs tarn-sqld",
		"COMMENT ON SCHEMA public IS 'x'": "SCHEMA",
	} {
		s.fails(text, fault.Unsupported, name)
	}
	s.run(`ALTER TABLE r ALTER COLUMN "a" TYPE bigint USING "a"::bigint`, "ALTER TABLE r ALTER A TYPE INT8")
	s.fails("CREATE TABLE x (d DATE) PARTITION BY month(d) SORTED BY (d)", fault.InvalidArgument, "write PARTITION BY (month(d))")
	s.fails("UPDATE r SET a = sum(a)", fault.InvalidArgument, "aggregate functions are not allowed in UPDATE")

	if _, err := s.client.SQL(s.ctx, "ALTER TABLE r ADD CHECK (a > ?)", 1); !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "parameters") {
		s.Errorf("a parameter in DDL: %v", err)
	}
}

// TestDefinitionsWithDuckDB has the cases of table definitions that need tarn-sqld.
func TestDefinitionsWithDuckDB(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	s := ddlSession{t, t.Context(), n, n.Dial()}
	s.run("CREATE TABLE t (id BIGINT PRIMARY KEY, tags INT[] DEFAULT [1, 2], n INT NOT NULL DEFAULT 2 * 3 CHECK (n < 10) COMMENT 'count') COMMENT 'things'",
		"INSERT INTO t (id) VALUES (1)")
	s.fails("MERGE INTO t USING (SELECT 1 AS id) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET n = 10", fault.CheckViolation, "t_n_check")
	s.fails("INSERT INTO t (id) VALUES (1) ON CONFLICT DO UPDATE SET n = t.n + 4", fault.CheckViolation, "t_n_check")
	s.want("SELECT * FROM t", "1,[1,2],6")

	s.run("CREATE VIEW v (a) AS SELECT id FROM t -- all", "CREATE VIEW w AS SELECT * FROM v", "COMMENT ON VIEW v IS 'ids'")
	s.want("SHOW CREATE VIEW v", "CREATE VIEW v (a) AS SELECT id FROM t;\nCOMMENT ON VIEW v IS 'ids';")
	s.want("SELECT table_name, column_name, is_nullable, column_default, column_comment FROM information_schema.columns WHERE column_name IN ('n', 'a') ORDER BY 1",
		"t,n,NO,2 * 3,count;v,a,YES,,;w,a,YES,,")
	s.want("SELECT table_comment FROM information_schema.tables ORDER BY table_name", "things;ids;")
	s.want(`SELECT constraint_name, constraint_type, column_name, check_clause FROM information_schema.table_constraints
		LEFT JOIN information_schema.key_column_usage USING (constraint_name) LEFT JOIN information_schema.check_constraints USING (constraint_name) ORDER BY 1`,
		"t_n_check,CHECK,,n < 10;t_pkey,PRIMARY KEY,id,")
	s.want("DESCRIBE v", "a,BIGINT,YES,,,")
	s.fails("COMMENT ON VIEW t IS 'x'", fault.InvalidArgument, "not a view")
	s.fails("DROP TABLE t RESTRICT", fault.InvalidArgument, `view "v"`)
	s.run("DROP TABLE t CASCADE")
	s.want("SHOW TABLES", "")
}
