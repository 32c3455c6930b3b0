package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"pgregory.net/rapid"
)

// The reference: the same catalog with nothing shared, nothing bounded and
// every version kept as a set of its own.

type modelVersion struct {
	restores Version // by a rollback
	live     map[SegmentID]modelRows
	columns  []string
	time     time.Time
	key      string
	gone     bool // let go by retention
}

// modelRows is the rows that a segment has lost, and the file that says which.
type modelRows struct {
	file    SegmentID
	deleted int64
}

type modelTable struct {
	id       TableID
	versions []modelVersion
	keys     map[string]Version
	seqs     map[string]int64
	versOf   map[string]Version // of each producer's newest batch
	nextCol  int
	held     Version // newest version when a legal hold was set; 0: there is none
}

func (t *modelTable) last() modelVersion { return t.versions[len(t.versions)-1] }

func (t *modelTable) version() Version { return Version(len(t.versions)) }

// referenced returns what the kept versions see.
func (t *modelTable) referenced() map[SegmentID]bool {
	all := map[SegmentID]bool{}
	for _, v := range t.versions {
		if v.gone {
			continue
		}
		for id, rows := range v.live {
			all[id] = true
			all[rows.file] = true
		}
	}
	delete(all, 0)
	return all
}

type modelTxn struct {
	cmd     Command
	version Version
	table   TableID
	outcome string // committed, duplicate, rejected
}

// machine drives the state and the model with the same commands.
type machine struct {
	s      *State
	now    time.Time
	epochs map[string]Epoch // open, by node
	lastE  Epoch
	lastT  TableID
	lastN  uint32
	tables map[string]*modelTable
	views  map[string]string   // queries
	kept   map[string]struct{} // schemas that were created
	ids    map[SegmentID]Epoch // all that were ever proposed
	gone   map[SegmentID]bool  // garbage, not forgotten
	txns   []*modelTxn

	before   *State // the state before the last command
	old      *State // some earlier state
	oldBytes []byte
}

const retainVersions = 2

func newMachine() *machine {
	return &machine{
		s: withDisk(), now: testStart, epochs: map[string]Epoch{}, tables: map[string]*modelTable{},
		views: map[string]string{}, kept: map[string]struct{}{},
		ids: map[SegmentID]Epoch{}, gone: map[SegmentID]bool{},
	}
}

func (m *machine) apply(cmd Command) Result {
	var r Result
	cmd.Time = m.now
	m.s = spilled(m.s)
	m.before = m.s
	m.s, r = m.s.Apply(cmd.ByNode(), m.s.Index()+1)
	return r
}

func (m *machine) anyTable(t *rapid.T) (string, *modelTable) {
	if len(m.tables) == 0 {
		t.Skip("no table")
	}
	name := rapid.SampledFrom(slices.Sorted(maps.Keys(m.tables))).Draw(t, "table")
	return name, m.tables[name]
}

func (m *machine) Tick(t *rapid.T) {
	unit := rapid.SampledFrom([]time.Duration{time.Second, time.Second, time.Minute, time.Hour}).Draw(t, "unit")
	m.now = m.now.Add(time.Duration(rapid.IntRange(-3, 12).Draw(t, "time")) * unit)
}

func (m *machine) OpenEpoch(t *rapid.T) {
	node := rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "node")
	m.lastE++
	if r := m.apply(openEpoch(node)); r.Err != nil || r.Epoch != m.lastE {
		t.Fatalf("open epoch: got %+v; want epoch %d", r, m.lastE)
	}
	m.epochs[node] = m.lastE
}

