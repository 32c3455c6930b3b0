package wire

import (
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/schema"
)

// Actions on sequences. Neither is undone by a rollback.
var (
	ActionNextValues = declareByGrants[NextValues, SequenceValues]("tarn.sequence.next", credential.Writer, retry,
		"take the next values of a sequence")
	ActionSetValue = declareByGrants[SetValue, None]("tarn.sequence.set", credential.Writer, once,
		"set the value of a sequence")
)

// SequencePrivileges are the privileges on a sequence.
const SequencePrivileges = Select | Update | Usage

// SequenceDefinition has the parameters of a sequence, as in PostgreSQL. Its JSON is part of the disk format.
type SequenceDefinition struct {
	ID        string `json:"id"` // random, so that it stays unique in another cluster
	Name      string `json:"name"`
	Bits      int    `json:"bits"`
	Increment int64  `json:"increment"`
	Start     int64  `json:"start"`
	Min       int64  `json:"min"`
	Max       int64  `json:"max"`
	Cache     int64  `json:"cache"` // only recorded
	Cycle     bool   `json:"cycle,omitempty"`

	IsIdentity bool `json:"is_identity,omitempty"` // it is a part of an identity column
}

// SequenceCounter is the state of a sequence.
type SequenceCounter struct {
	Last     int64 `json:"last"`
	IsCalled bool  `json:"is_called,omitempty"` // otherwise Last is the next value
}

// SequenceInfo describes a sequence.
type SequenceInfo struct {
	SequenceDefinition
	Counter *SequenceCounter `json:"counter,omitempty"` // nil: the caller may not read it

	// The column that owns the sequence, if the caller sees one.
	Table  string `json:"table,omitempty"`
	Column string `json:"column,omitempty"`
}

// MaxNextValues limits NextValues.Count.
const MaxNextValues = 1 << 16

// NextValues takes values from a sequence, like nextval.
type NextValues struct {
	Sequence string `json:"sequence"` // its id
	Count    int    `json:"count"`

	// Table has a column whose default is the sequence. If it is set, INSERT on the table is the only privilege needed.
	Table string `json:"table,omitempty"`
}

// SequenceValues is the result of NextValues.
type SequenceValues struct {
	Values   []int64  `json:"values"`
	Restarts Restarts `json:"restarts,omitempty"` // for LoadEnd; a transaction has its own
}

// SetValue sets the state of a sequence, like setval.
type SetValue struct {
	Sequence string `json:"sequence"` // its id
	SequenceCounter
}

// AlterIdentity changes an identity column.
type AlterIdentity struct {
	Generated schema.Generated `json:"generated,omitempty"` // "": DROP IDENTITY
	IfExists  bool             `json:"if_exists,omitempty"`
}
