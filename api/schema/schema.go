// Package schema has the types in which the messages of package wire describe columns and partitions. They are aliases,
// because they are defined beside the code that converts and divides rows, which is not public.
package schema

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/internal/schema"
)

type (
	// Schema is an ordered list of fields, with a number.
	Schema = schema.Schema

	// Field is one column of a table. Its id never changes; its name and position may.
	Field = schema.Field

	// DeclaredType is the PostgreSQL type of a column, if that says more than the stored type.
	DeclaredType = schema.DeclaredType

	// Default is a column's value in rows that omit the column. The zero value means null.
	Default = schema.Default

	// Generated says whether a statement may give an identity column a value of its own.
	Generated = schema.Generated

	// SequenceOptions are the options of a sequence or an identity column.
	SequenceOptions = schema.SequenceOptions

	// SortKey is one column of a table's sort order.
	SortKey = schema.SortKey

	// Transform is one partition expression, such as day(ts).
	Transform = schema.Transform

	// TransformKind is the function of a partition expression.
	TransformKind = schema.TransformKind

	// Path leads from a column to a field of nested structs.
	Path = schema.Path

	// PartitionValue is the value of one partition expression: a text, or null.
	PartitionValue = schema.PartitionValue

	// PartitionHistory has the former partition keys of a table, oldest first.
	PartitionHistory = schema.PartitionHistory

	// FormerPartitioning is a partition key that a table has replaced.
	FormerPartitioning = schema.FormerPartitioning

	// FileBounds has upper bounds on the size of columns in exported files, in bytes.
	FileBounds = schema.FileBounds

	// TextSize is the length in bytes of values in CSV and in JSON.
	TextSize = schema.TextSize
)

// The kinds of identity columns.
const (
	GeneratedAlways    = schema.GeneratedAlways
	GeneratedByDefault = schema.GeneratedByDefault
)

// The functions of partition expressions.
const (
	Identity = schema.Identity
	Year     = schema.Year
	Month    = schema.Month
	Day      = schema.Day
	Hour     = schema.Hour
	Bucket   = schema.Bucket
	Truncate = schema.Truncate
)

// Canonical returns the type in which Tarn stores the values of an Arrow type, or an error if it cannot store them.
func Canonical(t arrow.DataType) (arrow.DataType, error) { return schema.Canonical(t) }

// DecimalText formats the unscaled value v with all digits of its scale: 250 with scale 2 is 2.50.
func DecimalText(v decimal128.Num, scale int32) string { return schema.DecimalText(v, scale) }

// LoadZone returns the time zone with a name, ignoring case; "" is UTC. It has the rules that Tarn's SQL applies.
func LoadZone(name string) (*time.Location, error) { return schema.LoadZone(name) }