func (m *machine) CreateTable(t *rapid.T) {
	name := rapid.SampledFrom(modelNames).Draw(t, "name")
	cmd := createTable(name)
	keeps := rapid.SampledFrom([]time.Duration{5 * time.Second, 72 * time.Hour}).Draw(t, "retain for")
	cmd.Change.(*CreateTable).Options = wire.TableOptions{RetainVersions: retainVersions, RetainFor: keeps}
	r := m.apply(cmd)
	if m.taken(name) {
		if r.Err == nil || r.Err.Code != fault.TableExists {
			t.Fatalf("create %q twice: got %+v", name, r)
		}
		return
	}
	if r.Err != nil {
		t.Fatal(r.Err)
	}
	m.lastT++
	m.tables[name] = &modelTable{
		id: m.lastT, keys: map[string]Version{}, seqs: map[string]int64{}, versOf: map[string]Version{},
		versions: []modelVersion{{
			live:    map[SegmentID]modelRows{},
			columns: []string{"id", "price", "day"},
			time:    m.s.Time(),
		}},
	}
}

func (m *machine) DropTable(t *rapid.T) {
	if rapid.IntRange(0, 3).Draw(t, "really") > 0 {
		t.Skip("tables should live for a while")
	}
	name, table := m.anyTable(t)
	r := m.apply(dropTable(name))
	if (table.held > 0) != fault.IsCode(errorOf(r), fault.Held) {
		t.Fatalf("drop %q, which is held: %v: got %v", name, table.held > 0, r.Err)
	}
	if table.held > 0 {
		return
	}
	if r.Err != nil {
		t.Fatal(r.Err)
	}

	if rapid.Bool().Draw(t, "comes back") {
		m.undrop(t, name, table)
		return
	}
	if r := m.apply(Command{Change: &PurgeDropped{}}); r.Err != nil {
		t.Fatal(r.Err)
	}

	before := table.referenced()
	delete(m.tables, name)
	m.letGo(before)
}

// letGo adds to the garbage what no table refers to any more.
func (m *machine) letGo(before map[SegmentID]bool) {
	after := m.referenced()
	for id := range before {
		if !after[id] {
			m.gone[id] = true
		}
	}
}

// referenced returns what the kept versions of all tables see.
func (m *machine) referenced() map[SegmentID]bool {
	all := map[SegmentID]bool{}
	for _, table := range m.tables {
		maps.Copy(all, table.referenced())
	}
	return all
}

// undrop brings a table back, as one more version.
func (m *machine) undrop(t *rapid.T, name string, table *modelTable) {
	r := m.apply(undrop(name, ""))
	if r.Err != nil || r.Version != table.version()+1 {
		t.Fatalf("undrop: got %+v; want version %d", r, table.version()+1)
	}
	next := table.last()
	next.key = ""
	next.time = m.s.Time()
	table.versions = append(table.versions, next)
}

func (m *machine) AlterTable(t *rapid.T) {
	name, table := m.anyTable(t)
	next := table.last()
	next.time = time.Time{}
	next.key = ""
	next.columns = slices.Clone(next.columns)
	var a wire.AlterTable
	if i := rapid.IntRange(-1, len(next.columns)-1).Draw(t, "column"); i < 0 || table.held > 0 {
		table.nextCol++
		column := fmt.Sprintf("c%d", table.nextCol)
		a.Add = &schema.Field{Name: column, Type: arrow.PrimitiveTypes.Int8, Nullable: true}
		next.columns = append(next.columns, column)
	} else if len(next.columns) > 1 && rapid.Bool().Draw(t, "drop") {
		a.Drop = next.columns[i]
		next.columns = slices.Delete(next.columns, i, i+1)
	} else {
		table.nextCol++
		a.Rename = &wire.Rename{From: next.columns[i], To: fmt.Sprintf("c%d", table.nextCol)}
		next.columns[i] = a.Rename.To
	}
	a.Name = name
	r := m.apply(Command{Change: (*AlterTable)(&a)})
	if r.Err != nil || r.Version != table.version()+1 {
		t.Fatalf("alter: got %+v; want version %d", r, table.version()+1)
	}
	next.time = m.s.Time()
	table.versions = append(table.versions, next)
}

