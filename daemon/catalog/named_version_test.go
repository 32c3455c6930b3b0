package catalog

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"pgregory.net/rapid"
)

// namedState is a table's content in the version with the name "run", and the expiry of the name.
type namedState struct {
	content string
	until   time.Time
}

func nameVersion(req wire.NameVersion) Command {
	req.Name = "run"
	return Command{Change: &NameVersion{req}}
}

// name moves the name "run" to the newest version of a table.
func (l *lake) name(t *rapid.T) {
	table := rapid.SampledFrom(lakeTables).Draw(t, "table")
	lifetime := rapid.SampledFrom([]time.Duration{time.Minute, 50 * time.Hour}).Draw(t, "lifetime")
	l.dropName(table)
	l.run(nameVersion(wire.NameVersion{Table: table, For: lifetime}), false)
	l.named[table] = namedState{l.content(l.table(table)), l.s.time.Add(lifetime)}
}

func (l *lake) dropName(table string) {
	if len(l.s.TableStore.NamedVersions(l.table(table).ID, l.now)) > 0 {
		l.run(nameVersion(wire.NameVersion{Table: table, Drop: true}), false)
	}
	delete(l.named, table)
}

// checkNamed reads the named version after an expiry of versions.
func (l *lake) checkNamed(t *rapid.T, table string) {
	want := l.named[table]
	switch got, err := l.s.Snapshot(table, expr.At{Name: "run"}); {
	case !l.s.time.Before(want.until) && !fault.IsCode(err, fault.VersionNotFound):
		t.Fatalf("an expired name of %s: got %v; want VERSION_NOT_FOUND", table, err)
	case l.s.time.Before(want.until) && (err != nil || l.content(got) != want.content):
		t.Fatalf("the named version of %s: got %v, %v; want %s", table, got, err, want.content)
	}
}

func TestNamedVersionsAreProtected(t *testing.T) {
	w := newWorld(t)
	w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: fields()}}})
	w.must(nameVersion(wire.NameVersion{Table: "t"}))
	w.must(Command{Change: &AlterTable{Name: "t", Comment: new("second version")}})

	w.refuse(nameVersion(wire.NameVersion{Table: "t"}), fault.Conflict)
	w.refuse(nameVersion(wire.NameVersion{Table: "t", At: expr.At{Version: 1}, For: -1}), fault.InvalidArgument)
	w.refuse(Command{Change: &NameVersion{wire.NameVersion{Table: "t", Name: "2024-01-01"}}}, fault.InvalidArgument)
	w.refuse(dropTable("t"), fault.InvalidArgument)
	w.must(Command{Change: &ExpireEarly{Before: testStart.AddDate(1, 0, 0)}, Time: testStart.AddDate(1, 0, 0)})
	if got, err := w.s.Snapshot("t", expr.At{Name: "run"}); err != nil || got.Version != 1 {
		t.Fatalf("got %v, %v; want version 1", got, err)
	}

	w.must(nameVersion(wire.NameVersion{Table: "t", Drop: true}))
	w.refuse(nameVersion(wire.NameVersion{Table: "t", Drop: true}), fault.VersionNotFound)
	w.must(nameVersion(wire.NameVersion{Table: "t", At: expr.At{Version: 1}, For: time.Second}))
	moved := nameVersion(wire.NameVersion{Table: "t", For: time.Second})
	moved.Time = w.s.time.Add(time.Second)
	w.must(moved) // the name has expired
	w.must(Command{Change: &DropTable{Name: "t"}, Time: moved.Time.Add(time.Second)})
}
