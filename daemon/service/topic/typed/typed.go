// Package typed applies the records of a typed topic to its table. Each record becomes a row, an upsert or a delete, or
// else a row of t$rejects with the reason. Package decode has the rules for single records, and package topic decides
// which records are next.
//
// A batch of records has the first six columns of wire.TopicFields, in the order of their offsets.
package typed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/service/topic/registry"
	"github.com/tarnlake/tarn/internal/contain"
)

// Writer applies records to one table, and caches its decoder. It is not safe for concurrent use.
type Writer struct {
	Lake  *stream.Lake
	Table catalog.TableID

	decoder    *decode.Decoder
	decoderFor decoderKey
	refusal    error // of the new columns in the current call of Atomically
}

// decoderKey is what a decoder depends on.
type decoderKey struct {
	schema             *schema.Schema
	topic              wire.TopicOptions
	name, key          string
	registry           uint64 // its revision, because a new version of a subject has new aliases and defaults
	hasFeed, isRefused bool
}

// missingColumns is the error of Apply for records with new fields.
type missingColumns []schema.Field

// Error implements error.
func (m missingColumns) Error() string {
	return fmt.Sprintf("the table lacks %s", fault.Count(len(m), "column"))
}

// Atomically runs a transaction that calls Apply, with the table at the start of the transaction. If records have new
// fields, it adds their columns in a commit of its own, because a producer may not alter the table, and runs the
// transaction again.
func (w *Writer) Atomically(
	ctx context.Context, run func(context.Context, *catalog.State, *catalog.Snapshot) error,
) error {
	w.refusal = nil
	for {
		var t *catalog.Snapshot
		err := w.Lake.Atomically(ctx, func(ctx context.Context, view *catalog.State) (err error) {
			replica.TransactionOf(ctx).AppliesRecords = true
			t, err = view.TableByID(w.Table)
			if err == nil && t.Kind != wire.KindTypedTopic {
				err = fault.Errorf(fault.TableNotFound, "table %q is no longer a topic", t.Name)
			}
			if err != nil {
				return err
			}
			return run(ctx, view, t)
		})
		if contain.IsPanic(err) {
			w.decoder = nil // it may hold a part of a row
			w.decoderFor = decoderKey{}
		}
		columns, areMissing := errors.AsType[missingColumns](err)
		if !areMissing {
			return err
		}
		if err := w.addColumns(ctx, t, columns); err != nil {
			return err
		}
	}
}

// addColumns adds columns to a table. If the table cannot have them, the records with new fields are rejected instead.
func (w *Writer) addColumns(ctx context.Context, t *catalog.Snapshot, columns []schema.Field) error {
	all := &catalog.Transaction{Names: map[string]catalog.TableID{t.Name: t.ID}}
	for _, f := range columns {
		all.Changes = append(all.Changes, catalog.Command{Change: &catalog.AlterTable{Name: t.Name, Add: &f}})
	}
	_, err := w.Lake.Engine.Catalog.Change(audit.AsNode(ctx), catalog.Command{Change: all})
	if now, _ := w.Lake.Engine.Catalog.View().TableByID(t.ID); now != nil && now.Schema != t.Schema {
		return nil // perhaps by another writer
	}
	if isCausedByRecords(err) {
		w.refusal = err
		return nil
	}
	return err
}

func (w *Writer) decoderOf(t *catalog.Snapshot) (_ *decode.Decoder, err error) {
	columns := fmt.Sprintf("%q %q", t.Options.PrimaryKey, t.Options.SequenceBy)
	revision := w.Lake.Engine.Catalog.View().Registry.Revision
	key := decoderKey{t.Schema, t.Options.Topic, t.Name, columns, revision, t.Options.Changes != "", w.refusal != nil}
	if w.decoder == nil || w.decoderFor != key {
		c := w.decoderConfig(t)
		c.AddColumns = c.AddColumns && w.refusal == nil
		w.decoder, err = decode.New(c)
		w.decoderFor = key
	}
	return w.decoder, err
}

func (w *Writer) decoderConfig(t *catalog.Snapshot) decode.Config {
	newFields := t.Options.Topic.NewFields
	name := t.Name // a cached decoder must not keep t, which pins its manifests
	c := decode.Config{
		Format:       t.Options.Topic.Format,
		Table:        t.Schema,
		PrimaryKey:   t.Options.PrimaryKey,
		SequenceBy:   t.Options.SequenceBy,
		FormerNames:  formerNames(t),
		AddColumns:   newFields == "" || newFields == wire.NewFieldsAdd,
		IgnoreFields: newFields == wire.NewFieldsIgnore,
		Schemas: func(id int32) (*decode.Schema, error) {
			return registry.Schemas(w.Lake.Engine.Catalog.View(), name)(id)
		},
	}
	if t.Options.Changes != "" {
		for _, f := range wire.FeedFields() {
			c.ReservedNames = append(c.ReservedNames, f.Name)
		}
	}
	return c
}

