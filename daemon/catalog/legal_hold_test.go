package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// heldTable is the table s.t, partitioned by price. Version 2 has the segments 1 and 2, version 3 also 3 and 4, version
// 4 has merged 1 and 3 into 5. Odd segments have the price 1, even ones the price 2.
type heldTable struct {
	*world
	e     Epoch
	table *Snapshot
	last  uint32
}

func newHeldTable(t *testing.T) *heldTable {
	w, e, _ := withTable(t)
	create := createTable("s.t")
	create.Change.(*CreateTable).PartitionBy = []string{"price"}
	h := &heldTable{w, e, w.must(create).Table, 100}
	h.must(h.commit("append", nil, 1, 2))
	h.must(h.commit("append", nil, 3, 4))
	h.must(h.commit(mvcc.OperationMerge, []uint32{1, 3}, 5, 7))
	return h
}

func (h *heldTable) ids(ns []uint32) (ids []SegmentID) {
	for _, n := range ns {
		ids = append(ids, base.NewSegmentID(h.e, n))
	}
	return ids
}

// commit adds segments of ten rows each, and removes others.
func (h *heldTable) commit(operation string, remove []uint32, add ...uint32) Command {
	cmd := commitOf(h.e, h.table, add...)
	c := cmd.Change.(*CommitSegments)
	c.Txn = fmt.Sprint(operation, remove, add)
	c.Operation = operation
	c.Remove = h.ids(remove)
	for i, n := range add {
		c.Segments[i].Partition = []schema.PartitionValue{{Text: fmt.Sprint(2 - n%2)}}
	}
	return cmd
}

// deleteRows deletes three rows of a segment.
func (h *heldTable) deleteRows(from uint32) Command {
	h.last++
	file := segmentOf(h.e, h.table, h.last)
	cmd := h.commit("delete", nil)
	cmd.Change.(*CommitSegments).Stripes = []topology.NewStripe{stripeOf(file)}
	cmd.Change.(*CommitSegments).Delete = &DeleteRows{
		File: topology.Shard{Segment: file.ID, Bytes: file.Bytes, Hash: file.Hash},
		From: []DeletedFrom{{Segment: base.NewSegmentID(h.e, from), Rows: 3}},
	}
	return cmd
}

func setHold(name string, c wire.SetHold) Command {
	c.Name = name
	if c.Table == "" {
		c.Table = "s.t"
	}
	return Command{Change: (*SetHold)(&c)}
}

func releaseHold(name string) Command { return Command{Change: &ReleaseHold{Name: name}} }

// archive replaces a segment by an entry in the vault tape.
func (h *heldTable) archive(from, to uint32) Command {
	cmd := h.commit(mvcc.OperationMerge, []uint32{from}, to)
	c := cmd.Change.(*CommitSegments)
	c.Stripes = nil
	c.Segments[0].Archived = &mvcc.Archived{File: base.NewSegmentID(h.e, from), Vaults: []string{"tape"}}
	return cmd
}