// modelNames are the names of tables and views. Some are in the schema s.
var modelNames = []string{"a", "b", "c", "s.a", "s.b"}

func (m *machine) taken(name string) bool {
	_, isView := m.views[name]
	return isView || m.tables[name] != nil
}

func (m *machine) Rename(t *rapid.T) {
	name, table := m.anyTable(t)
	to := rapid.SampledFrom(modelNames).Draw(t, "to")
	r := m.apply(rename(name, to))
	if m.taken(to) {
		if r.Err == nil || r.Err.Code != fault.TableExists {
			t.Fatalf("rename %q to %q, which is taken: got %+v", name, to, r)
		}
		return
	}
	if r.Err != nil || r.Version != table.version()+1 {
		t.Fatalf("rename: got %+v; want version %d", r, table.version()+1)
	}
	next := table.last()
	next.key = ""
	next.time = m.s.Time()
	table.versions = append(table.versions, next)
	delete(m.tables, name)
	m.tables[to] = table
}

func (m *machine) CreateView(t *rapid.T) {
	name := rapid.SampledFrom(modelNames).Draw(t, "name")
	query := rapid.StringMatching("SELECT [0-9]").Draw(t, "query")
	replace := rapid.Bool().Draw(t, "replace")
	_, isView := m.views[name]
	r := m.apply(
		Command{Change: &CreateView{CreateView: objdef.CreateView{Name: name, Query: query, Replace: replace}}},
	)
	if m.tables[name] != nil || (isView && !replace) {
		if r.Err == nil || r.Err.Code != fault.TableExists {
			t.Fatalf("create view %q twice: got %+v", name, r)
		}
		return
	}
	if r.Err != nil {
		t.Fatal(r.Err)
	}
	if !isView {
		m.lastT++
	}
	m.views[name] = query
}

func (m *machine) DropView(t *rapid.T) {
	name := rapid.SampledFrom(modelNames).Draw(t, "name")
	_, isView := m.views[name]
	if r := m.apply(Command{Change: &DropView{Name: name}}); (r.Err == nil) != isView {
		t.Fatalf("drop view %q: got %+v; is a view: %v", name, r, isView)
	}
	delete(m.views, name)
}

// Schema creates the schema s, or drops it if it is empty.
func (m *machine) Schema(t *rapid.T) {
	inside := slices.ContainsFunc(modelNames, func(name string) bool {
		return strings.HasPrefix(name, "s.") && m.taken(name)
	})
	_, kept := m.kept["s"]
	if rapid.Bool().Draw(t, "create") {
		r := m.apply(Command{Change: &CreateSchema{Name: "s", IfNotExists: true}})
		if r.Err != nil || r.Duplicate != kept {
			t.Fatalf("create schema: got %+v; it was created before: %v", r, kept)
		}
		m.kept["s"] = struct{}{}
		return
	}
	if r := m.apply(Command{Change: &DropSchema{Name: "s"}}); (r.Err == nil) != (kept && !inside) {
		t.Fatalf("drop schema: got %+v; it was created: %v, it has tables: %v", r, kept, inside)
	}
	if !inside {
		delete(m.kept, "s")
	}
}

func (m *machine) checkNames(t *rapid.T) {
	views := map[string]string{}
	for _, v := range m.s.Namespace.Views() {
		views[v.Name] = v.Query
	}
	if !maps.Equal(views, m.views) {
		t.Fatalf("views: got %v; want %v", views, m.views)
	}
	_, kept := m.kept["s"]
	want := kept || m.taken("s.a") || m.taken("s.b")
	if m.s.Namespace.HasSchema("s") != want || len(m.s.Namespace.Schemas()) > 0 != want {
		t.Fatalf("schemas %v; want s: %v", m.s.Namespace.Schemas(), want)
	}
}