// formerNames returns decode.Config.FormerNames. If several columns have had a name, the last of them counts.
func formerNames(t *catalog.Snapshot) map[string]string {
	current := map[int32]string{}
	for _, f := range cmp.Or(t.Schema, &schema.Schema{}).Fields {
		current[f.ID] = f.Name
	}
	names := map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(t.Schemas)) {
		for _, f := range t.Schemas[id].Fields {
			if f.Name != current[f.ID] {
				names[ident.Fold(f.Name)] = current[f.ID]
			}
		}
	}
	return names
}

// chunkCells limits the cells that are decoded at once, because a small record becomes a large row in a wide table.
const chunkCells = 1 << 19

// Apply applies records to table t, within a transaction of Atomically. It returns the number of rejected records.
func (w *Writer) Apply(ctx context.Context, t *catalog.Snapshot, records arrow.RecordBatch) (rejected int, _ error) {
	decoder, err := w.decoderOf(t)
	if err != nil {
		return 0, err
	}
	for part := range chunks(records, chunkCells/len(t.Schema.Fields)) {
		c := &chunk{
			Writer:  w,
			table:   t,
			records: part,
			Changes: decoder.Decode(RecordsOf(part)),
			rejects: map[int32]string{},
		}
		if len(c.NewColumns) > 0 {
			return 0, missingColumns(c.NewColumns)
		}
		if err := c.apply(ctx); err != nil {
			return 0, err
		}
		rejected += len(c.rejects)
	}
	return rejected, nil
}

func chunks(records arrow.RecordBatch, size int) iter.Seq[arrow.RecordBatch] {
	return func(yield func(arrow.RecordBatch) bool) {
		for first := int64(0); first < records.NumRows(); first += int64(size) {
			if !yield(records.NewSlice(first, min(records.NumRows(), first+int64(size)))) {
				return
			}
		}
	}
}

// Columns of a batch of records.
const (
	offsetColumn  = 1
	keyColumn     = 3
	valueColumn   = 4
	headersColumn = 5
	recordColumns = 6
)

// RecordsOf returns the records of a batch. They refer to its memory.
func RecordsOf(batch arrow.RecordBatch) []decode.Record {
	keys := batch.Column(keyColumn).(*array.Binary)
	values := batch.Column(valueColumn).(*array.Binary)
	headers := batch.Column(headersColumn).(*array.List)
	header := headers.ListValues().(*array.Struct)
	records := make([]decode.Record, batch.NumRows())
	for i := range records {
		records[i] = decode.Record{Key: bytesAt(keys, i), Value: bytesAt(values, i)}
		if first, end := headers.ValueOffsets(i); first < end {
			records[i].Headers = func(yield func(name, value []byte) bool) {
				for h := int(first); h < int(end) &&
					yield([]byte(header.Field(0).(*array.String).Value(h)),
						bytesAt(header.Field(1).(*array.Binary), h)); h++ {
				}
			}
		}
	}
	return records
}

// bytesAt returns nil only for null.
func bytesAt(column *array.Binary, row int) []byte {
	switch {
	case column.IsNull(row):
		return nil
	case column.ValueLen(row) == 0:
		return []byte{}
	}
	return column.Value(row)
}

// InferColumns returns the columns of a new table for a sample of records. t has the table's name and options. The
// result is empty if no record can be decoded.
func (w *Writer) InferColumns(
	t *catalog.Snapshot, sample iter.Seq2[arrow.RecordBatch, error],
) (columns []schema.Field, _ error) {
	for records, err := range sample {
		if err != nil {
			return nil, err
		}
		for more := true; more; {
			c := w.decoderConfig(t)
			c.Table = &schema.Schema{Fields: columns}
			c.PrimaryKey = nil
			c.SequenceBy = ""
			c.AddColumns = true
			c.IgnoreFields = false
			decoder, err := decode.New(c)
			if err != nil {
				return nil, fault.Errorf(fault.InvalidArgument, "topic %q: %w", t.Name, err)
			}
			added := decoder.Decode(RecordsOf(records)).NewColumns
			columns = slices.Concat(columns, added)
			more = len(added) > 0
		}
	}
	return columns, nil
}
