package structs

import (
	"database/sql"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// distinctRows is small, because a large heap would hide the cost of garbage collection.
const distinctRows = 1 << 12

// shape is a struct, with the code that a user would write for it.
type shape[T any] struct {
	name     string
	rows     [distinctRows]T // they are appended repeatedly; the index is the ID
	isIntact func(T) bool

	sqlColumns, clickHouseColumns string
	fields                        []arrow.Field

	build  func(b *array.RecordBuilder, first, end int) // b has room for the rows
	unpack func(batch arrow.RecordBatch, consume func(T))
	values func(row *T, into []any) // for pgx; pointers need no allocation
}

func (s *shape[T]) row(i int) *T { return &s.rows[i%distinctRows] }

func (s *shape[T]) columns() (names []string) {
	for _, f := range s.fields {
		names = append(names, f.Name)
	}
	return names
}

type fixedRow struct {
	ID       int64     `ch:"id"`
	Customer int32     `ch:"customer"`
	Price    float64   `ch:"price"`
	Placed   time.Time `ch:"placed"` // in whole seconds, which is all that ClickHouse 18 has
}

func fixedShape() *shape[fixedRow] {
	s := &shape[fixedRow]{
		name:              "fixed-width",
		sqlColumns:        "(id BIGINT, customer INTEGER, price DOUBLE PRECISION, placed TIMESTAMPTZ)",
		clickHouseColumns: "(id Int64, customer Int32, price Float64, placed DateTime)",
		fields: []arrow.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "customer", Type: arrow.PrimitiveTypes.Int32},
			{Name: "price", Type: arrow.PrimitiveTypes.Float64},
			{Name: "placed", Type: arrow.FixedWidthTypes.Timestamp_us},
		},
		unpack: unpackFixed,
		values: func(row *fixedRow, into []any) { copy(into, []any{&row.ID, &row.Customer, &row.Price, &row.Placed}) },
	}
	for i := range s.rows {
		s.rows[i] = fixedRow{int64(i), int32(i * 7 % 1000), float64(i) / 100, time.Unix(1.8e9+int64(i), 0).UTC()}
	}
	s.isIntact = func(row fixedRow) bool {
		row.Placed = row.Placed.UTC()
		return row == *s.row(int(row.ID))
	}
	s.build = func(b *array.RecordBuilder, first, end int) {
		ids := b.Field(0).(*array.Int64Builder)
		customers := b.Field(1).(*array.Int32Builder)
		prices := b.Field(2).(*array.Float64Builder)
		times := b.Field(3).(*array.TimestampBuilder)
		for i := first; i < end; i++ {
			row := s.row(i)
			ids.UnsafeAppend(row.ID)
			customers.UnsafeAppend(row.Customer)
			prices.UnsafeAppend(row.Price)
			times.UnsafeAppend(arrow.Timestamp(row.Placed.UnixMicro()))
		}
	}
	return s
}

func unpackFixed(batch arrow.RecordBatch, consume func(fixedRow)) {
	customers := batch.Column(1).(*array.Int32).Int32Values()
	prices := batch.Column(2).(*array.Float64).Float64Values()
	times := batch.Column(3).(*array.Timestamp).TimestampValues()
	for i, id := range batch.Column(0).(*array.Int64).Int64Values() {
		consume(fixedRow{id, customers[i], prices[i], time.UnixMicro(int64(times[i])).UTC()})
	}
}

type mixedRow struct {
	ID    int64           `ch:"id"`
	Email string          `ch:"email"`
	Score sql.NullFloat64 `ch:"score"`
}

func mixedShape() *shape[mixedRow] {
	s := &shape[mixedRow]{
		name:              "mixed",
		sqlColumns:        "(id BIGINT, email VARCHAR, score DOUBLE PRECISION)",
		clickHouseColumns: "(id Int64, email String, score Nullable(Float64))",
		fields: []arrow.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "email", Type: arrow.BinaryTypes.String},
			{Name: "score", Type: arrow.PrimitiveTypes.Float64, Nullable: true},
		},
		unpack: unpackMixed,
		values: func(row *mixedRow, into []any) { copy(into, []any{&row.ID, &row.Email, &row.Score}) },
	}
	for i := range s.rows {
		s.rows[i] = mixedRow{ID: int64(i), Email: fmt.Sprintf("user%d@example.com", i*i)}
		if i%5 > 0 {
			s.rows[i].Score = sql.NullFloat64{Float64: float64(i) / 8, Valid: true}
		}
	}
	s.isIntact = func(row mixedRow) bool { return row == *s.row(int(row.ID)) }
	s.build = func(b *array.RecordBuilder, first, end int) {
		ids := b.Field(0).(*array.Int64Builder)
		emails := b.Field(1).(*array.StringBuilder)
		emails.ReserveData((end - first) * len("user12345678@example.com"))
		scores := b.Field(2).(*array.Float64Builder)
		for i := first; i < end; i++ {
			row := s.row(i)
			ids.UnsafeAppend(row.ID)
			emails.Append(row.Email)
			if row.Score.Valid {
				scores.UnsafeAppend(row.Score.Float64)
			} else {
				scores.UnsafeAppendBoolToBitmap(false)
			}
		}
	}
	return s
}

// unpackMixed copies the strings, because a row must outlast its batch.
func unpackMixed(batch arrow.RecordBatch, consume func(mixedRow)) {
	emails := batch.Column(1).(*array.String)
	offsets := emails.ValueOffsets()
	text := string(emails.ValueBytes())
	scores := batch.Column(2).(*array.Float64)
	for i, id := range batch.Column(0).(*array.Int64).Int64Values() {
		row := mixedRow{ID: id, Email: text[offsets[i]-offsets[0] : offsets[i+1]-offsets[0]]}
		if scores.IsValid(i) {
			row.Score = sql.NullFloat64{Float64: scores.Value(i), Valid: true}
		}
		consume(row)
	}
}
