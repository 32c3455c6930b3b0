package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// produceEach sends each record in a batch of its own.
func produceEach(k *kafkatest.Client, records ...string) {
	for _, record := range records {
		k.Produce("t", kafkatest.Anonymous, values(record))
	}
}

func wantColumns(r *testnode.Node, want string) {
	r.T.Helper()
	var columns []string
	for _, f := range r.Table().Schema.Fields {
		columns = append(columns, f.Name+" "+schema.TypeText(f.Type))
	}
	kit.WantEqual(r.T, "columns", strings.Join(columns, ", "), want)
}

func TestInferredTypesWiden(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json', changes = '1 day')")
	produceEach(k,
		`{"id":1,"u":{"a":1},"p":10,"big":9007199254740993,"s":"[1]"}`,
		`{"id":2,"u":{"a":1.5,"b":2},"p":12.5,"big":0.5,"s":[1]}`,
		`{"id":3,"u":{"b":"2"}}`,
		`{"id":4.5,"new":1}`)
	wantColumns(r, "id INTEGER, u STRUCT(a DECIMAL(22,3), b JSON), p DOUBLE, big DECIMAL(22,3), s JSON")
	r.Want("SELECT id, u.b, p, s FROM t ORDER BY id", `1|null|10|"[1]" 2|2|12.5|[1] 3|"2"|(null)|null`)
	r.Want("SELECT id FROM t WHERE u.b IS NULL OR s IS NULL ORDER BY id", "1 3")
	r.Want("SELECT id FROM t WHERE big = 9007199254740993", "1")
	r.Want("SELECT s FROM t$changes WHERE id = 1", `"[1]"`)
	r.Want(`SELECT "offset" FROM t$rejects`, "3")

	isReport := func(c catalog.Commit) bool { return strings.Contains(c.Detail, "evolve: column u.b is JSON now") }
	if history := kit.Must(r.Engine.Catalog.View().History("t")); !slices.ContainsFunc(history, isReport) {
		t.Errorf("the history does not report the change: %+v", history)
	}

	// A type that a user has set is declared.
	r.RunAll("ALTER TABLE t ALTER p TYPE DOUBLE; ALTER TABLE t ALTER u TYPE JSON; ALTER TABLE t ALTER s TYPE TEXT")
	produceEach(k, `{"id":5,"p":"free"}`)
	r.Want(`SELECT "offset" FROM t$rejects ORDER BY 1`, "3 4")
	r.Want("SELECT u, s FROM t WHERE id = 1", `{"a":1}|"[1]"`)
	r.Want(`SELECT id FROM t WHERE s = '"[1]"'`, "1")
	r.Query("ALTER TABLE t ALTER s TYPE JSON") // a rewrite checks the values
	r.Want("SELECT s FROM t WHERE id <= 2 ORDER BY id", `"[1]" [1]`)
}

func TestLargeTextBecomesJSON(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json')")
	large := `"` + strings.Repeat("0123456789", 200_000) + `"`
	k.Produce("t", kafkatest.Anonymous, values(`{"id":1,"s":`+large+`}`, `{"id":2,"s":`+large+`}`))
	produceEach(k, `{"id":3,"s":3}`)
	if got := r.Query("SELECT s FROM t WHERE id = 2")[0]; got != large {
		t.Errorf("got %.20s… with %d bytes; want the JSON string", got, len(got))
	}
}

