// Package typed applies the records of a typed topic to its table. Each record becomes a row, an upsert or a delete, or
// else a row of t$rejects with the reason. Package decode has the rules for single records, and package topic decides
// which records are next.
//
// A batch of records has the first six columns of naming.TopicFields, in the order of their offsets.
package typed

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/service/topic/registry"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// Writer applies records to one table, and caches its decoder. It is not safe for concurrent use.
type Writer struct {
	Lake      *stream.Lake
	Table     catalog.TableID
	CheckType TypeCheck

	decoder    *decode.Decoder
	decoderFor decoderKey
	refusals   source.Refusals // in the current call of Atomically
}

// TypeCheck rejects a new column type that a view, a mask or a stored value does not accept, which the catalog cannot
// tell. It sets ValidatedAt if it has read the values. All readers of the rejected records may see the error.
type TypeCheck func(context.Context, *catalog.Snapshot, *wire.AlterTable) error

// decoderKey is what a decoder depends on.
type decoderKey struct {
	schema    *schema.Schema
	topic     wire.TopicOptions
	name, key string
	registry  uint64 // its revision, because a new version of a subject has new aliases and defaults
	hasFeed   bool
	refusals  int
}

// outgrownSchema is the error of Apply for records that need changes of the table.
type outgrownSchema []source.ColumnChange

// Error implements error.
func (o outgrownSchema) Error() string {
	return fmt.Sprintf("the records need changes of %s", fault.Count(len(o), "column"))
}

// Atomically runs a transaction that calls Apply, with the table at the start of the transaction. If records do not
// fit, it evolves the schema in a commit of its own, because a producer may not alter the table, and runs the
// transaction again.
func (w *Writer) Atomically(
	ctx context.Context, run func(context.Context, *catalog.State, *catalog.Snapshot) error,
) error {
	w.refusals = nil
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
		changes, isOutgrown := errors.AsType[outgrownSchema](err)
		if !isOutgrown {
			return err
		}
		if err := w.evolve(ctx, t, changes); err != nil {
			return err
		}
	}
}

// evolve changes the columns of a table, and records the changes that it refuses.
func (w *Writer) evolve(ctx context.Context, t *catalog.Snapshot, changes []source.ColumnChange) error {
	// A view may accept each of two new types, but not both.
	hasViews := len(catalog.ViewsOfColumns(w.Lake.Engine.Catalog.View(), t.Name, t.Schema.Names()...)) > 0
	if len(changes) > 1 && !hasViews && w.alter(ctx, t, changes...) == nil {
		return nil
	}
	for _, change := range changes {
		err := w.alter(ctx, t, change)
		now, _ := w.Lake.Engine.Catalog.View().TableByID(t.ID)
		if err == nil || (now != nil && change.IsStale(now.Schema)) {
			continue
		}

		// Nobody validates the stored rows against a check constraint here, so that this conflict would never end.
		needsValidation := fault.IsCode(err, fault.Conflict) && change.From != nil && len(t.Options.Checks) > 0
		if !isCausedByRecords(err) && !needsValidation {
			return err
		}
		if needsValidation {
			err = errors.New("the column does not change automatically, because a check constraint uses it")
		}
		if w.refusals == nil {
			w.refusals = source.Refusals{}
		}
		w.refusals[change.Name] = append(w.refusals[change.Name], err)
	}
	return nil
}

// alter makes changes in one commit.
func (w *Writer) alter(ctx context.Context, t *catalog.Snapshot, changes ...source.ColumnChange) error {
	all := &catalog.Transaction{Names: map[string]catalog.TableID{t.Name: t.ID}}
	hasReadValues := false
	for _, change := range changes {
		req := change.Request(t.Name)
		if req.Widen != nil {
			if err := w.CheckType(ctx, t, &req); err != nil {
				return err
			}
		}
		hasReadValues = hasReadValues || req.ValidatedAt != 0
		all.Changes = append(all.Changes, catalog.Command{Change: new(catalog.AlterTable(req))})
	}
	_, err := w.Lake.Engine.Catalog.Change(audit.AsNode(ctx), catalog.Command{Change: all})
	if hasReadValues && fault.IsCode(err, fault.Conflict) { // a refusal, because other writers may never pause
		return fault.Errorf(fault.SchemaMismatch, "%s", fault.FromError(err).Message)
	}
	return err
}

func (w *Writer) decoderOf(t *catalog.Snapshot) (_ *decode.Decoder, err error) {
	columns := fmt.Sprintf("%q %q", t.Options.PrimaryKey, t.Options.SequenceBy)
	revision := w.Lake.Engine.Catalog.View().Registry.Revision
	refusals := 0
	for _, ofColumn := range w.refusals {
		refusals += len(ofColumn)
	}
	key := decoderKey{t.Schema, t.Options.Topic, t.Name, columns, revision, t.Options.Changes != "", refusals}
	if w.decoder == nil || w.decoderFor != key {
		c := w.decoderConfig(t)
		c.Refusals = w.refusals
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
		FormerNames:  t.FormerColumnNames(),
		EpochUnit:    t.Options.Topic.EpochUnit,
		Evolves:      newFields == "" || newFields == wire.NewFieldsAdd,
		IgnoreFields: newFields == wire.NewFieldsIgnore,
		Schemas: func(id int32) (*decode.Schema, error) {
			return registry.Schemas(w.Lake.Engine.Catalog.View(), name)(id)
		},
	}
	if t.Options.Changes != "" {
		for _, f := range naming.FeedFields() {
			c.ReservedNames = append(c.ReservedNames, f.Name)
		}
	}
	return c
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
		if len(c.Evolution) > 0 {
			return 0, outgrownSchema(c.Evolution)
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
			c.Evolves = true
			c.IgnoreFields = false
			decoder, err := decode.New(c)
			if err != nil {
				return nil, fault.Errorf(fault.InvalidArgument, "topic %q: %w", t.Name, err)
			}
			changes := decoder.Decode(RecordsOf(records)).Evolution
			for _, change := range changes {
				columns = change.Apply(columns)
			}
			more = len(changes) > 0
		}
	}
	return columns, nil
}
