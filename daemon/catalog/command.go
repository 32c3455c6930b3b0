package catalog

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Command is one proposed change of the catalog. Exactly one of the pointers is set. The JSON is
// part of the disk format (the Raft log): names may be added but never changed. Do not change a
// command after proposing it.
type Command struct {
	// Time is the proposer's clock, set by Propose of the replica. Only SetClock lets the cluster's
	// time run backwards.
	Time time.Time `json:"time,omitzero"`

	// Proposal makes sure that the command has its effect only once. Propose of the replica sets
	// it.
	Proposal Proposal `json:"proposal,omitzero"`

	// Needs is the oldest protocol that knows this command; zero: the first. The command is
	// rejected while the cluster uses an older protocol.
	Needs Protocol `json:"needs,omitempty"`

	// By are the clients that asked for the change, several if their appends share a commit. Propose
	// of the replica sets it from the context of a call.
	By []audit.Caller `json:"by,omitempty"`

	// Statement is the id of the SQL statement that changes a table, a view or a schema. A client without
	// an answer sends it again, and then it has no second effect.
	Statement string `json:"statement,omitempty"`

	// Copied says that another cluster has made the change, which this one follows; see Follow.
	Copied bool `json:"copied,omitempty"`

	// Reserved is the id of ReserveTable for the table of CreateTable; 0: the next one.
	Reserved TableID `json:"reserved,omitempty"`

	// ViewsBehind is State.ViewsBehind of the query of CreateView when the query was checked.
	ViewsBehind string `json:"views_behind,omitempty"`

	OpenEpoch      *OpenEpoch        `json:"open_epoch,omitempty"`
	CreateTable    *wire.CreateTable `json:"create_table,omitempty"`
	AlterTable     *wire.AlterTable  `json:"alter_table,omitempty"`
	DropTable      *DropTable        `json:"drop_table,omitempty"`
	UndropTable    *UndropTable      `json:"undrop_table,omitempty"`
	PurgeDropped   *PurgeDropped     `json:"purge_dropped,omitempty"`
	RollbackTable  *RollbackTable    `json:"rollback_table,omitempty"`
	CloneTable     *CloneTable       `json:"clone_table,omitempty"`
	HoldSegments   *HoldSegments     `json:"hold_segments,omitempty"`
	SetHold        *wire.SetHold     `json:"set_hold,omitempty"`
	ReleaseHold    *wire.ReleaseHold `json:"release_hold,omitempty"`
	ReserveTable   *ReserveTable     `json:"reserve_table,omitempty"`
	CommitSegments *CommitSegments   `json:"commit_segments,omitempty"`
	Transaction    *Transaction      `json:"transaction,omitempty"`
	ExpireVersions *ExpireVersions   `json:"expire_versions,omitempty"`
	ForgetShards   *ForgetShards     `json:"forget_members,omitempty"`

	CreateView   *wire.CreateView   `json:"create_view,omitempty"`
	DropView     *wire.DropView     `json:"drop_view,omitempty"`
	CreateSchema *wire.CreateSchema `json:"create_schema,omitempty"`
	DropSchema   *wire.DropSchema   `json:"drop_schema,omitempty"`

	AddVault     *Vault        `json:"add_vault,omitempty"`
	RemoveVault  *RemoveVault  `json:"remove_vault,omitempty"`
	NoteCopies   *NoteCopies   `json:"note_copies,omitempty"`
	WantSegments *WantSegments `json:"want_segments,omitempty"`
	SetFollow    *SetFollow    `json:"set_follow,omitempty"`
	Part         *CommandPart  `json:"part,omitempty"`

	RegisterNode    *RegisterNode    `json:"register_node,omitempty"`
	SetNodeState    *SetNodeState    `json:"set_node_state,omitempty"`
	RemoveNode      *RemoveNode      `json:"remove_node,omitempty"`
	SetDiskState    *SetDiskState    `json:"set_disk_state,omitempty"`
	DescribeDisk    *DescribeDisk    `json:"describe_disk,omitempty"`
	AddDisk         *AddDisk         `json:"add_disk,omitempty"`
	RemoveDisk      *RemoveDisk      `json:"remove_disk,omitempty"`
	ReplaceDisk     *ReplaceDisk     `json:"replace_disk,omitempty"`
	SetGroup        *SetGroup        `json:"set_group,omitempty"`
	RemoveGroup     *RemoveGroup     `json:"remove_group,omitempty"`
	PlaceShards     *PlaceShards     `json:"place_members,omitempty"`
	MissShards      *MissShards      `json:"miss_members,omitempty"`
	QuarantineShard *QuarantineShard `json:"park_member,omitempty"`
	ReadmitShards   *ReadmitShards   `json:"unpark_members,omitempty"`
	UpgradeProtocol *UpgradeProtocol `json:"raise_protocol,omitempty"`
	SetClock        *SetClock        `json:"set_clock,omitempty"`

	InitTrust         *auth.State        `json:"init_trust,omitempty"` // once for each cluster, see auth.NewState
	CreateJoin        *auth.JoinSecret   `json:"create_join,omitempty"`
	RevokeJoin        *RevokeJoin        `json:"revoke_join,omitempty"`
	AdmitNode         *AdmitNode         `json:"admit_node,omitempty"`
	CreateToken       *auth.AccessToken  `json:"create_token,omitempty"`
	RevokeToken       *RevokeToken       `json:"revoke_token,omitempty"`
	IssueCertificate  *auth.Certificate  `json:"issue_certificate,omitempty"`
	RevokeCertificate *RevokeCertificate `json:"revoke_certificate,omitempty"`
	SetGossipKeys     *SetGossipKeys     `json:"set_gossip_keys,omitempty"`
	RotateAuthority   *RotateAuthority   `json:"rotate_authority,omitempty"`
	SetS3Root         *SetS3Root         `json:"set_s3_root,omitempty"`
}