func (m *machine) Commit(t *rapid.T) {
	name, table := m.anyTable(t)
	snap, err := m.s.Table(name)
	if err != nil {
		t.Fatal(err)
	}
	epoch := Epoch(rapid.IntRange(1, int(m.lastE)+1).Draw(t, "epoch"))
	c := &CommitSegments{
		Txn: fmt.Sprintf("t%d", len(m.txns)), Epoch: epoch, Table: table.id,
		SchemaID: rapid.IntRange(1, snap.Schema.ID+1).Draw(t, "schema"),
		Key:      rapid.SampledFrom([]string{"", "", "k1", "k2", "k3"}).Draw(t, "key"),
	}
	for range rapid.IntRange(0, 3).Draw(t, "segments") {
		m.lastN++
		seg := segmentOf(epoch, snap, m.lastN)
		seg.SchemaID = c.SchemaID
		c.Segments = append(c.Segments, seg)
		c.Stripes = append(c.Stripes, stripeOf(seg))
		m.ids[seg.ID] = epoch
	}
	if len(snap.Segments()) > 0 && rapid.IntRange(0, 2).Draw(t, "merge") == 0 {
		c.Remove = rapid.SliceOfNDistinct(
			rapid.SampledFrom(idsOf(snap)), 1, min(3, len(snap.Segments())), rapid.ID[SegmentID],
		).Draw(t, "remove")
		for _, id := range c.Remove {
			c.Seen = append(c.Seen, m.seen(t, table, id))
		}
	}
	if len(snap.Segments()) > 0 && rapid.IntRange(0, 2).Draw(t, "delete") == 0 {
		m.delete(t, table, snap, c)
	}
	for _, producer := range []string{"p", "q"} {
		if n := rapid.Int64Range(0, 2).Draw(t, producer); n > 0 { // 1: a batch again
			c.Producers = append(c.Producers, wire.BatchID{Producer: producer, Seq: table.seqs[producer] + n - 1})
		}
	}
	x := &modelTxn{cmd: Command{Change: c}, table: table.id}
	m.txns = append(m.txns, x)
	m.check(t, x, m.apply(x.cmd))
}

// seen returns the file with the deleted rows of a segment, or sometimes another one.
func (m *machine) seen(t *rapid.T, table *modelTable, id SegmentID) SegmentID {
	if rapid.IntRange(0, 9).Draw(t, "outdated") == 0 {
		return SegmentID(rapid.IntRange(0, 1).Draw(t, "file"))
	}
	return table.last().live[id].file
}

// delete adds the deletion of some rows to a commit.
func (m *machine) delete(t *rapid.T, table *modelTable, snap *Snapshot, c *CommitSegments) {
	m.lastN++
	file := segmentOf(c.Epoch, snap, m.lastN)
	m.ids[file.ID] = c.Epoch
	c.Stripes = append(c.Stripes, stripeOf(file))
	c.Delete = &DeleteRows{File: topology.Shard{Segment: file.ID, Bytes: file.Bytes, Hash: file.Hash}}
	for _, seg := range c.Segments { // as a merge whose inputs have lost rows meanwhile
		if rows := rapid.Int64Range(-9, 10).Draw(t, "new rows"); rows > 0 {
			c.Delete.From = append(c.Delete.From, DeletedFrom{Segment: seg.ID, Rows: rows})
		}
	}
	for _, id := range rapid.SliceOfNDistinct(
		rapid.SampledFrom(idsOf(snap)), 1, min(3, len(snap.Segments())), rapid.ID[SegmentID],
	).Draw(t, "from") {
		rows := table.last().live[id].deleted + rapid.Int64Range(0, 4).Draw(t, "rows")
		c.Delete.From = append(c.Delete.From, DeletedFrom{id, rows, m.seen(t, table, id), 0})
	}
}

