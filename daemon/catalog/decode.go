package catalog

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/zeebo/xxh3"
)

// DecodeState reads the output of State.Encode, and keeps its manifests in memory. Damaged or inconsistent data is an
// error. Memory use is limited by the size of the records.
func DecodeState(r io.Reader) (*State, error) {
	s, err := DecodeRoot(r, manifest.Offline(nil))
	if err != nil || s.manifests.Len() == 0 {
		return s, err
	}
	if err := s.manifests.Verify(); err != nil {
		return nil, err
	}
	return s, s.Check()
}

// DecodeRoot reads the output of State.EncodeRoot, without reading a manifest from store. Damaged data is an error. A
// state without manifests must also pass State.Check.
func DecodeRoot(r io.Reader, store *manifest.Store) (*State, error) {
	z, err := openRecords(r)
	if err != nil {
		return nil, err
	}
	defer z.Close()
	return decodeRecords(z, store)
}

// ManifestsOf returns the manifest names in the output of State.EncodeRoot. It decodes only the first record.
func ManifestsOf(r io.Reader) ([]string, error) {
	z, err := openRecords(r)
	if err != nil {
		return nil, err
	}
	defer z.Close()
	var first struct{ Meta metaRecord }
	err = json.NewDecoder(io.LimitReader(z, maxRecordBytes)).Decode(&first)
	return first.Meta.Manifests.Names(), err
}

func openRecords(r io.Reader) (*zstd.Decoder, error) {
	magic := make([]byte, len(stateMagic))
	if _, err := io.ReadFull(r, magic); err != nil {
		return nil, fmt.Errorf("catalog snapshot: %w", err)
	}
	if err := compat.CatalogSnapshot.CheckMagic(statePrefix, magic); err != nil {
		return nil, err
	}
	if string(magic) != stateMagic {
		return nil, fmt.Errorf("catalog snapshot: unknown magic bytes %q; this build reads %q", magic, stateMagic)
	}
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowBytes))
}

// decodeRecords builds a catalog state from a Raft snapshot's JSON records, one per line.
func decodeRecords(r io.Reader, store *manifest.Store) (*State, error) {
	d := &stateDecoder{s: NewState(), store: store, hash: xxh3.New()}
	if err := d.read(r); err != nil {
		if err := protocols.BuildProtocols().Understands("the catalog snapshot", d.protocol); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("catalog snapshot: record %d: %w", d.records+1, err)
	}
	d.s.summarize()
	return d.s, nil
}

// maxWindowBytes limits the zstd window size; Encode uses less.
const maxWindowBytes = 64 << 20

// stateDecoder builds a catalog state from the records of a Raft snapshot.
type stateDecoder struct {
	s        *State
	store    *manifest.Store
	hash     *xxh3.Hasher
	records  int64
	ended    bool
	hasFiles bool
	protocol protocols.Protocol // of the first record, even if that has unknown fields

	proposed   uint64 // index of the last proposal
	lastObject objectRecord

	epoch   Epoch       // epoch to which the next txn records belong
	table   *tableState // table to which the next records belong; added to s when complete
	dropped *dropRecord // nil: table was not dropped
	commits []Commit
	trees   []byte
}

func (d *stateDecoder) read(r io.Reader) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 0, 1<<16), maxRecordBytes)
	for lines.Scan() {
		if d.ended {
			return errors.New("there is data after the end record")
		}
		var rec stateRecord
		err := strictJSON(lines.Bytes(), &rec)
		if d.records == 0 && rec.Meta != nil {
			d.protocol = rec.Meta.Protocol
		}
		if err != nil {
			return err
		}
		if err := d.addRecord(rec); err != nil {
			return err
		}
		d.hash.Write(lines.Bytes())
		d.hash.Write([]byte{'\n'})
		d.records++
	}

	if err := lines.Err(); err != nil {
		return err
	}
	if !d.ended {
		return io.ErrUnexpectedEOF
	}

	return nil
}

