package catalog

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/epochs"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestEpochsOfOneNodeCloseEachOther(t *testing.T) {
	w := newWorld(t)
	first := w.must(openEpoch("n1")).Epoch
	other := w.must(openEpoch("n2")).Epoch
	second := w.must(openEpoch("n1")).Epoch
	if first != 1 || other != 2 || second != 3 {
		t.Errorf("epochs: got %d, %d, %d; want 1, 2, 3", first, other, second)
	}
	table := w.must(createTable("t")).Table
	w.refuse(commitOf(first, table, 1), fault.Conflict)
	w.refuse(commitOf(9, table, 1), fault.Conflict)
	w.must(commitOf(other, table, 1))
	w.must(commitOf(second, table, 1))
	w.refuse(openEpoch(""), fault.InvalidArgument)
}

func TestEpochsRunOut(t *testing.T) {
	w := newWorld(t)
	w.s.Epochs.LoadLast(1<<32 - 2)
	w.must(openEpoch("n1"))
	w.refuse(openEpoch("n1"), fault.LimitExceeded)
}

func TestCommandsHoldOneChange(t *testing.T) {
	w := newWorld(t)
	w.refuse(Command{}, fault.InvalidArgument)
	for _, inner := range []Change{nil, &OpenEpoch{"n"}, &Transaction{}, &CommandPart{}} {
		w.refuse(Command{Change: &Transaction{Changes: []Command{{Change: inner}}}}, fault.InvalidArgument)
	}
}

func TestCreateTable(t *testing.T) {
	w := newWorld(t)
	cmd := createTable("orders")
	cmd.Change.(*CreateTable).PartitionBy = []string{"day(day)", "bucket(4, id)"}
	cmd.Change.(*CreateTable).SortBy = []string{"id", "price DESC"}
	cmd.Change.(*CreateTable).Options.FlushInterval = time.Second
	got := w.must(cmd).Table
	if want := []string{"id", "price", "day"}; !slices.Equal(got.Schema.Names(), want) || got.Schema.Fields[2].ID != 3 {
		t.Errorf("schema: got %v; want %v with ids 1 to 3", got.Schema, want)
	}
	if len(got.PartitionBy) != 2 || got.PartitionBy[1].N != 4 {
		t.Errorf("partition: got %v", got.PartitionBy)
	}
	if want := []schema.SortKey{{FieldID: 1}, {FieldID: 2, Desc: true}}; !slices.Equal(got.SortBy, want) {
		t.Errorf("sort: got %v; want %v", got.SortBy, want)
	}
	want := (wire.TableOptions{
		FlushInterval:  time.Second,
		RetainVersions: 1000,
		RetainFor:      7 * 24 * time.Hour,
		Profile:        "default",
	})
	if !reflect.DeepEqual(got.Options, want) {
		t.Errorf("options: got %v; want %v", got.Options, want)
	}
	if got.Version != 1 || got.Commit.Operation != "create" || len(got.Segments()) != 0 {
		t.Errorf("snapshot: got %+v", got)
	}
	w.refuse(cmd, fault.TableExists)
	cmd.Change.(*CreateTable).IfNotExists = true
	if r := w.must(cmd); !r.Duplicate || r.Table != got {
		t.Errorf("if not exists: got %+v; want the table that is there", r)
	}
}

func TestCreateTableRefuses(t *testing.T) {
	for name, change := range map[string]func(*wire.CreateTable){
		"no name":                func(c *wire.CreateTable) { c.Name = "" },
		"slash":                  func(c *wire.CreateTable) { c.Name = "a/b" },
		"dot":                    func(c *wire.CreateTable) { c.Name = ".t" },
		"level in a table":       func(c *wire.CreateTable) { c.Name = "a.b~c" },
		"level without a schema": func(c *wire.CreateTable) { c.Name = "b~c" },
		"empty level":            func(c *wire.CreateTable) { c.Name = "~b.c" },
		"reserved level":         func(c *wire.CreateTable) { c.Name = "system~b.c" },
		"control character":      func(c *wire.CreateTable) { c.Name = "a\nb" },
		"long name":              func(c *wire.CreateTable) { c.Name = strings.Repeat("a", 256) },
		"no fields":              func(c *wire.CreateTable) { c.Fields = nil },
		"no type":                func(c *wire.CreateTable) { c.Fields[0].Type = nil },
		"strange type":           func(c *wire.CreateTable) { c.Fields[0].Type = arrow.FixedWidthTypes.MonthInterval },
		"not canonical":          func(c *wire.CreateTable) { c.Fields[0].Type = arrow.BinaryTypes.LargeString },
		"doubled column":         func(c *wire.CreateTable) { c.Fields[1].Name = "ID" },
		"partition column":       func(c *wire.CreateTable) { c.PartitionBy = []string{"nix"} },
		"partition function":     func(c *wire.CreateTable) { c.PartitionBy = []string{"week(day)"} },
		"partition twice":        func(c *wire.CreateTable) { c.PartitionBy = []string{"id", "id"} },
		"partition directory": func(c *wire.CreateTable) {
			c.PartitionBy = []string{"bucket(4, id)", "bucket(8, id)"}
		},
		"sort twice":        func(c *wire.CreateTable) { c.SortBy = []string{"id", "id desc"} },
		"fast flush":        func(c *wire.CreateTable) { c.Options.FlushInterval = time.Millisecond },
		"slow flush":        func(c *wire.CreateTable) { c.Options.FlushInterval = 6 * time.Second },
		"negative versions": func(c *wire.CreateTable) { c.Options.RetainVersions = -1 },
		"negative age":      func(c *wire.CreateTable) { c.Options.RetainFor = -time.Second },
		"scheme":            func(c *wire.CreateTable) { c.Options.Scheme = "big" },
		"scheme of copies":  func(c *wire.CreateTable) { c.Options.Scheme = "1+2" },
		"little parity":     func(c *wire.CreateTable) { c.Options.Scheme = "8+1" },
		"sort by a list": func(c *wire.CreateTable) {
			c.Fields[0].Type = arrow.ListOfField(arrow.Field{
				Name:     "item",
				Type:     arrow.PrimitiveTypes.Int8,
				Nullable: true,
			})
			c.SortBy = []string{"id"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := createTable("t")
			change(&cmd.Change.(*CreateTable).CreateTable)
			newWorld(t).refuse(cmd, fault.InvalidArgument)
		})
	}
	cmd := createTable("t")
	cmd.Change.(*CreateTable).SortBy = []string{"prize desc"}
	r := newWorld(t).refuse(cmd, fault.ColumnNotFound)
	if !strings.Contains(r.Err.Message, `did you mean "price"?`) {
		t.Errorf("got %q; want a suggestion", r.Err.Message)
	}
}

