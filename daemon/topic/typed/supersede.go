package typed

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/topic/decode"
	"github.com/tarnlake/tarn/schema"
)

// DependsOnOrder reports whether a record of a table can undo a later record of its partition.
func DependsOnOrder(t *catalog.Snapshot) bool {
	return len(t.Options.PrimaryKey) > 0 || t.Options.Topic.Format == decode.Debezium
}

// Superseded reports for each of some old records of a partition whether it must not be applied any more, because a later record has
// replaced or deleted its key. later yields the partition's records after the first old record, in any order; isApplied selects those that
// count. With a sequence column the table itself orders upserts.
func (w *Writer) Superseded(view *catalog.State, t *catalog.Snapshot, old arrow.RecordBatch, later iter.Seq2[arrow.RecordBatch, error], isApplied func(offset int64) bool) ([]bool, error) {
	keys, err := w.newKeyReader(view, t)
	if err != nil {
		return nil, err
	}
	last := map[schema.RowHash]int64{} // offsets, for the keys of old
	keys.each(old, func(r keyedRecord) { last[r.key] = -1 })

	var lastTruncate, lastOfAll int64
	for batch, err := range later {
		if err != nil {
			return nil, err
		}
		keys.each(batch, func(r keyedRecord) {
			if !isApplied(r.offset) {
				return
			}
			lastOfAll = max(lastOfAll, r.offset)
			if r.isTruncate {
				lastTruncate = max(lastTruncate, r.offset)
			} else if before, isOld := last[r.key]; isOld && r.hasKey && (r.isDelete || t.Options.SequenceBy == "") {
				last[r.key] = max(before, r.offset)
			}
		})
	}

	superseded := make([]bool, old.NumRows())
	keys.each(old, func(r keyedRecord) {
		superseded[r.index] = r.offset < lastTruncate || r.hasKey && r.offset < last[r.key] || r.isTruncate && r.offset < lastOfAll
	})
	return superseded, nil
}

// keyReader decodes only the primary key of records, so that other fields cannot hide a record.
type keyReader struct {
	table   *catalog.Snapshot
	decoder *decode.Decoder
}

func (w *Writer) newKeyReader(view *catalog.State, t *catalog.Snapshot) (r keyReader, err error) {
	c, _ := w.decoderConfig(view, t)
	c.AddColumns = false
	c.IgnoreFields = true
	if len(c.PrimaryKey) > 0 {
		c.Table = &schema.Schema{}
	}
	for _, name := range c.PrimaryKey {
		c.Table.Fields = append(c.Table.Fields, t.Schema.Fields[t.Schema.Index(name)])
	}
	r.table = t
	r.decoder, err = decode.New(c)
	return r, err
}

type keyedRecord struct {
	index                        int32
	offset                       int64
	key                          schema.RowHash
	hasKey, isDelete, isTruncate bool
}

// each visits the records that can be decoded, in any order.
func (k keyReader) each(batch arrow.RecordBatch, visit func(keyedRecord)) {
	offsets := batch.Column(offsetColumn).(*array.Int64)
	changes := k.decoder.Decode(recordsOf(batch))
	visitAll := func(records []int32, rows arrow.RecordBatch, r keyedRecord) {
		var keys []schema.RowHash
		r.hasKey = rows != nil && len(k.table.Options.PrimaryKey) > 0
		if r.hasKey {
			keys = schema.HashRows(rows.Columns())
		}
		for i, record := range records {
			r.index = record
			r.offset = offsets.Value(int(record))
			if r.hasKey {
				r.key = keys[i]
			}
			visit(r)
		}
	}
	visitAll(changes.RowRecords, changes.Rows, keyedRecord{})
	visitAll(changes.DeleteRecords, changes.Deletes, keyedRecord{isDelete: true})
	visitAll(changes.Truncates, nil, keyedRecord{isTruncate: true})
}
