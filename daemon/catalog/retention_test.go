package catalog

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"pgregory.net/rapid"
)

// pastState is a table's content from a time on, in a reference that forgets nothing.
type pastState struct {
	time    time.Time
	version Version
	content string // "": the table is dropped
	removes bool   // the command that made this state removed rows or a column
}

// lake applies random statements to two tables. Rows are numbers, and a deletion takes the first live row of a segment.
type lake struct {
	*world
	epoch   Epoch
	options wire.TableOptions
	now     time.Time
	files   uint32
	rows    map[SegmentID][]uint32
	past    map[string][]pastState
	named   map[string]namedState
}

var lakeTables = []string{"t", "u"}

func (l *lake) table(name string) *Snapshot {
	table, _ := l.s.Table(name)
	return table
}

func (l *lake) content(table *Snapshot) string {
	var rows []uint32
	for _, seg := range table.Segments() {
		rows = append(rows, l.rows[seg.ID][seg.Rows-seg.LiveRows():]...)
	}
	slices.Sort(rows)
	return fmt.Sprint(table.Schema.Names(), rows)
}

// run applies a command, and records the new states of the named tables.
func (l *lake) run(cmd Command, removes bool, names ...string) {
	cmd.Time = l.now
	l.must(cmd)
	for _, name := range names {
		state := pastState{time: l.now, removes: removes}
		if table := l.table(name); table != nil {
			state.version = table.Version
			state.content = l.content(table)
		}
		l.past[name] = append(l.past[name], state)
	}
}

// write returns a commit of one segment, which replaces the given segments. Without rows, it gets three new ones.
func (l *lake) write(t *rapid.T, table *Snapshot, rows []uint32, replaced []*Segment) *CommitSegments {
	l.files += 3
	if rows == nil {
		rows = []uint32{l.files, l.files + 1, l.files + 2}
	}
	c := sized(
		commitOf(l.epoch, table, l.files), rapid.SampledFrom([]int64{100, 700 << 10, 5 << 20}).Draw(t, "bytes"),
	).Change.(*CommitSegments)
	c.Segments[0].Rows = int64(len(rows))
	l.rows[c.Segments[0].ID] = rows
	for _, seg := range replaced {
		c.Remove = append(c.Remove, seg.ID)
		c.Seen = append(c.Seen, seg.DeletedFile())
	}
	return c
}

// upsert returns a commit that adds rows and, if there is one, deletes a row.
func (l *lake) upsert(t *rapid.T, table *Snapshot) *CommitSegments {
	c := l.write(t, table, nil, nil)
	if i := slices.IndexFunc(table.Segments(), func(seg *Segment) bool { return seg.LiveRows() > 1 }); i >= 0 {
		seg := table.Segments()[i]
		file := stripeOf(segmentOf(l.epoch, table, l.files+1))
		c.Stripes = append(c.Stripes, file)
		c.Delete = &DeleteRows{
			file.Data[0], []DeletedFrom{{seg.ID, seg.Rows - seg.LiveRows() + 1, seg.DeletedFile(), 0}},
		}
	}
	return c
}

func (l *lake) statement(t *rapid.T) {
	name := rapid.SampledFrom(lakeTables).Draw(t, "table")
	table := l.table(name)
	switch rapid.SampledFrom([]string{
		"append", "upsert", "overwrite", "merge", "transfer", "rollback", "columns", "undrop",
	}).Draw(t, "statement") {
	case "append":
		l.run(Command{Change: l.write(t, table, nil, nil)}, false, name)
	case "upsert":
		c := l.upsert(t, table)
		l.run(Command{Change: c}, c.Delete != nil, name)
	case "overwrite":
		l.run(Command{Change: l.write(t, table, nil, table.Segments())}, table.Commit.TotalRows > 0, name)
	case "merge":
		l.merge(t, table)
	case "transfer":
		l.transfer(t)
	case "rollback":
		history, _ := l.s.History(name)
		to := rapid.SampledFrom(history).Draw(t, "to")
		if slices.ContainsFunc(l.past[name], func(p pastState) bool { return p.version == to.Version }) {
			// not inside a transaction
			l.run(Command{Change: &RollbackTable{Name: name, To: to.Version}}, true, name)
		}
	case "columns":
		l.run(Command{Change: l.alter(table)}, table.Schema.Index("extra") >= 0, name)
	case "undrop":
		l.dropName(name)
		l.run(dropTable(name), false, name)
		l.now = l.now.Add(time.Second)
		l.run(Command{Change: &UndropTable{Name: name}}, false, name)
	}
}

// alter returns a command that adds the column extra, or drops it.
func (l *lake) alter(table *Snapshot) *AlterTable {
	if table.Schema.Index("extra") >= 0 {
		return &AlterTable{Name: table.Name, Drop: "extra"}
	}
	extra := fields()[1]
	extra.Name = "extra"
	return &AlterTable{Name: table.Name, Add: &extra}
}