// TestHeldRowsStay tries everything that removes rows, and what keeps them, on a held table, a held partition and a
// held version. Without the hold, and after its release, all of it is possible.
func TestHeldRowsStay(t *testing.T) {
	h := newHeldTable(t)
	h.must(Command{Change: &AddVault{Name: "tape", Place: "/mnt/tape", Durable: true}})
	replaced := createTable("s.t")
	replaced.Change.(*CreateTable).Replace = true
	later := h.commit("append", nil, 21)
	later.Change.(*CommitSegments).Table = h.must(Command{Change: &ReserveTable{}}).Reserved
	later.Change.(*CommitSegments).Create = &wire.CreateTable{
		Name:        "s.t",
		Fields:      fields(),
		PartitionBy: []string{"price"},
		Replace:     true,
	}
	alter := func(a wire.AlterTable) Command {
		a.Name = "s.t"
		return Command{Change: (*AlterTable)(&a)}
	}

	const table, partition, version = "table", "partition", "version"
	for name, c := range map[string]struct {
		cmd   Command
		holds []string // that refuse it
	}{
		"drop":                         {dropTable("s.t"), []string{table, partition, version}},
		"create or replace":            {replaced, []string{table, partition, version}},
		"create or replace, with rows": {later, []string{table, partition, version}},
		"drop schema cascade": {
			Command{Change: &DropSchema{Name: "s", Cascade: true}},
			[]string{table, partition, version},
		},
		"drop column":            {alter(wire.AlterTable{Drop: "day"}), []string{table, partition}},
		"truncate":               {h.commit("delete", []uint32{2, 4, 5, 7}), []string{table, partition}},
		"delete a held segment":  {h.commit("delete", []uint32{5}), []string{table, partition}},
		"delete held rows":       {h.deleteRows(5), []string{table, partition}},
		"delete another segment": {h.commit("delete", []uint32{2}), []string{table}},
		"delete other rows":      {h.deleteRows(2), []string{table}},
		"update":                 {h.commit("update", []uint32{5}, 23), []string{table, partition}},
		"replace by an append":   {h.commit("append", []uint32{5}, 23), []string{table, partition}},
		"a merge that loses a segment": {
			h.commit(mvcc.OperationMerge, []uint32{5, 7}, 23),
			[]string{table, partition},
		},
		"a merge into another partition": {h.commit(mvcc.OperationMerge, []uint32{5}, 22), []string{partition}},
		"a transaction with a drop": {
			Command{Change: &Transaction{Changes: []Command{h.commit("append", nil, 23), dropTable("s.t")}}},
			[]string{table, partition, version},
		},
		"rollback to fewer held rows": {
			Command{Change: &RollbackTable{Name: "s.t", To: 2}},
			[]string{table, partition},
		},
		"rollback to before the hold": {
			Command{Change: &RollbackTable{Name: "s.t", To: 3}},
			[]string{table, partition},
		},
		"archive": {h.archive(5, 23), []string{table, partition}},
		"append":  {h.commit("append", nil, 23), nil},
		"merge":   {h.commit(mvcc.OperationMerge, []uint32{5, 7}, 23, 25), nil},
		"rename":  {rename("s.t", "other"), nil},
		"add a column": {
			alter(wire.AlterTable{Add: &schema.Field{Name: "x", Type: fields()[0].Type, Nullable: true}}), nil,
		},
		"rename a column": {
			alter(wire.AlterTable{Rename: &wire.Rename{From: "day", To: "date"}}), []string{table, partition},
		},
		"clone":                            {clone("s.t", "c", 4), nil},
		"drop dropped tables and versions": {Command{Change: &PurgeDropped{}}, nil},
	} {
		for kind, hold := range map[string]wire.SetHold{
			"":        {},
			table:     {},
			partition: {Partition: "price=1"},
			version:   {Version: 2},
		} {
			w := &world{t, h.s}
			if kind != "" {
				hold.Reason = "lawsuit of Miller"
				w.must(by("ana", setHold("case-4711", hold)))
				w.s = reencoded(t, w.s)
			}

			r := w.apply(c.cmd)
			if !slices.Contains(c.holds, kind) {
				if r.Err != nil {
					t.Errorf("%s, hold on %q: %v; want it to go on", name, kind, r.Err)
				}
				continue
			}
			if r.Err == nil || r.Err.Code != fault.Held ||
				!strings.Contains(r.Err.Message, `"case-4711" (lawsuit of Miller; set by ana`) ||
				r.Err.Hint != "tarn hold list" {
				t.Errorf("%s, hold on a %s: %v; want a refusal that names the hold", name, kind, r.Err)
			}
			w.must(releaseHold("case-4711"))
			if r := w.apply(c.cmd); r.Err != nil {
				t.Errorf("%s, after the hold on a %s: %v", name, kind, r.Err)
			}
		}
	}
}

// TestRollbackOfOtherRows: a rollback is possible if it leaves held rows as they are, also if they were merged
// meanwhile.
func TestRollbackOfOtherRows(t *testing.T) {
	h := newHeldTable(t)
	h.must(setHold("case", wire.SetHold{Partition: "price=1"}))
	h.must(h.commit("append", nil, 12)) // version 5, which comes back
	h.must(h.commit("append", nil, 14))
	h.must(h.commit(mvcc.OperationMerge, []uint32{5, 7}, 23, 25))
	back := h.must(Command{Change: &RollbackTable{Name: "s.t", To: 5}}).Table
	if back.Commit.TotalRows != 50 {
		t.Errorf("the table has %d rows; want 50", back.Commit.TotalRows)
	}
	h.must(h.commit("append", nil, 27))
	h.refuse(Command{Change: &RollbackTable{Name: "s.t", To: 5}}, fault.Held)
}

