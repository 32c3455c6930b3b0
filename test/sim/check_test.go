package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"runtime/debug"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/sql"
)

// checker records what was acknowledged and compares the nodes with it.
type checker struct {
	c *cluster

	mu       sync.Mutex
	bad      []string
	done     map[batchID]bool // acknowledged
	newest   map[string]int64 // version of a table that was acknowledged
	begun    map[batchID]bool
	erase    map[batchID]bool        // of done: true if the batch is deleted, false if that has begun
	versions map[tableVersion]uint64 // hash of the rows of a version that was read
	notes    map[string]int
	flips    []topology.ShardAt
	lastFlip atomic.Uint64             // log index of the state from which the newest flips were chosen
	told     map[topology.ShardAt]bool // shards that a node has reported as damaged
	early    map[onDisk]bool           // files that went to the trash before any commit named them
	replaced []string                  // replaced disks that are not evicted yet
	view     *catalog.State

	hashAt sync.Map // the first nodeHash of each log index
}

type onDisk struct {
	disk string
	file topology.ShardFile
}

type tableVersion struct {
	table   string
	version catalog.Version
}

func newChecker(c *cluster) *checker {
	return &checker{
		c:        c,
		done:     map[batchID]bool{},
		begun:    map[batchID]bool{},
		erase:    map[batchID]bool{},
		newest:   map[string]int64{},
		versions: map[tableVersion]uint64{},
		notes:    map[string]int{},
		told:     map[topology.ShardAt]bool{},
		early:    map[onDisk]bool{},
		view:     catalog.NewState(),
	}
}

// fail notes a violation.
func (k *checker) fail(invariant, format string, args ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failLocked(invariant, format, args...)
}

func (k *checker) failLocked(invariant, format string, args ...any) {
	if len(k.bad) < 20 {
		k.bad = append(k.bad, invariant+": "+fmt.Sprintf(format, args...))
		k.c.logger.Error("VIOLATION", "what", k.bad[len(k.bad)-1])
	}
}

func (k *checker) failed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.bad) > 0
}

func (k *checker) found() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.bad)
}

// must reports whether there is no error, which would be a violation of I12.
func (k *checker) must(what string, err error) bool {
	if err != nil {
		k.fail("I12", "%s: %v: %s", what, err, k.c.state())
	}
	return err == nil
}

func (k *checker) note(what string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.notes[what]++
}

// count returns how often something was noted.
func (k *checker) count(what string) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.notes[what]
}

// worked records the background work of a process.
func (k *checker) worked(l *process) {
	e := l.eng.Load()
	if e == nil {
		return
	}
	done := e.Merges()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.notes["merges"] += int(done.Merges)
	k.notes["merges that failed"] += int(done.Failed)
	k.notes["stripes"] += int(done.Stripes)
}

func (k *checker) String() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	text := fmt.Sprintf("%d batches sent, %d acknowledged, %d versions read",
		len(k.begun), len(k.done), len(k.versions))
	for _, what := range slices.Sorted(maps.Keys(k.notes)) {
		text += fmt.Sprintf(", %s: %d", what, k.notes[what])
	}
	return text
}

func (k *checker) sent(b batchID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.begun[b] = true
}

func (k *checker) acked(b batchID, version int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.done[b] = true
	k.newest[b.table] = max(k.newest[b.table], version)
}

// erasing notes that a batch may be deleted from now on, erased that it is.
func (k *checker) erasing(b batchID) { k.setErase(b, false) }
func (k *checker) erased(b batchID)  { k.setErase(b, true) }

func (k *checker) setErase(b batchID, done bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.erase[b] = done
	if done {
		k.notes["batches deleted"]++
	}
}

