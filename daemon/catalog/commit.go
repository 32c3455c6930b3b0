package catalog

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/epochs"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/tuning"
)

func init() { register(&CommitSegments{}) }

// CommitSegments is the catalog command that atomically adds and removes segments as a new table version. There are
// three outcomes:
//
//   - Committed: Result.Err is nil and Duplicate is false. A retry with the same transaction id (Txn) gets this result
//     too.
//   - Duplicate: the idempotency key (Key) was committed before, so this commit adds nothing.
//   - Rejected: Result.Err is set. The rejection is final unless the caller changes the commit.
//
// In the last two cases no version refers to the new segments. Only then may their files be deleted.
type CommitSegments struct {
	Txn      string    `json:"txn"`   // the same for all retries of the commit; unique within the epoch
	Epoch    Epoch     `json:"epoch"` // the epoch that allocated the segment ids; must be open
	Table    TableID   `json:"table"`
	SchemaID int       `json:"schema"` // schema of the segments; current or earlier
	Segments []Segment `json:"segments,omitempty"`

	// Name is the name by which the writer has found the table; see CheckNames.
	Name string `json:"name,omitzero"`

	// Stripes contain each segment exactly once and list the disks on which it is durable. A commit
	// on too few disks is rejected.
	Stripes []topology.NewStripe `json:"stripes,omitempty"`

	// Remove lists live segments that this version replaces.
	Remove []SegmentID `json:"remove,omitempty"`

	// Seen has, for each segment in Remove, the deletion file that the writer read, or 0. If the segment has another
	// deletion file by now, the commit is rejected. Nil means all zeros.
	Seen []SegmentID `json:"seen,omitempty"`

	// Delete deletes rows of live segments, and of new segments.
	Delete *DeleteRows `json:"delete,omitempty"`

	// KeysAt is the table version against which the keys of the new rows were checked. If a later version added rows,
	// the commit is rejected.
	KeysAt Version `json:"keys_at,omitempty"`

	// Validations must hold before the commit. They may refer to other tables.
	Validations []Validation `json:"validations,omitzero"`

	// IsDerived is set if the writer has read the table; see mvcc.DerivedRows.
	IsDerived bool `json:"is_derived,omitzero"`

	// ValidatedIn is the schema whose constraints the new rows satisfy, if it is newer than SchemaID: a transaction
	// validates its earlier rows when it adds a constraint.
	ValidatedIn int `json:"validated_in,omitempty"`

	// Restarts is set if the new rows have values from sequences, unless the commit is part of a Transaction.
	Restarts wire.Restarts `json:"restarts,omitempty"`

	// Lease is the id of a table lease (see TakeTableLease) that the commit ends.
	Lease string `json:"lease,omitempty"`

	// Producers lists the batches in the segments. If any of them was committed before, the commit
	// is rejected with Result.Duplicates, and the client sends the others again. The batches
	// of a producer must be committed in the order of their numbers.
	Producers []wire.BatchID `json:"producers,omitempty"`

	// Positions move together with the rows. Their field Table is not used.
	Positions []MovePosition `json:"positions,omitempty"`

	// Affected has the row count of each statement among the Producers, for the answer to a retry.
	Affected map[string]int64 `json:"affected,omitempty"`

	// Create creates the table in the same step. Table is then a reserved id.
	Create *wire.CreateTable `json:"create,omitempty"`

	Key       string `json:"key,omitempty"`       // idempotency key of the table
	Content   string `json:"content,omitempty"`   // hash of the data loaded under Key
	Operation string `json:"operation,omitempty"` // the name in the history; default "append"
	Detail    string `json:"detail,omitempty"`

	// Truncates marks a commit that replaces the whole table. See Commit.LastTruncate.
	Truncates bool `json:"truncates,omitempty"`

	// Expired marks a commit by the storage policy, which may delete archived rows. Statements may not.
	Expired bool `json:"expired,omitempty"`

	// Snapshot is set for the commit of an Iceberg engine.
	Snapshot *NewSnapshot `json:"snapshot,omitempty"`

	// FromRecords marks the rows of a typed topic that were decoded from its records. See Commit.DirectWrite.
	FromRecords bool `json:"from_records,omitempty"`

	// Noncanonical lists the column ids to add to wire.TableOptions.Noncanonical.
	Noncanonical []int32 `json:"noncanonical,omitempty"`

	// IsCleanup marks a commit that adds segments only in order to free space. It is allowed on a full disk.
	IsCleanup bool `json:"is_cleanup,omitempty"`
}

