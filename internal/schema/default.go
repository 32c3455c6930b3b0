package schema

import (
	"encoding/base64"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
)

// Default is a column's value in rows that omit the column. The zero value means null.
type Default struct {
	// SQL is a constant, such as 'new' or -1.5, one of the functions below, or a call such as nextval('ids').
	SQL string `json:"sql"`

	// Value is the evaluated constant: an Arrow stream with one value, in base64. The node computes it from SQL.
	Value string `json:"value,omitempty"`

	// Sequence is the id of the sequence that supplies the values. The node sets it.
	Sequence string    `json:"sequence,omitempty"`
	Identity Generated `json:"identity,omitempty"` // "": not an identity column

	// Options requests a new sequence for a serial or identity column. The catalog does not store it.
	Options *SequenceOptions `json:"options,omitempty"`
}

// The defaults that are not constants.
const (
	DefaultNow   = "now()"
	DefaultToday = "current_date"
	DefaultUUID  = "uuid()"
	DefaultUTC   = "timezone('UTC', now())"

	// DefaultNextval is stored with Default.Sequence. The description of a table has the sequence's name instead.
	DefaultNextval = "nextval()"
)

// ConstantDefault returns the default for a constant. value has one element.
func ConstantDefault(sql string, value arrow.Array) (Default, error) {
	var text strings.Builder
	encoder := base64.NewEncoder(base64.StdEncoding, &text)
	s := arrow.NewSchema([]arrow.Field{{Type: value.DataType(), Nullable: true}}, nil)
	w := ipc.NewWriter(encoder, ipc.WithSchema(s))
	if err := w.Write(array.NewRecordBatch(s, []arrow.Array{value}, 1)); err != nil {
		return Default{}, err
	}
	_ = w.Close() // a strings.Builder never fails
	_ = encoder.Close()
	return Default{SQL: sql, Value: text.String()}, nil
}

// HasDefault reports whether the column has a default other than null.
func (f Field) HasDefault() bool { return f.Default.SQL != "" }
