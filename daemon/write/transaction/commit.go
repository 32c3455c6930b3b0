package transaction

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// A transaction writes its segments and deletions like other commits, but only its own state of the catalog knows them;
// see replica.Transaction. At its end one command makes them visible. That has for each table one commit, with the
// difference between the table at the beginning and at the end of the transaction:
//
//	BEGIN                                    segment S, 10 rows
//	DELETE FROM t WHERE id IN (1, 2)         S without {1, 2}
//	INSERT INTO t VALUES (11)                segment T
//	DELETE FROM t WHERE id = 3               S without {1, 2, 3}
//	COMMIT                                   one commit: T is new, and {1, 2, 3} of S are deleted
//
// Concurrent deletions of other rows of S are kept. If the same row was deleted concurrently, the commit fails with
// fault.Conflict.

// Committer commits the transactions of a node. It is safe for concurrent use.
type Committer struct {
	ctx       context.Context // ends when the node stops
	commits   *commit.Committer
	keyMemory func() int64
}

// NewCommitter returns the Committer of a node, which stops when ctx ends. keyMemory returns how many bytes a commit
// may use for primary keys at present.
func NewCommitter(ctx context.Context, commits *commit.Committer, keyMemory func() int64) *Committer {
	return &Committer{ctx: ctx, commits: commits, keyMemory: keyMemory}
}

// Commit makes all changes of a transaction visible at once. id identifies it in the whole cluster. After
// fault.Conflict nothing has changed, and the transaction has to run again. After fault.OutcomeUnknown it may still be
// committed. In all cases the transaction has ended.
func (m *Committer) Commit(ctx context.Context, t *replica.Transaction, id string) error {
	changes := t.Changes()
	if len(changes) == 0 {
		return nil
	}

	deletes := deletesByTable(changes)
	tables := slices.Sorted(maps.Keys(deletes))
	for _, table := range tables { // in order, against deadlocks
		defer m.commits.LockTable(ctx, table, deletes[table])()
	}

	ctx = conflict.InheritLease(audit.WithCallers(m.ctx, audit.CallersOf(ctx)), ctx) // it goes on without its client
	c := m.newTransactionCommit(t)
	defer c.write.End() // after a commit, this frees the files that the transaction has written and then deleted
	c.write.Adopt(slices.Collect(maps.Values(c.stripes))...)
	c.validator = m.commits.NewValidator(c.readsToCheck())
	c.contender = conflict.NewContender(conflict.Commit, m.commits.Leases, append(tables, c.validator.Tables()...)...)
	err := c.contender.Retry(ctx, func(ctx context.Context) error { return c.attempt(ctx, id, changes) })
	return withoutHiddenChildren(ctx, t, err)
}

func (m *Committer) newTransactionCommit(t *replica.Transaction) *transactionCommit {
	return &transactionCommit{
		Committer: m,
		t:         t,
		write:     m.commits.Begin(),
		stripes:   stripesOf(slices.Concat(t.Log(), t.Changes())), // a rebase may have adapted some
		kept:      keptKeys{keys: map[tableKey]*keys.Lookup{}},
	}
}

// attempt computes the difference that a transaction has made, and proposes it.
func (c *transactionCommit) attempt(ctx context.Context, id string, changes []catalog.Command) error {
	all, err := c.difference(ctx, changes)
	if err == nil {
		err = c.validate(ctx, all)
	}
	if err == nil {
		err = c.checkForeignKeys(ctx, all)
	}
	if err != nil {
		return conflict.Final(err)
	}

	if failpoint.On(failpoint.CommitByTable) {
		if err := c.commitAllButLast(ctx, all); err != nil {
			return err
		}
	}
	r, err := c.write.Propose(ctx, catalog.Command{Change: all, Statement: id, MayWait: c.t.MayWait})
	if r.Err == nil || r.Err == catalog.ErrFenced {
		return conflict.Final(err)
	}
	return err
}

// deletesByTable returns the tables whose rows a transaction changes, and whether it deletes any.
func deletesByTable(changes []catalog.Command) map[catalog.TableID]bool {
	deletes := map[catalog.TableID]bool{}
	for _, change := range changes {
		if c, ok := change.Change.(*catalog.CommitSegments); ok {
			deletes[c.Table] = deletes[c.Table] || c.Delete != nil || len(c.Remove) > 0
		}
	}
	return deletes
}

// commitAllButLast implements failpoint.CommitByTable.
func (c *transactionCommit) commitAllButLast(ctx context.Context, t *catalog.Transaction) error {
	for len(t.Changes) > 1 {
		if _, err := c.write.Propose(ctx, t.Changes[0]); err != nil {
			return err
		}
		t.Changes = t.Changes[1:]
		time.Sleep(time.Second)
	}
	return nil
}

// Discard trashes the files of changes that will never be committed.
func (m *Committer) Discard(changes []catalog.Command) {
	m.commits.Discard(slices.Collect(maps.Values(stripesOf(changes))))
}