func TestHeldValuesKeepTheirType(t *testing.T) {
	for _, c := range []struct {
		from, to    string
		isAutomatic bool
		want        fault.Code
	}{
		{"int32", "int64", false, ""},
		{"int32", "int64", true, ""},
		{"decimal(9,2)", "decimal(18,2)", false, ""},
		{"struct<a: int32>", "struct<a: int64, b: string>", true, ""},
		{"int32", "string", false, fault.Held},
		{"int32", "decimal(18,2)", false, fault.Held},
		{"float32", "float64", false, fault.Held},
		{"date", "timestamp[us]", false, fault.Held},
		{"list<int32>", "list<string>", false, fault.Held},
		{"int32", "json", true, fault.SchemaMismatch},
	} {
		h := newHeldTable(t)
		column := schema.Field{Name: "x", Type: kit.Must(schema.ParseType(c.from)), Nullable: true, IsInferred: true}
		h.must(Command{Change: &AlterTable{Name: "s.t", Add: &column}})
		widen := Command{Change: &AlterTable{
			Name:  "s.t",
			Widen: &wire.Widen{Column: "x", Type: c.to, IsAutomatic: c.isAutomatic},
		}}

		h.must(setHold("case", wire.SetHold{}))
		if c.want != "" {
			h.refuse(widen, c.want)
			h.must(Command{Change: &ReleaseHold{Name: "case"}})
		}
		h.must(widen)
	}
}

// TestHeldVersion: a held version outlives retention, with its segments and deleted rows. After the release all of it
// goes, unless a query still reads it.
func TestHeldVersion(t *testing.T) {
	h := newHeldTable(t)
	h.must(Command{Change: &AlterTable{
		Name:    "s.t",
		Options: &wire.TableOptions{RetainVersions: 1, RetainFor: time.Second},
	}})
	deleted := h.must(h.deleteRows(2))
	want := deleted.Table.Segments()
	h.must(setHold("audit", wire.SetHold{Version: int64(deleted.Version)}))
	h.must(h.commit("delete", []uint32{4, 5, 7}))
	file := want[slices.IndexFunc(want, func(seg *Segment) bool { return seg.Deleted != nil })].Deleted.File
	last := h.commit("delete", []uint32{2})
	last.Change.(*CommitSegments).Seen = []SegmentID{file}
	h.must(last)

	expire := Command{Change: &ExpireVersions{}, Time: h.s.Time().Add(24 * 365 * time.Hour)}
	check := func(when string, kept bool) {
		t.Helper()
		at, err := h.s.Snapshot("s.t", expr.At{Version: int64(deleted.Version)})
		if kept != (err == nil) {
			t.Fatalf("%s: %v; want the version: %v", when, err, kept)
		}
		_, err = h.s.Snapshot("s.t", expr.At{Version: int64(deleted.Version) - 1})
		if !fault.IsCode(err, fault.VersionNotFound) {
			t.Errorf("%s: the version before: %v; want it to be gone", when, err)
		}
		if kept && (at.Commit.TotalRows != 37 || len(at.Segments()) != len(want)) {
			t.Errorf("%s: the version has %d rows in %d segments; want 37 in %d",
				when, at.Commit.TotalRows, len(at.Segments()), len(want))
		}
		for _, id := range append(h.ids([]uint32{2, 4, 5, 7}), file) {
			if got := verdict(h.s, id); (got == topology.Keep) != kept {
				t.Errorf("%s: verdict of %s: %v; want it kept: %v", when, id, got, kept)
			}
		}
	}
	h.must(expire)
	check("a year later", true)
	if got := verdict(h.s, base.NewSegmentID(h.e, 1)); got != topology.Trash {
		t.Errorf("a segment that was merged away before the held version: %v; want trash", got)
	}
	if h.s.Expirable(h.s.Time()) {
		t.Error("the held version is to expire again and again")
	}
	if _, err := h.s.Snapshot("s.t", expr.At{Time: expire.Time.Add(-time.Hour)}); err != nil {
		t.Errorf("an hour ago: %v; want the newest version of then", err)
	}
	_, err := h.s.Snapshot("s.t", expr.At{Time: deleted.Table.Commit.Time})
	if !fault.IsCode(err, fault.VersionNotFound) {
		t.Errorf("the time of the held version: %v; want it only by its number, because versions after it are gone",
			err)
	}
	h.s = reencoded(t, h.s)
	check("after a restart", true)
	if _, _, ok := h.s.TableStore.SegmentOf(want[0].ID); !ok {
		t.Error("a segment of the held version has no table")
	}

	h.must(releaseHold("audit"))
	reading := TableVersion{h.table.ID, deleted.Version}
	if h.s.Expirable(h.s.Time(), reading) || !h.s.Expirable(h.s.Time()) {
		t.Error("the released version is not to expire, or although a query reads it")
	}
	h.must(Command{Change: &ExpireVersions{InUse: []TableVersion{reading}}, Time: expire.Time})
	check("while a query reads it", true)
	h.must(Command{Change: &ExpireVersions{}, Time: expire.Time})
	check("after the release", false)
}

