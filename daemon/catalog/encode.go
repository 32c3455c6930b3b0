package catalog

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/epochs"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/zeebo/xxh3"
)

// A state on disk (a Raft snapshot) is the eight bytes stateMagic and one zstd stream of JSON records, one per line.
// docs/internals/catalog-format.md specifies them and their order. The same state always has the same bytes.

// stateMagic begins the catalog's Raft snapshots. Its last byte is the format version.
var stateMagic = compat.CatalogSnapshot.Magic(statePrefix)

const statePrefix = "TARNCAT"

// maxRecordBytes is the size limit for a Raft snapshot record. Most records are smaller than a command
// (MaxCommandBytes), but a table record has all schemas that the table ever had.
const maxRecordBytes = 512 << 20

// stateRecord is one JSON line of the catalog's Raft snapshot. Exactly one field is set. The JSON names are part of the
// disk format.
type stateRecord struct {
	Meta     *metaRecord             `json:"meta,omitempty"`
	Proposal *proposalRecord         `json:"proposal,omitempty"`
	Epoch    *epochRecord            `json:"epoch,omitempty"`
	Txn      *txnRecord              `json:"txn,omitempty"`
	Table    *tableRecord            `json:"table,omitempty"`
	Commit   *Commit                 `json:"commit,omitempty"`
	Trees    []byte                  `json:"trees,omitempty"`
	Producer *producerRecord         `json:"producer,omitempty"`
	Key      *keyRecord              `json:"key,omitempty"`
	Node     *topology.Node          `json:"node,omitempty"`
	Disk     *topology.Disk          `json:"disk,omitempty"`
	Group    *topology.GroupRecord   `json:"group,omitempty"`
	Files    []byte                  `json:"files,omitempty"`
	Garbage  *topology.GarbageRecord `json:"garbage,omitempty"`
	Audit    *audit.Entry            `json:"audit,omitempty"`
	End      *endRecord              `json:"end,omitempty"`

	AuditEnds  *audit.Ends     `json:"audit_ends,omitempty"`
	Incomplete SegmentID       `json:"incomplete,omitempty"`
	Manifest   *manifestRecord `json:"manifest,omitempty"`

	Object    *objectRecord    `json:"object,omitempty"`
	Statement *statementRecord `json:"statement,omitempty"`
	Outcomes  *outcomesRecord  `json:"outcomes,omitempty"`

	Attempts *attempts.UnfinishedAttempts `json:"attempts,omitempty"`
	Lease    *VersionLease                `json:"lease,omitempty"`

	Wanted *wantedRecord `json:"wanted,omitempty"`
	Part   *partRecord   `json:"part,omitempty"`

	Trust       *trustRecord      `json:"trust,omitempty"`
	Join        *auth.JoinSecret  `json:"join,omitempty"`
	Token       *auth.AccessToken `json:"token,omitempty"`
	Certificate *auth.Certificate `json:"certificate,omitempty"`
}

type metaRecord struct {
	Index     uint64             `json:"index"`
	Time      time.Time          `json:"time,omitzero"`
	LastEpoch Epoch              `json:"last_epoch"`
	LastTable TableID            `json:"last_table"`
	Recovery  *Recovery          `json:"recovery,omitempty"` // nil: none
	Protocol  protocols.Protocol `json:"protocol,omitempty"`
	Follow    *Follow            `json:"follow,omitempty"`

	LeapFrom    time.Time `json:"leap_from,omitzero"`
	IsSuccessor bool      `json:"is_successor,omitempty"`

	RemovedNodes []string `json:"removed_nodes,omitempty"`

	Backups  []vaults.BackupNote `json:"backups,omitempty"`
	Verified *wire.LastBackup    `json:"verified,omitempty"`
	Keys     Keys                `json:"keys,omitzero"`

	Restores     []Restore     `json:"restores,omitempty"`
	FormerFeeds  []formerFeed  `json:"former_feeds,omitempty"`
	FormerTables []formerTable `json:"former_tables,omitzero"`

	Manifests manifest.Listing `json:"manifests"`
	Unspilled int              `json:"unspilled,omitempty"`
}

