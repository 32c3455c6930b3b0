package merge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// commit replaces a merge's input segments with its output segments in the table. Rows that were deleted from the
// inputs since the merge read them are deleted from the outputs, too. After a rejection, the caller discards the
// outputs (output.abort).
func (m *Merger) commit(ctx context.Context, out *output) (Result, error) {
	if out.isObsolete(m.View()) { // its record would hide the record of the committed merge
		return Result{}, nil
	}
	c := &mergeCommit{m: m, out: out, cmd: out.command()}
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

	cmd    catalog.CommitSegments // of the next attempt
	lease  *conflict.Lease        // on the inputs, from the second attempt on
	result Result                 // zero until an attempt has succeeded
}

// attempt proposes the commit once. After a rejection it discards the deletion file, but not the outputs.
func (c *mergeCommit) attempt(ctx context.Context) error {
	r, rejected, err := c.m.Committer.Offer(ctx, c.cmd)
	if !rejected { // the table has the outputs, or may have them in spite of an error
		if err == nil && r.Err == nil {
			c.result = c.out.result(r.Version)
		}
		c.out.stripes = nil
		return conflict.Final(unlessOutdated(r, err))
	}

	c.m.Committer.Discard(c.cmd.Stripes[len(c.out.stripes):])
	// A statement that began after the merge's lease blocks this commit, and would itself wait until that lease
	// expires.
	c.lease.Release(ctx)
	if err == nil && r.Err != nil && r.Err.Code == fault.Conflict {
		return errInputsChanged
	}
	return conflict.Final(unlessOutdated(r, err))
}

// isObsolete reports whether another merge or a rollback has replaced an input.
func (o *output) isObsolete(view *catalog.State) bool {
	return slices.ContainsFunc(o.inputs, func(in inputRows) bool {
		_, moved := view.TableStore.Current(o.table.ID, in.ID)
		return moved
	})
}

// unlessOutdated returns the error of a commit, or nil if a concurrent change has made the merge obsolete.
func unlessOutdated(r catalog.Result, err error) error {
	if err != nil || r.Err == nil {
		return err
	}
	if r.Err.Code == fault.Conflict || r.Err.Code == fault.ReadOnly || r.Err.Code == fault.TableNotFound {
		return nil
	}
	return r.Err
}

// command returns the commit of a merge whose inputs have not changed.
func (o *output) command() catalog.CommitSegments {
	cmd := catalog.CommitSegments{
		Table: o.table.ID, SchemaID: o.table.Schema.ID, Segments: o.segments, Stripes: o.stripes,
		Operation: catalog.OperationMerge, Detail: fmt.Sprintf("%d segments to %d", len(o.inputs), len(o.segments)),
		IsCleanup: o.class.Purpose != tiering.ForData,
	}
	if slices.ContainsFunc(o.inputs, func(in inputRows) bool { return in.Deleted != nil }) {
		cmd.Seen = make([]catalog.SegmentID, len(o.inputs))
	}
	for i, in := range o.inputs {
		cmd.Remove = append(cmd.Remove, in.ID)
		if cmd.Seen != nil {
			cmd.Seen[i] = in.DeletedFile()
		}
	}
	return cmd
}

func (o *output) result(version catalog.Version) Result {
	done := Result{Inputs: len(o.inputs), Outputs: len(o.segments), Version: version}
	for _, in := range o.inputs {
		done.Read += in.Bytes
	}
	for _, s := range o.segments {
		done.Written += s.Bytes
	}
	for _, st := range o.stripes {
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
	c.cmd = out.command()
	id := "merge " + out.segments[0].ID.String()
	patience := time.Since(out.began) // for a statement's lease: longer would cost more than merging again
	c.lease, err = c.m.Committer.Leases.BlockChanges(ctx, id, out.table.ID, c.cmd.Remove, patience)
	if err != nil {
		return err
	}
	if c.lease == nil {
		return errInputsChanged
	}

	c.cmd.Lease = c.lease.ID()
	if err := c.m.addDeletions(ctx, out, &c.cmd); err != nil {
		c.lease.Release(ctx)
		return err
	}
	return nil
}

// addDeletions makes a merge's commit fit the newest state of its inputs. The error is errInputsChanged if the outputs
// are obsolete.
func (m *Merger) addDeletions(ctx context.Context, out *output, cmd *catalog.CommitSegments) error {
	view, err := m.Committer.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	cmd.Remove = nil
	cmd.Seen = []catalog.SegmentID{}
	lost, ok, err := m.lostRows(ctx, view, out, cmd)
	if err != nil {
		return err
	}
	if !ok {
		return errInputsChanged
	}
	return m.deleteFromOutputs(ctx, out, lost, cmd)
}

// lostRows returns the rows that were deleted from each input segment since the merge read it, as positions among the
// rows read. It adds the remaining inputs to the commit. ok is false if the outputs are obsolete: another merge
// replaced an input, or a rollback restored some of its rows.
func (m *Merger) lostRows(
	ctx context.Context, view *catalog.State, out *output, cmd *catalog.CommitSegments,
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
		cmd.Remove = append(cmd.Remove, in.ID)
		cmd.Seen = append(cmd.Seen, now.DeletedFile())
	}
	return lost, len(cmd.Remove) > 0, nil
}

// deleteFromOutputs marks the rows in a merge's output segments that were deleted from its inputs. lost has their
// positions in each input.
func (m *Merger) deleteFromOutputs(
	ctx context.Context, out *output, lost []*roaring.Bitmap, cmd *catalog.CommitSegments,
) error {
	rows, err := placesOf(out.sources, out.outputRows(), lost)
	if err != nil {
		return fault.Errorf(fault.Internal, "cannot locate the rows that were deleted during a merge of table %q: %w",
			out.table.Name, err)
	}
	return m.Committer.DeleteNew(ctx, cmd, out.table, rows)
}

// placesOf maps row positions in a merge's inputs to rows in each output.
func placesOf(
	sources *rowSources, outputs []outputRows, positions []*roaring.Bitmap,
) (map[catalog.SegmentID]*roaring.Bitmap, error) {
	rows := map[catalog.SegmentID]*roaring.Bitmap{}
	at := 0           // segment of the next row
	first := int64(0) // its first row
	for row, err := range sources.find(positions) {
		if err != nil {
			return nil, err
		}
		for row >= first+outputs[at].rows {
			first += outputs[at].rows
			at++
		}
		id := outputs[at].id
		if rows[id] == nil {
			rows[id] = roaring.New()
		}
		rows[id].Add(uint32(row - first))
	}
	return rows, nil
}
