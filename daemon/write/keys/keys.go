// Package keys enforces primary keys, unique keys and sequence columns. Group commits, loads and transactions all take
// the same steps for each key:
//
//	lookup, numbers := keys.Of(table).InBatches(open, batch)   // or InSegments, for rows that are written already
//	err := lookup.Resolve(ctx, keys.Target{Table: table}, func(res *keys.Resolution) error {
//		res.Upsert(numbers[0], nil, 0)                         // or Insert, Delete, UpsertNewest, CheckAbsent
//		for segment, rows := range res.Displaced { … }         // the commit deletes them
//	})
//
// After a write conflict, the same [Lookup] resolves its keys in the newer version. Zone maps and indexes rule out
// segments and blocks; see [Search]. Only the key columns of the remaining blocks are read.
//
// The design is described in docs/internals/writes.md#primary-keys.
package keys

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// Columns are the columns of a primary key or a unique key.
type Columns struct {
	table      string
	constraint string
	nulls      nullRule
	fields     []schema.Field
	places     []int // positions in the table's schema
	order      index.Order
	ints       bool // the key is one integer or time

	// isProbed is set for each column whose lookup index is searched for many keys. The scan of one integer is faster.
	isProbed []bool

	// Sequence is an integer or time column that orders rows with the same key: the highest value is the newest. Nil:
	// none.
	Sequence *schema.Field
}

// nullRule says what a null in a key column means.
type nullRule uint8

const (
	nullsRefused  nullRule = iota // as in a primary key
	nullsDistinct                 // the row has no key
	nullsEqual                    // NULLS NOT DISTINCT
)

// Of returns the columns of a table's primary key, or nil if it has none.
func Of(t *catalog.Snapshot) *Columns {
	if len(t.Options.PrimaryKey) == 0 {
		return nil
	}
	return New(t, t.Options.PrimaryKey)
}

// Sequenced returns the primary key columns of t with its sequence column, if any, or nil without a primary key.
func Sequenced(t *catalog.Snapshot) *Columns {
	columns := Of(t)
	if columns != nil && t.Options.SequenceBy != "" {
		columns.Sequence = &t.Schema.Fields[t.Schema.Index(t.Options.SequenceBy)]
	}
	return columns
}

// New returns the named columns as a primary key, which need not be the table's current key. The columns must exist.
func New(t *catalog.Snapshot, names []string) *Columns {
	return newColumns(t, names, wire.TableInfo{Name: t.Name, Options: t.Options}.PrimaryKeyName(), nullsRefused)
}

// OfIndex returns the columns of a unique index, which t need not have yet. The columns must exist.
func OfIndex(t *catalog.Snapshot, i wire.Index) *Columns {
	if i.NullsNotDistinct {
		return newColumns(t, i.Columns(), i.Name, nullsEqual)
	}
	return newColumns(t, i.Columns(), i.Name, nullsDistinct)
}

// UniqueOf returns the unique keys that a table enforces besides its primary key.
func UniqueOf(t *catalog.Snapshot) (all []*Columns) {
	for _, i := range t.Options.UniqueKeys() {
		all = append(all, OfIndex(t, i))
	}
	return all
}

// AllOf returns a table's primary key, if it has one, and then its unique keys.
func AllOf(t *catalog.Snapshot) []*Columns {
	if primary := Of(t); primary != nil {
		return append([]*Columns{primary}, UniqueOf(t)...)
	}
	return UniqueOf(t)
}

func newColumns(t *catalog.Snapshot, names []string, constraint string, nulls nullRule) *Columns {
	c := &Columns{table: t.Name, constraint: constraint, nulls: nulls}
	only := &schema.Schema{}
	var by []schema.SortKey
	for _, name := range names {
		at := t.Schema.Index(name)
		f := t.Schema.Fields[at]
		c.places = append(c.places, at)
		c.fields = append(c.fields, f)
		only.Fields = append(only.Fields, f)
		by = append(by, schema.SortKey{FieldID: f.ID})
	}
	c.order = index.NewOrder(only, by)
	c.ints = len(c.fields) == 1 && index.IsOrdinal(c.fields[0].Type) && nulls != nullsEqual
	indexed := t.IndexedLookups()
	for _, f := range c.fields {
		c.isProbed = append(c.isProbed, !c.ints && !arrow.IsFloating(f.Type.ID()) && slices.Contains(indexed, f.Name))
	}
	return c
}

// Constraint returns the name of the key's constraint or index.
func (c *Columns) Constraint() string { return c.constraint }

// IsPrimary reports whether the columns are a primary key.
func (c *Columns) IsPrimary() bool { return c.nulls == nullsRefused }

