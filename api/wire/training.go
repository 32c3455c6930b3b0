package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
)

// Actions for reproducible training.
var (
	ActionNameVersion = declareByGrants[NameVersion, NamedVersion]("tarn.table.version.name", credential.Writer, once,
		"name a table version and keep it, or drop the name")
	ActionNamedVersions = declareByGrants[GetTable, NamedVersions]("tarn.table.version.list", credential.Reader, retry,
		"list the named versions of a table")
	ActionCountBlocks = declareByGrants[Statement, BlockCounts]("tarn.query.blocks", credential.Reader, retry,
		"count the rows of a query in each block, to read them by number")
)

// NameVersion gives a table version a name for expr.At. The version is kept until the name expires or is dropped. It
// fails with fault.Conflict if another version has the name.
type NameVersion struct {
	Table string        `json:"table"`
	Name  string        `json:"name"`
	At    expr.At       `json:"at,omitzero"`
	For   time.Duration `json:"for,omitempty"`  // 0: the name does not expire
	Until time.Time     `json:"until,omitzero"` // instead of For
	Drop  bool          `json:"drop,omitempty"`
}

// NamedVersion is a table version that retention keeps. Its JSON is part of the disk format.
type NamedVersion struct {
	Name    string    `json:"name"`
	Version int64     `json:"version"`
	Until   time.Time `json:"until,omitzero"` // zero: until the name is dropped
}

// NamedVersions lists the named versions of a table, in the order of naming.
type NamedVersions struct {
	Versions []NamedVersion `json:"versions"`
}

// BlockCounts numbers the result rows of a query, which only selects and filters. With Segments and Take, Query returns
// any subset of these rows.
type BlockCounts struct {
	Query  expr.Query   `json:"query"`  // pinned to a table version, the caller's rights and the value of now()
	Blocks []BlockCount `json:"blocks"` // in table order, without empty blocks

	IsVolatile bool `json:"is_volatile,omitempty"` // the filter reads the clock, so another call may count other rows
}

// BlockCount is the number of result rows in a block of a segment.
type BlockCount struct {
	Segment string `json:"segment"`
	Block   int    `json:"block"`
	Rows    int64  `json:"rows"`
}
