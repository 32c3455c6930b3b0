package merge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/schema"
)

// Each deleting commit leaves a segment of tombstones, which outlasts its versions. Such segments are concatenated as
// these versions expire. A key keeps all its tombstones, so the result also fits another key or sequence column.
const (
	tombstoneInterval = time.Minute
	fewTombstones     = 4096    // a segment with at most this many rows is cheap to rewrite
	maxTombstones     = 1 << 20 // rows of an output
)

// sweepTombstones merges the tombstones of the tables that this node owns, if that is due.
func (w *worker) sweepTombstones(view *catalog.State) (busy bool) {
	if w.to <= FinalLevel || time.Now().Before(w.nextTombstones) {
		return false
	}
	for _, t := range view.Tables() {
		mayHaveTombstones := len(t.Options.PrimaryKey) > 0
		if mayHaveTombstones && owner.Is(owner.OfMerges(view, t, ""), w.Node) && !w.known.of(w.Merger, view, t).isFull {
			busy = w.MergeTombstones(view, t) || busy
		}
	}
	if !busy {
		w.nextTombstones = time.Now().Add(tombstoneInterval)
	}
	return busy
}

// MergeTombstones runs one merge in each group of a table's tombstone segments that no version contains. It reports
// whether there may be more to do at once.
func (m *Merger) MergeTombstones(view *catalog.State, t *catalog.Snapshot) (busy bool) {
	for _, group := range view.MergeableTombstones(t.ID) {
		skipped := m.skippedNow()
		group = slices.DeleteFunc(group, func(s *catalog.Segment) bool { return skipped[s.ID] })
		if inputs := tombstoneInputs(t, group, m.memoryShare()); len(inputs) > 1 {
			job := &Job{Table: t, Parts: []Part{{Inputs: inputs}}, isOfTombstones: true}
			busy = m.runJob("merge-tombstones", job) || busy
		}
	}
	return busy
}

// tombstoneInputs chooses the smallest segments of a group. A large one waits until the others at least double it, so
// that a row is rewritten only a few times.
func tombstoneInputs(t *catalog.Snapshot, group []*catalog.Segment, memory int64) []*catalog.Segment {
	if len(group) < 2 {
		return nil
	}
	written := t.Schemas[group[0].SchemaID]
	maxRows := int64(maxTombstones)
	if nullBytes := addedRowBytes(&schema.Schema{}, written); nullBytes*format.BlockRows > memory {
		maxRows = memory / nullBytes // the writer holds a block, with nulls for the other columns
	}

	slices.SortFunc(group, func(a, b *catalog.Segment) int { return cmp.Compare(a.Rows, b.Rows) })
	var rows, bytes int64
	n := 0
	for i, s := range group[:min(len(group), maxInputs, inputsWithin(written, memory/2))] {
		if rows+s.Rows > maxRows || bytes+s.Bytes > memory {
			break
		}
		if s.Rows <= max(fewTombstones, rows) {
			n = i + 1
		}
		rows += s.Rows
		bytes += s.Bytes
	}
	return group[:n]
}

// runTombstones is Run for tombstones.
func (m *Merger) runTombstones(ctx context.Context, job *Job) (err error) {
	defer contain.Recover(inMerge, &err)
	cmd := &catalog.MergeTombstones{Table: job.Table.ID, Epoch: m.Committer.Segments.Epoch}
	var readers []*format.Reader
	for _, s := range job.Parts[0].Inputs {
		r, err := m.Open(ctx, s)
		if err != nil {
			return failed(ctx, &InputError{s.ID, err})
		}
		readers = append(readers, r)
		cmd.Inputs = append(cmd.Inputs, s.ID)
	}

	files := m.Committer.Segments.NewOutput(func(table catalog.TableID, id catalog.SegmentID) (*shards.Writer, error) {
		view := m.View()
		return m.Shards.CreateCopies(view, m.currentClass(view, job), table, id)
	})
	cmd.Output, err = files.ConcatTombstones(ctx, job.Table, readers)
	if err != nil {
		return errors.Join(err, files.Abort())
	}
	write := m.Committer.Begin()
	defer write.End()
	write.Adopt(files.Stripes...)

	all, err := index.NewRowNumbers(nil, roaring.Flip(roaring.New(), 0, uint64(cmd.Output.Rows)))
	if err != nil {
		return err
	}
	deleted := map[catalog.SegmentID]deletion.Delta{cmd.Output.ID: {Rows: all}}
	stripe, err := m.Committer.Segments.WriteDeletions(job.Table.ID, deleted)
	if err != nil {
		return err
	}
	write.Adopt(stripe)
	cmd.Deletion = stripe.Data[0]
	cmd.Stripes = append(files.Stripes, stripe)
	_, err = write.Propose(ctx, catalog.Command{Change: cmd})
	return err
}