func TestTableNotFoundSuggests(t *testing.T) {
	w := newWorld(t)
	w.must(createTable("orders"))
	_, err := w.s.Table("ordres")
	if !fault.IsCode(err, fault.TableNotFound) || !strings.Contains(err.Error(), `did you mean "orders"?`) {
		t.Errorf("got %v; want TABLE_NOT_FOUND with a suggestion", err)
	}
	if _, err := w.s.TableByID(7); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("by id: got %v; want TABLE_NOT_FOUND", err)
	}
	if _, err := w.s.History("nix"); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("history: got %v; want TABLE_NOT_FOUND", err)
	}
}

// ready is a world with an epoch and a table.
func ready(t *testing.T, options ...wire.TableOptions) (*world, Epoch, *Snapshot) {
	w := newWorld(t)
	e := w.must(openEpoch("n1")).Epoch
	cmd := createTable("t")
	for _, o := range options {
		cmd.Change.(*CreateTable).Options = o
	}
	return w, e, w.must(cmd).Table
}

func TestCommitIsVisibleAtOnce(t *testing.T) {
	w, e, table := ready(t)
	r := w.must(commitOf(e, table, 2, 1))
	got, err := w.s.Table("t")
	if err != nil || got != r.Table || r.Version != 2 || r.Index != 5 {
		t.Fatalf("got %+v and %+v, %v", r, got, err)
	}
	if want := "[00000001-00000001 00000001-00000002]"; fmt.Sprint(idsOf(got)) != want {
		t.Errorf("segments: got %v; want %v", idsOf(got), want)
	}
	want := Commit{
		Version: 2, Time: testStart.Add(3 * time.Second), Index: 5, Operation: "append",
		Rows: 20, Bytes: 200, Segments: 2, TotalRows: 20, SchemaID: 1,
	}
	if !reflect.DeepEqual(got.Commit, want) {
		t.Errorf("commit: got %+v; want %+v", got.Commit, want)
	}
	if s := got.Segments()[0]; s.Added != 2 || s.Removed != 0 || verdict(w.s, s.ID) != topology.Keep {
		t.Errorf("segment: got %+v, verdict %v", s, verdict(w.s, s.ID))
	}
	if len(table.Segments()) != 0 {
		t.Error("the snapshot before the commit changed")
	}
}

func idsOf(s *Snapshot) []SegmentID {
	ids := make([]SegmentID, len(s.Segments()))
	for i, seg := range s.Segments() {
		ids[i] = seg.ID
	}
	return ids
}

func TestCommitRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*CommitSegments)
		code   fault.Code
	}{
		"no txn":        {func(c *CommitSegments) { c.Txn = "" }, fault.InvalidArgument},
		"long key":      {func(c *CommitSegments) { c.Key = strings.Repeat("k", 1025) }, fault.InvalidArgument},
		"unknown table": {func(c *CommitSegments) { c.Table = 7 }, fault.TableNotFound},
		"unknown schema": {
			func(c *CommitSegments) { c.SchemaID, c.Segments[0].SchemaID = 9, 9 },
			fault.SchemaMismatch,
		},
		"other schema": {func(c *CommitSegments) { c.Segments[0].SchemaID = 2 }, fault.InvalidArgument},
		"other epoch":  {func(c *CommitSegments) { c.Segments[0].ID = base.NewSegmentID(9, 1) }, fault.InvalidArgument},
		"segment twice": {
			func(c *CommitSegments) { c.Segments = append(c.Segments, c.Segments[0]) },
			fault.InvalidArgument,
		},
		"negative rows": {func(c *CommitSegments) { c.Segments[0].Rows = -1 }, fault.InvalidArgument},
		"partition values": {
			func(c *CommitSegments) { c.Segments[0].Partition = make([]schema.PartitionValue, 1) },
			fault.SchemaMismatch,
		},
		"batch twice": {func(c *CommitSegments) {
			c.Producers = []wire.BatchID{{Producer: "p", Seq: 1}, {Producer: "p", Seq: 1}}
		}, fault.InvalidArgument},
		"no producer":    {func(c *CommitSegments) { c.Producers = []wire.BatchID{{Seq: 1}} }, fault.InvalidArgument},
		"remove nothing": {func(c *CommitSegments) { c.Remove = []SegmentID{77} }, fault.Conflict},
		"remove twice":   {func(c *CommitSegments) { c.Remove = []SegmentID{77, 77} }, fault.InvalidArgument},
	} {
		t.Run(name, func(t *testing.T) {
			w, e, table := ready(t)
			cmd := commitOf(e, table, 1)
			c.change(cmd.Change.(*CommitSegments))
			w.refuse(cmd, c.code)
		})
	}
}

