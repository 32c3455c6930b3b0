package catalog

import (
	"reflect"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
)

// Command is one entry of the Raft log: a catalog change with its time, author and deduplication ids. The JSON names
// are part of the disk format. Do not modify a command after proposing it.
type Command struct {
	// Time is the proposer's clock. Catalog.Propose of package replica sets Time, Proposal and By.
	Time time.Time `json:"time,omitzero"`

	// Proposal makes the command take effect at most once.
	Proposal Proposal `json:"proposal,omitzero"`

	// By lists the clients that requested the change; several if their appends share a commit. The command has
	// the privileges of the first, and none if the list is empty.
	By []audit.Caller `json:"by,omitempty"`

	// Statement is the id of the DDL statement or transaction behind the command, so that a client's retry has no
	// second effect.
	Statement string `json:"statement,omitempty"`

	// MayWait marks background work, which the leader may defer for up to a second, so that it shares the entry of
	// another command; see SharedEntry. It has no effect on the state.
	MayWait bool `json:"may_wait,omitempty"`

	Change Change `json:"change"`
}

// ByNode returns the command as the node's own work, unless it has a caller. It is for commands that are applied
// without Catalog.Propose.
func (c Command) ByNode() Command {
	if len(c.By) == 0 {
		c.By = []audit.Caller{audit.Superuser}
	}
	return c
}

// Change is a transition of the catalog state, such as *DropTable. Each type must be passed to register, so that it can
// be decoded. See docs/internals/catalog.md.
type Change interface {
	kind() changeKind

	// apply changes s, an unpublished copy that is discarded after an error. It must be deterministic, must not modify
	// the change, and must reject invalid input with an error, because the command is already in the log.
	apply(s *State) (Result, error)

	// audit returns the audit log entry after a successful apply. It is empty for internal work, such as merges and
	// repairs.
	audit(before *State, r Result) audit.Entry
}

// changeKind is the name of a Change in the Raft log, and the situations that allow it.
type changeKind struct {
	name   string
	traits changeTraits
}

// changeTraits are flags of a change. Most name a restricted situation in which it is allowed, such as a transaction or
// a full disk.
type changeTraits uint8

const (
	// transactional allows a change in a Transaction. It implies routine.
	transactional changeTraits = 1 << iota

	// onFullDisk allows a change on a full disk, because it frees space, is needed before that, or revokes access.
	// A change for which that depends on its content has a method freesSpace instead.
	onFullDisk

	// onFollower allows a change on a read-only second site; see Follow.
	onFollower

	// routine allows a change in an incremental checkpoint, because it neither contains nor reads secrets.
	routine

	// container marks a change that only executes other commands, each of which succeeds or fails alone; see
	// Result.Each.
	container
)

func (c Command) has(t changeTraits) bool { return c.Change != nil && c.Change.kind().traits&t != 0 }

// Name returns the name of the command's change in the Raft log, such as "create_table", or "".
func (c Command) Name() string {
	if c.Change == nil {
		return ""
	}
	return c.Change.kind().name
}

// IsTransactional reports whether the command may be part of a transaction.
func (c Command) IsTransactional() bool { return c.has(transactional) }

// AllowedOnFullDisk reports whether the command must be accepted even if the catalog's disk is full.
func (c Command) AllowedOnFullDisk() bool {
	if change, ok := c.Change.(interface{ freesSpace() bool }); ok {
		return change.freesSpace()
	}
	return c.has(onFullDisk)
}

// AllowedWithOneCopy reports whether a sole voter commits the command although the node or device for its second copy
// has failed. These are the commands that drop or revoke, and the cluster's own work, such as an eviction.
func (c Command) AllowedWithOneCopy() bool { return c.AllowedOnFullDisk() || c.has(onFollower) }

// IsReplayable reports whether data disks may store the command, because it neither contains nor reads secrets.
func (c Command) IsReplayable() bool { return c.has(routine | transactional) }

// TableNames returns the table that a DDL command creates, alters or drops, followed by its new name if it is renamed.
func (c Command) TableNames() []string {
	if ddl, ok := c.Change.(interface{ tableNames() []string }); ok {
		return ddl.tableNames()
	}
	return nil
}

// changeTypes maps each catalog command's name in the Raft log to its Go type. It is constant after initialization.
var changeTypes = map[string]reflect.Type{}

// register records the types of catalog commands by name, so that Raft log entries can be decoded.
func register(changes ...Change) {
	for _, c := range changes {
		name := c.kind().name
		if changeTypes[name] != nil {
			panic("BUG: catalog: two commands are named " + name)
		}
		changeTypes[name] = reflect.TypeOf(c).Elem()
	}
}

// Result is the outcome of a catalog command.
type Result struct {
	Index      uint64              // the index of the log entry with the effect
	Err        *fault.Error        // why the command was rejected; nil: success
	Epoch      Epoch               // result of OpenEpoch
	Table      *Snapshot           // newest snapshot of the command's table; nil if the table does not exist
	Sequence   *sequences.Sequence // AdvanceSequence: as it was before
	Reserved   TableID             // result of ReserveTable
	Version    Version             // CommitSegments, CreateTable, AlterTable: the version of the change
	Duplicate  bool                // the idempotency key, or the table to create, existed before
	Keyed      Keyed               // CommitSegments, Duplicate: the earlier commit with the idempotency key
	Deleted    int64               // Fence, Duplicate: the rows that the commit removed
	Duplicates []Duplicate         // batches for which CommitSegments was rejected
	Each       []Result            // Batch, SharedEntry: the result of each command
}

// Duplicate identifies a producer's batch that was already committed, so that a retried append adds no rows twice.
type Duplicate struct {
	wire.BatchID
	Version Version // see TableStore.CommittedBatch
}