// OpenEpoch starts a new epoch of a node and closes its previous one.
type OpenEpoch struct {
	Node string `json:"node"`
}

// ReserveTable returns an unused table id, for segments that are written before their table exists.
type ReserveTable struct{}

// CommitSegments makes one version of a table, atomically. There are three outcomes:
//
//   - Committed: Result.Err is nil and Duplicate is false. That is also the result of a retry with
//     the same Txn.
//   - Duplicate: Key was committed before, so this commit adds nothing.
//   - Rejected: Result.Err is set. The rejection is final unless the caller changes the commit.
//
// In the last two cases no version refers to the segments. Only then may their files be deleted.
type CommitSegments struct {
	Txn      string    `json:"txn"`   // the same for all retries of the commit; unique within the epoch
	Epoch    Epoch     `json:"epoch"` // that gave out the segment ids; must be open
	Table    TableID   `json:"table"`
	SchemaID int       `json:"schema"` // schema of the segments, one that the table has or had
	Segments []Segment `json:"segments,omitempty"`

	// Stripes contain each segment exactly once and list the disks on which it is durable. A commit
	// on too few disks is rejected.
	Stripes []NewStripe `json:"stripes,omitempty"`

	// Remove lists live segments that this version replaces.
	Remove []SegmentID `json:"remove,omitempty"`

	// Seen has for each segment of Remove the file with its deleted rows, or 0, as the segment was read.
	// If it has another one by now, the commit is rejected. Nil stands for zeros.
	Seen []SegmentID `json:"seen,omitempty"`

	// Delete deletes rows of live segments, and of new segments.
	Delete *DeleteRows `json:"delete,omitempty"`

	// KeysAt is the version of the table in which the keys of the new rows, or the rows that they replace, were looked for. If a later
	// version has added rows, the commit is rejected.
	KeysAt Version `json:"keys_at,omitempty"`

	// Hold is the id of a hold that ends with the commit.
	Hold string `json:"hold,omitempty"`

	// Producers lists the batches in the segments. If any of them was committed before, the commit
	// is rejected with Result.Duplicates, and the client sends the others again. The batches
	// of a producer must be committed in the order of their numbers.
	Producers []wire.BatchID `json:"producers,omitempty"`

	// Create creates the table in the same step. Table is then a reserved id.
	Create *wire.CreateTable `json:"create,omitempty"`

	// Restore creates a table of a backup in the same step. Table is then a reserved id, and the segments may have any schema of the
	// table.
	Restore *TableDefinition `json:"restore,omitempty"`
	Holds   []wire.Hold      `json:"holds,omitempty"` // legal holds of the restored table, which are set in the same moment

	Key       string `json:"key,omitempty"`       // idempotency key of the table
	Content   string `json:"content,omitempty"`   // hash of what was loaded under Key
	Operation string `json:"operation,omitempty"` // for the history; default "append"
	Detail    string `json:"detail,omitempty"`

	// Expired says that the storage policy deletes archived rows, which no statement can do.
	Expired bool `json:"expired,omitempty"`

	// Noncanonical lists the ids of columns for wire.TableOptions.Noncanonical.
	Noncanonical []int32 `json:"noncanonical,omitempty"`
}

// Transaction makes several changes at once: all of them, or none.
//
// While a transaction is open, only its node knows it: see replica.Transaction.
type Transaction struct {
	// Names has for each table that the changes name its id, as their author has seen it, or 0 if the name
	// was free. If that is no longer so, the transaction is rejected with fault.Conflict.
	Names map[string]TableID `json:"names,omitempty"`

	Changes []Command `json:"changes"` // without Proposal, Time and By
}

