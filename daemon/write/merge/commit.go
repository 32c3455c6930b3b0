package merge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// commit replaces a merge's input segments with its output segments in the table. Rows that were deleted from the
// inputs since the merge read them are deleted from the outputs, too. It takes over the stripes of out, unless
// the merge is obsolete.
func (m *Merger) commit(ctx context.Context, out *output) (Result, error) {
	if out.isObsolete(m.View()) { // its record would hide the record of the committed merge
		return Result{}, nil
	}
	c := &mergeCommit{m: m, out: out, write: m.Committer.Begin(), draft: out.draft()}
	out.removeInputs(c.draft)
	c.write.KeepsPlacement = true
	c.write.Adopt(out.files.Stripes...)
	defer func() {
		out.files.Stripes = nil
		c.write.End()
	}()

	// The move comes first, because a statement may see the commit before this goroutine does.
	forget := m.moves.keep(out, tuning.Window(m.Memory/8))
	defer func() {
		if c.result.Version == 0 {
			forget()
		}
	}()

	err := conflict.Rewrite.RetryRebuilding(ctx, c.attempt, c.carryOver)
	if err == error(errInputsChanged) { // a later merge tries again
		return Result{}, nil
	}
	return c.result, err
}

var errInputsChanged = fault.Errorf(fault.Conflict, "the inputs of the merge were changed concurrently")

// mergeCommit has the state of the attempts of Merger.commit.
type mergeCommit struct {
	m   *Merger
	out *output

	write  *commit.Write
	draft  *commit.Draft   // of the next attempt
	lease  *conflict.Lease // on the inputs, from the second attempt on
	result Result          // zero until an attempt has succeeded
}

// attempt proposes the commit once.
func (c *mergeCommit) attempt(ctx context.Context) error {
	r, err := c.write.Propose(ctx, c.draft.Command())
	if err == nil {
		c.result = c.out.result(r.Version)
		return nil
	}
	if fault.IsCode(err, fault.OutcomeUnknown) {
		return err
	}

	// A statement that began after the merge's lease blocks this commit, and would itself wait until that lease
	// expires.
	c.lease.Release(ctx)
	if r.Err == nil {
		return conflict.Final(err)
	}
	switch r.Err.Code {
	case fault.Conflict:
		return errInputsChanged
	case fault.ReadOnly, fault.TableNotFound: // a concurrent change has made the merge obsolete
		return nil
	}
	return err
}

// isObsolete reports whether another merge or a rollback has replaced an input.
func (o *output) isObsolete(view *catalog.State) bool {
	return slices.ContainsFunc(o.inputs, func(in inputRows) bool {
		_, moved := view.TableStore.Current(o.table.ID, in.ID)
		return moved
	})
}

// draft returns the commit of a merge's outputs, which removes no input yet.
func (o *output) draft() *commit.Draft {
	d := o.m.Committer.NewDraft(o.table, mvcc.OperationMerge)
	d.Detail = fmt.Sprintf("%d segments to %d", len(o.inputs), len(o.segments))
	d.IsCleanup = o.class.Purpose != tiering.ForData
	d.AddInStripes(o.segments, o.files.Stripes)
	return d
}

// removeInputs removes the inputs as the merge has read them.
func (o *output) removeInputs(d *commit.Draft) {
	for _, in := range o.inputs {
		if in.Deleted == nil {
			d.RemoveIntact(in.ID)
		} else {
			d.RemoveSegment(in.Segment)
		}
	}
}

func (o *output) result(version catalog.Version) Result {
	done := Result{Inputs: len(o.inputs), Outputs: len(o.segments), Version: version}
	for _, in := range o.inputs {
		done.Read += in.Bytes
	}
	for _, s := range o.segments {
		done.Written += s.Bytes
	}
	for _, st := range o.files.Stripes {
		if len(st.Data) > 1 {
			done.Stripes++
		}
	}
	return done
}

