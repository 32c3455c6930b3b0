package wire

import (
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/expr"
)

// Descriptor is the command of a FlightDescriptor. Exactly one of Query, SQL, Put and Write is set.
// Other Flight clients may also send plain SQL as the command, or the name of a table as the
// path, to read the whole table or to load rows.
type Descriptor struct {
	Statement // GetFlightInfo, GetSchema; also a DoGet ticket

	Query *expr.Query `json:"query,omitempty"` // GetFlightInfo, GetSchema
	At    expr.At     `json:"at,omitzero"`     // with SQL: the version to read; it overrides AS OF in the text
	Put   *Put        `json:"put,omitempty"`   // DoPut
	Write *Write      `json:"write,omitempty"` // DoPut
}

// Ticket is a DoGet ticket, which holds a query. Without a fixed version, DoGet reads the newest version, or the
// version at the query's AS OF time.
type Ticket struct {
	Query expr.Query `json:"query"`

	// Source is the SQL of Query, if known. tarn-sqld runs it, at the newest version, if Query exceeds the memory
	// limit.
	Source Statement `json:"source,omitzero"`
}

// VersionHeader is the header in which DoGet returns the table version of its rows.
const VersionHeader = "tarn-version"

// ReadsHeader, with any value, asks DoGet for the caller's access to the sources of a result. The response has a
// ReadList in JSON in the same header, unless the access cannot be revoked.
const ReadsHeader = "tarn-reads"

// SuspectHeader marks a retried read whose previous node died during the call. The read may have caused the crash, so a
// node runs such calls one at a time, with little memory, and without other nodes.
const SuspectHeader = "tarn-suspect"

// StatementHeader has the id that a client assigns to a SQL statement. A client that gets no response sends the
// statement again with the same id, and a change that was already committed has no second effect.
const StatementHeader = "tarn-statement"

// WaitedHeader is the header that tells the node how long ago a retried statement was first sent, as in 1500ms.
const WaitedHeader = "tarn-waited"

// Waited formats a retried statement's age for WaitedHeader. Duration.String is unsuitable, because headers cannot
// contain "µs".
func Waited(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) + "ms" }

// DryRunHeader makes a writing statement only count the rows that it would change.
const DryRunHeader = "tarn-dry-run"

// TransactionHeader is the header of calls that belong to a transaction, with its id; see ActionBegin.
const TransactionHeader = "tarn-transaction"

// ArchivedHeader sets how a query treats archived rows: ArchivedFail, ArchivedSkip or ArchivedRestore.
const ArchivedHeader = "tarn-archived"

// How a query treats rows that are archived in a vault; the values of ArchivedHeader.
const (
	ArchivedFail    = "fail"    // a query that needs archived rows fails; the default
	ArchivedSkip    = "skip"    // archived rows are left out
	ArchivedRestore = "restore" // archived rows are restored first, for a week
)

// UserHeader names the user on whose behalf one node asks another to scan.
const UserHeader = "tarn-user-bin"

// ForHeader names the access token on whose behalf a gateway reads. The node then applies the role of that token.
const ForHeader = "tarn-for"

// Anonymous is the ForHeader and the user name of a request without credentials, which may only read public objects.
// No token has this id or name.
const Anonymous = "(anonymous)"

// DelegateHeader names the client call on whose behalf tarn-sqld reads. The node then applies the rights of that
// client.
const DelegateHeader = "tarn-delegate"

// ProgressHeader has an id that a client assigns to a DoGet, so that ActionProgress can find it. tarn-sqld passes the
// header on with the scans of a statement.
const ProgressHeader = "tarn-progress"

// Write modes, which set how a DoPut stream is committed.
const (
	// ModeAppend is the mode of Client.Append. Each record batch has a BatchID as its
	// application metadata. It takes part in a group commit, and gets its own Receipt when it
	// is durable.
	ModeAppend = "append"

	// ModeLoad is the default. All batches become one commit when the client closes the
	// stream for sending, and the node sends one Receipt. A stream that breaks commits
	// nothing.
	ModeLoad = "load"

	// ModeUpsert is ModeLoad for a table with a primary key: new rows replace existing rows with the same key. If a key
	// occurs several times, the last row wins.
	ModeUpsert = "upsert"

	// ModeDelete deletes the rows of a table that have the primary keys in the batches. Other columns do not matter.
	ModeDelete = "delete"

	// ModeDeleteRows deletes the rows whose ids are in the only column, RowID. Unlike a condition, it can delete one of
	// several equal rows. It needs a transaction, in which a query has read the ids since the last change of the table.
	ModeDeleteRows = "delete-rows"

	// ModeReplace is ModeLoad that also deletes all existing rows in the partitions that the new rows belong to.
	ModeReplace = "replace"
)

// Put opens a DoPut stream into a table.
type Put struct {
	Table string `json:"table"`
	Mode  string `json:"mode,omitempty"`
	Key   string `json:"key,omitempty"` // idempotency key of a load: a second load with it adds nothing

	// ID identifies a load for ActionResolve; see NewID. It is optional.
	ID string `json:"id,omitempty"`

	// Each commits each batch separately, as in ModeAppend. It is for ModeUpsert and ModeDelete.
	Each bool `json:"each,omitempty"`

	// SequenceBy is TableOptions.SequenceBy for this stream alone.
	SequenceBy string `json:"sequence_by,omitempty"`

	// Where is a SQL condition for ModeReplace: it deletes the existing rows that match, instead of whole partitions.
	// All new rows must match.
	Where string `json:"where,omitempty"`
}

// BatchID identifies a batch, so that it is added only once if a client sends it again.
type BatchID struct {
	Producer string `json:"producer"`
	Seq      int64  `json:"seq"` // rises by one for each batch of a producer
}

// Sent is the Flight metadata of an appended batch: its id for deduplication, and how long the client has been retrying
// it.
type Sent struct {
	BatchID
	Waited time.Duration `json:"waited_ns,omitempty"` // since the first attempt; 0: this is the first one
}

// LoadEnd is the application metadata of the last message of a load, which has no rows. The
// Go client always sends it.
type LoadEnd struct {
	Rows    int64  `json:"rows"`              // number that the client has sent
	Content string `json:"content,omitempty"` // hash of the source of the rows, which is stored with Put.Key

	// Noncanonical is added to TableOptions.Noncanonical.
	Noncanonical []string `json:"noncanonical,omitempty"`

	// Restarts is set if the client has filled columns from sequences.
	Restarts Restarts `json:"restarts,omitempty"`
}

// Receipt is the node's acknowledgement of a write: the rows are durable, and visible from this table version on.
type Receipt struct {
	Version   int64 `json:"version"`
	Rows      int64 `json:"rows"`
	Replaced  int64 `json:"replaced,omitempty"` // how many of Rows replaced a row with the same primary key
	Deleted   int64 `json:"deleted,omitempty"`  // rows that were deleted and not replaced
	Segments  int   `json:"segments"`
	Bytes     int64 `json:"bytes"`
	Duplicate bool  `json:"duplicate,omitempty"` // the key or the batch was committed before, so nothing was added
	Seq       int64 `json:"seq,omitempty"`

	// Content is LoadEnd.Content of the earlier load, if the key is a duplicate.
	Content string `json:"content,omitempty"`

	// Undone is set if the key is a duplicate, and the table lacks the rows because of a rollback.
	Undone bool `json:"undone,omitempty"`
}
