package e2e

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// cellTable has the rows that a reader returned, by column. Two cells are equal if they have exactly the same value,
// whatever width or unit the reader chose. testdata/files/readers.mjs writes the same texts.
//
//	integer, decimal   -12.5
//	float              f and its bits as a float64, so the sign of zero counts; NaN
//	text, bytes, UUID  x and the bytes in hexadecimal
//	date               d and the days since 1970
//	timestamp          t and the nanoseconds since 1970; with z at the end if it is an instant
//	time               c and the nanoseconds since midnight
//	duration           the number of its units, which is what Parquet stores
//	list, struct, map  [1,null], {a:1,b:null}, <key=value,key=value> with sorted entries
type cellTable struct {
	Names   []string
	Columns map[string][]string
}

func (c *cellTable) add(b arrow.RecordBatch) {
	if c.Columns == nil {
		c.Columns = map[string][]string{}
		for _, f := range b.Schema().Fields() {
			c.Names = append(c.Names, f.Name)
		}
	}
	for i, column := range b.Columns() {
		cells := slices.Grow(c.Columns[b.ColumnName(i)], column.Len())
		for row := range column.Len() {
			cells = append(cells, valueCell(column, row))
		}
		c.Columns[b.ColumnName(i)] = cells
	}
}

// addAll adds the batches of a reader.
func (c *cellTable) addAll(r array.RecordReader) error {
	defer r.Release()
	for r.Next() {
		c.add(r.RecordBatch())
	}
	return r.Err()
}

// byID returns the numbers of the rows in the order of their ids.
func (c *cellTable) byID() []int {
	ids := c.Columns["id"]
	order := make([]int, len(ids))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(len(ids[a])-len(ids[b]), strings.Compare(ids[a], ids[b]))
	})
	return order
}

// wholeTable stands for all columns, in differences and in limits.
const wholeTable = "*"

// differences returns the first difference of each column that has one.
func (c *cellTable) differences(want *cellTable, equal func(got, want string) bool) map[string]string {
	if !slices.Equal(c.Names, want.Names) {
		return map[string]string{wholeTable: fmt.Sprintf("columns %q; want %q", c.Names, want.Names)}
	}
	found := map[string]string{}
	gotOrder := c.byID()
	wantOrder := want.byID()
	for _, name := range slices.Sorted(maps.Keys(want.Columns)) {
		if len(c.Columns[name]) != len(wantOrder) || len(gotOrder) != len(wantOrder) {
			return map[string]string{
				wholeTable: fmt.Sprintf("%d rows of %s; want %d", len(c.Columns[name]), name, len(wantOrder)),
			}
		}
		for i, row := range wantOrder {
			if got := c.Columns[name][gotOrder[i]]; !equal(got, want.Columns[name][row]) {
				found[name] = fmt.Sprintf("id %s has %.200s; want %.200s",
					want.Columns["id"][row], got, want.Columns[name][row])
				break
			}
		}
	}
	return found
}

func valueCell(a arrow.Array, i int) string {
	if a.IsNull(i) || a.DataType().ID() == arrow.NULL {
		return "null"
	}
	switch a := a.(type) {
	case array.ExtensionArray:
		return valueCell(a.Storage(), i)
	case *array.Dictionary:
		return valueCell(a.Dictionary(), a.GetValueIndex(i))
	case *array.Map:
		return mapCell(a, i)
	case array.ListLike:
		return listCell(a, i)
	case *array.Struct:
		return structCell(a, i)
	}
	return scalarCell(a, i)
}

func scalarCell(a arrow.Array, i int) string {
	switch a := a.(type) {
	case *array.Float16:
		return bitsCell(schema.HalfFloat(a.Value(i)))
	case *array.Float32:
		return bitsCell(float64(a.Value(i)))
	case *array.Float64:
		return bitsCell(a.Value(i))
	case *array.Decimal128:
		return decimalCell(a.Value(i).BigInt().String(), int(a.DataType().(arrow.DecimalType).GetScale()))
	case interface{ Value(int) string }:
		return "x" + hex.EncodeToString([]byte(a.Value(i)))
	case interface{ Value(int) []byte }:
		return "x" + hex.EncodeToString(a.Value(i))
	}
	return timeCell(a, i)
}

func timeCell(a arrow.Array, i int) string {
	switch a := a.(type) {
	case *array.Date32:
		return "d" + strconv.Itoa(int(a.Value(i)))
	case *array.Timestamp:
		if a.DataType().(*arrow.TimestampType).TimeZone != "" {
			return "t" + nanosCell(int64(a.Value(i)), a.DataType()) + "z"
		}
		return "t" + nanosCell(int64(a.Value(i)), a.DataType())
	case *array.Time32:
		return "c" + nanosCell(int64(a.Value(i)), a.DataType())
	case *array.Time64:
		return "c" + nanosCell(int64(a.Value(i)), a.DataType())
	case *array.Duration:
		return strconv.FormatInt(int64(a.Value(i)), 10)
	}
	return a.ValueStr(i) // integers and booleans
}

func nanosCell(n int64, t arrow.DataType) string {
	return new(big.Int).Mul(big.NewInt(n), big.NewInt(int64(unitOf(t)))).String()
}

func bitsCell(f float64) string {
	if math.IsNaN(f) {
		return "NaN"
	}
	return "f" + strconv.FormatUint(math.Float64bits(f), 16)
}

// decimalCell places the point in an integer, and drops the zeros that end the fraction.
func decimalCell(unscaled string, scale int) string {
	if digits, negative := strings.CutPrefix(unscaled, "-"); negative {
		return "-" + decimalCell(digits, scale)
	}
	if unscaled == "0" {
		return unscaled
	}
	if scale <= 0 {
		return unscaled + strings.Repeat("0", -scale)
	}
	digits := strings.Repeat("0", max(0, scale+1-len(unscaled))) + unscaled
	point := len(digits) - scale
	return strings.TrimSuffix(digits[:point]+"."+strings.TrimRight(digits[point:], "0"), ".")
}

func listCell(a array.ListLike, i int) string {
	var items []string
	from, to := a.ValueOffsets(i)
	for at := int(from); at < int(to); at++ {
		items = append(items, valueCell(a.ListValues(), at))
	}
	return "[" + strings.Join(items, ",") + "]"
}

func mapCell(a *array.Map, i int) string {
	var entries []string
	from, to := a.ValueOffsets(i)
	for at := int(from); at < int(to); at++ {
		entries = append(entries, valueCell(a.Keys(), at)+"="+valueCell(a.Items(), at))
	}
	slices.Sort(entries)
	return "<" + strings.Join(entries, ",") + ">"
}

func structCell(a *array.Struct, i int) string {
	var fields []string
	for at, f := range a.DataType().(*arrow.StructType).Fields() {
		fields = append(fields, f.Name+":"+valueCell(a.Field(at), i))
	}
	return "{" + strings.Join(fields, ",") + "}"
}