// glance reads the catalog on a node. It must have every version that was acknowledged
// before (I6).
func (k *checker) glance(l *process) {
	k.mu.Lock()
	before := maps.Clone(k.newest)
	k.mu.Unlock()
	ctx, cancel := context.WithTimeout(l.ctx, 5*time.Second)
	defer cancel()
	view, err := l.catalog().Read(ctx)
	if err != nil || !l.power.on() {
		return
	}
	for table, version := range before {
		if snap, err := view.Snapshot(table, expr.At{}); err != nil || int64(snap.Version) < version {
			k.fail("I6",
				"node %s reads state %d of the catalog, without version %d of %s, which was acknowledged before: %v",
				l.node.id, view.Index(), version, table, err)
		}
	}
}

// watch reads now and then from any node until ctx ends.
func (k *checker) watch(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(time.Duration(50+k.c.dice.below(150)) * time.Millisecond)
		k.observe()
		all := k.c.serving()
		if n%25 != 0 || len(all) == 0 {
			continue
		}
		k.readOn(ctx, all[k.c.dice.below(len(all))], tables[k.c.dice.below(len(tables))], false)
	}
}

// newestView is the newest state that any node has applied.
func (c *cluster) newestView() *catalog.State {
	newest := catalog.NewState()
	for _, n := range c.nodes {
		if l := n.running(); l != nil && l.catalog() != nil {
			if v := l.catalog().View(); v.Index() > newest.Index() {
				newest = v
			}
		}
	}
	return newest
}

// observe checks the newest state.
func (k *checker) observe() {
	newest := k.c.newestView()
	k.mu.Lock()
	before := k.view
	if newest.Index() > before.Index() {
		k.epochs(before, newest)
		k.view = newest
	}
	k.mu.Unlock()
	if newest.Index() > before.Index() {
		k.opened(newest)
		k.placed(before, newest)
	}
}

// opened checks that no proposal has opened two epochs of a node (I9).
func (k *checker) opened(now *catalog.State) {
	for _, n := range k.c.nodes {
		l := n.running()
		if !l.serves() || n.unanswered.Load() > 0 || n.there() != l {
			continue
		}
		if e := now.Epochs.Of(n.id); e > l.ownEpoch() {
			k.fail("I9", "node %s is in epoch %d, and %d was begun, which it has not asked for", n.id, l.ownEpoch(), e)
		}
	}
}

// placed checks that the shards that a state relies on for the first time are durable on
// their disks (I7).
func (k *checker) placed(before, now *catalog.State) {
	for _, t := range now.Tables() {
		last := catalog.Version(0)
		if old, err := before.TableByID(t.ID); err == nil {
			last = old.Version
		}
		for i := len(t.Segments()) - 1; i >= 0 && t.Segments()[i].Added > last; i-- {
			if at, ok := now.Topology.Locate(t.Segments()[i].ID); ok {
				k.durable(at)
			}
		}
	}
	before.Topology.Incomplete(func(old topology.Location) bool {
		if at, ok := now.Topology.Locate(old.ID); ok && old.Missing&^at.Missing != 0 {
			k.durable(at)
		}
		return true
	})
}

// durable checks that all shards of a stripe that the catalog relies on are durable.
func (k *checker) durable(at topology.Location) {
	for slot := range at.Group.Slots {
		want, used := at.Shard(at.Group.Scheme, slot)
		if !used {
			continue
		}
		for _, disk := range at.DisksOf(slot) {
			m := topology.ShardAt{Stripe: at.ID, Slot: slot, Disk: disk}
			if err := k.holds(m, at.FileOf(at.Group.Scheme, slot), want); err != nil {
				k.fail("I7", "the catalog counts on shard %d of stripe %s on disk %s: %v", slot, at.ID, disk, err)
			}
		}
	}
}

// holds returns what is wrong with a shard, unless a fault has damaged it or the catalog
// does not need it any more.
func (k *checker) holds(m topology.ShardAt, file topology.ShardFile, want topology.Shard) error {
	d := k.c.drive(m.Disk)
	if d == nil {
		return nil // it was replaced, which the catalog learns soon
	}
	damaged := k.isFlipped(m) // it may be repaired meanwhile
	err := d.holds(file, want)
	if err == nil || damaged || k.isFlipped(m) || k.c.drive(m.Disk) == nil ||
		!stillCounts(k.c.newestView(), m.Stripe, m.Slot, m.Disk) {
		return nil
	}
	return err
}