// stripesOf returns the stripes that a transaction's changes have written, by file id.
func stripesOf(changes []catalog.Command) map[catalog.SegmentID]topology.NewStripe {
	all := map[catalog.SegmentID]topology.NewStripe{}
	for _, change := range changes {
		rows, ok := change.Change.(*catalog.CommitSegments)
		if !ok {
			continue
		}
		for _, st := range rows.Stripes {
			all[st.Data[0].Segment] = st
		}
	}
	return all
}

// transactionCommit has the state of the attempts to commit a transaction.
type transactionCommit struct {
	*Committer
	t       *replica.Transaction
	write   *commit.Write
	stripes map[catalog.SegmentID]topology.NewStripe // written by the transaction
	kept    keptKeys

	validator *commit.Validator   // nil in a rebase
	contender *conflict.Contender // likewise

	// Each attempt sets these.
	now        *catalog.State           // the cluster's current catalog state
	superseded map[catalog.TableID]bool // see supersede
}

// difference returns a transaction's changes as they apply to the cluster's newest state. The error is fault.Conflict
// if a concurrent commit has changed the same rows, keys or definitions.
func (c *transactionCommit) difference(ctx context.Context, changes []catalog.Command) (*catalog.Transaction, error) {
	now, err := c.commits.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	if err := catalog.CheckRequirements(now, c.t.Requirements...); err != nil { // no further attempt could succeed
		return nil, err
	}
	c.now, err = c.t.WithRollbacks(now)
	if err != nil {
		return nil, err
	}

	all := &catalog.Transaction{
		Names:        map[string]catalog.TableID{},
		Requirements: c.t.Requirements,
		ByEngine:     c.t.ByEngine,
		Restarts:     c.t.Restarts.Restarts(),
	}
	renamed := map[string]string{} // names at the transaction's start
	changes, c.superseded = supersede(changes, c.now)
	for _, change := range changes {
		if definition, ok := withoutRows(change); ok {
			definition.Change = c.rebased(definition.Change, renamed)
			all.Changes = append(all.Changes, definition)
			c.noteNames(all.Names, definition)
		}
	}

	for _, t := range c.t.State().TablesChangedSince(c.t.Base()) {
		if before, err := c.t.Base().TableByID(t.ID); err == nil {
			if before.Version == t.Version && !c.superseded[t.ID] {
				continue
			}
			all.Names[before.Name] = t.ID // after a concurrent rename, readers of that name would miss the rows
		}
		if err := c.checkSchema(t); err != nil {
			return nil, err
		}
		commits, err := c.rowsOf(t)
		if err != nil {
			return nil, err
		}
		for _, rows := range commits {
			all.Changes = append(all.Changes, rows.Command())
		}
	}
	return all, all.CheckSequences(now) // no further attempt could succeed
}

// rebased makes an ALTER TABLE refer to the cluster's versions instead of the transaction's own: of the committed rows,
// it has validated those at the transaction's start. renamed maps table names to the names at that start, and is
// updated.
func (c *transactionCommit) rebased(change catalog.Change, renamed map[string]string) catalog.Change {
	alter, ok := change.(*catalog.AlterTable)
	if !ok {
		return change
	}
	original := cmp.Or(renamed[alter.Name], alter.Name)
	if alter.RenameTo != "" {
		renamed[alter.RenameTo] = original
	}
	base, err := c.t.Base().Table(original)
	if err != nil || alter.ValidatedAt == 0 {
		return change
	}

	next := *alter
	next.ValidatedAt = int64(base.Version)
	return &next
}

// checkSchema rejects changes to a table that was dropped, and a schema change after a concurrent schema change,
// because both have the same schema id.
func (c *transactionCommit) checkSchema(t *catalog.Snapshot) error {
	base, _ := c.t.Base().TableByID(t.ID) // nil if the transaction has created the table
	now, _ := c.now.TableByID(t.ID)
	switch {
	case base == nil:
		return nil
	case now == nil:
		return ConflictError(t, "it was dropped or replaced concurrently")
	case t.Schema.ID != base.Schema.ID && now.Schema.ID != base.Schema.ID:
		return ConflictError(t, "its schema was changed concurrently")
	}
	return nil
}

// ConflictError returns the error for a transaction that cannot commit its changes to table t.
func ConflictError(t *catalog.Snapshot, reason string) error {
	return fault.Errorf(fault.Conflict, "write conflict in table %q: %s; nothing was committed", t.Name, reason).
		WithHint("run the transaction again")
}

// withoutRows returns the DDL part of a change, or false if it only changes rows.
func withoutRows(change catalog.Command) (catalog.Command, bool) {
	rows, ok := change.Change.(*catalog.CommitSegments)
	if !ok {
		change.Time = time.Time{}
		change.Statement = ""
		return change, true
	}
	if rows.Create == nil {
		return change, false
	}
	return catalog.Command{Change: &catalog.CreateTable{CreateTable: *rows.Create, Reserved: rows.Table}}, true
}