// partRecord is the Raft snapshot record for one chunk of a large command whose last chunk has not arrived. Chunks are
// stored in order.
type partRecord struct {
	Of    string    `json:"of"`
	Since time.Time `json:"since"`
	Bytes []byte    `json:"bytes"`
}

type proposalRecord struct {
	ID    string `json:"id"`
	Index uint64 `json:"index"`
}

type epochRecord struct {
	ID   Epoch  `json:"id"`
	Node string `json:"node"`
}

type txnRecord struct {
	ID string `json:"id"`
	epochs.Outcome
}

type tableRecord struct {
	ID TableID `json:"id"`
	tabledef.TableDefinition
	Created time.Time   `json:"created,omitzero"`
	Forgot  time.Time   `json:"producers_evicted_at,omitzero"`
	Dropped *dropRecord `json:"dropped,omitempty"`
	tabledef.Provenance
	KeyedSince int                 `json:"keyed_since,omitempty"`
	Leases     []tableLease        `json:"leases,omitempty"`
	Legal      []legalHold         `json:"legal_holds,omitempty"`
	Named      []wire.NamedVersion `json:"named_versions,omitempty"`
	Positions  []storedPosition    `json:"positions,omitempty"`

	TombstoneMark   retention.Mark   `json:"tombstone_mark,omitzero"`
	TombstoneMerges []tombstoneMerge `json:"tombstone_merges,omitzero"`
	Rewrite         *Rewrite         `json:"rewrite,omitzero"`
}

// dropRecord describes a table that has no name in the namespace.
type dropRecord struct {
	At       time.Time `json:"at"`
	By       string    `json:"by,omitempty"`
	Replaced bool      `json:"replaced,omitempty"`
	Purging  bool      `json:"purging,omitempty"`
	Staged   *staging  `json:"staged,omitempty"`
}

type producerRecord struct {
	ID       string    `json:"id"`
	Seq      int64     `json:"seq"`
	Version  Version   `json:"version"`
	At       time.Time `json:"at"`
	Affected int64     `json:"affected,omitempty"`
}

type keyRecord struct {
	Key string `json:"key"`
	Keyed
}

type statementRecord struct {
	ID string `json:"id"`
	statementOutcome
}

type outcomesRecord struct {
	Forgot  time.Time `json:"forgot,omitzero"`
	Horizon string    `json:"horizon,omitempty"`
	Fences  []string  `json:"fences,omitempty"`
}

type manifestRecord struct {
	Name    string `json:"name"`
	Content []byte `json:"content"`
}

// wantedRecord is the Raft snapshot record for a request to restore an archived segment.
type wantedRecord struct {
	Segment SegmentID `json:"segment"`
	Until   time.Time `json:"until"`
}

type endRecord struct {
	Records int64  `json:"records"`
	Hash    string `json:"hash"` // xxh3-128 of the lines before it, in hexadecimal
}

// Encode writes the catalog state with copies of its manifests, for DecodeState.
func (s *State) Encode(w io.Writer) error { return s.encode(w, s.manifests) }

// EncodeRoot writes the catalog state with references to its manifests, as a Raft snapshot. It may run while later
// commands are applied, because s never changes.
func (s *State) EncodeRoot(w io.Writer) error { return s.encode(w, manifest.Set{}) }

func (s *State) encode(w io.Writer, attached manifest.Set) error {
	if _, err := io.WriteString(w, stateMagic); err != nil {
		return err
	}
	// One goroutine gives the same bytes every time. Similar records are neighbors, and the default window would cost
	// 16 MiB for each checkpoint.
	z, err := zstd.NewWriter(
		w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(512<<10), zstd.WithLowerEncoderMem(true),
	)
	if err != nil {
		return err
	}
	e := newStateEncoder(z)
	e.protocol = s.Protocol()
	e.state(s)
	err = attached.Each(func(name string, content []byte) error {
		e.put(stateRecord{Manifest: &manifestRecord{name, content}})
		return nil
	})
	e.end()
	return errors.Join(err, e.err, z.Close())
}