// isFlipped reports whether a fault has damaged a shard that was not repaired yet.
func (k *checker) isFlipped(m topology.ShardAt) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Contains(k.flips, m)
}

// epochs checks that no new segment belongs to an epoch that was closed long before.
func (k *checker) epochs(before, now *catalog.State) {
	for _, t := range now.Tables() {
		last := catalog.Version(0)
		if old, err := before.TableByID(t.ID); err == nil {
			last = old.Version
		}
		for i := len(t.Segments()) - 1; i >= 0 && t.Segments()[i].Added > last; i-- {
			s := t.Segments()[i]
			if before.TableStore.IsReferenced(s.ID) { // t is a clone
				continue
			}
			if isClosed(before, s.ID.Epoch()) {
				k.failLocked("I9", "segment %s was committed at version %d of %s, when its epoch was over",
					s.ID, s.Added, t.Name)
			}
			k.copies(before, now, s)
			k.permitted(now, s)
		}
	}
}

// copies checks that a new segment is on at least two disks, if its group had two all the
// time.
func (k *checker) copies(before, now *catalog.State, s *catalog.Segment) {
	at, ok := now.Topology.Locate(s.ID)
	if !ok || !at.Group.Scheme.Copies() || now.Topology.CopiesNeeded(at.Group.ID) < 2 ||
		before.Topology.CopiesNeeded(at.Group.ID) < 2 {
		return
	}
	if !slices.ContainsFunc(before.Topology.Groups(), func(g topology.Group) bool {
		return g.ID == at.Group.ID && slices.Equal(g.Slots, at.Group.Slots)
	}) {
		return // it has moved meanwhile
	}
	have := 0
	for i, slot := range at.Group.Slots {
		old, _ := before.Topology.Disk(slot.Disk)
		d, ok := now.Topology.Disk(slot.Disk)
		if !ok || old == nil || (d.State == topology.DiskLost) != (old.State == topology.DiskLost) {
			return // it was lost meanwhile
		}
		if d.State != topology.DiskLost && !at.Lost().Has(i) {
			have++
		}
	}
	if have < 2 {
		k.failLocked("I7",
			"segment %s was committed with %d copies between states %d and %d: on %v, missing %b, gone %b",
			s.ID, have, before.Index(), now.Index(), at.Group.Slots, at.Missing, at.Gone)
	}
}

// trashed checks each file that goes to the trash (I8): neither the newest state nor a
// later one may need it there.
func (k *checker) trashed(disk, name string) {
	k.observe()
	k.mu.Lock()
	defer k.mu.Unlock()
	file, err := topology.ParseShardFile(name)
	if err != nil {
		return
	}
	switch k.view.Verdict(disk, file) {
	case topology.Wait:
		k.early[onDisk{disk, file}] = true
	case topology.Keep:
		if at, ok := k.view.Topology.Locate(file.ID); ok && countsOn(at, disk, file) {
			k.failLocked("I8",
				"%s went to the trash of disk %s, where state %d counts on it: on %v, missing %b, gone %b\n%s",
				name, disk, k.view.Index(), at.Group.Slots, at.Missing, at.Gone, debug.Stack())
		}
	}
}

// kept checks each file that a writer has aborted and the disk of another node keeps,
// according to a state that is new enough. There must be none, because no commit contains
// such files (I8), and they are removed (I10).
func (k *checker) kept(view *catalog.State, writer, disk string, file topology.ShardFile) {
	switch _, committed := view.Topology.Locate(file.ID); {
	case committed:
		k.fail("I8", "node %s has given up %s on disk %s, which state %d knows a commit of",
			writer, file, disk, view.Index())
	case !view.InDoubt(file):
		k.fail("I10", "disk %s keeps %s, which node %s has given up", disk, file, writer)
	}
}

