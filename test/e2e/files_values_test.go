package e2e

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/float16"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

const blockRows = 65_536

// sampleRows returns the rows with the ids from first on. The first word of a column's name selects its values:
//
//	few      five distinct values
//	one      one distinct value
//	drifting few in the first block, many in the second, and few again in the third
//	gaps     only nulls in the second block
//	none     only nulls
//	small    numbers up to 100, which every wider type holds
//	low      2^20 consecutive integers, decimals or times at the low end of the range, which Parquet has as deltas
//	high     the same at the high end
//	far      times of the years 1 to 9999, instead of 1900 to 2261
//	long     text of up to 1.5 MiB
//	country  three names for partitions
//
// All other columns have the extremes of their type, random values and nulls.
func sampleRows(s *arrow.Schema, first, rows int) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	defer b.Release()
	for i, f := range s.Fields() {
		style, _, _ := strings.Cut(f.Name, "_")
		m := newSampler(style, uint64(first<<8+i))
		for row := range rows {
			m.appendRow(b.Field(i), f.Nullable, first+row, row)
		}
	}
	return b.NewRecordBatch()
}

// sampler makes the values of one column.
type sampler struct {
	*rand.Rand
	source *rand.PCG
	style  string
	count  int // of values so far; the first ones are the extremes
}

func newSampler(style string, seed uint64) *sampler {
	source := rand.NewPCG(seed, 1)
	return &sampler{Rand: rand.New(source), source: source, style: style}
}

func (m *sampler) appendRow(b array.Builder, nullable bool, id, row int) {
	second := row/blockRows == 1
	switch {
	case m.style == "id":
		b.(*array.Int64Builder).Append(int64(id))
	case m.style == "country":
		b.(*array.StringBuilder).Append([]string{"IT", "SE", "NZ"}[id%3])
	case m.style == "none", m.style == "gaps" && second, nullable && m.IntN(7) == 0:
		b.AppendNull()
	case m.style == "one":
		m.appendOneOf(b, 1)
	case m.style == "few", m.style == "drifting" && !second:
		m.appendOneOf(b, 5)
	default:
		m.appendValue(b)
	}
}

// appendOneOf appends one of n values, which are the same in every call.
func (m *sampler) appendOneOf(b array.Builder, n int) {
	which := m.IntN(n)
	before := *m.source
	m.source.Seed(uint64(which), 2)
	m.count = which
	m.appendValue(b)
	*m.source = before
}

func (m *sampler) appendValue(b array.Builder) {
	switch b := b.(type) {
	case *array.MapBuilder:
		m.appendMap(b)
	case *array.ListBuilder:
		b.Append(true)
		for range m.IntN(4) {
			m.appendOrNull(b.ValueBuilder())
		}
	case *array.StructBuilder:
		b.Append(true)
		for i := range b.NumField() {
			m.appendOrNull(b.FieldBuilder(i))
		}
	case interface{ StorageBuilder() array.Builder }:
		m.appendValue(b.StorageBuilder())
	default:
		m.appendScalar(b)
		m.count++
	}
}

func (m *sampler) appendOrNull(b array.Builder) {
	if m.IntN(5) == 0 {
		b.AppendNull()
		return
	}
	m.appendValue(b)
}

// appendMap appends up to three entries. Their keys are distinct, and both text and integers can be made of them.
func (m *sampler) appendMap(b *array.MapBuilder) {
	b.Append(true)
	for i := range m.IntN(4) {
		if err := b.KeyBuilder().AppendValueFromString(fmt.Sprint(10*i + m.IntN(10))); err != nil {
			panic(err)
		}
		m.appendOrNull(b.ItemBuilder())
	}
}

func (m *sampler) appendScalar(b array.Builder) {
	switch b := b.(type) {
	case *array.BooleanBuilder:
		b.Append(m.IntN(2) == 0)
	case *array.Float16Builder:
		b.Append(float16.FromBits(extremeOr(
			m, uint16(m.IntN(0x7c00)), 0, 0x8000, 1, 0x7bff, 0xfbff, 0x7c00, 0xfc00, 0x7e00,
		)))
	case *array.Float32Builder:
		b.Append(float32(m.float(math.SmallestNonzeroFloat32, math.MaxFloat32)))
	case *array.Float64Builder:
		b.Append(m.float(math.SmallestNonzeroFloat64, math.MaxFloat64))
	case *array.Decimal128Builder:
		b.Append(m.decimal(b.Type().(*arrow.Decimal128Type).Precision))
	case *array.StringBuilder:
		b.Append(m.text())
	case *array.BinaryBuilder:
		b.Append(extremeOr(m, m.bytes(m.IntN(20)), []byte{}, []byte{0}, []byte{0xff, 0xfe, 0}))
	case *array.FixedSizeBinaryBuilder:
		width := b.Type().(*arrow.FixedSizeBinaryType).ByteWidth
		b.Append(extremeOr(m, m.bytes(width), make([]byte, width), []byte(strings.Repeat("\xff", width))))
	default:
		m.appendInteger(b)
	}
}

