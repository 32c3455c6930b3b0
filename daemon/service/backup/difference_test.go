package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/test/kit"
)

// fakeRestore applies the commands of a coordinator and its workers to a fakeLake, without files.
type fakeRestore struct {
	*fakeLake
	backup     *Backup
	isStep     bool
	batchSize  int
	afterBatch func() error
	zonesOf    func(catalog.SegmentID) index.Zones // may be nil
}

func newEmptyLake(tb testing.TB) *fakeLake {
	l := newFakeLake(tb)
	l.apply(&catalog.DropTable{Name: "t"})
	return l
}

// stage plans and stages the tables.
func (r fakeRestore) stage() (*plan, catalog.Restore) {
	p, err := planStep(r.state, r.backup, "v", r.now)
	if !r.isStep {
		p, err = planRestore(r.state, r.backup, wire.RestoreBackup{Vault: "v"}, "other", r.now)
	}
	kit.NoError(r.tb, err)

	restore := catalog.Restore{Digest: r.backup.Digest(), Run: fmt.Sprint(r.state.Index())}
	restore.IsStep = r.isStep
	r.apply(p.begin(restore))
	for _, t := range p.tables {
		r.apply(&catalog.StageTables{Attempt: restore.Attempt(), Tables: []catalog.TableCopy{t.copied}})
	}
	p.findStaged(r.state, "")
	return p, *r.state.TableStore.RestoreOf("")
}

// run returns the error of afterBatch, or publishes the tables.
func (r fakeRestore) run() error {
	p, restore := r.stage()
	d := newDispatcher([]string{"n"}, batch{Attempt: restore.Attempt()}, r.batchSize, r.commitBatch)
	if err := d.finish(newPlacer(r.state).eachStripe(r.tb.Context(), p, d.add)); err != nil {
		return err
	}

	p, restore = r.stage()
	left := kit.Must(newPlacer(r.state).estimate(r.tb.Context(), p))
	kit.WantEqual(r.tb, "tasks after a complete round", left.tasks, 0)
	p.complete("other")
	p.command.Attempt = restore.Attempt()
	p.command.Revision = restore.Revision
	r.apply(&p.command)
	return nil
}

func (r fakeRestore) commitBatch(_ string, b *batch) error {
	cmd := &catalog.StageSegments{Attempt: b.Attempt, Epoch: r.epoch}
	files := &catalog.CommitSegments{}
	for _, st := range b.Stripes {
		task := st.Segments[0] // the lake has one disk
		if task.File != nil {
			file := r.addFile(files)
			next := *task.File.Segment
			if r.zonesOf != nil {
				next.Zones = r.zonesOf(next.ID)
			}
			next.ID = file.Segment
			next.Hash = file.Hash
			task.setNew(next)
		}
		for n, entry := range task.Deletions {
			file := r.addFile(files)
			cmd.Deletions = append(cmd.Deletions, file)
			task.Variants[n].Deleted = &mvcc.Deleted{File: file.Segment, Rows: entry.Segment.Deleted.Rows}
		}
		cmd.Segments = append(cmd.Segments, task.StagedSegment)
	}
	cmd.Stripes = files.Stripes

	next, result := r.state.Apply(catalog.Command{Time: r.now, Change: cmd}.ByNode(), r.state.Index()+1)
	if result.Err != nil {
		return result.Err
	}
	r.state = next.Spill(r.pages, catalog.SpillAfter)
	return r.afterBatch()
}

// contentOf describes the rows of a table version by the files of the primary.
func (l *fakeLake) contentOf(table string, at expr.At) string {
	t, err := l.state.Snapshot(table, at)
	if err != nil {
		return err.Error()
	}
	var all []string
	for seg := range t.All() {
		files := []catalog.SegmentID{seg.ID, seg.DeletedFile()}
		if seg.Source != nil {
			files = []catalog.SegmentID{seg.Source.File.File, seg.Source.Deleted.File}
		}
		all = append(all, fmt.Sprint(files, seg.LiveRows()))
	}
	slices.Sort(all)
	return fmt.Sprint(t.Commit.TotalRows, all)
}

// contents describes the newest and the named versions of all tables, and counts their distinct segments.
func (l *fakeLake) contents() (text string) {
	segments := map[catalog.SegmentID]bool{}
	for _, t := range l.state.Tables() {
		text += fmt.Sprintln(t.Name, l.contentOf(t.Name, expr.At{}))
		for _, n := range l.state.TableStore.NamedVersions(t.ID, l.now) {
			text += fmt.Sprintln(t.Name, n.Name, n.Version, l.contentOf(t.Name, expr.At{Name: n.Name}))
		}
		for seg := range t.All() {
			segments[seg.ID] = true
		}
	}
	return fmt.Sprint(text, len(segments))
}

// checkSnapshot verifies that the state is consistent, and survives a restart.
func (l *fakeLake) checkSnapshot() {
	l.tb.Helper()
	kit.NoError(l.tb, l.state.Check())
	var first, second bytes.Buffer
	kit.NoError(l.tb, l.state.Encode(&first))
	decoded, err := catalog.DecodeState(bytes.NewReader(first.Bytes()))
	kit.NoError(l.tb, err)
	kit.NoError(l.tb, decoded.Encode(&second))
	kit.WantEqual(l.tb, "equal snapshots", bytes.Equal(first.Bytes(), second.Bytes()), true)
}