func TestRetriesOfACommit(t *testing.T) {
	w, e, table := ready(t)
	cmd := commitOf(e, table, 1)
	first := w.must(cmd)
	w.must(commitOf(e, table, 2))
	again := w.must(cmd)
	if again.Version != first.Version || again.Index != first.Index || again.Duplicate {
		t.Errorf("retry: got %+v; want the result of the first try", again)
	}
	if again.Table.Version != 3 || len(again.Table.Segments()) != 2 {
		t.Errorf("retry: got %+v; want nothing added", again.Table)
	}

	// The epoch is closed, its transactions forgotten: a late twin of the node
	// must not hear "rejected" and delete the files.
	w.must(openEpoch("n1"))
	late := w.must(cmd)
	if late.Version != first.Version || late.Duplicate || len(late.Table.Segments()) != 2 {
		t.Errorf("retry after the epoch: got %+v; want the version of the first try", late)
	}
	w.refuse(commitOf(e, table, 3), fault.Conflict)
	w.refuse(commitOf(e, table, 2, 3), fault.Conflict)
}

func TestSegmentBelongsToOneCommit(t *testing.T) {
	w, e, table := ready(t)
	w.must(commitOf(e, table, 1))
	w.must(commitOf(e, table, 2))
	w.refuse(commitOf(e, table, 1, 2), fault.Conflict) // as a whole it never was
	other := w.must(createTable("other")).Table
	stolen := commitOf(e, other, 1)
	stolen.Change.(*CommitSegments).Txn = "thief"
	w.refuse(stolen, fault.Conflict)
	w.must(dropTable("t"))
	w.refuse(stolen, fault.Conflict) // garbage does not come back
}

func TestTransactionsAreForgottenInOrder(t *testing.T) {
	w, e, table := ready(t)
	empty := func(n int) Command {
		return Command{Change: &CommitSegments{Txn: fmt.Sprint(n), Epoch: e, Table: table.ID, SchemaID: 1}}
	}
	for n := range epochs.TxnWindow + 1 {
		w.must(empty(n))
	}
	if r := w.must(empty(1)); r.Version != 3 {
		t.Errorf("transaction 1 was made as version 3; its retry says %d", r.Version)
	}
	if r := w.must(empty(0)); r.Version != epochs.TxnWindow+3 {
		t.Errorf("transaction 0 is older than the window; its retry says version %d", r.Version)
	}
}

func TestKeys(t *testing.T) {
	w, e, table := ready(t)
	cmd := commitOf(e, table, 1)
	cmd.Change.(*CommitSegments).Key = "2026-03-01.csv"
	first := w.must(cmd)
	other := commitOf(e, table, 2)
	other.Change.(*CommitSegments).Key = "2026-03-01.csv"
	r := w.must(other)
	if !r.Duplicate || r.Version != first.Version || len(r.Table.Segments()) != 1 {
		t.Errorf("same key: got %+v; want a duplicate of version %d", r, first.Version)
	}
	if again := w.must(cmd); again.Duplicate || again.Version != first.Version {
		t.Errorf("retry with a key: got %+v; want success, for its files are in use", again)
	}
	if v, ok := w.s.TableStore.CommittedKey(table.ID, "2026-03-01.csv"); !ok || v.Version != first.Version {
		t.Errorf("committed key: got %+v, %v; want version %d", v, ok, first.Version)
	}
	if got := verdict(w.s, base.NewSegmentID(e, 2)); got != topology.Wait {
		t.Errorf("segment of the duplicate: got verdict %v; want Wait", got)
	}
	second := w.must(createTable("u")).Table
	other.Change.(*CommitSegments).Table = second.ID
	other.Change.(*CommitSegments).Txn = "u1"
	if r := w.must(other); r.Duplicate {
		t.Error("a key of one table counted in another")
	}
}

// TestKeyContent keeps the hash beside a key, also in a snapshot, and returns
// it to a commit with the same key.
func TestKeyContent(t *testing.T) {
	w, e, table := ready(t)
	cmd := commitOf(e, table, 1)
	cmd.Change.(*CommitSegments).Key = "orders.csv"
	cmd.Change.(*CommitSegments).Content = "0a0b"
	first := w.must(cmd)
	other := commitOf(e, table, 2)
	other.Change.(*CommitSegments).Key = "orders.csv"
	other.Change.(*CommitSegments).Content = "0c0d"
	if r := w.must(other); !r.Duplicate || r.Keyed.Content != "0a0b" || r.Version != first.Version {
		t.Errorf("same key, other content: got %+v; want a duplicate with the content 0a0b", r)
	}
	other.Change.(*CommitSegments).Key = ""
	other.Change.(*CommitSegments).Txn = "no key"
	if r := w.apply(other); !fault.IsCode(r.Err, fault.InvalidArgument) {
		t.Errorf("content without a key: got %v; want INVALID_ARGUMENT", r.Err)
	}
}