// ExpireVersions drops the versions of all tables that are past their retention at the time of the
// command, and tables that were dropped KeepDropped ago.
type ExpireVersions struct {
	InUse []TableVersion `json:"in_use,omitempty"` // queries read them, so they stay
}

// TableVersion is one version of a table.
type TableVersion struct {
	Table   TableID `json:"table"`
	Version Version `json:"version"`
}

// NewStripe is a stripe of a commit. Placed lists by slot the disk on which the shard is durable.
// An empty text, or a slot beyond the end, means none.
type NewStripe struct {
	Stripe
	Placed []string `json:"placed"`
}

// ForgetShards removes shards from the garbage list, after their files were moved to the trash.
type ForgetShards struct {
	Shards []GarbageShards `json:"members"`
}

// GarbageShards are shards of a stripe that no version refers to.
type GarbageShards struct {
	Stripe SegmentID `json:"stripe"`
	Slots  Slots     `json:"slots"`
}

// RegisterNode adds a node, or updates what is known of it.
type RegisterNode struct {
	Node      string        `json:"node"` // UUID
	Name      string        `json:"name"`
	Address   string        `json:"address,omitempty"` // host:port
	Gossip    string        `json:"gossip,omitempty"`  // host:port
	Zone      string        `json:"zone,omitempty"`
	Version   string        `json:"version,omitempty"`
	Protocols ProtocolRange `json:"speaks,omitzero"`
	NoMerge   bool          `json:"no_merge,omitempty"` // the node does not merge
	Disks     []DiskFacts   `json:"disks,omitempty"`    // all disks of the node
}

// DiskFacts is what a node reports of one of its disks.
type DiskFacts struct {
	ID    string `json:"id"` // UUID in the disk's header
	Tier  string `json:"tier"`
	Bytes int64  `json:"bytes"`
}

// SetNodeState changes the state of a node. If Epoch is set, the command applies only while that is
// the node's epoch.
type SetNodeState struct {
	Node   string    `json:"node"`
	State  NodeState `json:"state"`
	Epoch  Epoch     `json:"epoch,omitempty"`
	Reason string    `json:"reason,omitempty"`
}

// RemoveNode removes a node without disks.
type RemoveNode struct {
	Node string `json:"node"`
}

// SetDiskState changes the state of a disk.
type SetDiskState struct {
	Disk   string    `json:"disk"`
	State  DiskState `json:"state"`
	Reason string    `json:"reason,omitempty"`
}

// DescribeDisk changes the tier of a disk, its price, or both.
type DescribeDisk struct {
	Disk string   `json:"disk"`
	Tier string   `json:"tier,omitempty"` // "": as before; the shards of other tiers then move to other disks
	Cost *float64 `json:"cost,omitempty"` // of a TB (10^12 bytes) and month; nil: as before
}

// String returns what changes, such as "tier=cold cost=4".
func (c DescribeDisk) String() string {
	var changes []string
	if c.Tier != "" {
		changes = append(changes, "tier="+c.Tier)
	}
	if c.Cost != nil {
		changes = append(changes, fmt.Sprintf("cost=%v", *c.Cost))
	}
	return strings.Join(changes, " ")
}

// AddDisk adds a disk to a registered node.
type AddDisk struct {
	Node string    `json:"node"`
	Disk DiskFacts `json:"disk"`
}

// RemoveDisk removes a disk that is in no group.
type RemoveDisk struct {
	Disk string `json:"disk"`
}

// ReplaceDisk moves the slots of a disk directly to another one. The old disk may be up, down or
// lost. The new disk must be up; if Node is set, it is added to that node by this command.
type ReplaceDisk struct {
	Disk string    `json:"disk"`
	By   DiskFacts `json:"by"`
	Node string    `json:"node,omitempty"`
}

// SetGroup creates a placement group (IfIndex 0), or changes the disks of the group that was last
// changed at IfIndex. A group of copies may also get more slots.
type SetGroup struct {
	ID      GroupID        `json:"id"`
	IfIndex uint64         `json:"if_index,omitempty"`
	Tier    string         `json:"tier"`
	Scheme  tiering.Scheme `json:"scheme"`
	Disks   []string       `json:"disks"` // by slot
}

// RemoveGroup removes a placement group without stripes that was last changed at IfIndex.
type RemoveGroup struct {
	ID      GroupID `json:"id"`
	IfIndex uint64  `json:"if_index"`
}

// ShardAt is a shard of a stripe on a disk.
type ShardAt struct {
	Stripe SegmentID `json:"stripe"`
	Slot   int       `json:"slot"`
	Disk   string    `json:"disk"`
}

// PlaceShards records shards that are durable on the disk of their slot and were read back.
type PlaceShards struct {
	Shards []ShardAt `json:"members"`
}

