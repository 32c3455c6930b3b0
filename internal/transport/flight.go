package transport

import (
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// Descriptor is the command of a FlightDescriptor. Exactly one of Query, SQL, Put, Write and Upload is set.
// Other Flight clients may also send plain SQL as the command, or the name of a table as the
// path, to read the whole table or to load rows.
type Descriptor struct {
	wire.Statement // GetFlightInfo, GetSchema; also a DoGet ticket

	Query *expr.Query `json:"query,omitempty"` // GetFlightInfo, GetSchema
	At    expr.At     `json:"at,omitzero"`     // with SQL: the version to read; it overrides AS OF in the text
	Put   *Put        `json:"put,omitempty"`   // DoPut
	Write *Write      `json:"write,omitempty"` // DoPut

	Upload *Upload `json:"upload,omitempty"` // DoPut
}

// Ticket is a DoGet ticket, which holds a query. Without a fixed version, DoGet reads the newest version, or the
// version at the query's AS OF time.
type Ticket struct {
	Query expr.Query `json:"query"`

	// Source is the SQL of Query, if known. tarn-sqld runs it, at the newest version, if Query exceeds the memory
	// limit.
	Source wire.Statement `json:"source,omitzero"`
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

// RefreshHeader numbers the statements of a transaction at READ COMMITTED, from 1. The first call with a higher number
// moves the transaction to the cluster's newest state.
const RefreshHeader = "tarn-refresh"

// ArchivedHeader sets how a query treats archived rows: ArchivedFail, ArchivedSkip or ArchivedRestore.
const ArchivedHeader = "tarn-archived"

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

	// Files is set if the rows of a load come from files, which the table's load history records.
	Files *PutFiles `json:"files,omitempty"`
}

// PutFiles announces the files of a load. A message with LoadEnd.File follows the rows of each.
type PutFiles struct {
	Count    int     `json:"count"` // at most
	Key      string  `json:"key,omitempty"`
	Replaces []int64 `json:"replaces,omitempty"` // the commit deletes the rows of these loads
}

// LoadedFile describes the file whose rows a client has just sent.
type LoadedFile struct {
	URL     string `json:"url"`
	ETag    string `json:"etag,omitempty"`
	Size    int64  `json:"size"`
	Rows    int64  `json:"rows"`
	Rejects int64  `json:"rejects,omitempty"`
	Seen    int64  `json:"seen,omitempty"` // wire.FileState.Number; with a key, any other is a conflict
}

// LoadEnd is the application metadata of the last message of a load, which has no rows. The
// Go client always sends it.
type LoadEnd struct {
	Rows    int64  `json:"rows"`              // number that the client has sent
	Content string `json:"content,omitempty"` // hash of the source of the rows, which is stored with Put.Key

	// File is set if the message ends only a file of the load. It then has no other member.
	File *LoadedFile `json:"file,omitempty"`

	// Noncanonical is added to TableOptions.Noncanonical.
	Noncanonical []string `json:"noncanonical,omitempty"`

	// Restarts is set if the client has filled columns from sequences.
	Restarts wire.Restarts `json:"restarts,omitempty"`
}