func TestKeysOutliveVersionsByAWindow(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{RetainVersions: 1, RetainFor: time.Nanosecond})
	const n = keyWindow + 20
	for i := range n {
		c := commitOf(e, table)
		c.Change.(*CommitSegments).Txn = fmt.Sprint(i)
		c.Change.(*CommitSegments).Key = fmt.Sprint(i)
		w.must(c)
	}
	if _, ok := w.s.TableStore.CommittedKey(table.ID, "0"); !ok {
		t.Error("a key was forgotten though its version is kept")
	}
	w.must(Command{Change: &ExpireVersions{}})
	for key, want := range map[int]bool{0: false, 19: false, 20: true, n - 1: true} {
		if _, ok := w.s.TableStore.CommittedKey(table.ID, fmt.Sprint(key)); ok != want {
			t.Errorf("key %d of %d, one version kept: known %v; want %v", key, n, ok, want)
		}
	}
}

func TestProducers(t *testing.T) {
	w, e, table := ready(t)
	batch := func(n uint32, ids ...wire.BatchID) Command {
		c := commitOf(e, table, n)
		c.Change.(*CommitSegments).Producers = ids
		return c
	}
	w.must(batch(
		1,
		wire.BatchID{Producer: "p", Seq: 6},
		wire.BatchID{Producer: "p", Seq: 5},
		wire.BatchID{Producer: "q", Seq: 1},
	))
	w.must(batch(2, wire.BatchID{Producer: "p", Seq: 7}))
	r := w.refuse(
		batch(
			3,
			wire.BatchID{Producer: "p", Seq: 8},
			wire.BatchID{Producer: "p", Seq: 7},
			wire.BatchID{Producer: "q", Seq: 1},
		),
		fault.Conflict,
	)
	want := []Duplicate{{wire.BatchID{Producer: "p", Seq: 7}, 3}, {wire.BatchID{Producer: "q", Seq: 1}, 2}}
	if !slices.Equal(r.Duplicates, want) {
		t.Errorf("duplicates: got %v; want %v", r.Duplicates, want)
	}
	w.must(batch(3, wire.BatchID{Producer: "p", Seq: 8}))
	for _, c := range []struct {
		id      wire.BatchID
		version Version
		ok      bool
	}{
		{wire.BatchID{Producer: "p", Seq: 8}, 4, true},
		{wire.BatchID{Producer: "p", Seq: 5}, 4, true},
		{wire.BatchID{Producer: "p", Seq: 9}, 0, false},
		{wire.BatchID{Producer: "q", Seq: 1}, 2, true},
		{wire.BatchID{Producer: "r", Seq: 1}, 0, false},
		{wire.BatchID{}, 0, false},
	} {
		if v, ok := w.s.TableStore.CommittedBatch(table.ID, c.id); v != c.version || ok != c.ok {
			t.Errorf("committed %v: got %d, %v; want %d, %v", c.id, v, ok, c.version, c.ok)
		}
	}
}

func TestProducersAreForgottenByAge(t *testing.T) {
	w, e, table := ready(t)
	for i := range producerWindow + 1 {
		c := commitOf(e, table)
		c.Change.(*CommitSegments).Txn = fmt.Sprint(i)
		c.Change.(*CommitSegments).Producers = []wire.BatchID{{Producer: fmt.Sprint(i), Seq: 1}}
		if i == producerWindow { // the first producer comes back, so the second is the oldest
			c.Change.(*CommitSegments).Producers = append(
				c.Change.(*CommitSegments).Producers, wire.BatchID{Producer: "0", Seq: 2},
			)
		}
		w.must(c)
	}
	s, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
	if err != nil {
		t.Fatal(err)
	}
	if !s.TableStore.MayHaveForgotten(table.ID, time.Time{}) ||
		s.TableStore.MayHaveForgotten(table.ID, s.Time().Add(time.Second)) {
		t.Errorf("one was forgotten, and the last commit was at %v", s.Time())
	}
	for producer, want := range map[string]bool{"0": true, "1": false, "2": true} {
		if _, ok := w.s.TableStore.CommittedBatch(table.ID, wire.BatchID{Producer: producer, Seq: 1}); ok != want {
			t.Errorf("producer %s: known %v; want %v", producer, ok, want)
		}
	}
}

func alter(a wire.AlterTable) Command {
	a.Name = "t"
	return Command{Change: (*AlterTable)(&a)}
}

