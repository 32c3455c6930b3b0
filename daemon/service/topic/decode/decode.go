package decode

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// The formats of a topic.
const (
	JSON     = "json"
	Avro     = "avro"
	Protobuf = "protobuf"
	Debezium = "debezium"
)

// Record is a Kafka record. A nil key or value is null.
type Record struct {
	Key, Value []byte
	Headers    iter.Seq2[[]byte, []byte] // may be nil; only the format debezium reads headers
}

// Config describes a topic's format and table.
type Config struct {
	Format     string         // one of wire.TypedFormats
	Table      *schema.Schema // may have no fields
	PrimaryKey []string
	SequenceBy string // a column of Table, or ""

	// Evolves reports in Changes.Evolution how the table must change for the records. Without it, a value that does not
	// fit rejects its record, and so does a field without a column, unless it is null.
	Evolves bool

	// Refusals has the changes that the table has refused for these records. It may be nil.
	Refusals source.Refusals

	// IgnoreFields skips the fields without a column, at any depth. It excludes Evolves.
	IgnoreFields bool

	// EpochUnit is as in wire.TopicOptions.
	EpochUnit string

	// FormerNames maps the lower-case names that columns had before to their current names, or to "" if the column was
	// dropped. A field with such a name goes to the renamed column, or is skipped. So it never returns as a new column,
	// which would lack the column's tags.
	FormerNames map[string]string

	// ReservedNames are lower-case names that a new column cannot have.
	ReservedNames []string

	// Schemas returns the schema for an id in Confluent's prefix. An error rejects the record, and is not cached. It
	// may be nil.
	Schemas func(id int32) (*Schema, error)
}

// Changes is the result for a batch of records. Each record is in exactly one of RowRecords, DeleteRecords, Truncates
// and Rejects, which are in ascending order. The caller owns all of it; nothing refers to the records' memory.
type Changes struct {
	Rows       arrow.RecordBatch // all columns of the table, not deduplicated by key; nil if there are none
	RowRecords []int32           // the record of each row

	// Absent has, for each column with a default, the ascending rows whose record lacks the field. Unchanged has, for
	// each column, the rows with Debezium's placeholder for an unchanged value. Both kinds of cell are null in Rows,
	// even in a NOT NULL column. Each slice is nil if there are no such cells, and otherwise has one entry for each
	// column.
	Absent, Unchanged [][]int32

	// OldKeys has the previous primary key of each row that has both unchanged cells and a changed key; nil if there
	// are none.
	OldKeys    arrow.RecordBatch
	OldKeyRows []int32 // the row of each old key

	Deletes       arrow.RecordBatch // the columns of Config.PrimaryKey, in that order; nil if there are none
	DeleteRecords []int32           // the record of each delete

	// Sequences has the column Config.SequenceBy for each delete: its value in Debezium's old row, or null if that is
	// unknown. It is nil for other formats.
	Sequences arrow.RecordBatch

	Truncates []int32 // records that delete all earlier rows
	Rejects   []Reject

	// Evolution has the columns to add or widen. If there are any, all other results are empty: change the table, and
	// decode the records again with a new Decoder. See source.Evolution for why that loop ends.
	Evolution []source.ColumnChange
}

// Reject is a record that does not fit the table.
type Reject struct {
	Record int32
	Reason string // valid UTF-8, at most 1 KiB
}

// Decoder converts records for one schema of a table, and caches compiled schemas. It is not safe for concurrent use.
type Decoder struct {
	config     Config
	key, value reader
	rows       *builder
	deletes    *builder // nil without a primary key
	oldKeys    *builder
	sequences  *builder // nil unless deletes have a sequence value
	keyColumns []int
	evolution  *source.Evolution // of the current batch; nil until a record needs it
	out        Changes
}

// New returns a decoder, or an error for an unknown format or key column.
func New(c Config) (*Decoder, error) {
	if !slices.Contains(wire.TypedFormats, c.Format) {
		return nil, fmt.Errorf("unknown format %q; the formats are json, avro, protobuf and debezium", c.Format)
	}
	c.Table = cmp.Or(c.Table, &schema.Schema{})
	schemas := newSchemaCache(c)

	d := &Decoder{config: c, rows: newBuilder(c.Table, c)}
	d.key.schemas = schemas
	d.value.schemas = schemas
	d.value.keepWrapper = c.Format == JSON && c.Table.Index("payload") >= 0
	return d, d.setPrimaryKey()
}

func (d *Decoder) setPrimaryKey() error {
	keyConfig := d.config
	keyConfig.Evolves = false
	key := &schema.Schema{}
	for _, name := range d.config.PrimaryKey {
		i := d.config.Table.Index(name)
		if i < 0 {
			return fmt.Errorf("key column %q is not a column of the table", name)
		}
		d.keyColumns = append(d.keyColumns, i)
		key.Fields = append(key.Fields, d.config.Table.Fields[i])
	}
	if len(key.Fields) > 0 {
		d.deletes = newBuilder(key, keyConfig)
		d.oldKeys = newBuilder(key, keyConfig)
	}
	if name := d.config.SequenceBy; d.config.Format == Debezium && name != "" && key.Index(name) < 0 {
		f := d.config.Table.Fields[d.config.Table.Index(name)]
		f.Nullable = true
		d.sequences = newBuilder(&schema.Schema{Fields: []schema.Field{f}}, keyConfig)
	}
	return nil
}