// Rollback gives a table the rows of a kept version again.
func (m *machine) Rollback(t *rapid.T) {
	name, table := m.anyTable(t)
	to := rapid.IntRange(1, len(table.versions)).Draw(t, "to")
	before := table.versions[to-1]
	r := m.apply(Command{Change: &RollbackTable{Name: name, To: Version(to)}})
	if before.gone {
		if outcomeOf(r) != "rejected" {
			t.Fatalf("rollback to version %d, which is gone: %+v", to, r)
		}
		return
	}
	if table.held > 0 && table.losesBy(before, Version(to)) {
		if !fault.IsCode(errorOf(r), fault.Held) {
			t.Fatalf("rollback of a held table to version %d: %+v", to, r)
		}
		return
	}
	if r.Err != nil || r.Table.Version != table.version()+1 {
		t.Fatalf("rollback to version %d: %+v", to, r)
	}
	table.versions = append(table.versions, modelVersion{
		restores: Version(to),
		live:     maps.Clone(before.live),
		columns:  table.last().columns,
		time:     m.s.Time(),
	})
}

// includes reports whether version at has the commit of version v, which a rollback may have undone.
func (t *modelTable) includes(at, v Version) bool {
	for at > v {
		at = cmp.Or(t.versions[at-1].restores, at-1)
	}
	return at == v
}

// losesBy reports whether a rollback removes held rows. Those of a version before the hold may be others.
func (t *modelTable) losesBy(before modelVersion, to Version) bool {
	lost := int64(0)
	again := int64(0)
	for id, rows := range t.last().live {
		if old, there := before.live[id]; !there || old.file != rows.file {
			lost += 10 - rows.deleted
		}
	}
	for id, rows := range before.live {
		if now, there := t.last().live[id]; !there || now.file != rows.file {
			again += 10 - rows.deleted
		}
	}
	return lost > again || (lost > 0 && to < t.held)
}

// Hold sets a legal hold on a table, or releases it.
func (m *machine) Hold(t *rapid.T) {
	name, table := m.anyTable(t)
	hold := fmt.Sprint("case ", table.id)
	if table.held > 0 {
		table.held = 0
		if r := m.apply(releaseHold(hold)); r.Err != nil {
			t.Fatal(r.Err)
		}
		return
	}
	if r := m.apply(setHold(hold, wire.SetHold{Table: name})); r.Err != nil {
		t.Fatalf("hold %q: %v", name, r.Err)
	}
	table.held = table.version()
}

// Clone makes a table of a kept version of another one. Its versions go on from there.
func (m *machine) Clone(t *rapid.T) {
	name, table := m.anyTable(t)
	as := rapid.SampledFrom(modelNames).Draw(t, "as")
	at := rapid.IntRange(1, len(table.versions)).Draw(t, "at")
	before := table.versions[at-1]
	r := m.apply(Command{Change: &CloneTable{Name: name, As: as, At: Version(at)}})
	if m.taken(as) || before.gone {
		if outcomeOf(r) != "rejected" {
			t.Fatalf("clone %q as %q at version %d: %+v; taken: %v, gone: %v",
				name, as, at, r, m.taken(as), before.gone)
		}
		return
	}
	if r.Err != nil || r.Version != Version(at+1) {
		t.Fatalf("clone %q at version %d: %+v", name, at, r)
	}

	m.lastT++
	next := *table
	next.id = m.lastT
	next.held = 0
	next.keys = maps.Clone(table.keys)
	maps.DeleteFunc(next.keys, func(_ string, v Version) bool { return !table.includes(Version(at), v) })
	next.seqs = map[string]int64{}
	next.versOf = map[string]Version{}
	next.versions = slices.Clone(table.versions[:at])
	for i := range next.versions {
		next.versions[i].gone = true
	}
	next.versions = append(next.versions, modelVersion{
		live:    maps.Clone(before.live),
		columns: before.columns,
		time:    m.s.Time(),
	})
	m.tables[as] = &next
}