func TestAlterTable(t *testing.T) {
	w, e, table := ready(t)
	add := w.must(alter(wire.AlterTable{Add: &schema.Field{
		Name:     "note",
		Type:     arrow.BinaryTypes.String,
		Nullable: true,
	}})).Table
	if f := add.Schema.Fields[3]; f.ID != 4 || f.Name != "note" || add.Version != 2 || add.Schema.ID != 2 {
		t.Errorf("add: got %+v in schema %d, version %d", f, add.Schema.ID, add.Version)
	}
	w.must(commitOf(e, table, 1)) // written under schema 1
	old := w.must(alter(wire.AlterTable{Drop: "note"})).Table
	if old.Schema.Index("note") >= 0 {
		t.Error("drop: the column is still there")
	}
	back := w.must(alter(wire.AlterTable{Add: &schema.Field{
		Name:     "note",
		Type:     arrow.BinaryTypes.String,
		Nullable: true,
	}})).Table
	if f := back.Schema.Fields[3]; f.ID != 5 {
		t.Errorf("a column that comes back: got field id %d; want 5, never used before", f.ID)
	}
	renamed := w.must(alter(wire.AlterTable{Rename: &wire.Rename{From: "PRICE", To: "amount"}})).Table
	if f := renamed.Schema.Fields[1]; f.Name != "amount" || f.ID != 2 {
		t.Errorf("rename: got %+v", f)
	}
	wide := w.must(alter(wire.AlterTable{Widen: &wire.Widen{Column: "amount", Type: "bigint"}})).Table
	if f := wide.Schema.Fields[1]; f.Type.ID() != arrow.INT64 || wide.Commit.Detail != "widen amount to BIGINT" {
		t.Errorf("widen: got %+v, %q", f, wide.Commit.Detail)
	}
	options := w.must(alter(wire.AlterTable{Options: &wire.TableOptions{RetainVersions: 5}})).Table
	if options.Options.RetainVersions != 5 || options.Options.FlushInterval != tablerules.DefaultFlushInterval ||
		options.Schema != wide.Schema {
		t.Errorf("options: got %+v under schema %d", options.Options, options.Schema.ID)
	}
	for _, c := range [][2]string{{"6+3", "6+3"}, {"", "6+3"}, {wire.Auto, ""}} { // set, kept
		got := w.must(alter(wire.AlterTable{Options: &wire.TableOptions{Scheme: c[0]}})).Table.Options.Scheme
		if got != c[1] {
			t.Errorf("scheme set to %q: got %q; want %q", c[0], got, c[1])
		}
	}
	last := w.must(commitOf(e, table, 2)).Table // schema 1 is still known
	if last.Schema != wide.Schema || last.Schemas[1] != table.Schema || last.Segments()[1].SchemaID != 1 {
		t.Errorf("commit under an old schema: got %+v", last)
	}
	before, err := w.s.Snapshot("t", expr.At{Version: 3})
	if err != nil || before.Schema.Index("note") != 3 || before.Schema.Fields[1].Name != "price" {
		t.Errorf("version 3: got %v, %v; want the schema of then", before, err)
	}
}

func TestAlterTableRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		a    wire.AlterTable
		code fault.Code
	}{
		"nothing": {wire.AlterTable{}, fault.InvalidArgument},
		"two changes": {
			wire.AlterTable{Drop: "price", Rename: &wire.Rename{From: "id", To: "x"}},
			fault.InvalidArgument,
		},
		"no type": {wire.AlterTable{Add: &schema.Field{Name: "x", Nullable: true}}, fault.InvalidArgument},
		"name taken": {
			wire.AlterTable{Add: &schema.Field{Name: "Id", Type: arrow.PrimitiveTypes.Int8, Nullable: true}},
			fault.InvalidArgument,
		},
		"drop unknown":      {wire.AlterTable{Drop: "prize"}, fault.ColumnNotFound},
		"drop partition":    {wire.AlterTable{Drop: "day"}, fault.InvalidArgument},
		"drop sort":         {wire.AlterTable{Drop: "id"}, fault.InvalidArgument},
		"rename unknown":    {wire.AlterTable{Rename: &wire.Rename{From: "nix", To: "x"}}, fault.ColumnNotFound},
		"rename to taken":   {wire.AlterTable{Rename: &wire.Rename{From: "price", To: "ID"}}, fault.InvalidArgument},
		"rename to nothing": {wire.AlterTable{Rename: &wire.Rename{From: "price"}}, fault.InvalidArgument},
		"rename to itself":  {wire.AlterTable{Rename: &wire.Rename{From: "price", To: "price"}}, fault.InvalidArgument},
		"rename partition": {
			wire.AlterTable{Rename: &wire.Rename{From: "price", To: "day_day"}},
			fault.InvalidArgument,
		},
		"narrow": {
			wire.AlterTable{Widen: &wire.Widen{Column: "id", Type: "INTEGER"}},
			fault.InvalidArgument,
		},
		"widen to itself":   {wire.AlterTable{Widen: &wire.Widen{Column: "id", Type: "BIGINT"}}, fault.InvalidArgument},
		"widen to nonsense": {wire.AlterTable{Widen: &wire.Widen{Column: "id", Type: "huge"}}, fault.InvalidArgument},
		"widen unknown":     {wire.AlterTable{Widen: &wire.Widen{Column: "nix", Type: "BIGINT"}}, fault.ColumnNotFound},
		"options": {
			wire.AlterTable{Options: &wire.TableOptions{FlushInterval: time.Hour}},
			fault.InvalidArgument,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			cmd := createTable("t")
			cmd.Change.(*CreateTable).PartitionBy = []string{"day(day)", "price"}
			cmd.Change.(*CreateTable).SortBy = []string{"id"}
			w.must(cmd)
			w.refuse(alter(c.a), c.code)
		})
	}
	newWorld(t).refuse(alter(wire.AlterTable{Drop: "id"}), fault.TableNotFound)
	w := newWorld(t)
	cmd := createTable("t")
	cmd.Change.(*CreateTable).Fields = fields()[:1]
	w.must(cmd)
	w.refuse(alter(wire.AlterTable{Drop: "id"}), fault.InvalidArgument) // the last column
}