// countsOn reports whether a stripe needs a file on a disk.
func countsOn(at topology.Location, disk string, file topology.ShardFile) bool {
	for slot := range at.Group.Slots {
		_, used := at.Shard(at.Group.Scheme, slot)
		if used && at.FileOf(at.Group.Scheme, slot) == file && slices.Contains(at.DisksOf(slot), disk) {
			return true
		}
	}
	return false
}

// permitted checks that no file of a new segment is in the trash already.
func (k *checker) permitted(now *catalog.State, s *catalog.Segment) {
	at, ok := now.Topology.Locate(s.ID)
	for slot := 0; ok && slot < len(at.Group.Slots); slot++ {
		if _, used := at.Shard(at.Group.Scheme, slot); !used {
			continue
		}
		file := at.FileOf(at.Group.Scheme, slot)
		for _, disk := range at.DisksOf(slot) {
			if k.early[onDisk{disk, file}] {
				k.failLocked("I8", "%s was committed on disk %s, where it had gone to the trash", file, disk)
			}
		}
	}
}

// reported records a shard that a node has reported as damaged.
func (k *checker) reported(at topology.ShardAt) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.told[at] = true
	k.notes["bad shards found"]++
}

// flipped records a shard that a fault has damaged.
func (k *checker) flipped(at topology.ShardAt) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.flips = append(k.flips, at)
	k.notes["flips"]++
}

// lost evicts a disk as an operator would.
func (k *checker) lost(disk string) {
	k.mu.Lock()
	k.replaced = append(k.replaced, disk)
	k.notes["disks replaced"]++
	k.mu.Unlock()
	go func() {
		for k.c.ctx.Err() == nil {
			time.Sleep(time.Second)
			for _, l := range k.c.serving() {
				err := l.must(k.c.ctx, catalog.Command{Change: &catalog.SetDiskState{
					Disk:   disk,
					State:  topology.DiskLost,
					Reason: "replaced",
				}})
				if err != nil || !l.power.on() {
					continue
				}
				k.mu.Lock()
				defer k.mu.Unlock()
				k.replaced = slices.DeleteFunc(k.replaced, func(d string) bool { return d == disk })
				return
			}
		}
	}()
}

// evicting reports whether a replaced disk still counts.
func (k *checker) evicting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.replaced) > 0
}

// damagedNow reports whether there is damage that is not repaired yet.
func (k *checker) damagedNow() bool {
	left := k.stillFlipped()
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(left)+len(k.replaced) > 0
}

// stillFlipped returns the damaged shards that the catalog still needs, and forgets those
// that were repaired.
func (k *checker) stillFlipped() []topology.ShardAt {
	k.mu.Lock()
	flips := slices.Clone(k.flips)
	k.mu.Unlock()
	repaired := slices.DeleteFunc(flips, func(m topology.ShardAt) bool { return !k.repaired(m) })
	k.mu.Lock()
	defer k.mu.Unlock()
	// a fault may have added flips meanwhile
	k.flips = slices.DeleteFunc(k.flips, func(m topology.ShardAt) bool { return slices.Contains(repaired, m) })
	return slices.Clone(k.flips)
}

// repaired reports whether a shard is intact, or no longer on the disk.
func (k *checker) repaired(m topology.ShardAt) bool {
	for _, l := range k.c.serving() {
		if _, here := l.eng.Load().Shards.LocalDisk(m.Disk); !here {
			continue
		}
		view := l.catalog().View()
		if view.Index() < k.lastFlip.Load() {
			return false // the replica lags, and may not know yet that the shard is on this disk
		}
		at, ok := view.Topology.Locate(m.Stripe)
		if !ok || !slices.Contains(at.DisksOf(m.Slot), m.Disk) {
			return true
		}
		whole, _ := l.eng.Load().Rebuild.IsIntact(k.c.ctx, at, m.Slot, m.Disk)
		return whole
	}
	return false
}

