package sequences

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// Sequence is a generator of integers; see docs/internals/catalog.md#sequences. It is immutable once it is in a State.
// Its JSON is part of the disk and vault formats.
type Sequence struct {
	wire.SequenceDefinition
	wire.SequenceCounter

	// Peak is the furthest value that the sequence had returned when its counter was last set. Old versions of a table
	// may have all values up to it.
	Peak *int64 `json:"peak,omitempty"`

	Restarts int `json:"restarts,omitempty"` // see wire.Restarts

	// Original is the id of the first sequence in a series of copies that restores have made.
	Original string `json:"original,omitempty"`

	// The column that owns the sequence, if any. While its table is dropped, the sequence's name is free.
	Table  base.TableID `json:"table,omitempty"`
	Column int32        `json:"column,omitempty"` // a schema.Field.Identity

	Rules *wire.Rules `json:"rules,omitempty"` // see catalog.State.SequenceRules

	// IsUncommitted is set in the state of a transaction that has created the sequence or changed its options. Only
	// then does the transaction have a counter of its own.
	IsUncommitted bool `json:"-"`
}

// Store has all sequences by id, including those of dropped tables.
type Store struct {
	byID collections.Map[string, *Sequence]
}

// NewStore returns a store without sequences.
func NewStore() Store { return Store{collections.NewMap[string, *Sequence]()} }

// StateHash implements statehash.Hasher. The store counts as its map.
func (st *Store) StateHash() statehash.Hash { return st.byID.StateHash() }

// Len returns the number of sequences.
func (st *Store) Len() int { return st.byID.Len() }

// All returns the sequences, ordered by id. Do not change them, because they are shared.
func (st *Store) All() []*Sequence { return st.byID.Values() }

// ByID returns a sequence, or nil.
func (st *Store) ByID(id string) *Sequence {
	q, _ := st.byID.Get(id)
	return q
}

// Map returns the sequences by id. Do not change it.
func (st *Store) Map() collections.Map[string, *Sequence] { return st.byID }

// DescribeDefaults returns columns whose defaults have the current names and options of their sequences. A schema has
// only the ids, so that it need not change with a sequence.
func (st *Store) DescribeDefaults(fields []schema.Field) []schema.Field {
	if !slices.ContainsFunc(fields, schema.Field.HasSequence) {
		return fields
	}
	fields = slices.Clone(fields)
	for i, f := range fields {
		switch q := st.ByID(f.Default.Sequence); {
		case q == nil:
		case f.Default.Identity != "":
			fields[i].Default.Options = q.options()
			fallthrough
		default:
			fields[i].Default.SQL = fmt.Sprintf("nextval(%s)", expr.Str(naming.SQLName(q.Name)))
		}
	}
	return fields
}

// CheckRestarts rejects a write if a sequence was restarted after the write took values from it. PostgreSQL would make
// the restart wait.
func (st *Store) CheckRestarts(seen wire.Restarts) error {
	for _, id := range slices.Sorted(maps.Keys(seen)) {
		if q := st.ByID(id); q != nil && q.Restarts != seen[id] {
			return fault.Errorf(fault.Conflict, "another session has restarted sequence %q; nothing was committed",
				q.Name).
				WithHint("run the write or its transaction again")
		}
	}
	return nil
}

// HasRestartedSince reports whether a sequence that fills one of the columns was restarted after an earlier state.
func (st *Store) HasRestartedSince(earlier *Store, columns *schema.Schema) bool {
	return slices.ContainsFunc(columns.Fields, func(f schema.Field) bool {
		before := earlier.ByID(f.Default.Sequence)
		now := st.ByID(f.Default.Sequence)
		return before != nil && now != nil && now.Restarts != before.Restarts
	})
}

// With stores a copy of q, and returns that too. The copy may be changed until readers can see the new store.
func (st Store) With(q Sequence) (Store, *Sequence) {
	collections.Edit(&st.byID).Set(q.ID, &q)
	return st, &q
}

// Without removes a sequence.
func (st Store) Without(id string) Store {
	collections.Edit(&st.byID).Delete(id)
	return st
}

// PassPeaks advances the sequences of columns whose earlier rows have come back, in case they were restarted since.
func (st Store) PassPeaks(columns *schema.Schema) Store {
	for _, f := range columns.Fields {
		if q := st.ByID(f.Default.Sequence); q != nil && q.Peak != nil {
			next := *q
			next.PassValuesOf(q)
			st, _ = st.With(next)
		}
	}
	return st
}