func (d *stateDecoder) addRecord(r stateRecord) error {
	if (d.records == 0) != (r.Meta != nil) {
		return errors.New("the meta record must come first, and only once")
	}

	switch {
	case r.Meta != nil:
		return d.takeMeta(r.Meta)
	case r.Manifest != nil:
		return d.store.Import(r.Manifest.Name, r.Manifest.Content)
	case r.Proposal != nil:
		return d.takeProposal(*r.Proposal)
	case r.Epoch != nil:
		d.epoch = r.Epoch.ID
		return d.s.Epochs.LoadEpoch(r.Epoch.ID, r.Epoch.Node)
	case r.Lease != nil:
		d.s.Leases = d.s.Leases.with(r.Lease)
		return nil
	case r.Attempts != nil:
		d.s.JobAttempts = d.s.JobAttempts.With(*r.Attempts)
		return nil
	case r.Txn != nil:
		return d.s.Epochs.LoadOutcome(d.epoch, r.Txn.ID, r.Txn.Outcome)
	case r.Trust != nil, r.Join != nil, r.Token != nil, r.Certificate != nil:
		return d.takeTrust(r)
	case r.Object != nil:
		return d.takeObject(*r.Object)
	case r.AuditEnds != nil && d.s.audit.Ends != audit.Ends{}:
		return errors.New("the ends of the audit log appear twice")
	case r.AuditEnds != nil:
		d.s.audit.Ends = *r.AuditEnds
		return nil
	case r.Audit != nil:
		return d.s.audit.Restore(*r.Audit)
	case r.Table != nil:
		return d.takeTable(*r.Table)
	case r.End != nil:
		return d.takeEnd(*r.End)
	case r.Wanted != nil, r.Part != nil:
		return d.takePending(r)
	case r.Statement != nil, r.Outcomes != nil:
		return d.takeOutcomes(r)
	case r.Node != nil, r.Disk != nil, r.Group != nil, r.Files != nil, r.Incomplete != 0, r.Garbage != nil:
		return d.takeStorage(r)
	case d.table == nil:
		return errors.New("a table's record precedes the table itself")
	}

	return d.takeTableDetail(r)
}

func (d *stateDecoder) takeMeta(m *metaRecord) (err error) {
	d.s.index = m.Index
	d.s.barrier = m.Index
	d.s.time = m.Time
	d.s.leapFrom = m.LeapFrom
	d.s.protocol = m.Protocol
	d.s.follow = m.Follow
	d.s.isSuccessor = m.IsSuccessor
	d.s.Topology.LoadRemovedNodes(m.RemovedNodes)
	d.s.Epochs.LoadLast(m.LastEpoch)
	d.s.TableStore.changes.horizon = m.Index
	d.s.TableStore.lastID = m.LastTable
	d.s.TableStore.unspilled = m.Unspilled
	d.s.Vaults.LoadBackups(m.Backups, m.Verified)
	d.s.Keys = m.Keys
	d.s.TableStore.restores = m.Restores
	d.s.TableStore.formerFeeds = m.FormerFeeds
	d.s.TableStore.formerTables = m.FormerTables
	d.s.manifests, err = d.store.Open(m.Manifests)
	return errors.Join(err, d.takeRecovery(m.Recovery))
}

// takeTableDetail decodes a Raft snapshot record about the current table: its trees, a commit, producer or idempotency
// key.
func (d *stateDecoder) takeTableDetail(r stateRecord) error {
	switch {
	case r.Commit != nil:
		return d.takeCommit(*r.Commit)
	case r.Trees != nil && d.trees == nil:
		d.trees = r.Trees
		return nil
	case r.Producer != nil:
		p := r.Producer
		last := producerState{seq: p.Seq, version: p.Version, at: p.At, affected: p.Affected}
		return collections.PutNew(d.table.producers, p.ID, last)
	case r.Key != nil:
		return collections.PutNew(d.table.keys, r.Key.Key, r.Key.Keyed)
	}
	return errors.New("the record is empty or a duplicate")
}

func (d *stateDecoder) takeProposal(r proposalRecord) error {
	isInWindow := r.Index <= d.s.index && d.s.index-r.Index < ProposalWindow
	if r.Index < max(d.proposed, 1) || !isInWindow || len(r.ID) > base.MaxIDBytes {
		return fmt.Errorf("proposal %q at index %d of %d is invalid", r.ID, r.Index, d.s.index)
	}
	d.proposed = r.Index
	return collections.PutNew(d.s.Proposals, r.ID, r.Index)
}

func (d *stateDecoder) takeTable(r tableRecord) error {
	if err := d.finishTable(); err != nil {
		return err
	}

	isNameTaken := r.Dropped == nil && d.s.Namespace.TableID(r.Name) != 0
	isStaged := r.Dropped != nil && r.Dropped.Staged != nil
	isIDTaken := d.s.TableStore.referrer(r.ID) != nil && !isStaged
	isAssigned := 0 < r.ID && r.ID <= d.s.TableStore.lastID
	if isNameTaken || isIDTaken || !isAssigned {
		return fmt.Errorf("table %d, %q, is invalid or a duplicate", r.ID, r.Name)
	}

	t, err := tableFrom(r.TableDefinition)
	if err != nil {
		return err
	}
	t.id = r.ID
	t.created = r.Created
	t.producersEvictedAt = r.Forgot
	t.parent = r.Parent
	t.sources = r.Sources
	t.inputs = r.Inputs
	t.formerNames = r.FormerNames
	t.sourceNames = r.SourceNames
	t.viewHashes = r.ViewHashes
	t.predecessors = r.Replaces
	t.keyedSince = r.KeyedSince
	t.tombstoneMark = r.TombstoneMark
	t.tombstoneMerges = r.TombstoneMerges
	t.rewrite = r.Rewrite
	t.leases = r.Leases
	t.legalHolds = r.Legal
	t.namedVersions = r.Named
	if err := errors.Join(t.checkHeldVersions(), t.setPositions(r.Positions)); err != nil {
		return err
	}

	d.table = t
	d.dropped = r.Dropped
	d.commits = nil
	d.trees = nil
	return nil
}