// fits reports whether the changes of a commit to live segments are possible.
func (t *modelTable) fits(c *CommitSegments) bool {
	live := t.last().live
	changed := map[SegmentID]bool{}
	for i, id := range c.Remove {
		rows, there := live[id]
		if !there || rows.file != c.Seen[i] {
			return false
		}
		changed[id] = true
	}
	if c.Delete == nil {
		return true
	}
	for _, from := range c.Delete.From {
		rows, there := live[from.Segment]
		if slices.ContainsFunc(c.Segments, func(seg Segment) bool { return seg.ID == from.Segment }) {
			there = true
		}
		if !there || changed[from.Segment] || rows.file != from.Seen || from.Rows <= rows.deleted || from.Rows > 10 {
			return false
		}
	}
	return true
}

// loses reports whether a commit removes rows that were there before.
func (t *modelTable) loses(c *CommitSegments) bool {
	live := t.last().live
	lost := int64(0)
	for _, id := range c.Remove {
		lost += 10 - live[id].deleted
	}
	if c.Delete != nil {
		for _, from := range c.Delete.From {
			if rows, there := live[from.Segment]; there {
				lost += from.Rows - rows.deleted
			}
		}
	}
	return lost > 0
}

// check says what a fresh commit should have come to, and checks it.
func (m *machine) check(t *rapid.T, x *modelTxn, r Result) {
	c := x.cmd.Change.(*CommitSegments)
	table := m.byID(x.table)
	x.outcome = "committed"
	switch {
	case table == nil, !m.isOpen(c.Epoch), c.SchemaID > m.schemas(table):
		x.outcome = "rejected"
	case table.keys[c.Key] > 0:
		x.outcome = "duplicate"
		x.version = table.keys[c.Key]
	case slices.ContainsFunc(c.Producers, func(b wire.BatchID) bool {
		return table.versOf[b.Producer] > 0 && b.Seq <= table.seqs[b.Producer]
	}):
		x.outcome = "rejected"
	case !table.fits(c), table.held > 0 && table.loses(c):
		x.outcome = "rejected"
	default:
		x.version = table.version() + 1
	}
	if got := outcomeOf(r); got != x.outcome || (x.outcome != "rejected" && r.Version != x.version) {
		t.Fatalf("commit %+v: got %s, %+v; want %s, version %d", c, got, r, x.outcome, x.version)
	}
	if x.outcome == "committed" {
		table.commit(c, m.s.Time())
	}
}

// errorOf returns the error of a result, or nil.
func errorOf(r Result) error {
	if r.Err == nil {
		return nil
	}
	return r.Err
}

func outcomeOf(r Result) string {
	switch {
	case r.Err != nil:
		return "rejected"
	case r.Duplicate:
		return "duplicate"
	}
	return "committed"
}

func (t *modelTable) commit(c *CommitSegments, now time.Time) {
	next := modelVersion{live: maps.Clone(t.last().live), columns: t.last().columns, time: now, key: c.Key}
	for _, id := range c.Remove {
		delete(next.live, id)
	}
	for _, seg := range c.Segments {
		next.live[seg.ID] = modelRows{}
	}
	if c.Delete != nil {
		for _, from := range c.Delete.From {
			next.live[from.Segment] = modelRows{c.Delete.File.Segment, from.Rows}
		}
	}
	t.versions = append(t.versions, next)
	if c.Key != "" {
		t.keys[c.Key] = t.version()
	}
	for _, b := range c.Producers {
		t.seqs[b.Producer] = b.Seq
		t.versOf[b.Producer] = t.version()
	}
}

func (m *machine) byID(id TableID) *modelTable {
	for _, t := range m.tables {
		if t.id == id {
			return t
		}
	}
	return nil
}

func (m *machine) isOpen(e Epoch) bool {
	return slices.Contains(slices.Collect(maps.Values(m.epochs)), e)
}

// schemas counts the schemas of a table: the first and one for each change of
// its columns.
func (m *machine) schemas(t *modelTable) int {
	n := 1
	for i := range t.versions[1:] {
		if !slices.Equal(t.versions[i].columns, t.versions[i+1].columns) {
			n++
		}
	}
	return n
}

