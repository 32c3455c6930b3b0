package expr

import "time"

// Query is a query over one table. `tarn query` parses it, a Flight ticket contains it, and the scan executes
// it.
type Query struct {
	Table   string  `json:"table"`
	At      At      `json:"at,omitzero"`
	Select  []Item  `json:"select,omitempty"` // empty: every column
	Where   *Expr   `json:"where,omitempty"`
	GroupBy []*Expr `json:"group_by,omitempty"`
	Having  *Expr   `json:"having,omitempty"`
	OrderBy []Order `json:"order_by,omitempty"`
	Limit   *int64  `json:"limit,omitempty"`
	Offset  int64   `json:"offset,omitempty"`

	// Except, where set, is a version of the same table. Its rows are left out where they are in the same place as in
	// At: in the same row of the same segment. What is left was added or deleted between the two, or a merge has moved it.
	Except At `json:"except,omitzero"`

	// Segments, where set, narrows the scan to these segments. The mount uses
	// it to show one segment as one file. A segment that is not part of the
	// snapshot is an error.
	Segments []string `json:"segments,omitempty"`

	// Blocks, where set, narrows the scan to some blocks of the only segment in Segments. Such a query has no aggregates.
	Blocks *Blocks `json:"blocks,omitempty"`

	// Stored, where set, is the id of a schema. The query reads all rows of the only segment in Segments, also deleted ones, with these
	// columns. Any kept version may have the segment. Iceberg's data files are read so, because they never change.
	Stored int `json:"stored,omitempty"`
}

// Blocks are the blocks First ≤ n < End of a segment, each with 65,536 rows.
type Blocks struct {
	First int `json:"first"`
	End   int `json:"end"`
}

// Item is one output column. If As is empty, its name is that of the column, or the text of the expression.
type Item struct {
	Expr *Expr  `json:"expr"`
	As   string `json:"as,omitempty"`
}

// Order is one ORDER BY key. It may name an output column, give its 1-based
// position as a number literal, or be any expression over the input. Nulls
// come last unless NullsFirst.
type Order struct {
	Expr       *Expr `json:"expr"`
	Desc       bool  `json:"desc,omitempty"`
	NullsFirst bool  `json:"nulls_first,omitempty"`
	Input      bool  `json:"input,omitempty"` // Expr is a column of the table, also where an output column has its name
}

// At selects the snapshot: a version, the newest version at a time, or for the zero value the newest version.
type At struct {
	Version int64     `json:"version,omitempty"`
	Time    time.Time `json:"time,omitzero"`

	// Table is the id of the table that has the version, in case another one gets its name meanwhile. "": the
	// table with the name.
	Table string `json:"table,omitempty"`
}
