package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var writeLakes = flag.String("write-lakes", "", "write lakes of this build to testdata/lakes, named after `COMMIT`")

// TestWriteLakes writes the lakes that TestOldLakes of later builds opens: see
// testdata/lakes/README.md. First a node without certificates and with one
// disk; then the same node as the first one of a cluster, with a snapshot of the
// catalog and disks of two tiers.
func TestWriteLakes(t *testing.T) {
	if *writeLakes == "" {
		t.Skip("writes files for later builds: -write-lakes COMMIT")
	}
	version = *writeLakes
	node, cluster := archivePath(version+"-node"), archivePath(version+"-cluster")

	t.Run("node", func(t *testing.T) {
		l := newLake(t)
		l.start("--merge-target", "4KiB")
		l.fillTables()
		l.fillLog()
		l.save(node)
	})
	t.Run("cluster", func(t *testing.T) {
		l := newLake(t)
		l.unpack(node)
		l.start("--merge-target", "4KiB")
		l.untilSnapshot()
		l.stop()
		l.secure()
		l.start(l.moreDisks()...)
		l.fillColdTable()
		l.issueToken()
		l.untilStriped()
		l.save(cluster)
	})
}

// allTypes is a column of each type. Nested ones are one in the other.
const allTypes = `id int64 not null, b bool, i8 int8, i16 int16, i32 int32, u8 uint8, u16 uint16, u32 uint32, u64 uint64,
	f16 float16, f32 float32, f64 float64, d9 decimal(9,2), d38 decimal(38,10), s string, bin binary, fix fixed[4], day date,
	t_s time[s], t_us time[us], took duration[ms], at_s timestamp[s], at_ns timestamp[ns], at_utc timestamp[us, UTC],
	at_zone timestamp[ms, Europe/Berlin], list list<int32>, map map<string, int64>,
	nested struct<name: string, tags: list<struct<k: string, v: decimal(9,2)>>>`

const allTypesRows = `{"id":1,"b":true,"i8":-128,"i16":-32768,"i32":-2147483648,"u8":255,"u16":65535,"u32":4294967295,"u64":18446744073709551615,` +
	`"f16":1.5,"f32":0.1,"f64":1e300,"d9":"-1234567.89","d38":"1234567890123456789012345678.0123456789","s":"naïve \"text\", with\nlines","bin":"00ff10","fix":"deadbeef","day":"1969-12-31",` +
	`"t_s":"08:26:01","t_us":"08:26:00.000001","took":"1500ms","at_s":"1900-01-01 00:00:00","at_ns":"2024-05-06 07:08:09.123456789","at_utc":"2024-05-06T07:08:09Z",` +
	`"at_zone":"2024-05-06T07:08:09Z","list":[1,null,3],"map":{"a":1,"b":null},"nested":{"name":"x","tags":[{"k":"size","v":"1.50"},{"k":null,"v":null}]}}
{"id":2}
{"id":3,"b":false,"i8":0,"f64":-0.0,"s":"","bin":"","list":[],"map":{},"nested":{"name":null,"tags":[]}}
`

// fillTables makes tables whose columns changed, with indexes, partitions,
// merged segments, and one that was dropped.
func (l *lake) fillTables() {
	l.output("table", "create", "types", "--schema", allTypes)
	l.ingest("types", "types.ndjson", allTypesRows).matches("3 rows")

	l.output("table", "create", "orders", "--schema", "id int64 not null, country string, price decimal(9,2), at timestamp[us], note string",
		"--partition-by", "country", "--partition-by", "month(at)", "--sort-by", "at", "--lookup", "id", "--text", "note")
	l.deliver(0)
	l.deliver(1)
	l.output("table", "alter", "orders", "add", "code int32")
	l.output("table", "alter", "orders", "widen", "price", "decimal(18,2)")
	l.deliver(2)
	l.output("table", "alter", "orders", "rename", "code", "number")
	l.output("table", "alter", "orders", "drop", "number")
	l.output("table", "alter", "orders", "set", "profile=compact")
	l.deliver(3)

	l.output("table", "create", "dropped", "--schema", "id int64")
	l.ingest("dropped", "dropped.csv", "id\n1\n2\n").matches("2 rows")
	l.output("table", "drop", "dropped", "--yes")
}

func (l *lake) deliver(file int) {
	l.t.Helper()
	l.ingest("orders", fmt.Sprintf("day-%d.csv", file), ordersCSV(file)).matches("400 rows")
}

