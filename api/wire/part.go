package wire

import (
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// ActionLayout returns a segment's block sizes, for clients that present the segment as a file.
var ActionLayout = declareByGrants[GetLayout, Layout]("tarn.segment.layout", credential.Reader, retry,
	"describe the blocks of a segment")

// MaxLayoutBatch limits GetLayout.Batch.
const MaxLayoutBatch = 512

// GetLayout requests a segment's per-block row counts and sizes in a table version, to present the segment as a file.
type GetLayout struct {
	Table   string  `json:"table"`
	At      expr.At `json:"at,omitzero"`
	Segment string  `json:"segment"`
	Text    bool    `json:"text,omitempty"`   // the answer has Text instead of Columns
	Stored  int     `json:"stored,omitempty"` // see expr.Query.Stored

	Restriction string `json:"restriction,omitempty"` // see expr.Query.RestrictionID

	// Batch lists segments whose layouts are wanted too, with spaces between their ids, so that the type stays
	// comparable. A node may ignore it, and does so for a restricted caller.
	Batch string `json:"batch,omitempty"`
}

// Layout describes the live rows of a segment in a table version, block by block. It determines the size of an
// uncompressed file with these rows. It depends only on the segment, its deleted rows and the table's columns.
type Layout struct {
	Rows    []int             `json:"rows"`              // in each block
	Columns []ColumnLayout    `json:"columns,omitempty"` // in the order of the schema
	Text    []schema.TextSize `json:"text,omitempty"`    // of all values of each block

	// Measured is set if the node had to read rows, so the response is worth caching in a file. It is never set in an
	// encrypted lake.
	Measured bool `json:"measured,omitempty"`

	// Batch has the segments of GetLayout.Batch in table order, in which a scan returns their rows.
	Batch []SegmentLayout `json:"batch,omitempty"`
}

// SegmentLayout is the layout of one of several segments.
type SegmentLayout struct {
	Segment string `json:"segment"`
	Layout  Layout `json:"layout"`
}

// ColumnLayout has a column's sizes and statistics for each block.
type ColumnLayout struct {
	Nulls []int `json:"nulls,omitempty"` // nil: there are none

	// Leaves has the sizes of all leaf columns (see schema.Leaves) for text and nested types, in order.
	Leaves [][]LeafSize `json:"leaves,omitempty"`

	// Min and Max are the smallest and the largest value as keys (see index.AppendKey); empty where they are unknown.
	Min [][]byte `json:"min,omitempty"`
	Max [][]byte `json:"max,omitempty"`
}

// LeafSize is the size of one primitive column within a possibly nested column (as in Parquet; see schema.Leaves) in a
// block.
type LeafSize struct {
	Entries int `json:"n"`
	Values  int `json:"v,omitempty"` // entries that are not null
	Bytes   int `json:"b,omitempty"` // of all values, if they are text

	// The number of dictionary values, and their bytes; 0: the file has no dictionary.
	Distinct      int `json:"d,omitempty"`
	DistinctBytes int `json:"db,omitempty"`
}