// Retry proposes an old commit once more. What was committed must never be
// called rejected or duplicate while a version refers to its segments: the
// caller would delete their files.
func (m *machine) Retry(t *rapid.T) {
	if len(m.txns) == 0 {
		t.Skip("no commit yet")
	}
	x := m.txns[rapid.IntRange(max(0, len(m.txns)-20), len(m.txns)-1).Draw(t, "txn")]
	c := x.cmd.Change.(*CommitSegments)
	switch {
	case x.outcome != "committed":
		m.check(t, x, m.apply(x.cmd))
	case m.isOpen(c.Epoch):
		if r := m.apply(x.cmd); outcomeOf(r) != "committed" || r.Version != x.version {
			t.Fatalf("retry of a commit: got %+v; want version %d again", r, x.version)
		}
	case len(c.files()) > 0 && verdict(m.s, c.files()[0]) == topology.Keep:
		all := !slices.ContainsFunc(c.files(), func(id SegmentID) bool { return verdict(m.s, id) != topology.Keep })
		if r := m.apply(x.cmd); all && (outcomeOf(r) != "committed" || r.Version != x.version) {
			t.Fatalf("late retry of a commit: got %+v; want version %d again", r, x.version)
		}
	default:
		if r := m.apply(x.cmd); outcomeOf(r) == "committed" {
			t.Fatalf("late retry of a commit that is gone: got %+v; want no second commit", r)
		}
	}
}

func (m *machine) Expire(t *rapid.T) {
	if r := m.apply(Command{Change: &ExpireVersions{}}); r.Err != nil {
		t.Fatal(r.Err)
	}
	before := m.referenced()
	for name, table := range m.tables { // TestRetentionAgainstModel checks the choice of versions
		kept, _ := m.s.History(name)
		for i := range table.versions {
			_, found := mvcc.FindVersion(kept, Version(i+1))
			table.versions[i].gone = !found
		}
	}
	m.letGo(before)
}

func (m *machine) Forget(t *rapid.T) {
	gone := slices.Sorted(maps.Keys(m.gone))
	some := gone[:rapid.IntRange(0, len(gone)).Draw(t, "n")]
	if r := m.apply(forget(some...)); r.Err != nil {
		t.Fatal(r.Err)
	}
	for _, id := range some {
		delete(m.gone, id)
	}
}

func (m *machine) Restore(t *rapid.T) {
	before := encoded(t, m.s)
	s, err := DecodeState(bytes.NewReader(before))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(encoded(t, s), before) {
		t.Fatal("the restored state is another")
	}
	m.s = s
}

func (m *machine) Remember(t *rapid.T) {
	if m.old != nil && !bytes.Equal(encoded(t, m.old), m.oldBytes) {
		t.Fatalf("the state at index %d has changed since", m.old.Index())
	}
	m.old, m.oldBytes = m.s, encoded(t, m.s)
}

// Check compares all that can be read.
func (m *machine) Check(t *rapid.T) {
	var names []string
	for _, snap := range m.s.Tables() {
		names = append(names, snap.Name)
	}
	if want := slices.Sorted(maps.Keys(m.tables)); !slices.Equal(names, want) {
		t.Fatalf("tables: got %v; want %v", names, want)
	}
	m.checkNames(t)
	checkChangedTables(t, m.before, m.s)
	referenced := m.referenced()
	for name, table := range m.tables {
		m.checkTable(t, name, table)
	}
	if got, want := garbage(m.s), slices.Sorted(maps.Keys(m.gone)); !slices.Equal(got, want) {
		t.Fatalf("garbage: got %v; want %v", got, want)
	}
	for id, epoch := range m.ids {
		want := topology.Trash
		switch {
		case referenced[id]:
			want = topology.Keep
		case !m.gone[id] && (m.isOpen(epoch) || epoch > m.lastE):
			want = topology.Wait
		}
		if got := verdict(m.s, id); got != want {
			t.Fatalf("verdict of %s: got %v; want %v", id, got, want)
		}
	}
}