// carryOver leases a merge's input segments and rebuilds its commit, so that rows deleted from the inputs meanwhile are
// also deleted from the outputs. The error is errInputsChanged if the merge must be given up.
func (c *mergeCommit) carryOver(ctx context.Context) (err error) {
	out := c.out
	if out.sources.tooMany || len(out.segments) == 0 {
		return errInputsChanged
	}
	var inputs []catalog.SegmentID
	for _, in := range out.inputs {
		inputs = append(inputs, in.ID)
	}
	id := "merge " + out.segments[0].ID.String()
	patience := time.Since(out.began) // for a statement's lease: longer would cost more than merging again
	c.lease, err = c.m.Committer.Leases.BlockChanges(ctx, id, out.table.ID, inputs, patience)
	if err != nil {
		return err
	}
	if c.lease == nil {
		return errInputsChanged
	}

	c.draft = out.draft()
	c.draft.Lease = c.lease.ID()
	if err := c.addDeletions(ctx); err != nil {
		c.lease.Release(ctx)
		return err
	}
	return nil
}

// addDeletions makes the draft fit the newest state of the inputs, and marks the rows in the outputs that were deleted
// from them. The error is errInputsChanged if the outputs are obsolete.
func (c *mergeCommit) addDeletions(ctx context.Context) error {
	out := c.out
	view, err := c.m.Committer.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	lost, ok, err := c.m.lostRows(ctx, view, out, c.draft)
	if err != nil {
		return err
	}
	if !ok {
		return errInputsChanged
	}

	rows, err := placesOf(out.sources, out.outputRows(), lost)
	if err != nil {
		return fault.Errorf(fault.Internal, "cannot locate the rows that were deleted during a merge of table %q: %w",
			out.table.Name, err)
	}
	return c.write.DeleteRows(ctx, c.draft, out.table, nil, rows)
}

// lostRows returns the rows that were deleted from each input segment since the merge read it, as positions among the
// rows read. It adds the remaining inputs to the commit. ok is false if the outputs are obsolete: another merge
// replaced an input, or a rollback restored some of its rows.
func (m *Merger) lostRows(
	ctx context.Context, view *catalog.State, out *output, d *commit.Draft,
) (lost []*roaring.Bitmap, ok bool, err error) {
	files := deletion.Files{Open: m.Open}
	for _, in := range out.inputs {
		now, moved := view.TableStore.Current(out.table.ID, in.ID)
		if moved {
			return nil, false, nil
		}
		if now == nil {
			all := roaring.New()
			all.AddRange(0, uint64(in.LiveRows()))
			lost = append(lost, all)
			continue
		}

		deleted, err := files.Rows(ctx, now)
		if err != nil {
			return nil, false, err
		}
		rows, ok, err := deleted.Since(in.deleted)
		if err != nil || !ok {
			return nil, false, err
		}
		lost = append(lost, rows)
		d.RemoveSegment(now)
	}
	return lost, len(d.Remove) > 0, nil
}

// placesOf maps row positions in a merge's inputs to rows in each output.
func placesOf(
	sources *rowSources, outputs []outputRows, positions []*roaring.Bitmap,
) (map[catalog.SegmentID]*roaring.Bitmap, error) {
	rows := map[catalog.SegmentID]*roaring.Bitmap{}
	ends := make([]int64, len(outputs)) // of each output, in the concatenated rows
	total := int64(0)
	for i, o := range outputs {
		total += o.rows
		ends[i] = total
	}

	for row, err := range sources.find(positions) {
		if err != nil {
			return nil, err
		}
		if sources.sorted != nil {
			row = int64(sources.sorted[row])
		}
		at, _ := slices.BinarySearch(ends, row+1)
		first := ends[at] - outputs[at].rows
		id := outputs[at].id
		if rows[id] == nil {
			rows[id] = roaring.New()
		}
		rows[id].Add(uint32(row - first))
	}
	return rows, nil
}