func (m *sampler) appendInteger(b array.Builder) {
	switch b := b.(type) {
	case *array.Int8Builder:
		b.Append(int8(m.between(math.MinInt8, math.MaxInt8)))
	case *array.Int16Builder:
		b.Append(int16(m.between(math.MinInt16, math.MaxInt16)))
	case *array.Int32Builder:
		b.Append(int32(m.between(math.MinInt32, math.MaxInt32)))
	case *array.Int64Builder:
		b.Append(m.between(math.MinInt64, math.MaxInt64))
	case *array.Uint8Builder:
		b.Append(uint8(m.between(0, math.MaxUint8)))
	case *array.Uint16Builder:
		b.Append(uint16(m.between(0, math.MaxUint16)))
	case *array.Uint32Builder:
		b.Append(uint32(m.between(0, math.MaxUint32)))
	case *array.Uint64Builder:
		b.Append(extremeOr(m, m.Uint64(), 0, math.MaxUint64, math.MaxInt64, math.MaxInt64+1))
	default:
		m.appendTime(b)
	}
}

func (m *sampler) appendTime(b array.Builder) {
	const day = 24 * time.Hour
	switch b := b.(type) {
	case *array.Date32Builder:
		from, to := m.seconds()
		b.Append(arrow.Date32(m.between(from/86_400, to/86_400-1)))
	case *array.TimestampBuilder:
		from, to := m.seconds()
		perSecond := int64(time.Second / unitOf(b.Type()))
		b.Append(arrow.Timestamp(m.between(from*perSecond, to*perSecond-1)))
	case *array.Time32Builder:
		b.Append(arrow.Time32(m.between(0, int64(day/unitOf(b.Type()))-1)))
	case *array.Time64Builder:
		b.Append(arrow.Time64(m.between(0, int64(day/unitOf(b.Type()))-1)))
	case *array.DurationBuilder:
		most := math.MaxInt64 / int64(unitOf(b.Type()))
		b.Append(arrow.Duration(m.between(-most, most)))
	default:
		panic("no values of type " + b.Type().String())
	}
}

func unitOf(t arrow.DataType) time.Duration {
	return t.(arrow.TemporalWithUnit).TimeUnit().Multiplier()
}

// seconds returns the range of dates and timestamps.
func (m *sampler) seconds() (from, to int64) {
	start := func(year int) int64 { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).Unix() }
	if m.style == "far" {
		return start(1), start(10_000)
	}
	return start(1900), start(2262)
}

// extremeOr returns each of the extremes first, and later mostly the ordinary value.
func extremeOr[T any](m *sampler, ordinary T, extremes ...T) T {
	if m.count < len(extremes) {
		return extremes[m.count]
	}
	if m.IntN(16) == 0 {
		return extremes[m.IntN(len(extremes))]
	}
	return ordinary
}

func (m *sampler) between(least, most int64) int64 {
	switch m.style {
	case "small":
		return m.between100(least)
	case "low":
		return least + m.offset()
	case "high":
		return most - m.offset()
	}
	return extremeOr(m, least+int64(m.Uint64N(uint64(most-least))), least, most, 0, max(least, -1), 1)
}

func (m *sampler) offset() int64 { return extremeOr(m, m.Int64N(1<<20), 0, 1<<20-1) }

func (m *sampler) between100(least int64) int64 { return max(least, m.Int64N(200)-100) }

func (m *sampler) float(smallest, largest float64) float64 {
	return extremeOr(m, m.NormFloat64()*1e3, math.NaN(), 0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), smallest,
		largest, -largest, 0.1)
}

func (m *sampler) decimal(digits int32) decimal128.Num {
	if m.style == "small" {
		return decimal128.FromI64(m.between100(-100))
	}
	most := decimal128.GetMaxValue(digits)
	if m.style == "low" || m.style == "high" {
		return decimal128.FromI64(m.between(-int64(most.LowBits()), int64(most.LowBits())))
	}
	n := new(big.Int).SetBytes(m.bytes(16))
	ordinary := decimal128.FromBigInt(n.Mod(n, most.BigInt()))
	if m.IntN(2) == 0 {
		ordinary = ordinary.Negate()
	}
	return extremeOr(m, ordinary, most, most.Negate(), decimal128.Num{}, decimal128.FromI64(-1))
}

var oddTexts = []string{
	"", "plain", "größe 日本語 🦆", `a "quote", a comma`, "two\nlines\r\n", " ", "null", "\x00\t\\", "\U0010ffff",
}

func (m *sampler) text() string {
	if m.style != "long" {
		return extremeOr(m, fmt.Sprintf("item %x", m.Uint64()>>m.IntN(40)), oddTexts...)
	}
	if m.count == 0 {
		return strings.Repeat("長", 1<<19)
	}
	return strings.Repeat("é", m.IntN(200)) + fmt.Sprintf("%x", m.bytes(m.IntN(200)))
}

func (m *sampler) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(m.Uint32())
	}
	return b
}