// maxCleanupSegments keeps the log entry of a commit on a full disk below a MiB.
const maxCleanupSegments = 5000

// freesSpace reports whether the commit is a delete of a size that fits a full disk.
func (c *CommitSegments) freesSpace() bool {
	changed := len(c.Remove)
	if c.Delete != nil {
		changed += len(c.Delete.From)
	}
	addsRows := slices.ContainsFunc(c.Segments, func(s Segment) bool { return !s.Tombstones })
	return (c.IsCleanup || !addsRows) && c.Create == nil && changed <= maxCleanupSegments
}

func (c *CommitSegments) kind() changeKind {
	if c.Operation == mvcc.OperationMerge {
		return changeKind{"commit_segments", transactional | onFollower}
	}
	return changeKind{"commit_segments", transactional}
}

func (c *CommitSegments) audit(s *State, r Result) audit.Entry {
	if r.Table == nil || c.Operation == mvcc.OperationMerge {
		return audit.Entry{}
	}
	recordsLoad := r.Table.Kind == wire.KindLoadHistory && r.Table.Commit.Deleted == 0 &&
		s.Protocol() >= protocols.LoadIDProtocol
	if r.Table.Traits().SkipsWriteAudit || recordsLoad {
		return audit.Entry{}
	}

	commit := r.Table.Commit
	e := audit.Entry{
		Change:  "table " + commit.Operation,
		Object:  r.Table.Name,
		Detail:  c.Detail,
		Added:   commit.Rows,
		Deleted: commit.Deleted,
	}
	if c.Create != nil {
		e.Change = "table create"
	} else {
		e.Times = 1
	}
	return e
}

// apply adds one version to a table. It recognizes a retry before any check that can reject, because the caller deletes
// its files after a rejection.
func (c *CommitSegments) apply(s *State) (Result, error) {
	if err := c.check(); err != nil {
		return Result{}, err
	}
	if r, ok := c.earlierResult(s); ok {
		return r, nil
	}

	if c.Create != nil {
		if r, err := c.createFor(s); err != nil || r.Duplicate {
			return r, err
		}
	}

	t, err := c.admit(s)
	if err != nil {
		return Result{}, err
	}
	if k, ok := s.TableStore.CommittedKey(c.Table, c.Key); ok {
		return Result{Table: t.newest, Version: k.Version, Duplicate: true, Keyed: k}, nil
	}
	if dups := s.TableStore.duplicates(c.Table, c.Producers); len(dups) > 0 {
		return Result{Duplicates: dups}, fault.Errorf(fault.Conflict, "%s of this commit had already been committed",
			fault.Count(len(dups), "batch"))
	}
	if slices.ContainsFunc(c.Producers, func(b wire.BatchID) bool { return s.IsFenced(b.Producer) }) {
		return Result{}, ErrFenced
	}
	if err := s.SequenceStore.CheckRestarts(c.Restarts); err != nil {
		return Result{}, err
	}
	if err := s.TableStore.CheckValidations(c.Validations); err != nil {
		return Result{}, err
	}

	return c.commit(s, *t)
}

func (c *CommitSegments) newFields() []schema.Field {
	if c.Create == nil {
		return nil
	}
	return c.Create.Fields
}

// How many commits the catalog remembers to recognize retries.
const (
	producerWindow = 10000 // most recent producers of a table
	keyWindow      = 10000 // newest idempotency keys of a table; keys of retained versions always stay
)