// rowsOf reads a table at a version on a node, through scan, format and
// shards.
func rowsOf(
	ctx context.Context, l *process, view *catalog.State, table string, at expr.At,
) (map[batchID][]int64, *catalog.Snapshot, error) {
	snap, err := view.Snapshot(table, at)
	if err != nil {
		return nil, nil, err
	}
	got, err := scanRows(ctx, l, snap, allRows(table))
	return got, snap, err
}

func allRows(table string) *expr.Query {
	q, err := sql.Parse("SELECT producer, seq, n, sum FROM t")
	if err != nil {
		panic(err)
	}
	q.Table = table
	return q
}

// scanRows runs a query of allRows, and returns the row numbers of each batch.
func scanRows(ctx context.Context, l *process, snap *catalog.Snapshot, q *expr.Query) (map[batchID][]int64, error) {
	p, err := scan.New(context.Background(), snap, q, scan.Options{Pool: scan.NewPool(1<<40, 1)})
	if err != nil {
		return nil, l.restore(ctx, err)
	}
	got := map[batchID][]int64{}
	for rec, err := range p.Run(ctx, l.eng.Load().Readers) {
		if err != nil {
			return nil, err
		}
		producer := rec.Column(0).(*array.String)
		seq := rec.Column(1).(*array.Int64)
		n := rec.Column(2).(*array.Int64)
		sum := rec.Column(3).(*array.Int64)
		for i := range int(rec.NumRows()) {
			b := batchID{sourceOf(q.Table), strings.Clone(producer.Value(i)), seq.Value(i)}
			if sum.Value(i) != b.sum(n.Value(i)) {
				return nil, fmt.Errorf("%w: batch %v, row %d", errWrong, b, n.Value(i))
			}
			got[b] = append(got[b], n.Value(i))
		}
	}
	return got, nil
}

var errWrong = errors.New("wrong bytes")

// readOn reads a table on a node and checks the rows. During faults a read may fail, but
// must not return wrong rows.
func (k *checker) readOn(ctx context.Context, l *process, table string, must bool) {
	k.mu.Lock()
	before := maps.Clone(k.done)
	for b, done := range k.erase {
		if done {
			before[b] = false
		}
	}
	k.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	view, err := l.catalog().Read(ctx)
	var got map[batchID][]int64
	var snap *catalog.Snapshot
	if err == nil {
		got, snap, err = rowsOf(ctx, l, view, table, expr.At{})
	}
	if !l.power.on() {
		return // nobody hears it
	}
	switch {
	case errors.Is(err, errWrong):
		k.fail("I11", "node %s, table %s: %v", l.node.id, table, err)
	case err != nil && must:
		k.fail("I12", "node %s, table %s: %v", l.node.id, table, err)
	case err != nil:
		k.note("reads that failed")
	default:
		k.compare(l.node.id, snap, got, before)
	}
}

// compare checks that a version has all rows that were acknowledged before the read (I1),
// once and in whole batches (I2), in order (I3), and the same as in earlier reads (I4).
func (k *checker) compare(node string, snap *catalog.Snapshot, got map[batchID][]int64, before map[batchID]bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	where := fmt.Sprintf("table %s at version %d on node %s", snap.Name, snap.Version, node)
	for b, there := range before { // false: it was deleted
		_, erasing := k.erase[b]
		switch {
		case b.table != snap.Name:
		case there && got[b] == nil && !erasing:
			k.failLocked("I1", "%s: batch %d of %s was acknowledged and is not there", where, b.seq, b.producer)
		case !there && got[b] != nil:
			k.failLocked("I1", "%s: batch %d of %s was deleted and is there: rows %v", where, b.seq, b.producer, got[b])
		}
	}
	h := fnv.New64a()
	for _, b := range slices.SortedFunc(maps.Keys(got), byName) {
		rows := got[b]
		slices.Sort(rows)
		fmt.Fprint(h, b, rows)
		switch {
		case !k.begun[b]:
			k.failLocked("I2", "%s: batch %d of %s was never sent", where, b.seq, b.producer)
		case int64(len(slices.Compact(slices.Clone(rows)))) != int64(len(rows)):
			k.failLocked("I2", "%s: batch %d of %s is there more than once: rows %v of %d",
				where, b.seq, b.producer, rows, b.rows())
		case int64(len(rows)) != b.rows():
			k.failLocked("I2", "%s: batch %d of %s is there in part: rows %v of %d",
				where, b.seq, b.producer, rows, b.rows())
		}
		for older := int64(1); older < b.seq; older++ {
			o := batchID{b.table, b.producer, older}
			if _, erasing := k.erase[o]; k.begun[o] && got[o] == nil && !erasing {
				k.failLocked("I3", "%s: batch %d of %s is there and %d is not", where, b.seq, b.producer, older)
				break
			}
		}
	}
	key := tableVersion{snap.Name, snap.Version}
	if old, ok := k.versions[key]; ok && old != h.Sum64() {
		k.failLocked("I4", "%s: it has other rows than before", where)
	}
	k.versions[key] = h.Sum64()
}