func (m *machine) checkTable(t *rapid.T, name string, table *modelTable) {
	var kept []Version
	for i, v := range table.versions {
		version := Version(i + 1)
		snap, err := m.s.Snapshot(name, expr.At{Version: int64(version)})
		if v.gone {
			if !fault.IsCode(err, fault.VersionNotFound) {
				t.Fatalf("version %d of %q: got %v; want VERSION_NOT_FOUND", version, name, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		checkSnapshotIs(t, snap, v)
		checkChanges(t, snap, m.s.TableStore.EvenDropped(snap.ID))
		kept = append(kept, version)
	}
	h, err := m.s.History(name)
	if got := versionsOf(h); err != nil || !slices.Equal(got, kept) {
		t.Fatalf("history of %q: got %v, %v; want versions %v", name, got, err, kept)
	}
	for key, want := range table.keys {
		if k, ok := m.s.TableStore.CommittedKey(table.id, key); !ok || k.Version != want {
			t.Fatalf("key %q of %q: got %+v, %v; want version %d", key, name, k, ok, want)
		}
	}
	for producer, want := range table.versOf {
		seq := table.seqs[producer]
		v, ok := m.s.TableStore.CommittedBatch(table.id, wire.BatchID{Producer: producer, Seq: seq})
		_, next := m.s.TableStore.CommittedBatch(table.id, wire.BatchID{Producer: producer, Seq: seq + 1})
		if !ok || v != want || next {
			t.Fatalf("producer %q of %q: got %d, %v, next %v; want %d and no next", producer, name, v, ok, next, want)
		}
	}
}

func checkSnapshotIs(t *rapid.T, snap *Snapshot, v modelVersion) {
	ids := idsOf(snap)
	slices.Sort(ids)
	if want := slices.Sorted(maps.Keys(v.live)); !slices.Equal(ids, want) {
		t.Fatalf("segments of version %d: got %v; want %v", snap.Version, ids, want)
	}
	if !slices.IsSortedFunc(snap.Segments(), func(a, b *Segment) int {
		if a.Added != b.Added {
			return int(a.Added - b.Added)
		}
		return int(int64(a.ID) - int64(b.ID))
	}) {
		t.Fatalf("segments of version %d are not in order of commit: %v", snap.Version, ids)
	}
	rows := int64(0)
	for _, seg := range snap.Segments() {
		want := v.live[seg.ID]
		if seg.DeletedFile() != want.file || seg.LiveRows() != 10-want.deleted {
			t.Fatalf("segment %s of version %d: got %+v; want %+v", seg.ID, snap.Version, seg.Deleted, want)
		}
		rows += seg.LiveRows()
	}
	c := snap.Commit
	if !slices.Equal(snap.Schema.Names(), v.columns) || !c.Time.Equal(v.time) || c.Key != v.key || c.TotalRows != rows {
		t.Fatalf("version %d: got columns %v, commit %+v; want %+v", snap.Version, snap.Schema.Names(), c, v)
	}
}

func TestAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMachine()
		t.Repeat(map[string]func(*rapid.T){
			"": m.Check, "tick": m.Tick, "epoch": m.OpenEpoch, "create": m.CreateTable, "drop": m.DropTable,
			"rename": m.Rename, "create view": m.CreateView, "drop view": m.DropView, "schema": m.Schema,
			"alter": m.AlterTable, "commit": m.Commit, "commit again": m.Commit, "retry": m.Retry,
			"rollback": m.Rollback, "clone": m.Clone, "hold": m.Hold, "expire": m.Expire, "tick again": m.Tick,
			"forget": m.Forget, "restore": m.Restore, "remember": m.Remember,
		})
	})
}
