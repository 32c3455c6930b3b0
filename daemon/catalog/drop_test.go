package catalog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// withTable returns a world with an open epoch of the storage node, and a table.
func withTable(t *testing.T) (*world, Epoch, *Snapshot) {
	t.Helper()
	w := newWorld(t)
	w.must(Command{Change: &RegisterNode{
		Node:      "storage",
		Name:      "storage",
		Protocols: protocols.BuildProtocols(),
		Disks:     []topology.DiskFacts{{ID: "d1", Tier: "hot", Bytes: 1 << 40}},
	}})
	e := w.must(openEpoch("storage")).Epoch
	return w, e, w.must(createTable("t")).Table
}

func undrop(name, as string) Command { return Command{Change: &UndropTable{Name: name, As: as}} }

func by(name string, cmd Command) Command {
	cmd.By = []audit.Caller{{Name: name, Via: "token 1", Role: "admin"}}
	return cmd
}

func TestUndropTable(t *testing.T) {
	w, e, table := withTable(t)
	w.must(commitOf(e, table, 1))
	w.must(commitOf(e, table, 2))
	w.must(by("ana", dropTable("t")))
	if got := garbage(w.s); len(got) != 0 || verdict(w.s, base.NewSegmentID(e, 1)) != topology.Keep {
		t.Errorf("after the drop: garbage %v; want the files kept", got)
	}

	_, err := w.s.Table("t")
	f := fault.FromError(err)
	if f.Code != fault.TableNotFound || !strings.Contains(f.Message, "by ana") || f.Hint != "tarn table undrop t" {
		t.Errorf("after the drop: got %q, hint %q; want who dropped it and the command", f.Message, f.Hint)
	}

	w.refuse(commitOf(e, table, 3), fault.TableNotFound)
	w.refuse(undrop("u", ""), fault.TableNotFound)
	w.must(createTable("t"))
	w.refuse(undrop("t", ""), fault.TableExists)
	w.refuse(undrop("t", "a/b"), fault.InvalidArgument)
	back := w.must(undrop("t", "old")).Table
	if back.ID != table.ID || back.Name != "old" || back.Version != 4 || back.Commit.TotalRows != 20 ||
		len(back.Segments()) != 2 {
		t.Errorf("it came back as %q, version %d with %d rows; want old, 4 and 20",
			back.Name, back.Version, back.Commit.TotalRows)
	}
	w.must(commitOf(e, back, 3))
	w.refuse(undrop("old", ""), fault.TableExists)
}

// TestUndropByID: of two tables with the same name the last dropped comes back first.
func TestUndropByID(t *testing.T) {
	w, _, first := withTable(t)
	w.must(dropTable("t"))
	second := w.must(createTable("t")).Table
	w.must(dropTable("t"))
	if got := w.s.TableStore.Dropped(); len(got) != 2 || got[0].Table.ID != second.ID {
		t.Errorf("dropped tables: got %+v; want the last dropped first", got)
	}
	if got := w.must(undrop(fmt.Sprint(first.ID), "")).Table; got.ID != first.ID {
		t.Errorf("by id: got table %d; want %d", got.ID, first.ID)
	}
	if got := w.must(undrop("t", "u")).Table; got.ID != second.ID {
		t.Errorf("by name: got table %d; want %d", got.ID, second.ID)
	}
}

func TestDroppedTablesExpire(t *testing.T) {
	w, e, table := withTable(t)
	w.must(commitOf(e, table, 1))
	w.must(dropTable("t"))
	dropped := w.s.Time()
	if w.s.Expirable(dropped.Add(KeepDropped - time.Second)) {
		t.Error("the table expires too early")
	}
	if !w.s.Expirable(dropped.Add(KeepDropped)) {
		t.Error("the table does not expire")
	}
	w.must(Command{Change: &ExpireVersions{}, Time: dropped.Add(KeepDropped)})
	if got := garbage(w.s); len(got) != 1 || len(w.s.TableStore.Dropped()) != 0 {
		t.Errorf("a week later: garbage %v; want the segment", got)
	}
	w.refuse(undrop("t", ""), fault.TableNotFound)
}