// fillLog appends the small batches of several producers in turn.
func (l *lake) fillLog() {
	l.output("table", "create", "log", "--schema", "producer int64, batch int64, line int64")
	for batch := range int64(logBatches) {
		for producer := range int64(logProducers) {
			l.put(producer, batch+1)
		}
	}
}

// snapshotEvery is how many commands the catalog takes between snapshots.
const snapshotEvery = 4096

// untilSnapshot has the catalog write one. What follows is only in its log.
func (l *lake) untilSnapshot() {
	l.output("table", "create", "busy", "--schema", "a int64")
	for i := range snapshotEvery {
		l.output("table", "alter", "busy", "set", "retain-versions="+strconv.Itoa(i%2+1))
	}
	l.output("table", "drop", "busy", "--yes")
	l.until("a snapshot", func() bool {
		all, err := filepath.Glob(filepath.Join(l.at, "raft/store/snapshots/*/state.bin"))
		return err == nil && len(all) > 0
	})
}

func (l *lake) until(what string, done func() bool) {
	l.t.Helper()
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			l.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// secure gives the node certificates: from now on others could join it.
func (l *lake) secure() {
	l.output("cluster", "init", "--dir", l.at)
	l.env["TARN_CERT"] = filepath.Join(l.at, "admin.pem")
}

// moreDisks returns the flags for five more hot disks and four cold ones. They are
// below the node's directory, which can be moved with them.
func (l *lake) moreDisks() []string {
	flags := []string{"--merge-target", "4KiB"}
	for i := range 9 {
		disk := filepath.Join(l.at, "media", strconv.Itoa(i+1))
		if i >= 5 {
			disk += ",tier=cold"
		}
		flags = append(flags, "--disk", disk)
	}
	return flags
}

func (l *lake) fillColdTable() {
	l.output("table", "create", "archive", "--schema", "id int64, text string", "--tier", "cold", "--scheme", "2+2")
	for file := range 4 {
		rows := "id,text\n"
		for i := range 300 {
			rows += fmt.Sprintf("%d,%x\n", file*300+i, (file*300+i)*2654435761)
		}
		l.ingest("archive", fmt.Sprintf("%d.csv", file), rows).matches("300 rows")
	}
}

func (l *lake) issueToken() {
	l.write(tokenName, l.output("token", "create", "later", "--role", "admin"))
	l.write(caName, l.output("cluster", "ca"))
	delete(l.env, "TARN_CERT")
	l.login()
}

// untilStriped waits until there are stripes with parity on both tiers, and
// nothing is left to do.
func (l *lake) untilStriped() {
	l.until("stripes", func() bool {
		for _, table := range []string{"orders", "archive"} {
			if !strings.Contains(l.output("stripe", "show", "--table", table, "--output", "csv"), "+2,") {
				return false
			}
		}
		return true
	})
}

// save records what the node answers, stops it and packs its directory.
func (l *lake) save(archive string) {
	l.t.Helper()
	b, err := json.MarshalIndent(l.record(), "", " ")
	if err != nil {
		l.t.Fatal(err)
	}
	l.write(recordName, string(b))
	l.stop()
	l.pack(archive)
}

// record asks for every version of every table, and for some rows by index.
func (l *lake) record() record {
	l.t.Helper()
	r := record{Histories: map[string][]commit{}, Health: l.health()}
	order := map[string]string{"types": "id", "orders": "id", "archive": "id", "log": "producer, batch, line"}
	var tables []struct{ Table string }
	l.decode(&tables, "table", "list", "--output", "json")
	for _, table := range tables {
		r.Histories[table.Table] = l.history(table.Table)
		for _, c := range r.Histories[table.Table] {
			r.ask(l, fmt.Sprintf("SELECT * FROM %s AS OF VERSION %v ORDER BY %s", table.Table, c["version"], order[table.Table]))
		}
	}
	r.ask(l, "SELECT id, country, price FROM orders WHERE id = 777")
	r.ask(l, "SELECT id FROM orders WHERE has_token(note, '1234')")
	r.ask(l, "SELECT country, month(at), count(*), sum(price), min(note) FROM orders GROUP BY country, month(at) ORDER BY 1, 2")
	return r
}

func (r *record) ask(l *lake, sql string) {
	command := []string{"query", sql, "--output", "csv"}
	r.Answers = append(r.Answers, answer{command, l.output(command...)})
}