// noteNames records the table id that each name in a DDL change had when the transaction began, so that the catalog can
// detect conflicts.
func (c *transactionCommit) noteNames(names map[string]catalog.TableID, change catalog.Command) {
	for _, name := range change.TableNames() {
		names[name] = 0
		if t, err := c.t.Base().Table(name); err == nil {
			names[name] = t.ID
		}
	}
}

// rowsOf returns the commits with a transaction's added and deleted rows in a table: one for each schema of its new
// segments.
func (c *transactionCommit) rowsOf(t *catalog.Snapshot) ([]*commit.Draft, error) {
	base, _ := c.t.Base().TableByID(t.ID) // nil if the transaction has created the table
	if c.countSnapshots(t.ID) > 1 {
		return c.stepsOf(base, t)
	}
	added, before := commit.ChangedSegments(base, t)

	commits := map[int]*commit.Draft{}
	commitOf := func(schema int) *commit.Draft {
		if commits[schema] == nil {
			commits[schema] = c.newCommit(t, schema)
		}
		return commits[schema]
	}

	now, _ := c.now.TableByID(t.ID) // nil if the table was dropped
	if c.superseded[t.ID] {
		clear(before)
		for _, seg := range now.Segments() {
			before[seg.ID] = seg
		}
	}
	d := &transactionDeletions{
		c:      c,
		table:  t,
		own:    map[catalog.SegmentID]*roaring.Bitmap{},
		places: c.commits.NewPlaces(c.ctx, now),
	}
	for _, seg := range added {
		old := before[seg.ID]
		delete(before, seg.ID)
		if old == nil {
			commitOf(seg.SchemaID).Add(segment.Durable{Segment: segmentOf(seg), Stripe: c.stripes[seg.ID]})
		}
		if err := d.add(old, seg); err != nil {
			return nil, err
		}
	}
	if err := d.addRemoved(before); err != nil {
		return nil, err
	}

	d.truncates = base != nil && t.Commit.LastTruncate > base.Version
	if len(commits) == 0 && (len(d.places.Found) > 0 || d.truncates) {
		commitOf(t.Schema.ID)
	}
	var all []*commit.Draft
	for _, schema := range slices.Sorted(maps.Keys(commits)) {
		if err := d.commit(commits[schema], len(all) == 0); err != nil {
			return nil, err
		}
		all = append(all, commits[schema])
	}
	if t.Options.HasKeys() {
		if err := c.keepKeys(base, t, all, d.places); err != nil {
			return nil, err
		}
	}
	return c.withLoadKeys(t, all), nil
}

// newCommit returns an empty draft for one table and schema version, as part of a transaction.
func (c *transactionCommit) newCommit(t *catalog.Snapshot, schema int) *commit.Draft {
	d := c.commits.NewDraft(t, "append")
	d.SchemaID = schema
	d.ValidatedIn = t.Schema.ID
	d.Detail = mvcc.DetailTransaction
	d.FromRecords = c.t.AppliesRecords && t.Traits().DecodesRecords
	d.IsCleanup = c.isCleanup(t.ID)
	d.Lease = c.t.LeaseID(t.ID)
	return d
}

// isCleanup reports whether the transaction has added segments to a table, and only in order to free space.
func (c *transactionCommit) isCleanup(table catalog.TableID) (hasAdded bool) {
	for _, change := range c.t.Changes() {
		load, _ := change.Change.(*catalog.CommitSegments)
		if load == nil || load.Table != table || len(load.Segments) == 0 {
			continue
		}
		if !load.IsCleanup {
			return false
		}
		hasAdded = true
	}
	return hasAdded
}

// withLoadKeys adds the idempotency keys, Iceberg snapshots and positions of the transaction's loads to a table's
// commits. Each commit carries at most one key.
func (c *transactionCommit) withLoadKeys(
	t *catalog.Snapshot, commits []*commit.Draft,
) []*commit.Draft {
	next := 0
	for _, change := range c.t.Changes() {
		load, _ := change.Change.(*catalog.CommitSegments)
		if load == nil || load.Table != t.ID || (load.Key == "" && load.Positions == nil) {
			continue
		}
		if next == len(commits) {
			commits = append(commits, c.newCommit(t, t.Schema.ID))
		}
		commits[0].Positions = append(commits[0].Positions, load.Positions...)
		if load.Key == "" {
			continue
		}
		commits[next].Key = load.Key
		commits[next].Content = load.Content
		commits[len(commits)-1].Snapshot = load.Snapshot
		next++
	}
	return commits
}

// segmentOf converts a new segment's catalog entry for use in a commit command.
func segmentOf(seg *catalog.Segment) catalog.Segment {
	s := *seg
	s.Added = 0
	s.From = 0
	s.Deleted = nil
	return s
}