// Decode converts a batch of records, which must have less than 1 GiB. A bad record does not affect other records.
func (d *Decoder) Decode(records []Record) Changes {
	d.out = Changes{RowRecords: make([]int32, 0, len(records))}
	d.evolution = nil
	for i := range records {
		if err := d.record(int32(i), &records[i]); err != nil {
			d.out.Rejects = append(d.out.Rejects, Reject{int32(i), reasonOf(err)})
		}
	}

	err := d.finish()
	out := d.out
	d.out = Changes{}
	var changes []source.ColumnChange
	if d.evolution != nil {
		changes = d.evolution.Changes()
	}
	switch {
	case len(changes) > 0:
		return Changes{Evolution: changes}
	case err != nil:
		return rejectAll(len(records), err)
	}
	return out
}

func (d *Decoder) finish() error {
	var errs [4]error
	d.out.Rows, errs[0] = d.rows.Finish()
	if d.deletes != nil {
		d.out.Deletes, errs[1] = d.deletes.Finish()
		d.out.OldKeys, errs[2] = d.oldKeys.Finish()
	}
	if d.sequences != nil {
		d.out.Sequences, errs[3] = d.sequences.Finish()
	}
	return errors.Join(errs[:]...)
}

// rejectAll is the result for a batch that exceeds Arrow's limits.
func rejectAll(records int, err error) (out Changes) {
	for i := range records {
		out.Rejects = append(out.Rejects, Reject{int32(i), reasonOf(err)})
	}
	return out
}

func reasonOf(err error) string { return fmt.Sprintf("%.250s", string([]rune(err.Error()))) }

func (d *Decoder) record(index int32, r *Record) error {
	if r.Value == nil {
		if d.deletes == nil {
			return errors.New("the value is null, which is a delete, but the table has no primary key")
		}
		return d.delete(index, r, datum{}, false)
	}

	value, err := d.value.readValue(r.Value)
	switch {
	case err != nil:
		return err
	case !value.IsObject():
		return fmt.Errorf("the value %.60q is not an object", value.Raw())
	case d.config.Format == Debezium:
		return d.event(index, r, value)
	}
	return d.upsert(index, r, value)
}

// upsert adds the fields of value as a row.
func (d *Decoder) upsert(index int32, r *Record, value datum) error {
	unknown, err := d.rows.match(value)
	if err == nil {
		err = d.checkUnknown(unknown)
	}
	if err == nil {
		err = d.completeKey(r)
	}
	if err == nil {
		err = d.rows.checkNulls()
	}
	if err != nil {
		return err
	}

	err = d.rows.appendCells()
	if d.config.Evolves {
		err = d.evolve(unknown, err)
	}
	if err == nil && len(d.rows.cells) == 0 {
		err = errors.New("the record has no values, and the table has no columns")
	}
	if err == nil && d.rows.hasUnchanged {
		err = d.addOldKey(r)
	}
	d.rows.EndRow(err == nil)
	if err == nil {
		d.keepRow(index)
	}
	return err
}

// checkUnknown returns an error if a field without a column has a value, and cannot become a column.
func (d *Decoder) checkUnknown(unknown []field) error {
	for _, f := range unknown {
		switch {
		case f.IsNull() || d.config.IgnoreFields:
		case !d.config.Evolves:
			return fmt.Errorf("field %.60q is not a column of the table", f.name)
		case d.config.Format == Debezium && f.declared == nil:
			return fmt.Errorf("field %.60q is not a column, and its type is unknown; add the column, or %s",
				f.name, enableSchemas)
		}
	}
	return nil
}

// keepRow records where the current row came from, and which of its cells the caller must fill.
func (d *Decoder) keepRow(index int32) {
	row := int32(len(d.out.RowRecords))
	d.out.RowRecords = append(d.out.RowRecords, index)
	mark := func(cells *[][]int32, column int) {
		if *cells == nil {
			*cells = make([][]int32, len(d.rows.cells))
		}
		(*cells)[column] = append((*cells)[column], row)
	}

	for i := range d.rows.cells {
		switch c := &d.rows.cells[i]; {
		case c.unchanged:
			mark(&d.out.Unchanged, i)
		case !c.Exists() && d.rows.fields[i].HasDefault():
			mark(&d.out.Absent, i)
		}
	}
}

// datum is a decoded key or value, or a part of it.
type datum struct {
	source.Node
	declared arrow.DataType // nil without a schema
}

// child returns the member of an object with its declared type.
func (v datum) child(name string, member source.Node) datum {
	if t, ok := v.declared.(*arrow.StructType); ok {
		f, _ := t.FieldByName(name)
		return datum{member, f.Type}
	}
	return datum{Node: member}
}

func (v datum) get(name string) datum { return v.child(name, v.Get(name)) }