func TestUsedColumnNeverBecomesJSON(t *testing.T) {
	t.Parallel()
	for use, reason := range map[string]string{
		"ALTER TABLE t ALTER c SET NOT NULL; ALTER TABLE t ADD PRIMARY KEY (c)": "primary key",
		"ALTER TABLE t SET (lookup = 'c')":                                      "an index",
		"ALTER TABLE t SET PARTITIONED BY (c)":                                  "partition",
		"CREATE TABLE p (id BIGINT PRIMARY KEY); " +
			"ALTER TABLE t ADD FOREIGN KEY (c) REFERENCES p NOT ENFORCED": "constraint",
		"ALTER TABLE t ADD CHECK (c > 0)":                                        "constraint",
		"CREATE POLICY known ON t USING (c IS NOT NULL)":                         "depends on it",
		"ALTER TABLE t ALTER c SET TAG pii; CREATE MASK m ON TAG pii USING NULL": "depends on it",
		"CREATE MATERIALIZED VIEW v AS SELECT c, count(*) FROM t GROUP BY c":     "depends on it",
	} {
		t.Run(use, func(t *testing.T) {
			r, k := kafkatest.StartNode(t, inferredTopic)
			r.RunAll(use)
			wantConflictRejected(r, k, reason)
		})
	}

	t.Run("sort order", func(t *testing.T) {
		r, k := kafkatest.StartNode(t, inferredTopic+" SORTED BY (c)")
		wantConflictRejected(r, k, "sort")
	})
	t.Run("webhook", func(t *testing.T) {
		r, k := kafkatest.StartNode(t, inferredTopic+"; ALTER TABLE t SET (changes = '1 day')")
		name := wire.WebhookName{Table: "t", Name: "w"}
		webhooktest.NewReceiver(t, r.Client, wire.CreateWebhook{WebhookName: name, Where: "c > 0"})
		wantConflictRejected(r, k, "depends on it")
	})
}

const inferredTopic = "CREATE TABLE t (id INT, c BIGINT INFERRED, other BIGINT INFERRED) WITH (topic = 'json')"

func wantConflictRejected(r *testnode.Node, k *kafkatest.Client, reason string) {
	r.T.Helper()
	produceEach(k, `{"c":1,"other":1}`)
	k.Produce("t", kafkatest.Anonymous, values(`{"c":"2"}`, `{"c":3,"other":"x"}`))
	wantColumns(r, "id INTEGER, c BIGINT, other JSON")
	r.Want("SELECT c FROM t ORDER BY c", "1 3")
	r.Want("SELECT reason LIKE '%"+reason+"%' FROM t$rejects", "true")
}

func TestWideningKeepsMasksValid(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE t (c DATE INFERRED, other BIGINT INFERRED) WITH (topic = 'json');
		CREATE MASK m ON TAG pii USING CAST(value AS DATE); ALTER TABLE t ALTER c SET TAG pii`)
	k.Produce("t", kafkatest.Anonymous, values(`{"c":"2026-03-01T10:00:00"}`, `{"other":0.5}`))
	wantColumns(r, "c DATE, other DOUBLE")
	r.Want("SELECT count(other), count(*) FROM t", "1|1")
	r.Want("SELECT reason LIKE '%a view or mask that depends on it%' FROM t$rejects", "true")
}

// TestWideningRevealsNothing has views that hide the last digits only as long as the values are integers.
func TestWideningRevealsNothing(t *testing.T) {
	t.Parallel()
	for _, use := range []string{
		"CREATE MATERIALIZED VIEW v AS SELECT c // 1000 AS band FROM t; ALTER TABLE t RENAME c TO d",
		"CREATE MATERIALIZED VIEW v AS SELECT c AS x FROM t; CREATE MATERIALIZED VIEW w AS SELECT x // 10 FROM v",
	} {
		r, k := kafkatest.StartNode(t, inferredTopic)
		r.RunAll(use)
		produceEach(k, `{"c":51234}`, `{"c":0.5}`)
		kit.WantEqual(t, use, schema.TypeText(r.Table().Schema.Fields[1].Type), "BIGINT")
		r.Want("SELECT reason LIKE '%depends on it%' FROM t$rejects", "true")
	}
}

func TestViewOfFieldsKeepsItsResults(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE t (u STRUCT(pay BIGINT, "a.b" BIGINT) INFERRED) WITH (topic = 'json');
		CREATE MATERIALIZED VIEW v AS SELECT u IS NULL AS missing, u."a.b" // 10 AS band FROM t`)
	produceEach(k, `{"u":{"pay":0.5,"new":1}}`, `{"u":{"a.b":0.5}}`)
	r.Want(`SELECT "offset", reason LIKE '%divides%' FROM t$rejects`, "1|true")
}