func TestTimeTravel(t *testing.T) {
	w, e, table := ready(t) // version 1 at second 2
	w.must(commitOf(e, table, 1))
	w.must(commitOf(e, table, 2))
	swap := commitOf(e, table, 3)
	swap.Change.(*CommitSegments).Remove = []SegmentID{base.NewSegmentID(e, 1)}
	last := w.must(swap).Table // version 4 at second 5
	if last.Commit.TotalRows != 20 || last.Commit.Rows != 10 {
		t.Errorf("swap: got %+v; want 10 rows added, 20 in all", last.Commit)
	}
	second := func(n int) time.Time { return testStart.Add(time.Duration(n) * time.Second) }
	for _, c := range []struct {
		at   expr.At
		want string // low halves of the segment ids
	}{
		{expr.At{}, "[2 3]"},
		{expr.At{Version: 4}, "[2 3]"},
		{expr.At{Version: 3}, "[1 2]"},
		{expr.At{Version: 2}, "[1]"},
		{expr.At{Version: 1}, "[]"},
		{expr.At{Time: second(2)}, "[]"},
		{expr.At{Time: second(4)}, "[1 2]"},
		{expr.At{Time: second(5).Add(-1)}, "[1 2]"},
		{expr.At{Time: second(5)}, "[2 3]"},
	} {
		snap, err := w.s.Snapshot("t", c.at)
		if err != nil {
			t.Errorf("at %v: %v", c.at, err)
			continue
		}
		low := make([]uint32, len(snap.Segments()))
		for i, id := range idsOf(snap) {
			low[i] = uint32(id)
		}
		if got := fmt.Sprint(low); got != c.want || snap.Commit.Version != snap.Version {
			t.Errorf("at %v: got %v at version %d; want %v", c.at, got, snap.Version, c.want)
		}
	}
	for _, at := range []expr.At{{Version: 5}, {Version: -1}, {Version: -1 << 63}} {
		_, err := w.s.Snapshot("t", at)
		if !fault.IsCode(err, fault.VersionNotFound) || !strings.Contains(err.Error(), "1 to 4") {
			t.Errorf("at %v: got %v; want VERSION_NOT_FOUND that says what is kept", at, err)
		}
	}
	if _, err := w.s.Snapshot("t", expr.At{Version: 1, Time: second(2)}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("both: got %v; want INVALID_ARGUMENT", err)
	}
}

func TestTheClockNeverRunsBackwards(t *testing.T) {
	w, e, table := ready(t)
	cmd := commitOf(e, table, 1)
	cmd.Time = testStart.Add(-time.Hour)
	r := w.must(cmd)
	if before := table.Commit.Time; !r.Table.Commit.Time.Equal(before) || !w.s.Time().Equal(before) {
		t.Errorf("a clock that was set back: got %v; want %v", r.Table.Commit.Time, before)
	}
}

// TestRetention keeps a version that is among the newest or young enough.
func TestRetention(t *testing.T) {
	for _, c := range []struct {
		options wire.TableOptions
		first   Version // kept, of versions 1 to 10, one a second, a second later
	}{
		{wire.TableOptions{RetainVersions: 3, RetainFor: time.Nanosecond}, 8},
		{wire.TableOptions{RetainVersions: 1, RetainFor: time.Nanosecond}, 10},
		{wire.TableOptions{RetainVersions: 3, RetainFor: 6 * time.Second}, 5},
		{wire.TableOptions{RetainVersions: 9, RetainFor: 6 * time.Second}, 2},
		{wire.TableOptions{RetainVersions: 10, RetainFor: time.Nanosecond}, 1},
		{wire.TableOptions{RetainVersions: 1 << 62, RetainFor: time.Nanosecond}, 1},
		{wire.TableOptions{}, 1},
	} {
		w, e, table := ready(t, c.options)
		for i := range uint32(9) {
			w.must(commitOf(e, table, i+1))
		}
		got := w.s.Expirable(w.s.Time().Add(time.Second))
		want := c.first > 1
		if got != want {
			t.Errorf("%+v: expirable %v; want %v", c.options, got, want)
		}
		w.must(Command{Change: &ExpireVersions{}})
		h, err := w.s.History("t")
		if err != nil || h[0].Version != c.first || h[len(h)-1].Version != 10 {
			t.Errorf("%+v: kept versions %d to %d, %v; want %d to 10",
				c.options, h[0].Version, h[len(h)-1].Version, err, c.first)
		}
		if w.s.Expirable(w.s.Time()) {
			t.Errorf("%+v: there is more to expire", c.options)
		}
		snap, err := w.s.Snapshot("t", expr.At{Version: int64(c.first)})
		if err != nil || len(snap.Segments()) != int(c.first)-1 {
			t.Errorf("%+v: oldest kept version: got %v, %v", c.options, snap, err)
		}
	}
}

func versionsOf(commits []Commit) (versions []Version) {
	for _, c := range commits {
		versions = append(versions, c.Version)
	}
	return versions
}

