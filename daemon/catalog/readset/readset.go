// Package readset records which rows a write has read, so that its commit can be checked against concurrent commits.
// The planner adds a [Read] for each scan, and package commit validates them:
//
//	A: DELETE FROM t WHERE day = 2               reads day = 2 in version 7, and finds no row
//	B: reloads day 2                             version 8
//	A: INSERT INTO t SELECT …; COMMIT            version 8 has added rows with day = 2: a conflict
//
// A Read may describe more rows than were read, but never fewer. See docs/internals/writes.md#read-sets.
package readset

import (
	"context"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// WriteConflicts are the concurrent changes that invalidate what a write has read from a table that it changes. A blind
// append counts as later than the write.
const WriteConflicts = mvcc.Deletions | mvcc.DerivedRows

// Read describes the rows that were read from one version of a table. Without a Filter and Partitions, these are all.
type Read struct {
	Table   base.TableID    `json:"table"`
	Version base.Version    `json:"version"`
	Against mvcc.RowChanges `json:"against"` // the later changes that conflict, if they concern these rows

	// Filter has the condition, with all that its meaning depends on. It names the columns of the schema SchemaID.
	Filter   *expr.Query `json:"filter,omitempty"`
	SchemaID int         `json:"schema,omitempty"`

	Partitions map[string]bool `json:"-"` // by schema.PartitionKey
	Until      base.Version    `json:"-"` // the last version that can conflict; 0: none is exempt

	IsKeyLookup bool `json:"-"` // Filter compares the whole primary key with constants
	IsHidden    bool `json:"-"` // it belongs to a view's owner, so an error must not name the table
	Removes     bool `json:"-"` // the write deletes these rows, and writes no new version of them
	Replaces    bool `json:"-"` // the write puts other rows, or another table, in the place of these
}

// Whole returns the Read of all rows of a table version.
func Whole(t *mvcc.Snapshot, against mvcc.RowChanges) Read {
	return Read{Table: t.ID, Version: t.Version, Against: against, SchemaID: t.Schema.ID}
}

// Of returns the Read of a query of a table version.
func Of(t *mvcc.Snapshot, q *expr.Query, against mvcc.RowChanges) Read {
	r := Whole(t, against)
	if q.Where == nil && q.Restriction == nil {
		return r
	}
	r.Filter = &expr.Query{
		Where:         q.Where,
		Joins:         q.Joins,
		TimeZone:      q.TimeZone,
		ExactDecimals: q.ExactDecimals,
		Now:           q.Now,
		Restriction:   q.Restriction,
	}
	return r
}

// IsWhole reports whether the read has all rows of its table.
func (r Read) IsWhole() bool { return r.Filter == nil && r.Partitions == nil }

// Within returns a Read that has at least the rows that are both in r and in other.
func (r Read) Within(other Read) Read {
	switch {
	case r.IsWhole():
		r.Filter = other.Filter
		r.SchemaID = other.SchemaID
	case r.hasPlainFilter() && other.hasPlainFilter() && r.SchemaID == other.SchemaID &&
		r.Filter.TimeZone == other.Filter.TimeZone:
		both := *r.Filter
		both.Where = expr.AllOf([]*expr.Expr{r.Filter.Where, other.Filter.Where})
		r.Filter = &both
	}
	if r.Partitions == nil {
		r.Partitions = other.Partitions
	}
	return r
}

func (r Read) hasPlainFilter() bool {
	return r.Filter != nil && r.Filter.Joins == nil && r.Filter.Restriction == nil
}

// bytes estimates the memory of a read.
func (r Read) bytes() int {
	const readBytes, nodeBytes = 256, 128
	size := readBytes + nodeBytes*len(r.Partitions)
	if r.Filter == nil {
		return size
	}
	for _, side := range r.Filter.Joins {
		size += len(side.Rows)
	}
	if r.Filter.Where != nil {
		expr.Walk(r.Filter.Where, func(e *expr.Expr) bool {
			size += nodeBytes
			if e.Lit != nil {
				size += len(e.Lit.Text)
			}
			if e.Keys != nil {
				size += len(e.Keys.Bits)
			}
			return true
		})
	}
	return size
}

// maxBytes limits the conditions of a Set. Each further read stands for its whole table.
const maxBytes = 2 << 20

// Set has the reads of a statement or a transaction. It is safe for concurrent use. The zero value is empty.
type Set struct {
	mu    sync.Mutex
	reads []Read
	bytes int
}

// Add records reads.
func (s *Set) Add(reads ...Read) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range reads {
		if size := r.bytes(); !r.IsWhole() && s.bytes+size <= maxBytes {
			s.bytes += size
			s.reads = append(s.reads, r)
		} else {
			s.addWhole(r)
		}
	}
}

// addWhole widens a read to its table, and records it unless an earlier read implies it.
func (s *Set) addWhole(r Read) {
	r.Filter = nil
	r.Partitions = nil
	r.IsKeyLookup = false
	for _, earlier := range slices.Backward(s.reads) {
		isSameUse := earlier.Against == r.Against && earlier.Replaces == r.Replaces && earlier.Removes == r.Removes
		isImplied := earlier.Version == r.Version || (earlier.Version < r.Version && !r.Removes)
		if earlier.Table == r.Table && earlier.IsWhole() && isSameUse && isImplied {
			return
		}
	}
	s.reads = append(s.reads, r)
}

// All returns the reads in the order in which they were added. Do not modify them.
func (s *Set) All() []Read {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clip(s.reads)
}

// Truncate keeps only the first n reads, and returns the others.
func (s *Set) Truncate(n int) (removed []Read) {
	s.mu.Lock()
	defer s.mu.Unlock()
	removed = s.reads[n:]
	s.reads = slices.Clip(s.reads[:n])
	for _, r := range removed {
		if !r.IsWhole() {
			s.bytes -= r.bytes()
		}
	}
	return removed
}

type statementKey struct{}

// In returns the context of a writing statement, whose scans are recorded in s.
func (s *Set) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, statementKey{}, s)
}

// OfStatement returns the Set of the writing statement to which a call belongs, or nil.
func OfStatement(ctx context.Context) *Set {
	s, _ := ctx.Value(statementKey{}).(*Set)
	return s
}