func TestKeysOfHiddenRowsStayOutOfTheSchema(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT, fixed STRUCT(a INT)) WITH (topic = 'json')")
	produceEach(k, `{"id":1,"u":{"a":1},"kept":{"n":1}}`)
	for _, hide := range []string{"CREATE POLICY p ON t USING (id = 1)", "ALTER TABLE t ENABLE ROW LEVEL SECURITY"} {
		testnode.WantRefusal(t, r.Client, hide, `the field names of column "u" come from the values of all rows`)
	}
	produceEach(k, `{"id":0,"u":{"eve@x.org":1}}`)
	r.RunAll("ALTER TABLE t ALTER u TYPE JSON; ALTER TABLE t ALTER kept TYPE STRUCT(n BIGINT)")
	r.Want("SELECT u FROM t WHERE id = 1", `{"a":1}`)
	created := kit.Must(r.Client.SQL(t.Context(), "CREATE POLICY shown ON t USING (id = 1)"))
	for _, err := range created.Batches() {
		kit.NoError(t, err)
	}
	kit.WantEqual(t, "a warning", strings.Contains(created.Notice(), "new columns need"), true)
	produceEach(k, `{"id":2,"city":"Rome"}`)
	r.Want("SELECT reason LIKE '%set topic_new_fields%' FROM t$rejects", "true")

	r.Query("ALTER TABLE t SET (topic_new_fields = 'add')")
	wantReplayed(r, wire.Replayed{Applied: 1})
	produceEach(k,
		`{"id":3,"u":{"ana@x.org":1},"kept":{"n":2},"to":{"bob@x.org":2},"cc":[{"eve@x.org":3}]}`,
		`{"id":4,"fixed":{"joe@x.org":4}}`)
	wantColumns(r, "id INTEGER, fixed STRUCT(a INTEGER), u JSON, kept STRUCT(n BIGINT), city VARCHAR, "+
		"to JSON, cc JSON")
	r.Want(`SELECT u, "to", cc FROM t WHERE id = 3`, `{"ana@x.org":1}|{"bob@x.org":2}|[{"eve@x.org":3}]`)
	r.Want("SELECT reason LIKE '%row security%' FROM t$rejects", "true")
}

func TestMaskedColumnHasNoNamesFromData(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json'); CREATE MASK m ON TAG pii USING NULL")
	produceEach(k, `{"to":{"ana@x.org":1},"u":{"a":1},"open":{"a":1}}`)
	testnode.WantRefusal(t, r.Client, `ALTER TABLE t ALTER "to" SET TAG pii`, "field names come from its values")
	r.RunAll(`ALTER TABLE t ALTER "to" TYPE JSON; ALTER TABLE t ALTER "to" SET TAG pii;
		ALTER TABLE t ALTER u TYPE STRUCT(a BIGINT); ALTER TABLE t ALTER u SET TAG pii`)

	produceEach(k, `{"to":{"bob@x.org":2},"open":{"b":2},"new":{"c":3}}`, `{"u":{"eve@x.org":3}}`)
	wantColumns(r, "id INTEGER, to JSON, u STRUCT(a BIGINT), open STRUCT(a BIGINT, b BIGINT), new STRUCT(c BIGINT)")
	r.Want("SELECT reason LIKE '%the column has a tag%' FROM t$rejects", "true")
}