// stateEncoder writes the records of the catalog's Raft snapshot, and keeps the first error.
type stateEncoder struct {
	out      *bufio.Writer
	hash     *xxh3.Hasher
	protocol protocols.Protocol
	records  int64
	err      error
}

func newStateEncoder(w io.Writer) *stateEncoder {
	return &stateEncoder{out: bufio.NewWriterSize(w, 1<<16), hash: xxh3.New()}
}

func (e *stateEncoder) put(r stateRecord) {
	if e.err != nil {
		return
	}
	line, err := e.marshal(r)
	if err != nil {
		e.err = err
		return
	}
	if len(line) > maxRecordBytes { // DecodeState would reject it
		e.err = fmt.Errorf("a record of the catalog has %d bytes; the limit is %d", len(line), maxRecordBytes)
		return
	}
	e.line(append(line, '\n'))
}

// marshal returns the JSON of a record or an object. It fails for one that the previous release could not read after a
// rollback, which means that a command has ignored a feature gate.
func (e *stateEncoder) marshal(value any) ([]byte, error) {
	if err := e.protocol.CheckWritable(value); err != nil {
		return nil, err
	}
	return json.Marshal(value)
}

func (e *stateEncoder) line(b []byte) {
	e.hash.Write(b)
	e.records++
	if e.err == nil {
		_, e.err = e.out.Write(b)
	}
}

// end writes the Raft snapshot's last record, with the count and hash of all others, and flushes the output.
func (e *stateEncoder) end() {
	e.put(stateRecord{End: &endRecord{e.records, hashText(e.hash)}})
	if e.err == nil {
		e.err = e.out.Flush()
	}
}

func (e *stateEncoder) state(s *State) {
	meta := metaRecord{
		Index:        s.index,
		Time:         s.time,
		LeapFrom:     s.leapFrom,
		LastEpoch:    s.Epochs.Last(),
		LastTable:    s.TableStore.lastID,
		Protocol:     s.protocol,
		Follow:       s.follow,
		IsSuccessor:  s.isSuccessor,
		RemovedNodes: s.Topology.RemovedNodes(),
		Backups:      s.Vaults.LastBackups(),
		Verified:     s.Vaults.LastVerifiedBackup(),
		Keys:         s.Keys,
		Restores:     s.TableStore.restores,
		FormerFeeds:  s.TableStore.formerFeeds,
		FormerTables: s.TableStore.formerTables,
		Manifests:    s.manifests.Listing(),
		Unspilled:    s.TableStore.unspilled,
	}
	if s.recovery.Number > 0 {
		meta.Recovery = &s.recovery
	}

	e.put(stateRecord{Meta: &meta})
	s.Proposals.Each(func(id string, index uint64) {
		e.put(stateRecord{Proposal: &proposalRecord{id, index}})
	})
	for epoch, node := range s.Epochs.All {
		e.put(stateRecord{Epoch: &epochRecord{epoch, node}})
		s.Epochs.EachOutcome(epoch, func(txn string, outcome epochs.Outcome) {
			e.put(stateRecord{Txn: &txnRecord{txn, outcome}})
		})
	}
	for _, l := range s.Leases {
		e.put(stateRecord{Lease: l})
	}
	for _, a := range s.JobAttempts {
		e.put(stateRecord{Attempts: &a})
	}

	e.trust(s.trust)
	if s.audit.Head.Number > 0 {
		e.put(stateRecord{AuditEnds: &s.audit.Ends})
	}
	for _, entry := range s.audit.All() {
		e.put(stateRecord{Audit: &entry})
	}

	e.storage(s)
	s.TableStore.tables.Scan(func(_ TableID, t *tableState) bool {
		e.table(t, nil)
		return e.err == nil
	})

	s.TableStore.dropped.Scan(func(_ TableID, d *droppedTable) bool {
		e.table(d.tableState, &dropRecord{At: d.at, By: d.by, Replaced: d.replaced})
		return e.err == nil
	})

	for _, t := range s.TableStore.purging.Scan {
		e.table(t, &dropRecord{Purging: true})
	}
	for _, t := range s.TableStore.staged.Scan {
		e.table(t.tableState, &dropRecord{Staged: &t.staging})
	}

	e.objects(s)
	e.outcomes(s)
	e.put(stateRecord{Files: manifest.Encode(s.codeFileMaps)})
	for _, id := range s.Topology.IncompleteIDs() {
		e.put(stateRecord{Incomplete: id})
	}

	for garbage := range s.Topology.GarbageRecords {
		e.put(stateRecord{Garbage: &garbage})
	}
	e.pending(s)
}