// TestOldVersionsAreThinned: what a steady table leaves is one version a minute,
// then one an hour, and a full minute or hour is still answered exactly.
func TestOldVersionsAreThinned(t *testing.T) {
	defer func(fanout int) { btree.Fanout = fanout }(btree.Fanout)
	btree.Fanout = 64 // it builds the trees of thousands of versions
	w, e, table := ready(t, wire.TableOptions{RetainVersions: 10})
	hours := kit.Size(9, 30)
	for i := range uint32(hours * 60 * 6) { // one in ten seconds
		cmd := commitOf(e, table, i+1)
		cmd.Time = testStart.Add(time.Duration(i+1) * 10 * time.Second)
		w.must(cmd)
	}
	full := w.s
	last := w.s.Time()
	expire := Command{Change: &ExpireVersions{}, Time: last}
	if !w.s.Expirable(last) {
		t.Error("nothing is to expire")
	}
	w.must(expire)
	h, err := w.s.History("t")
	if want := hours - 6 + 6*60 + 16*6; err != nil || len(h) < want-30 || len(h) > want+3 {
		t.Errorf("%d versions are kept, %v; want some %d", len(h), err, want)
	}
	for age := time.Duration(0); age < time.Duration(hours-1)*time.Hour; age += time.Minute {
		at := expr.At{Time: last.Add(-age).Truncate(retention.Interval(age))}
		got, err := w.s.Snapshot("t", at)
		want, _ := full.Snapshot("t", at)
		if err != nil || got.Version != want.Version || len(got.Segments()) != len(want.Segments()) {
			t.Fatalf("at %v: %v, %v; want version %d", at.Time, got, err, want.Version)
		}
	}
	if _, err := w.s.Snapshot("t", expr.At{
		Version: int64(h[5].Version) + 1,
	}); !fault.IsCode(err, fault.VersionNotFound) ||
		!strings.Contains(err.Error(), fmt.Sprintf("versions %d and %d", h[5].Version, h[6].Version)) {
		t.Errorf("a version between two: %v; want an error that names both", err)
	}
	again, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
	if err != nil || !bytes.Equal(encoded(t, again), encoded(t, w.s)) {
		t.Errorf("a history with gaps is not restored: %v", err)
	}
}

func TestGarbageNeedsAnExpiredVersion(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{RetainVersions: 1, RetainFor: time.Nanosecond})
	w.must(commitOf(e, table, 1))
	w.must(commitOf(e, table, 2))
	swap := commitOf(e, table, 3)
	swap.Change.(*CommitSegments).Remove = []SegmentID{base.NewSegmentID(e, 1)}
	w.must(swap)
	gone := base.NewSegmentID(e, 1)
	if verdict(w.s, gone) != topology.Keep || len(garbage(w.s)) != 0 {
		t.Errorf("a segment that version 3 sees: verdict %v, garbage %v", verdict(w.s, gone), garbage(w.s))
	}
	w.must(Command{Change: &ExpireVersions{}})
	if got := garbage(w.s); len(got) != 1 || got[0] != gone || verdict(w.s, gone) != topology.Trash {
		t.Errorf("after its last version: garbage %v, verdict %v; want %v", got, verdict(w.s, gone), gone)
	}
	if verdict(w.s, base.NewSegmentID(e, 2)) != topology.Keep {
		t.Error("a live segment is not kept")
	}
	w.must(forget(gone, 4711))
	if got := garbage(w.s); len(got) != 0 {
		t.Errorf("after forget: garbage %v; want none", got)
	}
	w.refuse(replaceSegment(e, table, gone), fault.Conflict)
}

func replaceSegment(e Epoch, table *Snapshot, id SegmentID) Command {
	c := commitOf(e, table, 4)
	c.Change.(*CommitSegments).Remove = []SegmentID{id}
	return c
}

func TestDropTable(t *testing.T) {
	w, e, table := ready(t)
	w.must(commitOf(e, table, 1))
	w.must(commitOf(e, table, 2))
	w.refuse(dropTable("u"), fault.TableNotFound)
	w.must(dropTable("t"))
	w.must(Command{Change: &PurgeDropped{}})
	if got := garbage(w.s); len(got) != 2 {
		t.Errorf("garbage: got %v; want both segments", got)
	}
	if _, err := w.s.Table("t"); !fault.IsCode(err, fault.TableNotFound) || len(w.s.Tables()) != 0 {
		t.Errorf("after the drop: got %v", err)
	}
	w.refuse(commitOf(e, table, 3), fault.TableNotFound)
	again := w.must(createTable("t")).Table
	if again.ID == table.ID || again.Version != 1 {
		t.Errorf("the name comes back: got table %d version %d; want a new id and version 1", again.ID, again.Version)
	}
	if verdict(w.s, base.NewSegmentID(e, 1)) != topology.Trash {
		t.Error("a segment of the dropped table is not garbage")
	}
}

func TestVerdictOfUnknownFiles(t *testing.T) {
	w := newWorld(t)
	closed := w.must(openEpoch("n1")).Epoch
	other := w.must(openEpoch("n2")).Epoch
	open := w.must(openEpoch("n1")).Epoch
	for id, want := range map[SegmentID]topology.Verdict{
		base.NewSegmentID(closed, 1):   topology.Trash,
		base.NewSegmentID(other, 1):    topology.Wait,
		base.NewSegmentID(open, 1):     topology.Wait,
		base.NewSegmentID(open+1, 1):   topology.Wait, // from a future that this node has not heard of
		base.NewSegmentID(0, 1):        topology.Wait, // from nobody
		base.NewSegmentID(1<<32-1, 99): topology.Wait,
	} {
		if got := verdict(w.s, id); got != want {
			t.Errorf("%s: got %v; want %v", id, got, want)
		}
	}
}

