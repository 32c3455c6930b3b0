package source

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/format/files/avrocheck"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// avroReader reads Avro object container files, block by block.
type avroReader struct {
	file     *ocf.Reader
	batch    *batchBuilder
	columns  []avroAppender
	names    []string      // nil: the values are not records, and form a single column
	iceberg  *arrow.Schema // nil: the file is not read by field ids
	conform  *batchConformer
	done     int64
	maxRows  int
	maxBytes int
	memory   Reservation
	decoded  int // bytes of the current row as Go values
}

// maxAvroBlock is the largest size of a block, stored and decompressed. A whole block is in memory; usual
// blocks have about 64 KiB.
const maxAvroBlock = 64 << 20

func (s *Source) startAvro(opts Options) error {
	r := &avroReader{maxBytes: opts.Memory.batchBytes(), memory: opts.Memory}
	if err := r.open(s.in.head); err != nil {
		return err
	}
	s.rows = r
	canonical, err := s.planAvro(r, opts)
	if err != nil {
		return err
	}
	r.batch = newBatchBuilder(canonical, opts)
	r.maxRows = r.batch.maxRows(opts)
	for _, b := range r.batch.builders {
		r.columns = append(r.columns, newAvroAppender(b))
	}
	return nil
}

// planAvro prepares the conversion of the file's columns, and returns the schema in which they are decoded.
func (s *Source) planAvro(r *avroReader, opts Options) (decoded *schema.Schema, err error) {
	root := r.file.Schema().Root()
	types := newAvroTypes(root, opts.Memory)
	if opts.FieldNames != nil {
		root, err = s.withoutSkipped(*root, opts)
		if err != nil {
			return nil, err
		}
	}
	decoded, err = s.avroColumns(root, *types)
	if err != nil {
		return nil, err
	}
	if root.Type == "record" {
		r.names = decoded.Names()
	}

	from := decoded
	types.names = opts.FieldNames
	if types.names != nil {
		from, err = s.avroColumns(root, *types)
		if err != nil {
			return nil, err
		}
		r.iceberg = from.Arrow()
	}
	r.conform, err = s.conformTo(from.Arrow(), opts)
	return decoded, err
}

func (r *avroReader) blockBytes() int { return r.memory.limit(maxAvroBlock, perRowByte) }

// open reads the header of the file.
func (r *avroReader) open(in io.Reader) (err error) {
	types := RawAvroTypes()
	if r.memory != 0 {
		for _, name := range []string{"record", "array", "map"} {
			types = append(types, avro.CustomType{AvroType: name, Decode: r.account})
		}
	}

	limit := r.memory.limit(math.MaxInt, perHeaderByte)
	header := &io.LimitedReader{R: in, N: int64(limit)}
	block := int64(r.blockBytes())
	r.file, err = avrocheck.NewReader(
		header, ocf.WithMaxBlockBytes(block), ocf.WithMaxDecompressedBlockBytes(block), ocf.WithSchemaOpts(types...),
	)
	if header.N == 0 {
		return errExceeds("the Avro header", limit)
	}
	header.N = math.MaxInt64
	return cutOff("Avro", err)
}

// account limits the memory of a row while it is decoded. The size of its block does not, because records and nulls
// need no bytes there.
func (r *avroReader) account(v any, _ *avro.SchemaNode) (any, error) {
	switch v := v.(type) {
	case []any:
		r.decoded += 24 + 32*len(v)
	case map[string]any:
		r.decoded += 336 + 64*len(v)
	}
	if limit := int(r.memory) / 2; r.decoded > limit {
		return nil, errExceeds("the decoded row", limit)
	}
	return v, nil
}