func (e *stateEncoder) outcomes(s *State) {
	s.statements.Each(func(id string, done statementOutcome) {
		e.put(stateRecord{Statement: &statementRecord{id, done}})
	})
	if s.fences.Len() > 0 || !s.statementsEvictedAt.IsZero() {
		e.put(stateRecord{Outcomes: &outcomesRecord{s.statementsEvictedAt, s.fenceHorizon, s.fences.Keys()}})
	}
}

func (e *stateEncoder) storage(s *State) {
	for _, n := range s.Topology.Nodes() {
		e.put(stateRecord{Node: n})
	}
	for _, d := range s.Topology.Disks() {
		e.put(stateRecord{Disk: d})
	}
	for g := range s.Topology.GroupRecords {
		e.put(stateRecord{Group: &g})
	}
}

func (t *tableState) record(dropped *dropRecord) tableRecord {
	return tableRecord{
		ID:              t.id,
		TableDefinition: t.definition(),
		Created:         t.created,
		Forgot:          t.producersEvictedAt,
		Dropped:         dropped,
		Provenance:      t.provenance(),
		KeyedSince:      t.keyedSince,
		TombstoneMark:   t.tombstoneMark,
		TombstoneMerges: t.tombstoneMerges,
		Rewrite:         t.rewrite,
		Leases:          t.leases,
		Legal:           t.legalHolds,
		Named:           t.namedVersions,
		Positions:       t.positions.Values(),
	}
}

func (e *stateEncoder) table(t *tableState, dropped *dropRecord) {
	e.put(stateRecord{Table: new(t.record(dropped))})
	for _, c := range t.Commits() {
		e.put(stateRecord{Commit: &c})
	}
	e.put(stateRecord{Trees: manifest.Encode(t.codeTrees)})
	t.producers.Each(func(id string, p producerState) {
		e.put(stateRecord{Producer: &producerRecord{id, p.seq, p.version, p.at, p.affected}})
	})
	t.keys.Each(func(key string, k Keyed) {
		e.put(stateRecord{Key: &keyRecord{key, k}})
	})
}

func (t *tableState) codeTrees(c *manifest.Codec) { t.CodeTrees(c, t.snapshot(t.LastCommit())) }

func hashText(h *xxh3.Hasher) string {
	b := h.Sum128().Bytes()
	return fmt.Sprintf("%x", b)
}

// pending writes the restore requests and the parts of incomplete commands.
func (e *stateEncoder) pending(s *State) {
	for id, until := range s.Vaults.WantedInOrder {
		e.put(stateRecord{Wanted: &wantedRecord{id, until}})
	}
	s.parts.Scan(func(of string, p partialCommand) bool {
		for _, b := range p.bytes {
			e.put(stateRecord{Part: &partRecord{of, p.since, b}})
		}
		return e.err == nil
	})
}