// TestUpTo: only the life that has named a file may give it up, and only as long
// as no commit has named it.
func TestUpTo(t *testing.T) {
	w, e, table := ready(t)
	w.must(commitOf(e, table, 1))
	const node = "n1"
	other := w.must(openEpoch("n2")).Epoch
	check := func(want bool, what, node string, e Epoch, f topology.ShardFile) {
		t.Helper()
		if got := w.s.OwnedBy(node, e, f); got != want {
			t.Errorf("%s: got %v; want %v", what, got, want)
		}
	}
	fresh := base.NewSegmentID(e, 2)
	check(true, "a segment of its own", node, e, topology.SegmentFile(fresh))
	check(true, "parity of its own", node, e, topology.ShardFile{ID: fresh, Parity: 0})
	check(false, "a segment of a commit", node, e, topology.SegmentFile(base.NewSegmentID(e, 1)))
	check(false, "parity of a commit", node, e, topology.ShardFile{ID: base.NewSegmentID(e, 1), Parity: 0})
	check(false, "another node's", "n2", other, topology.SegmentFile(fresh))
	check(false, "another node that says to be in its epoch", "n2", e, topology.SegmentFile(fresh))
	check(false, "from the future", node, other+1, topology.SegmentFile(base.NewSegmentID(other+1, 1)))
	next := w.must(openEpoch(node)).Epoch
	check(false, "of an earlier life", node, next, topology.SegmentFile(fresh))
	check(false, "by an earlier life", node, e, topology.SegmentFile(fresh))
}

func TestStatesStayAsTheyWere(t *testing.T) {
	w, e, table := ready(t)
	type kept struct {
		s     *State
		bytes string
	}
	var all []kept
	for i := range uint32(40) {
		w.must(commitOf(e, table, i+1))
		// A branch that the log never takes neither leaves a trace nor suffers.
		branch, _ := w.s.Apply(commitOf(e, table, 1000+i), w.s.Index()+1)
		all = append(all, kept{w.s, string(encoded(t, w.s))}, kept{branch, string(encoded(t, branch))})
	}
	for _, k := range all {
		if string(encoded(t, k.s)) != k.bytes {
			t.Fatalf("the state at index %d changed after the fact", k.s.Index())
		}
	}
}

// TestWidenToOtherKeys widens columns to types with other index keys, which needs a proof by zone
// maps if the type does not hold all values.
func TestWidenToOtherKeys(t *testing.T) {
	w, e, table := ready(t)
	widen := func(column, typ string) Command {
		return alter(wire.AlterTable{Widen: &wire.Widen{Column: column, Type: typ}})
	}
	zoned := func(n uint32, lo, hi int64) Command {
		c := commitOf(e, table, n)
		z := index.Zone{
			Rows:     c.Change.(*CommitSegments).Segments[0].Rows,
			Min:      index.IntKey(nil, lo),
			Max:      index.IntKey(nil, hi),
			MinExact: true,
			MaxExact: true,
		}
		c.Change.(*CommitSegments).Segments[0].Zones = index.Zones{{Field: 1, Zone: z}}
		return c
	}
	w.must(zoned(1, -5, 1<<53))

	w.must(zoned(2, 0, 1<<53+1))
	r := w.refuse(widen("id", "DOUBLE"), fault.InvalidArgument)
	if want := "tarn table alter t widen id \"DECIMAL(19,0)\""; r.Err.Hint != want {
		t.Errorf("hint %q; want %q", r.Err.Hint, want)
	}
	w.refuse(widen("id", "DECIMAL(17,2)"), fault.InvalidArgument)
	w.must(widen("id", "DECIMAL(18,2)"))
	w.refuse(widen("id", "BIGINT"), fault.InvalidArgument)

	w.refuse(zoned(3, 0, 1e16), fault.SchemaMismatch) // its writer did not know the new type
	w.must(zoned(4, 0, 1e16-1))
	w.refuse(commitOf(e, table, 5), fault.SchemaMismatch) // without zone maps
	w.must(widen("id", "VARCHAR"))
	got := w.must(zoned(6, 0, 1)).Table.TypesSince(1, 1)
	if len(got) != 3 || schema.TypeText(got[1]) != "DECIMAL(18,2)" || got[2].ID() != arrow.STRING {
		t.Errorf("types since schema 1: %v; want BIGINT, DECIMAL(18,2) and string", got)
	}
}

// TestWidenKeepsPartitionsAndOrder: a type may not change where rows belong.
func TestWidenKeepsPartitionsAndOrder(t *testing.T) {
	w := newWorld(t)
	cmd := createTable("t")
	cmd.Change.(*CreateTable).PartitionBy = []string{"price"}
	cmd.Change.(*CreateTable).SortBy = []string{"id"}
	w.must(cmd)
	w.refuse(alter(wire.AlterTable{Widen: &wire.Widen{Column: "price", Type: "DECIMAL(12,2)"}}), fault.InvalidArgument)
	// "10" is before "9"
	w.refuse(alter(wire.AlterTable{Widen: &wire.Widen{Column: "id", Type: "VARCHAR"}}), fault.InvalidArgument)
	w.must(alter(wire.AlterTable{Widen: &wire.Widen{Column: "id", Type: "DECIMAL(20,0)"}}))
	w.must(alter(wire.AlterTable{Widen: &wire.Widen{Column: "price", Type: "BIGINT"}}))
}

func BenchmarkCommit(b *testing.B) {
	s := withDisk()
	s, _ = s.Apply(openEpoch("n1"), 3)
	s, r := s.Apply(createTable("t").ByNode(), 4)
	for i := range b.N {
		cmd := commitOf(1, r.Table, uint32(i+1))
		cmd.Change.(*CommitSegments).Producers = []wire.BatchID{{Producer: fmt.Sprint(i % 100), Seq: int64(i)}}
		s, _ = s.Apply(cmd.ByNode(), uint64(i+5))
	}
}