// check validates the commit without looking at the catalog state.
func (c *CommitSegments) check() error {
	if err := base.CheckText("transaction id", c.Txn, base.MaxIDBytes); err != nil {
		return err
	}
	if len(c.Content) > base.MaxIDBytes || (c.Content != "" && c.Key == "") {
		return fault.Errorf(fault.InvalidArgument,
			"the content hash has more than %d bytes, or the commit has no idempotency key", base.MaxIDBytes)
	}
	if len(c.Key) > base.MaxKeyBytes || len(c.Detail) > base.MaxKeyBytes || len(c.Operation) > base.MaxIDBytes {
		return fault.Errorf(fault.InvalidArgument,
			"the key or detail of a commit has more than %d bytes, or the operation more than %d",
			base.MaxKeyBytes, base.MaxIDBytes).
			WithHint("use a shorter --key")
	}

	batches := map[wire.BatchID]bool{}
	for _, b := range c.Producers {
		if err := base.CheckText("producer id", b.Producer, base.MaxIDBytes); err != nil {
			return err
		}
		if batches[b] {
			return fault.Errorf(fault.InvalidArgument, "batch %d of producer %q is in the commit twice",
				b.Seq, b.Producer)
		}
		batches[b] = true
	}

	ids := map[SegmentID]bool{}
	for _, seg := range c.Segments {
		// Only an archived segment arrives with deleted rows. For other segments they are in c.Delete.
		d := seg.Deleted
		hasInvalidDeletion := d != nil && (!seg.IsArchived() || d.Rows < 1 || d.Rows > seg.Rows)
		switch {
		case ids[seg.ID]:
			return fault.Errorf(fault.InvalidArgument, "segment %s is in the commit twice", seg.ID)
		case seg.ID.Epoch() != c.Epoch:
			return fault.Errorf(fault.InvalidArgument, "segment %s does not belong to the commit's epoch %d",
				seg.ID, c.Epoch)
		case seg.SchemaID != c.SchemaID && seg.Archived == nil:
			return fault.Errorf(fault.InvalidArgument, "segment %s has schema %d, its commit has schema %d",
				seg.ID, seg.SchemaID, c.SchemaID)
		case hasInvalidDeletion, seg.Rows < 0, seg.Bytes < 0:
			return fault.Errorf(fault.InvalidArgument, "segment %s has an invalid size: %d rows in %d bytes",
				seg.ID, seg.Rows, seg.Bytes)
		}
		ids[seg.ID] = true
	}

	if err := c.checkDelete(); err != nil {
		return err
	}
	return c.checkStripes()
}

// earlierResult returns the result of an earlier, successful attempt of this commit. It finds it by transaction id or,
// after the node has restarted, by the commit's segments, even if only a clone of the table still has them.
func (c *CommitSegments) earlierResult(s *State) (Result, bool) {
	if x, ok := s.Epochs.Outcome(c.Epoch, c.Txn); ok {
		return s.TableStore.outcome(x), true
	}

	files := c.files()
	if len(files) == 0 {
		return Result{}, false
	}

	var version Version
	for _, id := range files {
		ref, ok := s.TableStore.segments.Get(id)
		if !ok || !s.TableStore.cameFrom(id, c.Table) {
			return Result{}, false
		}
		if version != 0 && ref.added != version {
			return Result{}, false
		}
		version = ref.added
	}

	return s.TableStore.outcome(epochs.Outcome{Index: s.index, Table: c.Table, Version: version}), true
}

func (ts *TableStore) outcome(x epochs.Outcome) Result {
	r := Result{Index: x.Index, Version: x.Version}
	if t, ok := ts.tables.Get(x.Table); ok {
		r.Table = t.newest
	}
	return r
}