func (d *stateDecoder) takeCommit(c Commit) error {
	if c.Version < 1 || d.table.schemas[c.SchemaID] == nil {
		return fmt.Errorf("table version %d with schema %d is invalid", c.Version, c.SchemaID)
	}
	if n := len(d.commits); n > 0 {
		if last := d.commits[n-1]; c.Version <= last.Version || c.Time.Before(last.Time) {
			return fmt.Errorf("table version %d does not follow version %d", c.Version, last.Version)
		}
	}
	d.commits = append(d.commits, c)
	return nil
}

// finishTable adds the table being decoded to the catalog state, once all its Raft snapshot records were read.
func (d *stateDecoder) finishTable() error {
	t := d.table
	if t == nil {
		return nil
	}

	d.table = nil
	if len(d.commits) == 0 {
		return fmt.Errorf("table %q has no version", t.name)
	}

	t.History = t.WithCommits(d.commits)
	if err := d.s.manifests.Decode(d.trees, t.codeTrees); err != nil {
		return fmt.Errorf("the segments of table %q: %w", t.name, err)
	}
	t.publish()
	if err := t.definition().CheckFieldsOf(t.newest.Schema); err != nil {
		return err
	}

	if d.dropped != nil && d.dropped.Staged != nil {
		return d.takeStaged(&stagedTable{t, *d.dropped.Staged})
	}
	if d.dropped != nil && d.dropped.Purging {
		d.s.TableStore.purging.Set(t.id, t)
		return nil
	}
	if d.dropped != nil {
		d.s.TableStore.dropped.Set(t.id, &droppedTable{t, d.dropped.At, d.dropped.By, d.dropped.Replaced})
		return nil
	}

	d.s.TableStore.tables.Set(t.id, t)
	d.s.TableStore.updateTableSets(t, true)
	if !t.isShadow() {
		d.s.Namespace = d.s.Namespace.WithTable(t.name, t.id)
	}
	return nil
}

func (d *stateDecoder) takeStaged(t *stagedTable) error {
	ts := &d.s.TableStore
	isNew := t.Base == 0 && ts.referrer(t.id) == nil
	hasBase := t.Base == t.id && ts.tableEvenDropped(t.id) != nil && !ts.staged.Contains(t.id)
	if (!isNew && !hasBase) || ts.RestoreOf(t.Restore) == nil {
		return fmt.Errorf("staged table %d, %q, is invalid or a duplicate", t.id, t.name)
	}
	ts.staged.Set(t.id, t)
	return nil
}

func (d *stateDecoder) takeEnd(r endRecord) error {
	if r.Records != d.records || r.Hash != hashText(d.hash) {
		return errors.New("the number or hash of the records does not match: the snapshot is damaged")
	}
	d.ended = true
	if err := d.finishTable(); err != nil {
		return err
	}
	if d.s.manifests.Len() > 0 { // Check would read them
		return nil
	}
	return d.s.Check()
}

func (d *stateDecoder) takePending(r stateRecord) error {
	if r.Part != nil {
		p, _ := d.s.parts.Get(r.Part.Of)
		d.s.parts.Set(r.Part.Of, partialCommand{r.Part.Since, append(p.bytes, r.Part.Bytes)})
		return nil
	}
	d.s.Vaults = d.s.Vaults.Want(r.Wanted.Segment, r.Wanted.Until)
	return nil
}

// takeOutcomes decodes a Raft snapshot record for the outcomes of writes.
func (d *stateDecoder) takeOutcomes(r stateRecord) error {
	if r.Statement != nil {
		return collections.PutNew(d.s.statements, r.Statement.ID, r.Statement.statementOutcome)
	}
	d.s.statementsEvictedAt = r.Outcomes.Forgot
	d.s.fenceHorizon = r.Outcomes.Horizon
	for _, id := range r.Outcomes.Fences {
		d.s.fences.Set(id, struct{}{})
	}
	return nil
}

func (d *stateDecoder) takeRecovery(r *Recovery) error {
	if r == nil {
		return nil
	}
	for _, x := range r.InDoubt {
		if x.First > x.Last || x.Last > d.s.Epochs.Last() {
			return fmt.Errorf("epochs %d to %d are invalid", x.First, x.Last)
		}
	}
	if r.Number == 0 || r.ID == "" {
		return errors.New("the recovery has no number or id")
	}
	d.s.recovery = *r
	return nil
}