// avroColumns returns the columns of the file: the fields of its record, or a single column if its values are
// not records.
func (s *Source) avroColumns(root *avro.SchemaNode, types avroTypes) (*schema.Schema, error) {
	fields := []avro.SchemaField{{Name: valueColumn, Type: *root}}
	if root.Type == "record" {
		fields = root.Fields
		types.open = []string{fullName(root)}
	}
	columns := &schema.Schema{}
	for _, f := range fields {
		t, err := types.columnType(&f.Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "%s: column %q: %w", s.name, f.Name, err).
				WithHint("omit the column, or write it as another type")
		}
		columns.Fields = append(columns.Fields, schema.Field{
			Name:     types.names.nameOf(f.Name, avroFieldID(&f)),
			Type:     t,
			Nullable: true,
		})
	}
	return columns, nil
}

func (r *avroReader) close() error { return r.file.Close() }

func (r *avroReader) next() (arrow.RecordBatch, error) {
	first := r.done + 1
	size := 0
	for r.batch.rows < r.maxRows && size < r.maxBytes {
		r.decoded = 0
		var v any
		err := r.file.Decode(&v)
		if errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		// Package ocf has no error type for its limits.
		exceedsLimit := err != nil && strings.Contains(err.Error(), "(raise WithMax")
		if exceedsLimit || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
			err = errExceeds("the Avro block", r.blockBytes())
		}
		if err != nil {
			return nil, fmt.Errorf("row %d: %w", r.done+1, cutOff("Avro", err))
		}

		r.done++
		n, err := r.row(v)
		if err != nil {
			return nil, err
		}
		size += n
	}

	if r.batch.rows == 0 {
		return nil, io.EOF
	}
	r.conform.mem.Renew()
	batch, err := r.batch.finish()
	if err != nil {
		return nil, err
	}
	if r.iceberg != nil {
		batch = relabelBatch(batch, r.iceberg)
	}
	return r.conform.conform(batch, first)
}