func TestProtectedTopicFollowsRegisteredSchemas(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE t (id INT, p STRUCT(x INT)) WITH (topic = 'protobuf');
		CREATE POLICY shown ON t USING (id = 1); ALTER TABLE t ALTER p SET TAG pii`)
	registryClient{t: t, node: r}.want("POST /subjects/t-value/versions",
		protobufBody("message P { int32 x = 1; int32 y = 2; } P p = 1; P q = 2;"), "id 1")
	produceEach(k, "\x00\x00\x00\x00\x01\x00"+"\x0a\x02\x10\x07"+"\x12\x02\x08\x01")
	wantColumns(r, "id INTEGER, p STRUCT(x INTEGER, y INTEGER), q STRUCT(x INTEGER, y INTEGER)")
	r.Want("SELECT p.y FROM t", "7")
}

func protobufBody(fields string) string {
	return fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q}`, `syntax = "proto3"; message M { `+fields+` }`)
}

func TestCompatibleMapKeysLoad(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'protobuf')")
	for i, key := range []string{"int32", "uint64", "bool"} {
		id := byte(i + 1)
		registryClient{t: t, node: r}.want("POST /subjects/t-value/versions",
			protobufBody("int32 id = 1; map<"+key+", int32> m = 2;"), fmt.Sprint("id ", id))
		produceEach(k, string([]byte{0, 0, 0, 0, id, 0, 0x08, id, 0x12, 4, 0x08, 1, 0x10, 7}))
	}
	r.Want("SELECT reason FROM t$rejects", "")
	r.Want("SELECT m FROM t ORDER BY id", `[{"key":1,"value":7}] [{"key":1,"value":7}] {"true":7}`)
}

func TestKeyStillTakesLargeIntegers(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (c BIGINT INFERRED PRIMARY KEY) WITH (topic = 'json')")
	produceEach(k, `{"c":1}`, `{"c":0.5}`, `{"c":9007199254740993}`)
	r.Want("SELECT c FROM t ORDER BY c", "0.5 1 9007199254740993")
}

func TestWideningKeepsDeletedRowsReadable(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, inferredTopic+"; ALTER TABLE t SET (changes = '1 day')")
	produceEach(k, `{"c":9007199254740993}`)
	r.Query("DELETE FROM t")
	produceEach(k, `{"c":0.5}`)
	wantColumns(r, "id INTEGER, c DECIMAL(22,3), other BIGINT")
	r.Want("SELECT max(c) FROM t$changes", "9007199254740993")
}

func TestStringThatParsesAsADateIsKept(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json')")
	produceEach(k, `{"id":1,"d":"2026-03-01"}`, `{"id":2,"d":"infinity"}`)
	r.Want("SELECT d FROM t ORDER BY id", "2026-03-01 infinity")
}

func TestTimesKeepTheirInstantsInJSON(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json')")
	produceEach(k,
		`{"id":1,"zoned":"2026-03-01T01:00:00.123456789+02:00","local":"2026-03-01 10:00:00",`+
			`"day":"2026-03-01","u":{"all":["1969-12-31T23:59:59.5-01:30"]}}`,
		`{"id":2,"zoned":1,"local":"2026-03-01T10:00:00+02:00","day":1,"u":1}`)
	wantColumns(r, "id INTEGER, zoned JSON, local JSON, day JSON, u JSON")
	r.Want("SELECT zoned, local, day, u FROM t ORDER BY id",
		`"2026-02-28T23:00:00.123456789Z"|"2026-03-01T10:00:00"|"2026-03-01"|{"all":["1970-01-01T01:29:59.500000Z"]} `+
			`1|"2026-03-01T10:00:00+02:00"|1|1`)
}

func TestShowCreateKeepsInferredTypes(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'json')")
	produceEach(k, `{"p":1}`)
	definition := r.Query("SHOW CREATE TABLE t")[0]
	r.Query("DROP TABLE t")
	r.Query(definition)
	produceEach(k, `{"p":1.5}`, `{"id":1.5}`)
	wantColumns(r, "id INTEGER, p DOUBLE")

	r.Query("CREATE TABLE loaded (p BIGINT INFERRED NOT NULL)")
	r.Want("SELECT dump_warning LIKE '%INFERRED' FROM system.objects WHERE name = 'loaded'", "true")
}

