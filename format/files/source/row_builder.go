package source

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// RowBuilder converts the values of Documents to rows of a table, by the rules for files. For each row, call Append
// once for each column, and then EndRow. It is not safe for concurrent use.
type RowBuilder struct {
	table    *schema.Schema
	opts     RowOptions
	batch    *batchBuilder
	byName   map[string]int
	plain    []jsonAppender
	declared map[declaredColumn]jsonAppender
}

type declaredColumn struct {
	column int
	from   arrow.DataType
}

// maxDeclaredTypes limits the cached appenders for each column.
const maxDeclaredTypes = 16

// RowOptions are the settings of a RowBuilder.
type RowOptions struct {
	EpochUnit  string // see Options.EpochUnit
	IgnoreKeys bool   // skip the keys that a struct lacks

	// Evolves is set if the caller passes the values that fail to an Evolution. An inferred column then takes only
	// values of its own JSON kind, so that 17 and "17" stay distinct.
	Evolves bool
}

// NewRowBuilder returns a builder for rows with the columns of table.
func NewRowBuilder(table *schema.Schema, opts RowOptions) *RowBuilder {
	r := &RowBuilder{
		table:    table,
		opts:     opts,
		batch:    newBatchBuilder(table, Options{}),
		byName:   map[string]int{},
		declared: map[declaredColumn]jsonAppender{},
	}
	for i, b := range r.batch.builders {
		r.byName[table.Fields[i].Name] = i
		r.plain = append(r.plain, newJSONAppender(b, nil, nil))
	}
	return r
}

// Column returns the index of the column for a field, or -1. Case matters only if several columns match.
func (r *RowBuilder) Column(field []byte) int {
	if i, ok := r.byName[string(field)]; ok {
		return i
	}
	i := fieldNamed(r.table, string(field))
	if i >= 0 && len(r.byName) < 4*len(r.table.Fields) {
		r.byName[string(field)] = i
	}
	return i
}

// Append sets a cell of the current row; a missing value is null. declared is the value's type according to its schema,
// or nil for plain JSON. A value with a declared type must have the form that schema.JSONOf writes. After an error, the
// row must be dropped.
func (r *RowBuilder) Append(column int, n Node, declared arrow.DataType) error {
	return r.append(column, n, declared, r.opts.Evolves)
}

// AppendKey is Append for a value from a record's key. Its kind never conflicts with the column, because most keys are
// texts, and a key column cannot become JSON.
func (r *RowBuilder) AppendKey(column int, n Node, declared arrow.DataType) error {
	return r.append(column, n, declared, false /* evolves */)
}

func (r *RowBuilder) append(column int, n Node, declared arrow.DataType, evolves bool) error {
	if n.v == nil {
		r.batch.builders[column].AppendNull()
		return nil
	}

	isInferred := r.table.Fields[column].IsInferred
	n.v.rules = valueRules{
		epochUnit:   r.opts.EpochUnit,
		ignoresKeys: r.opts.IgnoreKeys,
		keepsKinds:  evolves && isInferred,
		isInferred:  isInferred,
	}
	if declared == nil {
		return r.plain[column](n.v, n.i)
	}

	add, ok := r.declared[declaredColumn{column, declared}]
	if !ok {
		if len(r.declared) >= maxDeclaredTypes*len(r.plain) {
			clear(r.declared)
		}
		add = newJSONAppender(r.batch.builders[column], nil, declared)
		r.declared[declaredColumn{column, declared}] = add
	}
	return add(n.v, n.i)
}

// EndRow keeps or drops the current row.
func (r *RowBuilder) EndRow(keep bool) {
	if !keep {
		r.batch.bad = append(r.batch.bad, r.batch.rows)
	}
	r.batch.rows++
}

// Finish returns the kept rows, or nil if there are none, and begins a new batch. The caller owns the result.
func (r *RowBuilder) Finish() (arrow.RecordBatch, error) {
	if r.batch.rows == 0 {
		return nil, nil
	}
	batch, err := r.batch.finish()
	if err != nil || batch.NumRows() == 0 {
		return nil, err
	}
	return batch, nil
}