// row appends a decoded Avro record to the current batch, and returns its approximate size in bytes.
func (r *avroReader) row(v any) (int, error) {
	r.batch.rows++
	if r.names == nil {
		return r.cell(0, v)
	}
	record, ok := v.(map[string]any)
	if !ok {
		return 0, fmt.Errorf("row %d: expected an Avro record, got %T", r.done, v)
	}
	total := 0
	for i, name := range r.names {
		n, err := r.cell(i, record[name])
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

func (r *avroReader) cell(i int, v any) (int, error) {
	if err := r.columns[i](v); err != nil {
		return 0, fmt.Errorf("row %d, column %q: %w", r.done, r.batch.schema.Field(i).Name, err)
	}
	return sizeOf(v), nil
}

func sizeOf(v any) (n int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case []byte:
		return len(v)
	case []any:
		for _, e := range v {
			n += sizeOf(e)
		}
	case map[string]any:
		for k, e := range v {
			n += len(k) + sizeOf(e)
		}
	}
	return n + 8
}

// avroAppender adds a decoded value to a builder.
type avroAppender func(v any) error

func newAvroAppender(b array.Builder) avroAppender {
	add := avroValue(b)
	return func(v any) error {
		if v == nil {
			b.AppendNull()
			return nil
		}
		return add(v)
	}
}

func avroValue(b array.Builder) avroAppender {
	switch b := b.(type) {
	case *array.BooleanBuilder:
		return avroScalar(b.Append)
	case *array.Int32Builder:
		return avroScalar(b.Append)
	case *array.Int64Builder:
		return avroScalar(b.Append)
	case *array.Float32Builder:
		return avroScalar(b.Append)
	case *array.Float64Builder:
		return avroScalar(b.Append)
	case *array.StringBuilder:
		return avroBytes(convert.Load.Appender(b))
	case *array.BinaryBuilder:
		return avroBytes(func(v []byte) error {
			b.Append(v)
			return nil
		})
	case *array.FixedSizeBinaryBuilder:
		width := b.Type().(*arrow.FixedSizeBinaryType).ByteWidth
		return avroBytes(func(v []byte) error {
			if len(v) != width {
				return fmt.Errorf("Avro fixed value has %d bytes; expected %d", len(v), width)
			}
			b.Append(v)
			return nil
		})
	case *array.MonthDayNanoIntervalBuilder:
		return avroBytes(func(v []byte) error { return appendPacked(b, v) })
	case *array.Decimal128Builder:
		return avroBytes(avroDecimal(b))
	case *array.Date32Builder:
		return avroScalar(func(v int32) { b.Append(arrow.Date32(v)) })
	case *array.Time32Builder:
		return avroScalar(func(v int32) { b.Append(arrow.Time32(v)) })
	case *array.Time64Builder:
		return avroScalar(func(v int64) { b.Append(arrow.Time64(v)) })
	case *array.TimestampBuilder:
		return avroScalar(func(v int64) { b.Append(arrow.Timestamp(v)) })
	case *array.MapBuilder:
		return avroMap(b)
	case *array.ListBuilder:
		return avroList(b)
	case *array.StructBuilder:
		return avroStruct(b)
	}
	panic("BUG: no Avro type becomes " + b.Type().String())
}

func avroScalar[T any](add func(T)) avroAppender {
	return func(v any) error {
		t, ok := v.(T)
		if !ok {
			return fmt.Errorf("Avro value has type %T; expected %T", v, t)
		}
		add(t)
		return nil
	}
}

// avroBytes returns an appender for a type that is stored as bytes.
func avroBytes(add func([]byte) error) avroAppender {
	return func(v any) error {
		switch v := v.(type) {
		case string:
			return add([]byte(v))
		case []byte:
			return add(v)
		}
		return fmt.Errorf("expected Avro bytes, got %T", v)
	}
}

// avroDecimal returns a function that appends an Avro decimal, stored as a big-endian two's complement integer, to b.
func avroDecimal(b *array.Decimal128Builder) func([]byte) error {
	precision := b.Type().(*arrow.Decimal128Type).Precision
	return func(v []byte) error {
		var hi, lo uint64
		if len(v) > 0 && v[0] >= 0x80 {
			hi = ^uint64(0)
			lo = ^uint64(0)
		}
		sign := byte(hi)
		for len(v) > 16 && v[0] == sign { // a fixed may be wider than its value
			v = v[1:]
		}
		for _, c := range v {
			hi = hi<<8 | lo>>56
			lo = lo<<8 | uint64(c)
		}
		n := decimal128.New(int64(hi), lo)
		signChanged := (n.Sign() < 0) != (sign != 0)
		if len(v) > 16 || signChanged || !schema.FitsPrecision(n, precision) {
			return fmt.Errorf("Avro decimal value has more than %d digits", precision)
		}
		b.Append(n)
		return nil
	}
}

func avroList(b *array.ListBuilder) avroAppender {
	elem := newAvroAppender(b.ValueBuilder())
	return func(v any) error {
		values, ok := v.([]any)
		if !ok {
			return fmt.Errorf("expected an Avro array, got %T", v)
		}
		b.Append(true)
		for _, e := range values {
			if err := elem(e); err != nil {
				return err
			}
		}
		return nil
	}
}

func avroMap(b *array.MapBuilder) avroAppender {
	key := newAvroAppender(b.KeyBuilder())
	item := newAvroAppender(b.ItemBuilder())
	return func(v any) error {
		values, ok := v.(map[string]any)
		if !ok {
			return fmt.Errorf("expected an Avro map, got %T", v)
		}
		b.Append(true)
		for _, k := range slices.Sorted(maps.Keys(values)) { // sorted, for a deterministic order
			if err := errors.Join(key(k), item(values[k])); err != nil {
				return err
			}
		}
		return nil
	}
}

func avroStruct(b *array.StructBuilder) avroAppender {
	t := b.Type().(*arrow.StructType)
	fields := make([]avroAppender, t.NumFields())
	for i := range fields {
		fields[i] = newAvroAppender(b.FieldBuilder(i))
	}
	return func(v any) error {
		record, ok := v.(map[string]any)
		if !ok {
			return fmt.Errorf("expected an Avro record, got %T", v)
		}
		b.Append(true)
		for i, add := range fields {
			if err := add(record[t.Field(i).Name]); err != nil {
				return fmt.Errorf("field %q: %w", t.Field(i).Name, err)
			}
		}
		return nil
	}
}