// TestFullDiskTakesDroppedTables: the oldest go first, and only as many as needed.
func TestFullDiskTakesDroppedTables(t *testing.T) {
	w, e, _ := withTable(t)
	for i, name := range []string{"a", "b", "c"} {
		table := w.must(createTable(name)).Table
		c := commitOf(e, table, uint32(i+1))
		c.Change.(*CommitSegments).Segments[0].Bytes = 1 << 35 // a 32nd of the disk
		c.Change.(*CommitSegments).Stripes[0].Data[0].Bytes = 1 << 35
		w.must(c)
		w.must(dropTable(name))
	}
	w.must(Command{Change: &PurgeDropped{Tiers: []string{"cold"}}})
	if got := w.s.TableStore.Dropped(); len(got) != 3 {
		t.Errorf("another full tier leaves %d tables; want all", len(got))
	}
	w.must(Command{Change: &PurgeDropped{Tiers: []string{"hot"}}})
	if got := w.s.TableStore.Dropped(); len(got) != 1 || got[0].Table.Name != "c" {
		t.Errorf("left are %d tables; want only the last one", len(got))
	}
}

// TestFailedLoadLeavesNoTable: what a load has created and dropped again is no dropped table.
func TestFailedLoadLeavesNoTable(t *testing.T) {
	w, _, table := withTable(t)
	w.must(Command{Change: &DropTable{Name: "t", ID: table.ID, IfVersion: table.Version}})
	if got := w.s.TableStore.Dropped(); len(got) != 0 {
		t.Errorf("got %d dropped tables; want none", len(got))
	}
}

// TestDropKeepsRows: neither a conditional drop nor a flood of dropped tables destroys rows. The empty tables are
// bounded.
func TestDropKeepsRows(t *testing.T) {
	w, e, table := withTable(t)
	version := w.must(commitOf(e, table, 1)).Version
	w.must(Command{Change: &DropTable{Name: "t", ID: table.ID, IfVersion: version}})
	w.must(createTable("t"))
	for range maxDropped + 1 {
		w.must(dropTable("t"))
		w.must(createTable("t"))
	}
	if got := len(w.s.TableStore.Dropped()); got != maxDropped {
		t.Errorf("got %d dropped tables; want %d", got, maxDropped)
	}
	w.must(undrop(fmt.Sprint(table.ID), "back"))
}

// TestWhoDidWhat: history and audit log name the client, also after a snapshot.
func TestWhoDidWhat(t *testing.T) {
	w, e, table := withTable(t)
	w.must(by("etl", commitOf(e, table, 1)))
	w.must(by("etl", commitOf(e, table, 2)))
	shared := commitOf(e, table, 3)
	shared.By = []audit.Caller{
		{Name: "etl", Via: "token 1", Role: "admin"},
		{Name: "node storage", Via: "certificate 2", Role: "node"},
	}
	w.must(shared)
	w.must(by("ana", dropTable("t")))
	w.refuse(by("eve", dropTable("t")), fault.TableNotFound)

	back, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
	if err != nil {
		t.Fatal(err)
	}
	w.s = back
	w.must(undrop("t", ""))

	var got []string
	for _, entry := range w.s.AuditLog().All() {
		got = append(got, fmt.Sprintf("%s: %s %s %d", entry.User, entry.Change, entry.Object, entry.Times))
	}
	want := ": table create t 1|ana: table drop t 1|: table undrop t 1|etl: table append t 3|node storage: " +
		"table append t 1"
	if text := strings.Join(got, "|"); text != want {
		t.Errorf("audit log: got %s\nwant %s", text, want)
	}

	commits, err := w.s.History("t")
	if err != nil || commits[1].By != "etl" || commits[3].By != "etl, node storage" {
		t.Errorf("history: got %+v, %v", commits, err)
	}
}

// TestClockOfDroppedTables: a table that was dropped while the clock was ahead comes back after the
// clock was set, and the state can still be read.
func TestClockOfDroppedTables(t *testing.T) {
	w, e, table := withTable(t)
	right := w.s.Time()
	ahead := commitOf(e, table, 1)
	ahead.Time = right.Add(365 * 24 * time.Hour)
	w.must(ahead)
	drop := dropTable("t")
	drop.Time = ahead.Time
	w.must(drop)

	w.must(Command{Change: &SetClock{To: right}, Time: right})
	if got := w.s.TableStore.Dropped()[0].Time; got.After(right) {
		t.Errorf("the drop is from %v; want no later than %v", got, right)
	}
	back := undrop("t", "")
	back.Time = right
	w.must(back)
	if _, err := DecodeState(bytes.NewReader(encoded(t, w.s))); err != nil {
		t.Errorf("after the undrop: %v", err)
	}
}