func TestNestedKeysFollowTheOption(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t,
		"CREATE TABLE t (u STRUCT(a INT)) WITH (topic = 'json', topic_new_fields = 'reject')")
	produceEach(k, `{"u":{"a":1,"b":1}}`)
	r.Query("ALTER TABLE t SET (topic_new_fields = 'ignore')")
	produceEach(k, `{"u":{"a":2,"b":2}}`)
	r.Query("ALTER TABLE t SET (topic_new_fields = 'add')")
	produceEach(k, `{"u":{"a":3,"b":3}}`, `{"u":{"a":"x"}}`)
	wantColumns(r, "u STRUCT(a INTEGER, b BIGINT)")
	wantReplayed(r, wire.Replayed{Applied: 1, Rejected: 1})
	r.Want("SELECT u.a, u.b FROM t ORDER BY 1", "1|1 2|(null) 3|3")
}

func TestExponentsAndEpochs(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (total DECIMAL(12,2), at TIMESTAMPTZ) "+
		"WITH (topic = 'json', topic_epoch_unit = 'ms', partition_by = 'day(at)')")
	produceEach(k, `{"total":1.0E7,"at":1772359200000}`, `{"total":1e-3}`, `{"at":1772359200000000}`)
	r.Want("SELECT count(*) FROM t WHERE total = 10000000 AND at = TIMESTAMPTZ '2026-03-01 10:00:00Z'", "1")
	r.Want(`SELECT "offset" FROM t$rejects ORDER BY 1`, "1 2")
	testnode.WantRefusal(t, r.Client, "ALTER TABLE t SET (topic_epoch_unit = 'days')", "want s, ms")
}

// TestCompatibleAvroSchemasLoad sends a record of each version, and then one of the first version.
func TestCompatibleAvroSchemasLoad(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (id INT) WITH (topic = 'avro')")
	version := func(n, s, nested string) string {
		return avroBody(`{"type":"record","name":"R","fields":[{"name":"id","type":"int"},` +
			`{"name":"n","type":` + n + `},{"name":"s","type":` + s + `},` +
			`{"name":"p","type":{"type":"record","name":"P","fields":[{"name":"x","type":"int"}` + nested + `]}}]}`)
	}
	const y = `,{"name":"y","type":"int","default":0}`
	const register = "POST /subjects/t-value/versions"
	schemas := registryClient{t: t, node: r}
	schemas.want(register, version(`"int"`, `"string"`, ""), "id 1")
	produceEach(k, "\x00\x00\x00\x00\x01"+"\x02"+"\x02"+"\x021"+"\x02")
	schemas.want(register, version(`"long"`, `"string"`, y), "id 2")
	produceEach(k, "\x00\x00\x00\x00\x02"+"\x04"+"\x80\x80\x80\x80\x20"+"\x02b"+"\x04\x0e")
	schemas.want(register, version(`"double"`, `["string","int"]`, y), "id 3")
	produceEach(k, "\x00\x00\x00\x00\x03"+"\x06"+"\x00\x00\x00\x00\x00\x00\xe0\x3f"+"\x02\x02"+"\x06\x10",
		"\x00\x00\x00\x00\x01"+"\x08"+"\x08"+"\x02d"+"\x08")

	r.Want("SELECT reason FROM t$rejects", "")
	wantColumns(r, "id INTEGER, n DOUBLE, s JSON, p STRUCT(x INTEGER, y INTEGER)")
	r.Want("SELECT id, s, p.y FROM t ORDER BY id", `1|"1"|(null) 2|"b"|7 3|1|8 4|"d"|0`)
	r.Want("SELECT id FROM t WHERE n IN (4294967296, 0.5) ORDER BY id", "2 3")
}
