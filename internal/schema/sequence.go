package schema

import "github.com/apache/arrow-go/v18/arrow"

// Generated says whether a statement may give an identity column a value of its own.
type Generated string

// The kinds of identity columns, as they follow GENERATED in SQL.
const (
	GeneratedAlways    Generated = "ALWAYS"
	GeneratedByDefault Generated = "BY DEFAULT"
)

// SequenceOptions are the options of CREATE SEQUENCE, ALTER SEQUENCE and identity columns. A zero field was not given.
type SequenceOptions struct {
	Name      string `json:"name,omitempty"` // SEQUENCE NAME of an identity column, without its schema
	Bits      int    `json:"bits,omitempty"` // of the type after AS
	Increment *int64 `json:"increment,omitempty"`
	Start     *int64 `json:"start,omitempty"`
	Min       *int64 `json:"min,omitempty"`
	Max       *int64 `json:"max,omitempty"`
	NoMin     bool   `json:"no_min,omitempty"`
	NoMax     bool   `json:"no_max,omitempty"`
	Cache     *int64 `json:"cache,omitempty"`
	Cycle     *bool  `json:"cycle,omitempty"`

	Restart     bool   `json:"restart,omitempty"`
	RestartWith *int64 `json:"restart_with,omitempty"`
}

// SequenceBits returns the width of SMALLINT, INTEGER or BIGINT, and 0 for the types that no sequence can have.
func SequenceBits(t arrow.DataType) int {
	if !arrow.IsSignedInteger(t.ID()) || t.ID() == arrow.INT8 {
		return 0
	}
	return t.(arrow.FixedWidthDataType).BitWidth()
}

// HasSequence reports whether the column's default is the next value of a sequence.
func (f Field) HasSequence() bool { return f.Default.Sequence != "" }
