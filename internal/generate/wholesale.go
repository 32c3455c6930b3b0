package generate

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// WholesaleRows is the default row count of the generated benchmark table (see Wholesale).
const WholesaleRows = 6_000_000

// Wholesale returns the order lines of a wholesaler: one wide table, lines. Its columns have the properties
// that make scans of real fact tables fast or slow: decimals with few digits, dates that follow from each
// other, flags that follow from the dates, keys in approximate order and in none, and text with rare and
// frequent words.
//
// An order has one to seven adjacent lines. Order keys ascend with gaps. Orders that are close to each other
// are swapped within 64 orders, and every sixteenth order may be up to 4,096 places away, as if many tills
// wrote at once.
func Wholesale(seed uint64, rows int64) Table {
	w := newWholesaler(seed, rows)
	return Table{
		Name: "lines", Rows: w.rows, SortBy: []string{"order_key"}, walk: w.walk,
		Schema: arrow.NewSchema([]arrow.Field{
			must("order_key", int64Type), must("part_key", int64Type), must("supplier_key", int64Type),
			must("line_number", int32Type),
			must("quantity", totalType), must("extended_price", amountType), must("discount", totalType),
			must("tax", totalType),
			must("return_flag", textType), must("line_status", textType),
			must("shipped", dateType), must("promised", dateType), must("received", dateType),
			must("instruction", textType), must("mode", textType), must("comment", textType),
		}, nil),
	}
}

var amountType = &arrow.Decimal128Type{Precision: 15, Scale: 2}

// The date range of generated orders, and the cutoff date after which order lines count as not yet shipped or received.
var (
	firstOrder = dayOf(2017, time.January, 1)
	lastOrder  = dayOf(2023, time.August, 1)
	closing    = dayOf(2020, time.June, 15)
)

func dayOf(year int, month time.Month, d int) int64 {
	return time.Date(year, month, d, 0, 0, 0, 0, time.UTC).Unix() / 86_400
}

var (
	instructions = []string{"hand over in person", "leave with a neighbour", "return when refused", "no instruction"}
	modes        = []string{"barge", "courier", "freighter", "parcel", "pallet truck", "rail", "van"}
)

type wholesaler struct {
	seed                   uint64
	rows, parts, suppliers int64
}

func newWholesaler(seed uint64, rows int64) wholesaler {
	rows = max(rows, 0)
	return wholesaler{seed: seed, rows: rows, parts: rows/30 + 1, suppliers: rows/600 + 1}
}

// walk appends the order lines to b, order by order, until more returns false.
func (w wholesaler) walk(b *array.RecordBuilder, more func() bool) {
	to := newWholesaleRow(b)
	left := w.rows
	for i := int64(0); left > 0; i++ {
		r := randomOf(w.seed, kindWholesale, i)
		key := w.orderKey(i)
		day := firstOrder + r.below(lastOrder-firstOrder)
		lines := min(1+r.below(7), left)
		left -= lines
		for n := range lines {
			to.append(w.line(&r, key, n+1, day))
			if !more() {
				return
			}
		}
	}
}

// orderKey returns the key of the i-th generated order. Keys roughly ascend; they are shuffled by swaps, so they stay
// unique.
func (w wholesaler) orderKey(i int64) int64 {
	if i%16 == 5 {
		far := randomOf(w.seed, kindTill, i>>12)
		i ^= far.below(256) << 4
	}
	near := randomOf(w.seed, kindTill, ^(i >> 6))
	i ^= near.below(64)
	gap := randomOf(w.seed, kindGap, i)
	return 1 + 4*i + gap.below(4)
}

// wholesaleLine is one order line of the generated benchmark table. Money and quantities are in hundredths.
type wholesaleLine struct {
	order, part, supplier, number  int64
	quantity, price, discount, tax int64
	returnFlag, status             string
	shipped, promised, received    int64 // days since 1970
	instruction, mode              string
	comment                        random // what comment makes its words of
}