// admit validates the commit against the catalog state and returns its table.
func (c *CommitSegments) admit(s *State) (*tableState, error) {
	if s.Protocol() >= 2 {
		if err := c.CheckNames(s); err != nil {
			return nil, err
		}
	}
	t, ok := s.TableStore.tables.Get(c.Table)
	if !ok {
		return nil, fault.Errorf(fault.TableNotFound, "table id %d does not exist or was dropped", c.Table)
	}
	if !s.Epochs.IsOpen(c.Epoch) && !failpoint.On(failpoint.CommitAnyEpoch) {
		return nil, fault.Errorf(fault.Conflict, "epoch %d is closed: the node has restarted since then", c.Epoch)
	}
	if t.schemas[c.SchemaID] == nil {
		return nil, fault.Errorf(fault.SchemaMismatch, "table %q has no schema %d", t.name, c.SchemaID)
	}

	checkOlder := t.checkOlderSegment
	if c.Operation == mvcc.OperationMerge {
		checkOlder = t.checkOlderReadable
	}
	for _, seg := range c.Segments {
		if t.schemas[seg.SchemaID] == nil {
			return nil, fault.Errorf(fault.SchemaMismatch, "table %q has no schema %d", t.name, seg.SchemaID)
		}
		if t.formerPartitions.ChangesBetween(seg.SchemaID, t.newest.Schema.ID) {
			return nil, fault.Errorf(fault.Conflict, "table %q was altered concurrently: it has a new partition key",
				t.name).
				WithHint("try again")
		}
		if len(seg.Partition) != len(t.partition) {
			return nil, fault.Errorf(fault.SchemaMismatch, "segment %s has %s; table %q has %d",
				seg.ID, fault.Count(len(seg.Partition), "partition value"), t.name, len(t.partition))
		}
		if err := checkOlder(&seg, t.newest.Schema.ID); err != nil {
			return nil, fault.Errorf(fault.SchemaMismatch, "table %q was altered concurrently: %w", t.name, err).
				WithHint("try again: rows are then checked against the new type")
		}
	}

	for _, id := range c.files() {
		if _, known := s.TableStore.segments.Get(id); known {
			return nil, fault.Errorf(fault.Conflict, "segment %s was committed by another commit", id)
		}
		if s.Topology.HasFile(id) {
			return nil, fault.Errorf(fault.Conflict, "segment %s was committed and has expired", id)
		}
	}

	if err := c.checkArchived(s); err != nil {
		return nil, err
	}
	if c.Expired { // the writers of other commits know more about their effect, and check it themselves
		if err := s.CheckActions(s.caller(), t.newest, RowEffect{Deletes: true}); err != nil {
			return nil, err
		}
	}
	if err := c.checkPurges(s); err != nil {
		return nil, err
	}
	if err := t.checkCommit(c); err != nil {
		return nil, err
	}
	return t, s.Topology.AdmitStripes(c.Stripes)
}

// checkCommit rejects a commit that the table's kind does not allow, or whose writer has missed a concurrent change.
func (t *tableState) checkCommit(c *CommitSegments) error {
	if err := t.checkNoncanonical(c); err != nil {
		return err
	}
	if err := t.checkKindAllows(c); err != nil {
		return err
	}
	if err := t.checkWriter(c); err != nil {
		return err
	}
	if err := t.checkKeysAt(c); err != nil {
		return err
	}
	return c.Snapshot.Check(t.newest)
}

func (ts *TableStore) duplicates(table TableID, batches []wire.BatchID) []Duplicate {
	var dups []Duplicate
	for _, b := range batches {
		if v, ok := ts.CommittedBatch(table, b); ok {
			dups = append(dups, Duplicate{b, v})
		}
	}
	return dups
}

