package typed

import (
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/internal/schema"
)

// DependsOnOrder reports whether a record of a table can undo a later record of its partition.
func DependsOnOrder(t *catalog.Snapshot) bool {
	return len(t.Options.PrimaryKey) > 0 || t.Options.Topic.Format == decode.Debezium
}

// Staleness says whether an old record may still be applied.
type Staleness uint8

// Values of Staleness.
const (
	Current    Staleness = iota
	Doubtful             // a later record has its key, but may have been discarded, or has only some values
	Superseded           // a later record has replaced or deleted its key
)

// laterOffsets has for each Staleness the last offset of a record that gives earlier records that staleness.
type laterOffsets [Superseded + 1]int64

// Compare returns the staleness of some old records of a partition. later yields the partition's records from the first
// old record on, in any order; counts selects the records that are not waiting for a replay. With a sequence column the
// table itself orders upserts.
func (w *Writer) Compare(
	t *catalog.Snapshot,
	old arrow.RecordBatch,
	later iter.Seq2[arrow.RecordBatch, error],
	counts func(offset int64) bool,
) ([]Staleness, error) {
	keys, err := w.newKeyReader(t)
	if err != nil {
		return nil, err
	}
	byKey := map[schema.RowHash]*laterOffsets{}
	keys.each(old, func(r keyedRecord) { byKey[r.key] = &laterOffsets{} })

	var lastTruncate, lastOfAll int64
	for batch, err := range later {
		if err != nil {
			return nil, err
		}
		keys.each(batch, func(r keyedRecord) {
			if !counts(r.offset) {
				return
			}
			lastOfAll = max(lastOfAll, r.offset)
			if r.isTruncate && t.Options.Topic.Partitions <= 1 {
				lastTruncate = max(lastTruncate, r.offset)
			} else if last := byKey[r.key]; last != nil && r.hasKey && (r.isDelete || t.Options.SequenceBy == "") {
				last[r.effect] = max(last[r.effect], r.offset)
			}
		})
	}

	all := make([]Staleness, old.NumRows())
	keys.each(old, func(r keyedRecord) {
		switch last := byKey[r.key]; {
		case r.offset < max(lastTruncate, last[Superseded]):
			all[r.index] = Superseded
		case r.offset < last[Doubtful], r.isTruncate && r.offset < lastOfAll:
			all[r.index] = Doubtful
		}
	})
	return all, nil
}

// keyReader decodes the primary key of records separately, so that other fields cannot hide a record.
type keyReader struct {
	isKeyed    bool
	keys, rows *decode.Decoder
}

func (w *Writer) newKeyReader(t *catalog.Snapshot) (r keyReader, err error) {
	c := w.decoderConfig(t)
	c.Evolves = false
	c.IgnoreFields = true
	r.isKeyed = len(c.PrimaryKey) > 0
	r.rows, err = decode.New(c)
	if err != nil {
		return r, err
	}

	c.SequenceBy = ""
	if r.isKeyed {
		c.Table = &schema.Schema{}
	}
	for _, name := range c.PrimaryKey {
		c.Table.Fields = append(c.Table.Fields, t.Schema.Fields[t.Schema.Index(name)])
	}
	r.keys, err = decode.New(c)
	return r, err
}

type keyedRecord struct {
	index                        int32
	offset                       int64
	key                          schema.RowHash
	hasKey, isDelete, isTruncate bool
	effect                       Staleness // on earlier records with its key
}

// each visits the records whose key can be decoded, in any order.
func (k keyReader) each(batch arrow.RecordBatch, visit func(keyedRecord)) {
	offsets := batch.Column(offsetColumn).(*array.Int64)
	records := RecordsOf(batch)
	effects := k.effectsOf(records)
	visitAll := func(indexes []int32, rows arrow.RecordBatch, r keyedRecord) {
		var keys []schema.RowHash
		r.hasKey = rows != nil && k.isKeyed
		if r.hasKey {
			keys = schema.HashRows(rows.Columns())
		}
		for i, index := range indexes {
			r.index = index
			r.offset = offsets.Value(int(index))
			r.effect = effects[index]
			if r.hasKey {
				r.key = keys[i]
			}
			visit(r)
		}
	}

	changes := k.keys.Decode(records)
	visitAll(changes.RowRecords, changes.Rows, keyedRecord{})
	visitAll(changes.DeleteRecords, changes.Deletes, keyedRecord{isDelete: true})
	visitAll(changes.Truncates, nil, keyedRecord{isTruncate: true})
}

func (k keyReader) effectsOf(records []decode.Record) []Staleness {
	effects := slices.Repeat([]Staleness{Superseded}, len(records))
	changes := k.rows.Decode(records)
	for _, r := range changes.Rejects {
		effects[r.Record] = Doubtful
	}
	for _, row := range slices.Concat(changes.Unchanged...) {
		effects[changes.RowRecords[row]] = Doubtful
	}
	for i, record := range changes.DeleteRecords {
		if changes.Sequences != nil && (changes.Sequences.Column(0).IsValid(i) || records[record].Value == nil) {
			effects[record] = Doubtful // the earlier record may have a higher sequence value
		}
	}
	return effects
}