// MissShards records shards that are damaged or missing on a disk.
type MissShards struct {
	Shards []ShardAt `json:"members"`
}

// QuarantineShard excludes a shard that could not be rebuilt from further attempts.
type QuarantineShard struct {
	Stripe SegmentID `json:"stripe"`
	Slot   int       `json:"slot"`
	Reason string    `json:"reason"`
}

// ReadmitShards ends the quarantine of all shards, so that they are rebuilt again.
type ReadmitShards struct{}

// Result is the outcome of a command.
type Result struct {
	Index      uint64       // of the log entry with the effect
	Err        *fault.Error // why the command was rejected; nil: it was not
	Epoch      Epoch        // OpenEpoch
	Table      *Snapshot    // newest snapshot of the command's table; nil if the table does not exist
	Reserved   TableID      // ReserveTable
	Version    Version      // CommitSegments, CreateTable, AlterTable: the version of the change
	Duplicate  bool         // the idempotency key, or the table to create, existed before
	Content    string       // CommitSegments, Duplicate: what the key was committed with, see Keyed
	Duplicates []Duplicate  // batches for which CommitSegments was rejected
}

// Duplicate is a batch that was committed before.
type Duplicate struct {
	wire.BatchID
	Version Version // see State.CommittedBatch
}

// MaxCommandBytes is the limit for an encoded command. A Raft entry is copied and synced as a
// whole, and delays all other commits meanwhile.
const MaxCommandBytes = 8 << 20

// An encoded command is the byte commandVersion, the xxh3-64 of the rest (little-endian), and the
// JSON of the command.
const (
	commandVersion  = 1
	commandHeadSize = 9
)

// Encode returns the bytes of the command for the Raft log. The error is fault.LimitExceeded for one that needs Parts.
func (c Command) Encode() ([]byte, error) { return c.encode(MaxCommandBytes) }

func (c Command) encode(limit int) ([]byte, error) {
	if err := c.checkTypes(); err != nil {
		return nil, err
	}
	body, err := json.Marshal(c)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the command cannot be encoded: %w", err)
	}
	if len(body)+commandHeadSize > limit {
		return nil, fault.Errorf(fault.LimitExceeded, "the catalog command has %d bytes; the limit is %d", len(body), limit).
			WithHint("commit fewer segments or columns at a time")
	}
	return SealCommand(body), nil
}

// SealCommand adds the version byte and the checksum to the JSON of a command. Tests use it to
// build entries that Encode would reject.
func SealCommand(body []byte) []byte {
	head := binary.LittleEndian.AppendUint64([]byte{commandVersion}, xxh3.Hash(body))
	return append(head, body...)
}

// checkTypes rejects column types without a text form, which JSON cannot carry.
func (c Command) checkTypes() error {
	var fields []schema.Field
	if c.CreateTable != nil {
		fields = append(fields, c.CreateTable.Fields...)
	}
	if c.CommitSegments != nil && c.CommitSegments.Create != nil {
		fields = append(fields, c.CommitSegments.Create.Fields...)
	}
	if c.AlterTable != nil && c.AlterTable.Add != nil {
		fields = append(fields, *c.AlterTable.Add)
	}
	for _, f := range fields {
		if err := checkType(f); err != nil {
			return err
		}
	}
	return nil
}

// DecodeCommand reads the bytes of Command.Encode. A field that this build does not know is an
// error, because ignoring it would make the states of the nodes differ.
func DecodeCommand(b []byte) (Command, error) { return decodeCommand(b, MaxCommandBytes) }

func decodeCommand(b []byte, limit int) (Command, error) {
	var c Command
	if len(b) < commandHeadSize || len(b) > limit {
		return c, fmt.Errorf("catalog command: %d bytes; want %d to %d", len(b), commandHeadSize, limit)
	}
	if b[0] != commandVersion {
		return c, fmt.Errorf("catalog command: version %d; this build reads %d", b[0], commandVersion)
	}
	body := b[commandHeadSize:]
	if binary.LittleEndian.Uint64(b[1:]) != xxh3.Hash(body) {
		return c, fmt.Errorf("catalog command: its checksum does not match")
	}
	if err := strictJSON(body, &c); err != nil {
		return c, fmt.Errorf("catalog command: %w", err)
	}
	return c, nil
}

// strictJSON decodes exactly one JSON value without unknown fields.
func strictJSON(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("there is data after the JSON value")
	}
	return nil
}

// MakesRoom reports whether the command must be possible on a full disk: it frees space, a node
// needs it before it can free space, or it revokes access.
func (c Command) MakesRoom() bool {
	return c.revokes() || c.DropTable != nil || c.DropView != nil || c.DropSchema != nil || c.PurgeDropped != nil || c.ExpireVersions != nil || c.ForgetShards != nil || c.OpenEpoch != nil || c.RegisterNode != nil
}