func byName(a, b batchID) int {
	if a.producer != b.producer {
		return strings.Compare(a.producer, b.producer)
	}
	return int(a.seq - b.seq)
}

// scrubbed checks that a scrub of all disks has found every damaged shard that is still
// needed (I14).
func (k *checker) scrubbed() {
	for _, m := range k.stillFlipped() {
		k.mu.Lock()
		told := k.told[m]
		k.mu.Unlock()
		if !told {
			k.fail("I14", "shard %d of stripe %s on disk %s has a flipped bit, and no scrub has found it",
				m.Slot, m.Stripe, m.Disk)
		}
	}
}

func eachShard(view *catalog.State, f func(at topology.Location, slot int, disk string)) {
	for _, g := range view.Topology.Groups() {
		view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
			for slot := range g.Slots {
				if _, used := at.Shard(g.Scheme, slot); !used {
					continue
				}
				for _, disk := range at.DisksOf(slot) {
					f(at, slot, disk)
				}
			}
			return true
		})
	}
}

// notRepaired reports what is not repaired in a cluster without faults (I10).
func (k *checker) notRepaired() {
	l := k.c.leader()
	if l == nil {
		k.fail("I12", "no leader after all faults have ended")
		return
	}
	view := l.catalog().View()
	text := fmt.Sprintf("garbage: %d", len(view.Topology.Garbage()))
	view.Topology.Incomplete(func(at topology.Location) bool {
		text += fmt.Sprintf("; stripe %s of group %d on %v misses %b, parked %v",
			at.ID, at.Group.ID, at.Group.Slots, at.Missing, at.Quarantined)
		return len(text) < 1000
	})
	for _, g := range view.Topology.Groups() {
		for i, s := range g.Slots {
			if s.From != "" {
				text += fmt.Sprintf("; slot %d of group %d moves from %s to %s", i, g.ID, s.From, s.Disk)
			}
		}
	}
	for _, d := range view.Topology.Disks() {
		text += fmt.Sprintf("; disk %s is %s", d.ID, d.State)
	}
	plan, err := repair.PlanPlacement(view, 3, nil)
	for _, cmd := range plan {
		b, _ := json.Marshal(cmd)
		text += "; planned: " + string(b)
	}
	if err != nil {
		text += "; placement: " + err.Error()
	}
	k.fail("I10", "not repaired: %s", text)
}

// nowhere checks that every disk in the catalog is in some node (I7).
func (k *checker) nowhere() {
	eachShard(k.c.newestView(), func(at topology.Location, slot int, disk string) {
		if k.c.drive(disk) == nil {
			k.fail("I7", "the catalog counts on shard %d of stripe %s on disk %s, which no node has", slot, at.ID, disk)
		}
	})
}

// everything checks the cluster at rest.
func (k *checker) everything() {
	k.observe()
	k.nowhere()
	for _, l := range k.c.serving() {
		for _, table := range tables {
			k.readOn(k.c.ctx, l, table, true)
		}
		k.oldVersions(l)
		k.disks(l)
	}
}