// TestSetHold: names are unique, holds are in the audit log, and mistakes are refused.
func TestSetHold(t *testing.T) {
	h := newHeldTable(t)
	end := testStart.AddDate(7, 0, 0)
	h.must(by("ana", setHold("tax", wire.SetHold{Partition: "price=2", Until: end, Locked: true, Reason: "§ 147 AO"})))
	h.must(by("ana", setHold("case", wire.SetHold{Version: 2})))
	h.must(by("bob", releaseHold("case")))
	h.must(createTable("gone"))
	h.must(dropTable("gone"))
	h.must(setHold("day", wire.SetHold{Table: "t", For: 24 * time.Hour}))

	for name, c := range map[string]struct {
		cmd  Command
		code fault.Code
	}{
		"a name that another table has": {
			setHold("tax", wire.SetHold{Table: "t", Until: end}), fault.InvalidArgument,
		},
		"a locked hold that would end early": {
			setHold("tax", wire.SetHold{Partition: "price=2", Until: end.AddDate(-1, 0, 0)}), fault.InvalidArgument,
		},
		"release of a locked hold":         {releaseHold("tax"), fault.Held},
		"release of a hold that has ended": {releaseHold("case"), fault.InvalidArgument},
		"a dropped table":                  {setHold("x", wire.SetHold{Table: "gone"}), fault.TableNotFound},
		"an unknown table":                 {setHold("x", wire.SetHold{Table: "nosuch"}), fault.TableNotFound},
		"an unknown partition":             {setHold("x", wire.SetHold{Partition: "price=3"}), fault.InvalidArgument},
		"an unknown version":               {setHold("x", wire.SetHold{Version: 99}), fault.VersionNotFound},
		"two ends": {
			setHold("x", wire.SetHold{Until: end, For: time.Hour}), fault.InvalidArgument,
		},
		"an end in the past":    {setHold("x", wire.SetHold{For: -time.Hour}), fault.InvalidArgument},
		"a lock without an end": {setHold("x", wire.SetHold{Locked: true}), fault.InvalidArgument},
		"a partition of a version": {
			setHold("x", wire.SetHold{Partition: "price=2", Version: 2}), fault.InvalidArgument,
		},
		"a long reason": {
			setHold("x", wire.SetHold{Reason: strings.Repeat("x", base.MaxKeyBytes+1)}), fault.InvalidArgument,
		},
		"no name": {setHold("", wire.SetHold{}), fault.InvalidArgument},
	} {
		w := &world{t, h.s}
		t.Run(name, func(t *testing.T) { w.t = t; w.refuse(c.cmd, c.code) })
	}

	h.must(setHold("tax", wire.SetHold{Partition: "price=2", Until: end.AddDate(1, 0, 0)}))
	holds := LegalHolds(h.s)
	if len(holds) != 2 || holds[0].Name != "day" || holds[1].Partition != "price=2" ||
		!holds[1].Until.Equal(end.AddDate(1, 0, 0)) || !holds[1].Locked || holds[1].By != "ana" {
		t.Errorf("the holds are %+v", holds)
	}
	var log []string
	for _, e := range h.s.AuditLog().All() {
		if strings.HasPrefix(e.Change, "hold ") && e.User != "" {
			log = append(log, fmt.Sprintf("%s: %s %s: %s", e.User, e.Change, e.Object, e.Detail))
		}
	}
	want := "ana: hold create tax: table s.t, partition price=2, until 2033-03-01 12:00:00, locked: § 147 AO|" +
		"ana: hold create case: table s.t, version 2, until it is released|bob: hold release case: table s.t"
	if got := strings.Join(log, "|"); got != want {
		t.Errorf("audit log: got %s\nwant %s", got, want)
	}

	ended := dropTable("t")
	h.refuse(ended, fault.Held)
	ended.Time = h.s.Time().Add(24 * time.Hour)
	h.must(ended)
}

// TestHoldOfOneTable: a clone has the held segments, but its rows are its own.
func TestHoldOfOneTable(t *testing.T) {
	h := newHeldTable(t)
	h.must(setHold("case", wire.SetHold{}))
	h.must(clone("s.t", "c", 4))
	h.must(dropTable("c"))
	h.must(Command{Change: &PurgeDropped{}})
	if got := verdict(h.s, base.NewSegmentID(h.e, 5)); got != topology.Keep {
		t.Errorf("after the clone was dropped: verdict of a held segment: %v", got)
	}
	h.refuse(dropTable("s.t"), fault.Held)
}