// commit applies the commit's new segments, removals and deletions to t, a copy of the table, as a new version.
func (c *CommitSegments) commit(s *State, t tableState) (Result, error) {
	version := t.newest.Version + 1
	changes, err := c.changes(version)
	if err != nil {
		return Result{}, err
	}

	isMerge := c.Operation == mvcc.OperationMerge
	changedIDs := slices.Sorted(maps.Keys(changes))
	if err := s.TableStore.checkNotLeased(s.time, &t, c.Lease, changedIDs, isMerge); err != nil {
		return Result{}, err
	}
	for _, move := range c.Positions {
		if err := move.applyTo(s, &t); err != nil {
			return Result{}, err
		}
	}
	if err := c.checkHeldRows(s, &t, changes); err != nil {
		return Result{}, err
	}
	if err := c.checkKeepsArchived(s, &t, changes); err != nil {
		return Result{}, err
	}

	// Replace the segment entries, and record the new files.
	removed, err := s.TableStore.changeSegments(&t, changes, version)
	if err != nil {
		return Result{}, err
	}
	s.Topology = s.Topology.AddStripes(c.Stripes)
	if c.Delete != nil {
		collections.Edit(&s.TableStore.segments).Set(c.Delete.File.Segment, segmentRef{t.id, version})
		t.leaveFormatVersion1()
	}
	if c.Lease != "" {
		t.leases = t.leasesExcept(c.Lease, s.time)
	}
	for _, id := range c.Remove {
		if !s.TableStore.isLiveIn(id, t.id) {
			s.Vaults = s.Vaults.CancelWant(id)
		}
	}
	added := s.TableStore.addSegments(&t, c.newSegments(version), version)

	// Describe the version in the table's history.
	entry := Commit{
		Version:   version,
		Operation: cmp.Or(c.Operation, "append"),
		Detail:    c.Detail,
		Key:       c.Key,
		Segments:  len(added),
		SchemaID:  t.newest.Schema.ID,
		TotalRows: -removed,
	}
	if !isMerge {
		entry.Deleted = removed
		entry.TotalDeleted = removed
	}
	if c.Truncates {
		entry.LastTruncate = version
	}
	if c.IsDerived && len(added) > 0 {
		entry.LastDerived = version
	}
	for _, seg := range added {
		entry.Rows += seg.LiveRows()
		entry.Bytes += seg.Bytes
	}
	if c.Delete != nil {
		entry.Bytes += c.Delete.File.Bytes
	}
	if t.name == naming.AuditTable && c.Key != "" {
		if err := s.storeAudit(c.Key, entry.Rows); err != nil {
			return Result{}, err
		}
	}
	isDirectWrite := !isMerge && !c.FromRecords && !c.Expired
	if isDirectWrite && entry.Rows+entry.Deleted > 0 {
		entry.DirectWrite = t.directWriteAt(s.time)
	}
	entry.TotalRows += entry.Rows // commitTo adds the rows of the version before
	c.Snapshot.addTo(&entry)

	t.noteNoncanonical(c.Noncanonical)
	t.rememberCommit(c, version, s.time)
	r := s.commitTo(&t, entry)

	s.Epochs = s.Epochs.Remember(c.Epoch, c.Txn, epochs.Outcome{Index: s.index, Table: t.id, Version: version})
	return r, nil
}

// newSegments returns the commit's segments, with the rows that the same commit deletes from them.
func (c *CommitSegments) newSegments(version Version) []Segment {
	deleted := c.deletedFromNew()
	all := slices.Clone(c.Segments)
	for i := range all {
		if rows, some := deleted[all[i].ID]; some {
			all[i].Deleted = c.Delete.entry(all[i].ID, rows, version)
		} else if all[i].Deleted != nil { // the segment is archived
			all[i].Deleted = &mvcc.Deleted{Version: version, Rows: all[i].Deleted.Rows}
		}
	}
	return all
}

// addSegments adds new segments to the table t at a version, and returns their entries ordered by id.
func (ts *TableStore) addSegments(t *tableState, segments []Segment, version Version) []*Segment {
	if len(segments) == 0 {
		return nil
	}
	added := make([]*Segment, len(segments))
	ids := make([]SegmentID, len(segments))
	for i, seg := range segments {
		seg.Added = version
		seg.Removed = 0
		added[i] = &seg
		ids[i] = seg.ID
	}
	collections.Edit(&ts.segments).SetAll(ids, segmentRef{t.id, version})
	slices.SortFunc(added, func(a, b *Segment) int { return cmp.Compare(a.ID, b.ID) })
	t.History = t.Replace(nil, added)
	return added
}

// rememberCommit records a commit's producer sequence numbers and idempotency key, to detect duplicates, and drops the
// oldest records.
func (t *tableState) rememberCommit(c *CommitSegments, version Version, at time.Time) {
	if len(c.Producers) > 0 {
		collections.Edit(&t.producers)
		for _, b := range c.Producers {
			last, known := t.producers.Get(b.Producer)
			if !known || b.Seq > last.seq {
				t.producers.Put(b.Producer, producerState{
					seq:      b.Seq,
					version:  version,
					at:       at,
					affected: c.Affected[b.Producer],
				})
			}
		}
		t.producers.Trim(tuning.Window(producerWindow), func(p producerState) bool {
			if t.producersEvictedAt.Before(p.at) {
				t.producersEvictedAt = p.at
			}
			return false
		})
	}

	if c.Key != "" {
		collections.Edit(&t.keys)
		t.keys.Put(c.Key, Keyed{Version: version, Content: c.Content})
		t.trimKeys()
	}
}

// trimKeys drops the oldest idempotency keys whose versions have expired.
func (t *tableState) trimKeys() {
	oldest := t.Commits()[0].Version
	t.keys.Trim(tuning.Window(keyWindow), func(k Keyed) bool { return k.Version >= oldest })
}