// counted checks that all needed shards exist and are intact (I7), before a scrub looks
// for damage.
func (k *checker) counted() {
	for _, l := range k.c.serving() {
		view, err := l.catalog().Read(k.c.ctx)
		if !k.must("reading", err) {
			return
		}
		k.whole(l, view, func(m topology.ShardAt) bool { return slices.Contains(k.flips, m) })
	}
}

// whole checks that the shards on the disks of a node are intact, with exceptions.
func (k *checker) whole(l *process, view *catalog.State, but func(topology.ShardAt) bool) {
	eachShard(view, func(at topology.Location, slot int, disk string) {
		_, here := l.eng.Load().Shards.LocalDisk(disk)
		if m := (topology.ShardAt{Stripe: at.ID, Slot: slot, Disk: disk}); !here || but(m) {
			return
		}
		whole, err := l.eng.Load().Rebuild.IsIntact(k.c.ctx, at, slot, disk)
		if whole || !stillCounts(l.catalog().View(), at.ID, slot, disk) {
			return
		}
		k.fail("I7", "shard %d of stripe %s on disk %s is not whole: %v", slot, at.ID, disk, err)
	})
}

// stillCounts reports whether the catalog needs a shard on a disk.
func stillCounts(view *catalog.State, id catalog.SegmentID, slot int, disk string) bool {
	at, ok := view.Topology.Locate(id)
	return ok && slices.Contains(at.DisksOf(slot), disk)
}

// garbage reports whether a file belongs to a stripe whose last version has expired.
// Versions may expire at any time.
func garbage(view *catalog.State, file topology.ShardFile) bool {
	return slices.ContainsFunc(view.Topology.Garbage(), func(d topology.GarbageStripe) bool {
		return d.ID == file.ID ||
			slices.ContainsFunc(d.Data, func(m topology.Shard) bool { return m.Segment == file.ID })
	})
}

// oldVersions reads earlier versions again.
func (k *checker) oldVersions(l *process) {
	view, err := l.catalog().Read(k.c.ctx)
	if !k.must("reading", err) {
		return
	}
	k.mu.Lock()
	known := slices.Collect(maps.Keys(k.versions))
	k.mu.Unlock()
	sort.Slice(known, func(i, j int) bool { return known[i].version < known[j].version })
	for i, v := range known {
		if i%(1+len(known)/4) != 0 {
			continue
		}
		got, snap, err := rowsOf(k.c.ctx, l, view, v.table, expr.At{Version: int64(v.version)})
		if fault.IsCode(err, fault.VersionNotFound) && v.table == tables[1] {
			continue // its time was over
		}
		if fault.IsCode(err, fault.Archived) {
			continue // only the newest version gets its rows back
		}
		if err != nil {
			k.fail("I4", "node %s: version %d of %s cannot be read any more: %v", l.node.id, v.version, v.table, err)
			return
		}
		k.compare(l.node.id, snap, got, nil)
	}
}

// disks compares the disks of a node with the catalog: needed files are there and intact
// (I7, I14), and there are no others (I10).
func (k *checker) disks(l *process) {
	view, err := l.catalog().Read(k.c.ctx)
	if !k.must("reading", err) {
		return
	}
	k.whole(l, view, func(topology.ShardAt) bool { return false })
	for _, m := range l.eng.Load().Shards.LocalDisks() {
		files, err := m.Inventory()
		if err != nil {
			k.fail("I10", "disk %s: %v", m.ID(), err)
			continue
		}
		for _, f := range files {
			file, err := topology.ParseShardFile(f.Name)
			if err != nil {
				k.fail("I10", "disk %s has %s", m.ID(), f.Name)
			} else if view.Verdict(m.ID(), file) == topology.Trash && !garbage(view, file) {
				k.fail("I10", "disk %s still has %s, which nothing needs", m.ID(), f.Name)
			}
		}
	}
}
