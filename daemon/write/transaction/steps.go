package transaction

import (
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/commit"
)

// An Iceberg engine can commit several snapshots at once, and read each of them afterwards:
//
//	delete id = 0; append 5 and 6     an incremental scan returns 5 and 6, and skips the delete
//
// The difference between the beginning and the end would lose that. So such a transaction commits its steps as they
// ran. It conflicts by segment, not by row, because each deletion file extends that of the step before.

// countSnapshots returns the number of Iceberg snapshots that the transaction adds to a table.
func (c *transactionCommit) countSnapshots(table catalog.TableID) (n int) {
	for _, change := range c.t.Changes() {
		step, isRows := change.Change.(*catalog.CommitSegments)
		if isRows && step.Table == table && step.Snapshot != nil {
			n++
		}
	}
	return n
}

// stepsOf is rowsOf for a table with several new snapshots. base is nil if the transaction has created the table.
func (c *transactionCommit) stepsOf(base, t *catalog.Snapshot) (commits []*commit.Draft, _ error) {
	now, _ := c.now.TableByID(t.ID) // nil only if base is nil; see checkSchema
	_, changed := commit.ChangedSegments(base, t)
	for id, old := range mvcc.InOrder(changed) {
		if seg := now.Segment(id); seg == nil || seg.DeletedFile() != old.DeletedFile() {
			return nil, ConflictError(t, "rows of the same segments were changed concurrently")
		}
	}

	for _, change := range c.t.Changes() {
		step, isRows := change.Change.(*catalog.CommitSegments)
		if !isRows || step.Table != t.ID {
			continue
		}
		// The step with the snapshot has no rows, and needs no version of its own if other steps precede it.
		endsSnapshot := step.Snapshot != nil && commits != nil && commits[len(commits)-1].Snapshot == nil
		if !endsSnapshot {
			commits = append(commits, c.rowsOfStep(t, step))
		}
		last := commits[len(commits)-1]
		last.Key = step.Key
		last.Content = step.Content
		last.Snapshot = step.Snapshot
		last.Positions = step.Positions
	}
	if !t.Options.HasKeys() {
		return commits, nil
	}
	return commits, c.keepKeys(base, t, commits, c.commits.NewPlaces(c.ctx, now))
}

// rowsOfStep returns a commit that adds and deletes the same rows as a step.
func (c *transactionCommit) rowsOfStep(t *catalog.Snapshot, step *catalog.CommitSegments) *commit.Draft {
	d := c.newCommit(t, step.SchemaID)
	d.Operation = step.Operation
	d.Repeat(step)
	return d
}