// ExistIn reports whether another version of the table has all key columns, with the same types.
func (c *Columns) ExistIn(t *catalog.Snapshot) bool {
	return !slices.ContainsFunc(c.fields, func(f schema.Field) bool {
		at := t.Schema.ByID(f.ID)
		return at < 0 || !arrow.TypeEqual(f.Type, t.Schema.Fields[at].Type)
	})
}

// Names returns the key column names.
func (c *Columns) Names() []string {
	var names []string
	for _, f := range c.fields {
		names = append(names, f.Name)
	}
	return names
}

// From picks the key columns from a table's columns.
func (c *Columns) From(cols []arrow.Array) []arrow.Array {
	out := make([]arrow.Array, len(c.places))
	for i, at := range c.places {
		out[i] = cols[at]
	}
	return out
}

// Keys appends each row's key to dst, as an integer or a 128-bit hash. cols are the key columns. No Set has the result
// for a row whose null makes it distinct from all others.
func (c *Columns) Keys(dst []Key, cols []arrow.Array) []Key {
	first := len(dst)
	dst = c.encode(dst, cols)
	for _, col := range cols {
		if c.nulls != nullsDistinct || col.NullN() == 0 {
			continue
		}
		for row := range col.Len() {
			if col.IsNull(row) {
				dst[first+row] = nullKey
			}
		}
	}
	return dst
}

func (c *Columns) encode(dst []Key, cols []arrow.Array) []Key {
	rows := cols[0].Len()
	dst = slices.Grow(dst, rows)
	if values, ok := cols[0].(*array.Int64); ok && c.ints {
		for _, v := range values.Int64Values() {
			dst = append(dst, Key{lo: uint64(v)})
		}
		return dst
	}

	if values, ok := cols[0].(*array.String); ok && len(cols) == 1 && c.nulls != nullsEqual {
		for row := range rows {
			h := xxh3.HashString128Seed(values.Value(row), seed)
			dst = append(dst, Key{h.Lo, h.Hi})
		}
		return dst
	}

	var b []byte
	for row := range rows {
		if c.ints {
			b = index.AppendKey(b[:0], cols[0], row)
			dst = append(dst, Key{lo: binary.BigEndian.Uint64(b) ^ 1<<63})
			continue
		}
		b = c.order.AppendKey(b[:0], cols, row)
		h := xxh3.Hash128Seed(b, seed)
		dst = append(dst, Key{h.Lo, h.Hi})
	}
	return dst
}

// ExistsError returns the duplicate key error for a new row whose key is already in the table. cols are the key
// columns.
func (c *Columns) ExistsError(cols []arrow.Array, row int) *fault.Error {
	if !c.IsPrimary() {
		return c.uniqueError(cols, row).
			WithHint("change the value; to skip or update such rows in SQL: INSERT INTO %s … ON CONFLICT (%s) DO …",
				naming.SQLName(c.table), strings.Join(c.Names(), ", "))
	}
	return fault.Errorf(fault.KeyExists, "duplicate primary key in table %q: %s", c.table, c.text(cols, row)).
		WithConstraint(c.constraint).
		WithHint("to replace it: tarn ingest %s FILE --mode upsert, or INSERT INTO %s … ON CONFLICT (key) DO UPDATE",
			fault.ShellWord(c.table), naming.SQLName(c.table))
}

// TwiceError returns the error for a key that occurs more than once in the new rows.
func (c *Columns) TwiceError(cols []arrow.Array, row int) *fault.Error {
	if !c.IsPrimary() {
		return c.uniqueError(cols, row).
			WithHint("give each row other values; to find duplicates in the source: "+
				"SELECT %s … GROUP BY ALL HAVING count(*) > 1", strings.Join(c.Names(), ", "))
	}
	return fault.Errorf(fault.KeyExists, "several rows for table %q have the primary key %s",
		c.table, c.text(cols, row)).
		WithConstraint(c.constraint).
		WithHint("deduplicate the rows: SELECT DISTINCT ON (%s) …", strings.Join(c.Names(), ", "))
}

// uniqueError begins with PostgreSQL's words, which some programs search for.
func (c *Columns) uniqueError(cols []arrow.Array, row int) *fault.Error {
	return fault.Errorf(fault.KeyExists, "duplicate key value violates unique constraint %q of table %q: %s",
		c.constraint, c.table, c.text(cols, row)).
		WithConstraint(c.constraint)
}

func (c *Columns) text(cols []arrow.Array, row int) string {
	var parts []string
	for i, f := range c.fields {
		parts = append(parts, fmt.Sprintf("%s = %s", f.Name, cols[i].ValueStr(row)))
	}
	return strings.Join(parts, ", ")
}