func (w wholesaler) line(r *random, order, number, ordered int64) wholesaleLine {
	l := wholesaleLine{order: order, number: number, part: 1 + r.below(w.parts)}
	l.supplier = 1 + scatter((4*l.part+r.below(4))%w.suppliers, w.suppliers)
	units := 1 + r.below(50)
	l.quantity = 100 * units
	l.price = units * w.unitPrice(l.part)
	l.discount = r.below(11)
	l.tax = r.below(9)
	l.shipped = ordered + 1 + r.below(121)
	l.promised = ordered + 30 + r.below(61)
	l.received = l.shipped + 1 + r.below(30)
	l.returnFlag, l.status = outcome(r, l.shipped, l.received)
	l.instruction = pick(r, instructions)
	l.mode = pick(r, modes)
	l.comment = random(r.next())
	return l
}

// unitPrice returns the price in cents of the product with the given part_key.
func (w wholesaler) unitPrice(part int64) int64 {
	r := randomOf(w.seed, kindPart, part)
	return 90_000 + r.below(120_000)
}

// outcome returns an order line's flags as of the cutoff date. returnFlag is K (kept) or R (returned) once received,
// and U (unknown) before. status is D (done) once shipped, and O (open) before.
func outcome(r *random, shipped, received int64) (returnFlag, status string) {
	returnFlag = "U"
	status = "O"
	if shipped <= closing {
		status = "D"
	}
	if received <= closing {
		returnFlag = "K"
		if r.chance(500) {
			returnFlag = "R"
		}
	}
	return returnFlag, status
}

// wholesaleRow appends order lines to an Arrow record builder. It looks up the column builders once, for speed.
type wholesaleRow struct {
	order, part, supplier          *array.Int64Builder
	number                         *array.Int32Builder
	quantity, price, discount, tax *array.Decimal128Builder
	returnFlag, status             *array.StringBuilder
	shipped, promised, received    *array.Date32Builder
	instruction, mode, comment     *array.StringBuilder
	text                           []byte
}

func newWholesaleRow(b *array.RecordBuilder) *wholesaleRow {
	i64 := func(i int) *array.Int64Builder { return b.Field(i).(*array.Int64Builder) }
	dec := func(i int) *array.Decimal128Builder { return b.Field(i).(*array.Decimal128Builder) }
	text := func(i int) *array.StringBuilder { return b.Field(i).(*array.StringBuilder) }
	date := func(i int) *array.Date32Builder { return b.Field(i).(*array.Date32Builder) }
	return &wholesaleRow{
		order: i64(0), part: i64(1), supplier: i64(2), number: b.Field(3).(*array.Int32Builder),
		quantity: dec(4), price: dec(5), discount: dec(6), tax: dec(7),
		returnFlag: text(8), status: text(9),
		shipped: date(10), promised: date(11), received: date(12),
		instruction: text(13), mode: text(14), comment: text(15),
	}
}

func (to *wholesaleRow) append(l wholesaleLine) {
	to.order.Append(l.order)
	to.part.Append(l.part)
	to.supplier.Append(l.supplier)
	to.number.Append(int32(l.number))
	to.quantity.Append(decimal128.FromI64(l.quantity))
	to.price.Append(decimal128.FromI64(l.price))
	to.discount.Append(decimal128.FromI64(l.discount))
	to.tax.Append(decimal128.FromI64(l.tax))
	to.returnFlag.Append(l.returnFlag)
	to.status.Append(l.status)
	to.shipped.Append(arrow.Date32(l.shipped))
	to.promised.Append(arrow.Date32(l.promised))
	to.received.Append(arrow.Date32(l.received))
	to.instruction.Append(l.instruction)
	to.mode.Append(l.mode)
	to.text = appendComment(to.text[:0], l.comment)
	to.comment.BinaryBuilder.Append(to.text)
}
