package topic

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/daemon/topic/record"
)

// Memory of a batch's rows, besides their keys, values and headers.
const (
	rowBytes    = 64
	headerBytes = 16
)

// memoryOf estimates the memory of a batch until its commit: as it was produced, decompressed, as rows, and in the segment writer.
func memoryOf(b *record.Batch) int64 {
	return int64(len(b.Bytes) + 3*b.RecordBytes() + 2*(rowBytes*int(b.Count)+headerBytes*b.Headers) + 512)
}

// rowBuilder has a builder for each column of wire.TopicFields.
type rowBuilder struct {
	partition, epoch, sequence *array.Int32Builder
	offset, producer           *array.Int64Builder
	timestamp                  *array.TimestampBuilder
	key, value                 *array.BinaryBuilder
	headers                    *array.ListBuilder
}

// rowsOf returns the records of batches that have their offsets, in the order of the sort key.
func rowsOf(columns *arrow.Schema, batches []*Append) arrow.RecordBatch {
	all := array.NewRecordBuilder(memory.DefaultAllocator, columns)
	f := all.Fields()
	b := rowBuilder{
		partition: f[0].(*array.Int32Builder), offset: f[1].(*array.Int64Builder), timestamp: f[2].(*array.TimestampBuilder),
		key: f[3].(*array.BinaryBuilder), value: f[4].(*array.BinaryBuilder), headers: f[5].(*array.ListBuilder),
		producer: f[6].(*array.Int64Builder), epoch: f[7].(*array.Int32Builder), sequence: f[8].(*array.Int32Builder),
	}
	rows := 0
	bytes := 0
	for _, a := range batches {
		rows += int(a.batch.Count)
		bytes += a.batch.RecordBytes()
	}
	all.Reserve(rows)
	b.value.ReserveData(bytes)

	for _, a := range slices.SortedStableFunc(slices.Values(batches), func(a, b *Append) int { return cmp.Compare(a.partition, b.partition) }) {
		n := int32(0)
		for r := range a.batch.Records {
			b.partition.UnsafeAppend(a.partition)
			b.offset.UnsafeAppend(a.offset + int64(n))
			b.addRecord(r)
			b.addProducer(a.batch, n)
			n++
		}
	}
	return all.NewRecordBatch()
}

func (b *rowBuilder) addRecord(r record.Record) {
	if r.Timestamp == record.None {
		b.timestamp.AppendNull()
	} else {
		b.timestamp.UnsafeAppend(arrow.Timestamp(r.Timestamp * microsPerMilli))
	}
	addBytes(b.key, r.Key)
	addBytes(b.value, r.Value)
	b.headers.Append(true)
	if r.HeaderCount == 0 {
		return
	}
	header := b.headers.ValueBuilder().(*array.StructBuilder)
	for name, value := range r.Headers {
		header.Append(true)
		header.FieldBuilder(0).(*array.StringBuilder).BinaryBuilder.Append(name)
		addBytes(header.FieldBuilder(1).(*array.BinaryBuilder), value)
	}
}

// addProducer adds the producer and sequence number of record n in a batch.
func (b *rowBuilder) addProducer(batch *record.Batch, n int32) {
	if batch.ProducerID < 0 {
		b.producer.AppendNull()
		b.epoch.AppendNull()
		b.sequence.AppendNull()
		return
	}
	b.producer.UnsafeAppend(batch.ProducerID)
	b.epoch.UnsafeAppend(int32(batch.ProducerEpoch))
	b.sequence.UnsafeAppend(addSequence(batch.BaseSequence, n))
}

func addBytes(b *array.BinaryBuilder, value []byte) {
	if value == nil {
		b.AppendNull()
	} else {
		b.Append(value)
	}
}

// storedRows decodes a batch of the columns offset, timestamp, key, value and headers.
type storedRows struct {
	offset                  *array.Int64
	timestamp               arrow.Array
	key, value, headerValue *array.Binary
	headers                 *array.List
	headerName              *array.String
}

func newStoredRows(batch arrow.RecordBatch) storedRows {
	headers := batch.Column(4).(*array.List)
	header := headers.ListValues().(*array.Struct)
	return storedRows{
		offset: batch.Column(0).(*array.Int64), timestamp: batch.Column(1), key: batch.Column(2).(*array.Binary), value: batch.Column(3).(*array.Binary),
		headers: headers, headerName: header.Field(0).(*array.String), headerValue: header.Field(1).(*array.Binary),
	}
}

// sizeAt returns at least the size of a row's fields.
func (s storedRows) sizeAt(row int) int {
	const lengthBytes = binary.MaxVarintLen32
	size := s.key.ValueLen(row) + s.value.ValueLen(row) + 3*lengthBytes
	first, end := s.headers.ValueOffsets(row)
	for i := int(first); i < int(end); i++ {
		size += s.headerName.ValueLen(i) + s.headerValue.ValueLen(i) + 2*lengthBytes
	}
	return size
}

// at returns a copy of a row.
func (s storedRows) at(row int) record.Stored {
	fields := make([]byte, 0, s.sizeAt(row))
	fields = appendBytes(appendBytes(fields, s.key, row), s.value, row)
	first, end := s.headers.ValueOffsets(row)
	fields = record.AppendCount(fields, int(end-first))
	for i := int(first); i < int(end); i++ {
		name := s.headerName.Value(i)
		fields = appendBytes(append(record.AppendCount(fields, len(name)), name...), s.headerValue, i)
	}
	return record.Stored{Offset: s.offset.Value(row), Timestamp: stream.NumberAt(s.timestamp, row), Fields: fields}
}

func appendBytes(fields []byte, column *array.Binary, row int) []byte {
	if column.IsNull(row) {
		return record.AppendField(fields, nil)
	}
	return append(record.AppendCount(fields, column.ValueLen(row)), column.Value(row)...)
}