func (l *lake) merge(t *rapid.T, table *Snapshot) {
	var rows []uint32
	for _, seg := range table.Segments() {
		rows = append(rows, l.rows[seg.ID][seg.Rows-seg.LiveRows():]...)
	}
	if rows != nil {
		c := l.write(t, table, rows, table.Segments())
		c.Operation = mvcc.OperationMerge
		l.run(Command{Change: c}, false, table.Name)
	}
}

// transfer changes both tables in a transaction, which makes two versions of each.
func (l *lake) transfer(t *rapid.T) {
	var txn Transaction
	var removes []bool
	for _, name := range lakeTables {
		c := l.upsert(t, l.table(name))
		removes = append(removes, c.Delete != nil)
		txn.Changes = append(
			txn.Changes, Command{Change: &AlterTable{Name: name, Comment: new(c.Txn)}}, Command{Change: c},
		)
	}
	l.run(Command{Change: &txn}, false, lakeTables...)
	for i, name := range lakeTables {
		l.past[name][len(l.past[name])-1].removes = removes[i]
	}
}

func (l *lake) wait(t *rapid.T) {
	steps := []time.Duration{
		time.Millisecond, 7 * time.Second, 40 * time.Second, 17 * time.Minute, 5 * time.Hour, 20 * time.Hour,
	}
	l.now = l.now.Add(rapid.SampledFrom(steps).Draw(t, "wait"))
}

func (l *lake) expire(t *rapid.T) {
	l.run(Command{Change: &ExpireVersions{}}, false)
	var err error
	l.s, err = DecodeState(bytes.NewReader(encoded(t, l.s)))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range lakeTables {
		l.checkGuarantee(t, name)
		l.checkTimes(t, name)
		l.checkNamed(t, name)
	}
}

// checkGuarantee reads the state before each of the last statements that removed rows.
func (l *lake) checkGuarantee(t *rapid.T, name string) {
	past := l.past[name]
	left := tablerules.WithDefaults(l.options).RetainVersions
	for i := len(past) - 1; i > 0 && left > 0 && l.now.Sub(past[i].time) < l.options.RetainFor; i-- {
		if !past[i].removes {
			continue
		}
		left--
		got, err := l.s.Snapshot(name, expr.At{Version: int64(past[i-1].version)})
		if err != nil || l.content(got) != past[i-1].content {
			t.Fatalf("the state of %s before version %d: got %v, %v; want %s",
				name, past[i].version, got, err, past[i-1].content)
		}
	}
}

var namedTime = regexp.MustCompile(`\d{4}-[-\dT:.]+Z`)

// checkTimes reads a table around each of its commits. An answer must be exact, and an error must name times that can
// be read.
func (l *lake) checkTimes(t *rapid.T, name string) {
	for _, p := range l.past[name] {
		for _, at := range []time.Time{
			p.time, p.time.Add(-1), p.time.Truncate(time.Minute), p.time.Truncate(time.Hour),
		} {
			err := l.checkTime(t, name, at)
			if err == nil {
				continue
			}
			_, nearest, _ := strings.Cut(fault.FromError(err).Message, "nearest")
			named := namedTime.FindAllString(nearest, -1)
			for _, text := range named {
				kept, _ := time.Parse(time.RFC3339Nano, text)
				if again := l.checkTime(t, name, kept); again != nil {
					t.Fatalf("%v; but then: %v", err, again)
				}
			}
			if !fault.IsCode(err, fault.VersionNotFound) || named == nil {
				t.Fatalf("got %v; want VERSION_NOT_FOUND with the nearest kept times", err)
			}
		}
	}
}

func (l *lake) checkTime(t *rapid.T, name string, at time.Time) error {
	want := ""
	for _, p := range l.past[name] {
		if !p.time.After(at) {
			want = p.content
		}
	}
	age := l.now.Sub(at)
	isInstant := age <= l.options.RetainFor &&
		(at.Equal(at.Truncate(time.Hour)) || (age <= 6*time.Hour && at.Equal(at.Truncate(time.Minute))))

	got, err := l.s.Snapshot(name, expr.At{Time: at})
	if (err == nil && l.content(got) != want) || (err != nil && isInstant && want != "") {
		t.Fatalf("%s as of %v: got %v, %v; want %q", name, at, got, err, want)
	}
	return err
}

// checkEnd waits until all retention has ended. Then only the files of the newest versions may be left.
func (l *lake) checkEnd(t *rapid.T) {
	l.now = l.now.Add(l.options.RetainFor + time.Minute)
	l.expire(t)
	for _, name := range lakeTables {
		if old := l.s.OldVersions(l.table(name).ID); l.options.RetainVersions == 0 && old.Bytes > 0 {
			t.Fatalf("after the retention period: %+v", old)
		}
	}
}

func TestRetentionAgainstModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		l := &lake{
			world: newWorld(t),
			now:   testStart,
			rows:  map[SegmentID][]uint32{},
			past:  map[string][]pastState{},
			named: map[string]namedState{},
		}
		l.options = wire.TableOptions{
			RetainVersions: rapid.SampledFrom([]int64{0, 2}).Draw(rt, "versions"),
			RetainFor:      24 * time.Hour,
		}
		l.epoch = l.must(Command{Change: &OpenEpoch{Node: "n"}, Time: l.now}).Epoch
		for _, name := range lakeTables {
			l.run(
				Command{Change: &CreateTable{CreateTable: wire.CreateTable{
					Name:    name,
					Fields:  fields(),
					Options: l.options,
				}}},
				false,
				name,
			)
		}
		rt.Repeat(map[string]func(*rapid.T){
			"a":      l.statement,
			"b":      l.statement,
			"c":      l.statement,
			"wait":   l.wait,
			"pause":  l.wait,
			"expire": l.expire,
			"name":   l.name,
		})
		for _, name := range lakeTables {
			l.dropName(name)
		}
		l.checkEnd(rt)
	})
}

// TestReplacedTableIsAnOldVersion: CREATE OR REPLACE can be undone for RetainFor, also if the disk is full or many
// tables are dropped.
func TestReplacedTableIsAnOldVersion(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{RetainFor: 30 * 24 * time.Hour})
	before := w.must(commitOf(e, table, 1)).Table.Commit.Time
	successor := w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
		Name:    "t",
		Fields:  fields(),
		Replace: true,
	}}}).Table
	if old := w.s.OldVersions(successor.ID); old.Replaced != 1 || old.Bytes == 0 {
		t.Errorf("the old versions are %+v; want the replaced table and its size", old)
	}
	for range maxDropped + 1 {
		w.must(createTable("scratch"))
		w.must(dropTable("scratch"))
	}
	w.must(Command{Change: &PurgeDropped{}})
	w.must(Command{Change: &ExpireVersions{}, Time: before.Add(29 * 24 * time.Hour)})

	_, err := w.s.Snapshot("t", expr.At{Time: before})
	want := fmt.Sprintf("tarn table undrop %d --as", table.ID)
	if err == nil || !strings.Contains(fault.FromError(err).Hint, want) {
		t.Errorf("as of a time before the replacement: got %v; want the hint %q", err, want)
	}
	w.must(Command{Change: &UndropTable{Name: fmt.Sprint(table.ID), As: "old"}})
	if got, err := w.s.Snapshot("old", expr.At{Time: before}); err != nil || got.Commit.TotalRows != 10 {
		t.Errorf("got %v, %v; want its 10 rows", got, err)
	}
}

// TestReplacedTablesAreBounded: a name keeps its last replaced tables, as a table keeps its last overwrites. A dropped
// namesake stays.
func TestReplacedTablesAreBounded(t *testing.T) {
	w, e, dropped := ready(t)
	w.must(commitOf(e, dropped, 1))
	w.must(dropTable("t"))
	var ids []TableID
	for n := range uint32(maxDropped + 2) {
		table := w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
			Name:    "t",
			Fields:  fields(),
			Replace: true,
		}}}).Table
		w.must(commitOf(e, table, n+2))
		ids = append(ids, table.ID)
	}

	w.refuse(undrop(fmt.Sprint(ids[0]), "a"), fault.TableNotFound)
	w.must(undrop(fmt.Sprint(ids[1]), "a"))
	w.must(undrop(fmt.Sprint(dropped.ID), "b"))
}

// TestExpireEarly checks that only held versions, pinned versions and versions replaced after the cutoff are retained.
func TestExpireEarly(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{RetainVersions: 100})
	w.must(commitOf(e, table, 1))
	for n := range uint32(5) { // versions 3 to 7
		overwrite := commitOf(e, table, n+2)
		overwrite.Change.(*CommitSegments).Remove = []SegmentID{base.NewSegmentID(e, n+1)}
		table = w.must(overwrite).Table
	}
	w.must(Command{Change: &SetHold{Name: "case", Table: "t", Version: 3}})
	w.refuse(Command{Change: &ExpireEarly{Table: "unknown"}}, fault.TableNotFound)
	w.must(Command{Change: &ExpireEarly{Before: table.Commit.Time.Add(-1), InUse: []TableVersion{{table.ID, 4}}}})

	for version, want := range map[int64]bool{2: false, 3: true, 4: true, 5: false, 6: true, 7: true} {
		if _, err := w.s.Snapshot("t", expr.At{Version: version}); (err == nil) != want {
			t.Errorf("version %d: got %v; want kept = %v", version, err, want)
		}
	}
	if got := w.s.OldVersions(table.ID); got.Bytes != 300 || len(garbage(w.s)) != 2 {
		t.Errorf("got %+v and garbage %v; want three old segments, and two as garbage", got, garbage(w.s))
	}
}

// TestTimesThatARecoveryLost cannot be read, because the table may have changed in them.
func TestTimesThatARecoveryLost(t *testing.T) {
	w, e, table := ready(t)
	last := w.must(commitOf(e, table, 1)).Table.Commit.Time
	s := w.s.Recovered("storage", "id", last.Add(time.Hour), e)
	for after, want := range map[time.Duration]bool{0: true, time.Minute: false, time.Hour: true} {
		if _, err := s.Snapshot("t", expr.At{Time: last.Add(after)}); (err == nil) != want {
			t.Errorf("%v after the last known commit: got %v; want an answer = %v", after, err, want)
		}
	}
}
