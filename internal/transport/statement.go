package transport

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// TimeZoneHeader has the session's time zone, for clients that send plain SQL.
const TimeZoneHeader = "tarn-time-zone"

// Keys in the schema metadata of a statement's result.
const (
	NoticeKey      = "tarn.notice"       // a message for the user, such as the mode of a new materialized view
	CommandKey     = "tarn.command"      // a write's verb, such as DELETE
	RowCountKey    = "tarn.row_count"    // present if the result is the affected row count, not the rows of RETURNING
	CountsKey      = "tarn.counts"       // a JSON array with the row count of each execution; absent if all are 1
	TimeZoneKey    = "tarn.time_zone"    // the session's new zone, after SET or RESET
	ResultCacheKey = "tarn.result_cache" // on or off, after SET or RESET
)

// WarningPrefix starts a message under NoticeKey that is a warning.
const WarningPrefix = "warning: "

// Forwarded is a node's request to tarn-sqld, sent as a Flight ticket or command. Clients cannot send it.
type Forwarded struct {
	wire.Statement
	// error of the node's engine; it is reported if DuckDB rejects the statement too
	Refusal *fault.Error `json:"refusal"`
	// a view that is being created, and that the statement can already read
	View   *wire.View `json:"view,omitempty"`
	Target *Target    `json:"target,omitempty"` // the table that the statement can read as TargetTable
	// an Arrow stream with the rows of the table sql.ReturnedRows; nil: none
	Rows []byte `json:"rows,omitempty"`

	// Tables is the result of ActionFindTables for the statement's tables, which saves that call. It may be nil.
	Tables *wire.TableList `json:"tables,omitempty"`

	// Now is the value of now() in views, with the session's offset, so that all queries of a write see the same time.
	// Zero: DuckDB's clock.
	Now time.Time `json:"now,omitzero"`

	// the node has derived the text from a client's statement, so errors must not quote it
	Generated bool `json:"generated,omitempty"`

	// The limits of the process from this statement on, for all its statements together.
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	SpillBytes  int64 `json:"spill_bytes,omitempty"`

	// OverdraftBytes is memory that DuckDB may use beyond MemoryBytes, without planning for it. It is set for a
	// statement's last attempt.
	OverdraftBytes int64 `json:"overdraft_bytes,omitempty"`
}

// Forward returns the request to tarn-sqld for a statement without parameters, in UTC.
func Forward(text string) Forwarded { return Forwarded{Statement: wire.Statement{SQL: text}} }