// changeAnything changes table t, names one of its versions, or clones it.
func (l *fakeLake) changeAnything(rng *rand.Rand) {
	segments := l.table().Segments()
	if len(segments) == 0 {
		l.commit(3)
		return
	}
	seg := segments[rng.IntN(len(segments))]
	history := kit.Must(l.state.History("t"))
	old := history[rng.IntN(len(history))].Version
	name := fmt.Sprint("n", l.state.Index())
	switch n := rng.IntN(8); {
	case n == 0:
		l.apply(&catalog.CloneTable{Name: "t", As: name, At: old})
	case n == 1:
		at := expr.At{Version: int64(old)}
		l.apply(&catalog.NameVersion{NameVersion: wire.NameVersion{Table: "t", Name: name, At: at}})
	case n == 2 && old < l.table().Version:
		l.apply(&catalog.RollbackTable{Name: "t", To: old})
	case n <= 4 && seg.Deleted == nil:
		l.deleteRow(seg)
	default:
		l.commit(rng.IntN(4), seg)
	}
}

// TestCopiesEqualTheirSource interrupts, continues and abandons restores and the steps of a second site.
func TestCopiesEqualTheirSource(t *testing.T) {
	errKilled := errors.New("killed")
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 1))
		kill := func() error {
			if rng.IntN(6) == 0 {
				return errKilled
			}
			return nil
		}
		primary := newFakeLake(t)
		copyTo := func(l *fakeLake, isStep bool) {
			before := l.contents()
			r := fakeRestore{fakeLake: l, backup: primary.backUp(), isStep: isStep, batchSize: 2, afterBatch: kill}
			err := r.run()
			for ; errors.Is(err, errKilled); err = r.run() {
				kit.WantEqual(t, "the tables after an interruption", l.contents(), before)
				l.checkSnapshot()
				switch rng.IntN(4) {
				case 0:
					l.apply(&catalog.AbandonRestore{})
				case 1:
					l.apply(&catalog.ExpireEarly{Before: l.now})
				}
				kit.NoError(t, l.state.Check())
			}
			kit.NoError(t, err)
			kit.WantEqual(t, fmt.Sprint("the copy with seed ", seed), l.contents(), primary.contents())
			kit.WantEqual(t, "unfinished restores", len(l.state.TableStore.Restores()), 0)
			l.checkSnapshot()
		}

		site := newEmptyLake(t)
		for range 10 {
			for range 1 + rng.IntN(6) {
				primary.changeAnything(rng)
			}
			copyTo(site, true)
			for _, c := range kit.Must(site.state.History("t")) {
				got := site.contentOf("t", expr.At{Version: int64(c.Version)})
				want := primary.contentOf("t", expr.At{Version: int64(c.Version)})
				if !c.SourceTime.IsZero() && got != want {
					t.Errorf("seed %d: version %d is %s; want %s", seed, c.Version, got, want)
				}
			}
		}
		copyTo(newEmptyLake(t), false)
	}
}

func TestLostStagedFilesAreCopiedAgain(t *testing.T) {
	primary := newFakeLake(t)
	primary.commit(3)
	l := newEmptyLake(t)
	r := fakeRestore{fakeLake: l, backup: primary.backUp(), batchSize: 2}
	r.afterBatch = func() error { return errors.ErrUnsupported }
	kit.WantEqual(t, "interruption", r.run(), errors.ErrUnsupported)

	lost := base.NewSegmentID(l.epoch, 1)
	l.apply(&catalog.MissShards{Shards: []topology.ShardAt{{Stripe: lost, Disk: "d"}}})
	r.afterBatch = func() error { return nil }
	kit.NoError(t, r.run())
	kit.WantEqual(t, "the copy", l.contents(), primary.contents())
	kit.WantEqual(t, "the lost file is referenced", l.state.TableStore.IsReferenced(lost), false)
}

func TestSecondSiteHasUsedANamedNumber(t *testing.T) {
	primary := newFakeLake(t)
	site := newEmptyLake(t)
	follow := func() {
		r := fakeRestore{fakeLake: site, backup: primary.backUp(), isStep: true, batchSize: 2}
		r.afterBatch = func() error { return nil }
		kit.NoError(t, r.run())
		kit.WantEqual(t, "the copy", site.contents(), primary.contents())
	}
	name := func(version int64) {
		named := wire.NameVersion{Table: "t", Name: fmt.Sprint("v", version), At: expr.At{Version: version}}
		primary.apply(&catalog.NameVersion{NameVersion: named})
	}
	primary.commit(1)
	primary.commit(1)
	follow()
	name(2)
	follow()
	kit.WantEqual(t, "the site's own version", site.table().Version, 4)

	primary.commit(1)
	name(4)
	follow()
	kit.WantEqual(t, "copied files", site.lastID, 3)
	site.checkSnapshot()
}
