package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/schema"
)

// Actions on segments.
var (
	ActionSegments = declareByGrants[GetTable, SegmentList]("tarn.segment.list", credential.Reader, retry,
		"list the segments of a table")
	ActionSegment = declare[VerifySegments, SegmentReport]("tarn.segment.verify", credential.Reader, retry,
		"verify the checksums of segments on disk")
)

// Segment describes one segment of a table.
type Segment struct {
	ID        string                  `json:"id"`
	Partition []schema.PartitionValue `json:"partition,omitempty"`
	Rows      int64                   `json:"rows"`
	Bytes     int64                   `json:"bytes"`
	Level     int                     `json:"level"`
	SchemaID  int                     `json:"schema_id"`
	Added     int64                   `json:"added"` // table version that added the segment
	Committed time.Time               `json:"committed"`
	Hash      string                  `json:"hash"`
	// id of the file with its deleted rows; "": none. Rows does not count them.
	Deleted  string   `json:"deleted,omitempty"`
	Path     string   `json:"path"`               // on the node that has it
	Archived []string `json:"archived,omitempty"` // the vaults that have its rows, which are on no disk

	DeletionBytes int64 `json:"deletion_bytes,omitempty"` // its share of the deletion files, which Bytes does not count

	// These fields and the table's columns determine the segment's size in other file formats. nil: request its Layout
	// instead.
	Blocks int                `json:"blocks,omitempty"`
	Bounds *schema.FileBounds `json:"bounds,omitempty"` // of text columns and nested columns
	Text   *schema.TextSize   `json:"text,omitempty"`   // of all values

	// DeltaBits has, for each column, the bits of the signed difference of any two of its values. 0, or nil: unknown.
	DeltaBits []uint8 `json:"delta_bits,omitempty"`
}

// SegmentList lists the segments of one version of a table, in commit order.
type SegmentList struct {
	Version  int64     `json:"version"`
	Segments []Segment `json:"segments"`
}

// VerifySegments requests that a node reads segments and verifies all checksums.
type VerifySegments struct {
	Table string   `json:"table"`
	IDs   []string `json:"ids,omitempty"` // empty: all segments of the table
}

// SegmentReport is the result of verifying segment checksums.
type SegmentReport struct {
	Checked  int              `json:"checked"`
	Bytes    int64            `json:"bytes"`
	Problems []SegmentProblem `json:"problems,omitempty"`
}

// SegmentProblem is one damaged or missing segment.
type SegmentProblem struct {
	ID      string `json:"id"`
	Problem string `json:"problem"`
}
