package topic

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
)

// Memory of a batch's rows, besides their keys, values and headers.
const (
	rowBytes    = 64
	headerBytes = 16
)

// memoryOf estimates the memory of a batch until its commit: as it was produced, decompressed, as rows, and in the
// segment writer.
func memoryOf(b *record.Batch) int64 {
	return int64(len(b.Bytes) + 3*b.RecordBytes() + 2*(rowBytes*int(b.Count)+headerBytes*b.Headers) + 512)
}

// rowBuilder has the columns of naming.TopicFields. It avoids Arrow's builders, which clear and check more.
type rowBuilder struct {
	row int // the next row

	partition, epoch, sequence  []int32
	offset, timestamp, producer []int64
	hasTimestamp, hasProducer   []byte // bitmaps
	key, value                  bytesBuilder
	headerEnds                  []int32
	headerName, headerValue     bytesBuilder
}

// rowsOf returns the records of batches that have their offsets, in the order of the sort key.
func rowsOf(columns *arrow.Schema, batches []*Append) arrow.RecordBatch {
	var rows, headers, bytes int
	for _, a := range batches {
		rows += int(a.batch.Count)
		headers += a.batch.Headers
		bytes += a.batch.RecordBytes()
	}
	b := &rowBuilder{
		partition:    make([]int32, rows),
		epoch:        make([]int32, rows),
		sequence:     make([]int32, rows),
		offset:       make([]int64, rows),
		timestamp:    make([]int64, rows),
		producer:     make([]int64, rows),
		hasTimestamp: newBitmap(rows),
		hasProducer:  newBitmap(rows),
		key:          newBytesBuilder(rows, 0),
		value:        newBytesBuilder(rows, bytes),
		headerEnds:   make([]int32, rows+1),
		headerName:   newBytesBuilder(headers, 0),
		headerValue:  newBytesBuilder(headers, 0),
	}
	for _, a := range slices.SortedStableFunc(slices.Values(batches), func(a, b *Append) int {
		return cmp.Compare(a.partition, b.partition)
	}) {
		b.addBatch(a)
	}
	return b.finish(columns)
}

func (b *rowBuilder) addBatch(a *Append) {
	n := int32(0)
	for r := range a.batch.Records {
		b.partition[b.row] = a.partition
		b.offset[b.row] = a.offset + int64(n)
		b.addRecord(r)
		if a.batch.ProducerID >= 0 {
			bitutil.SetBit(b.hasProducer, b.row)
			b.producer[b.row] = a.batch.ProducerID
			b.epoch[b.row] = int32(a.batch.ProducerEpoch)
			b.sequence[b.row] = addSequence(a.batch.BaseSequence, n)
		}
		b.row++
		n++
	}
}

func (b *rowBuilder) addRecord(r record.Record) {
	if r.Timestamp != record.None {
		bitutil.SetBit(b.hasTimestamp, b.row)
		b.timestamp[b.row] = r.Timestamp * microsPerMilli
	}
	b.key.add(r.Key)
	b.value.add(r.Value)
	b.headerEnds[b.row+1] = b.headerEnds[b.row] + int32(r.HeaderCount)
	if r.HeaderCount == 0 {
		return
	}
	for name, value := range r.Headers {
		b.headerName.add(name)
		b.headerValue.add(value)
	}
}

func (b *rowBuilder) finish(columns *arrow.Schema) arrow.RecordBatch {
	typeOf := func(i int) arrow.DataType { return columns.Field(i).Type }
	header := array.NewData(typeOf(5).(*arrow.ListType).Elem(), int(b.headerEnds[b.row]), []*memory.Buffer{nil},
		[]arrow.ArrayData{
			b.headerName.finish(arrow.BinaryTypes.String), b.headerValue.finish(arrow.BinaryTypes.Binary),
		}, 0, 0)
	var arrays []arrow.Array
	for _, data := range []arrow.ArrayData{
		numbersOf(typeOf(0), nil, b.partition), numbersOf(typeOf(1), nil, b.offset),
		numbersOf(typeOf(2), b.hasTimestamp, b.timestamp),
		b.key.finish(typeOf(3)), b.value.finish(typeOf(4)),
		array.NewData(typeOf(5), b.row, []*memory.Buffer{nil, bufferOf(b.headerEnds)}, []arrow.ArrayData{header}, 0, 0),
		numbersOf(typeOf(6), b.hasProducer, b.producer), numbersOf(typeOf(7), b.hasProducer, b.epoch),
		numbersOf(typeOf(8), b.hasProducer, b.sequence),
	} {
		arrays = append(arrays, array.MakeFromData(data))
	}
	return array.NewRecordBatch(columns, arrays, int64(b.row))
}

func newBitmap(bits int) []byte { return make([]byte, bitutil.BytesForBits(int64(bits))) }

func bufferOf[N int32 | int64](values []N) *memory.Buffer {
	return memory.NewBufferBytes(arrow.GetBytes(values))
}

// numbersOf returns a column. It has no nulls if isValid is nil.
func numbersOf[N int32 | int64](t arrow.DataType, isValid []byte, values []N) arrow.ArrayData {
	if isValid == nil {
		return array.NewData(t, len(values), []*memory.Buffer{nil, bufferOf(values)}, nil, 0, 0)
	}
	nulls := len(values) - bitutil.CountSetBits(isValid, 0, len(values))
	return array.NewData(
		t, len(values), []*memory.Buffer{memory.NewBufferBytes(isValid), bufferOf(values)}, nil, nulls, 0,
	)
}

// bytesBuilder builds a column of byte strings with a known number of rows.
type bytesBuilder struct {
	isValid, data []byte
	ends          []int32
}

func newBytesBuilder(rows, bytes int) bytesBuilder {
	return bytesBuilder{isValid: newBitmap(rows), data: make([]byte, 0, bytes), ends: make([]int32, 1, rows+1)}
}

// add adds a value, or null for nil.
func (b *bytesBuilder) add(value []byte) {
	if value != nil {
		bitutil.SetBit(b.isValid, len(b.ends)-1)
		b.data = append(b.data, value...)
	}
	b.ends = append(b.ends, int32(len(b.data)))
}

func (b *bytesBuilder) finish(t arrow.DataType) arrow.ArrayData {
	rows := len(b.ends) - 1
	buffers := []*memory.Buffer{memory.NewBufferBytes(b.isValid), bufferOf(b.ends), memory.NewBufferBytes(b.data)}
	return array.NewData(t, rows, buffers, nil, rows-bitutil.CountSetBits(b.isValid, 0, rows), 0)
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
		offset:      batch.Column(0).(*array.Int64),
		timestamp:   batch.Column(1),
		key:         batch.Column(2).(*array.Binary),
		value:       batch.Column(3).(*array.Binary),
		headers:     headers,
		headerName:  header.Field(0).(*array.String),
		headerValue: header.Field(1).(*array.Binary),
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
