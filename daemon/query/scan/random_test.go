package scan

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestRandomQueries compares the scan with the reference, on random rows of all types and
// random queries, with and without pruning, with one worker and with four, whole and in slices. A failure prints
// its seed, which replays it.
func TestRandomQueries(t *testing.T) {
	seeds := uint64(80)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), ref: reference{meant: map[*expr.Expr]val{}}}
		g.makeLake(t)
		for n := range 20 {
			q := g.query()
			want := g.ref.query(q, g.rows)
			if len(q.GroupBy) > 0 && len(q.OrderBy) == 0 {
				slices.Sort(want)
			}
			for _, opts := range []Options{
				{Pool: NewPool(math.MaxInt64, 1)},
				{Pool: NewPool(math.MaxInt64, 4), BatchRows: 7},
				{Pool: NewPool(math.MaxInt64, 4), NoPrune: true},
				{Pool: NewPool(math.MaxInt64, 4), SliceRows: 3},
				{Pool: NewPool(math.MaxInt64, 4), SliceRows: 9, thresholds: lowThresholds[n%len(lowThresholds)]},
			} {
				got, err := g.lake.query(q, opts)
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d query %d %+v:\nselect %v\nwhere %v\n"+
						"group %v having %v order %v limit %v offset %d\n got %q, %v\nwant %q",
						seed, n, opts, itemsText(q), q.Where, q.GroupBy, q.Having, orderTexts(q), text(q.Limit),
						q.Offset, got, err, want)
				}
			}
		}
	}
}

func itemsText(q *expr.Query) (out []string) {
	for _, i := range q.Select {
		out = append(out, i.Expr.String())
	}
	return out
}

func orderTexts(q *expr.Query) (out []string) {
	for _, o := range q.OrderBy {
		out = append(out, orderText(o.Expr, o))
	}
	return out
}

func text(n *int64) string {
	if n == nil {
		return "none"
	}
	return strconv.FormatInt(*n, 10)
}

// generator makes tables, queries and what the reference needs to know.
type generator struct {
	*rand.Rand
	lake *lake
	rows []refRow
	ref  reference

	keepsRows bool // no row is deleted
}

var randomColumns = []string{
	"a TINYINT", "b INTEGER", "c BIGINT", "d UBIGINT", "e DOUBLE", "f FLOAT", "g DECIMAL(12,3)", "h VARCHAR",
	"i BOOLEAN", "j DATE", "k TIMESTAMP", "l TIMESTAMPTZ_S", "m BLOB", "n TIME_MS", "o USMALLINT", "p DECIMAL(38,10)",
	"q BINARY(2)", "r DURATION_MS", "s INTEGER[]", "t UUID",
}

// earlier has types that columns may have had before, from the oldest on. "" means that the
// column did not exist. The index keys of most are others than those of the current type.
var earlier = map[string][][2]string{
	"a": {{"", "TINYINT"}},
	"b": {{"SMALLINT", "SMALLINT"}, {"UTINYINT", "SMALLINT"}},
	"d": {{"UTINYINT", "UINTEGER"}, {"UINTEGER", "UINTEGER"}},
	"e": {{"FLOAT", "FLOAT"}, {"SMALLINT", "INTEGER"}, {"UTINYINT", "DECIMAL(9,0)"}},
	"f": {{"SMALLINT", "SMALLINT"}, {"", "FLOAT"}},
	"g": {{"", ""}, {"INTEGER", "INTEGER"}, {"INTEGER", "DECIMAL(11,1)"}, {"DECIMAL(7,2)", "DECIMAL(9,2)"}},
	"h": {
		{"", ""}, {"INTEGER", "DECIMAL(12,2)"}, {"DECIMAL(9,1)", "DECIMAL(12,2)"}, {"DATE", "TIMESTAMP_S"},
		{"BOOLEAN", "VARCHAR"}, {"FLOAT", "DOUBLE"},
	},
	"k": {{"DATE", "TIMESTAMP_S"}, {"TIMESTAMP_S", "TIMESTAMP_MS"}},
	"l": {{"TIMESTAMPTZ_S", ""}},
	"n": {{"TIME_S", "TIME_S"}},
	"o": {{"UTINYINT", "UTINYINT"}},
	"p": {{"DECIMAL(20,10)", "DECIMAL(20,10)"}, {"BIGINT", "BIGINT"}, {"UBIGINT", "DECIMAL(24,4)"}},
	"r": {{"DURATION_S", "DURATION_MS"}},
	"s": {{"", ""}, {"TINYINT[]", "SMALLINT[]"}},
	"t": {{"BINARY(16)", "BINARY(16)"}, {"BINARY(16)", "UUID"}},
}

// sameKeys has earlier types for the columns of a partition expression.
var sameKeys = map[string][][2]string{"c": {{"TINYINT", "UINTEGER"}, {"UINTEGER", "UINTEGER"}}, "h": {{"", ""}}}

// makeLake makes a table whose columns have changed their types twice, with segments of all
// three schemas.
func (g *generator) makeLake(t *testing.T) {
	g.lake = newLake(t, randomColumns...)
	g.rows = nil
	now := g.lake.snap.Schema
	now.ID = 3
	column := int32(0)
	if by := g.IntN(4); by < 2 {
		column = []int32{3, 8}[by] // c, h
		g.lake.snap.PartitionBy = []schema.Transform{{Kind: schema.Bucket, FieldID: column, N: 3}}
	}
	schemas := []*schema.Schema{{ID: 1}, {ID: 2}, now}
	for _, f := range now.Fields {
		ways := earlier[f.Name]
		if f.ID == column || f.Name == "c" {
			ways = sameKeys[f.Name]
		}
		types := [2]string{schema.TypeText(f.Type), schema.TypeText(f.Type)}
		if n := g.IntN(len(ways) + 1); n < len(ways) {
			types = ways[n]
		}
		for i, text := range types {
			if text != "" {
				f.Type = typeOf(t, text)
				schemas[i].Fields = append(schemas[i].Fields, f)
			}
		}
	}
	for _, s := range schemas {
		g.lake.snap.Schemas[s.ID] = s
	}
	for range g.IntN(5) {
		g.lake.snap.Schema = schemas[g.IntN(3)]
		g.addSegments(t, 1+g.IntN(30))
	}
	g.lake.snap.Schema = now
}

func typeOf(t *testing.T, text string) arrow.DataType {
	t.Helper()
	dt, err := schema.ParseType(text)
	if err != nil {
		t.Fatal(err)
	}
	return dt
}

// addSegments adds rows: one segment, or one a bucket.
func (g *generator) addSegments(t *testing.T, n int) {
	s := g.lake.snap.Schema
	arrays := make([]arrow.Array, len(s.Fields))
	exchange := []int{2, 6, 1 << 20}[g.IntN(3)]
	for i, f := range s.Fields {
		arrays[i] = g.array(f.Type, n, exchange)
	}
	all := &eval.Batch{N: n}
	for _, a := range arrays {
		all.Cols = append(all.Cols, eval.Column{Arr: a})
	}
	groups := map[schema.PartitionValue][]int32{}
	var order []schema.PartitionValue
	for row := range int32(n) {
		var value schema.PartitionValue
		for _, tr := range g.lake.snap.PartitionBy {
			value = schema.PartitionValue{Null: true}
			if at := s.ByID(tr.FieldID); at >= 0 {
				n := schema.NewNumbering(tr)
				codes, err := n.Codes(arrays[at])
				if err != nil {
					t.Fatal(err)
				}
				value = n.Values()[codes[row]]
			}
		}
		if _, ok := groups[value]; !ok {
			order = append(order, value)
		}
		groups[value] = append(groups[value], row)
	}
	for _, value := range order {
		g.addSegment(t, all.Take(groups[value]), value)
	}
}

func (g *generator) addSegment(t *testing.T, b *eval.Batch, value schema.PartitionValue) {
	s := g.lake.snap.Schema
	arrays := make([]arrow.Array, len(s.Fields))
	for i := range arrays {
		arrays[i] = b.Array(i)
	}
	seg := g.lake.add(t, array.NewRecordBatch(s.Arrow(), arrays, int64(b.N)))
	for range g.lake.snap.PartitionBy {
		seg.Partition = []schema.PartitionValue{value}
	}
	now := *g.lake.snap
	now.Schema = now.Schemas[3]
	for i, f := range s.Fields {
		var err error
		arrays[i], err = convert.Through(eval.Mem, arrays[i], now.TypesSince(s.ID, f.ID))
		if err != nil {
			t.Fatal(err)
		}
	}
	deleteRate := []int{0, 0, 5, 2, 1}[g.IntN(5)]
	if g.keepsRows {
		deleteRate = 0
	}
	var deleted []uint32
	for row := range b.N {
		if deleteRate > 0 && g.IntN(deleteRate) == 0 {
			deleted = append(deleted, uint32(row))
			continue
		}
		r := refRow{}
		for i, f := range s.Fields {
			if !arrays[i].IsNull(row) {
				r[f.Name] = refVal(arrays[i], row)
			}
		}
		g.rows = append(g.rows, r)
	}
	g.lake.delete(t, seg, deleted...)
}

// Array makes n values; few of them differ where spread is small.
func (g *generator) array(t arrow.DataType, n, exchange int) arrow.Array {
	b := array.NewBuilder(eval.Mem, t)
	nullRate := []int{0, 0, 5, 1}[g.IntN(4)]
	for range n {
		if nullRate > 0 && g.IntN(nullRate) == 0 {
			b.AppendNull()
			continue
		}
		g.appendValue(b, int64(g.IntN(exchange)-exchange/2))
	}
	return b.NewArray()
}

var specialFloats = []float64{math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1)}

func (g *generator) appendValue(b array.Builder, v int64) {
	edge := g.IntN(40) == 0
	switch b := b.(type) {
	case *array.Int8Builder:
		b.Append(int8(v))
	case *array.Int16Builder:
		b.Append(int16(v))
	case *array.Int32Builder:
		b.Append(int32(v))
	case *array.Int64Builder:
		if edge {
			v = []int64{math.MaxInt64, math.MinInt64}[g.IntN(2)]
		}
		b.Append(v)
	case *array.Uint8Builder:
		b.Append(uint8(v))
	case *array.Uint16Builder:
		b.Append(uint16(v))
	case *array.Uint32Builder:
		b.Append(uint32(v))
	case *array.Uint64Builder:
		b.Append(uint64(v)) // negative ones become very large
	case *array.Float32Builder:
		b.Append(float32(v) / 4)
	case *array.Float64Builder:
		if edge {
			b.Append(specialFloats[g.IntN(4)])
			return
		}
		b.Append(float64(v) / 4)
	case *array.Decimal128Builder:
		b.Append(decimal128.FromI64(v))
	case *array.StringBuilder:
		b.Append(randomText(v))
	case *array.BinaryBuilder:
		b.Append([]byte(randomText(v)))
	case *array.FixedSizeBinaryBuilder:
		value := make([]byte, b.Type().(*arrow.FixedSizeBinaryType).ByteWidth)
		value[0] = byte(v >> 8)
		value[len(value)-1] = byte(v)
		b.Append(value)
	case *array.ExtensionBuilder: // of UUIDs
		g.appendValue(b.StorageBuilder(), v)
	case *array.BooleanBuilder:
		b.Append(v&1 == 0)
	case *array.Date32Builder:
		b.Append(arrow.Date32(v % 20000))
	case *array.TimestampBuilder:
		b.Append(arrow.Timestamp(v * 1_000_000 / 7))
	case *array.Time32Builder:
		b.Append(arrow.Time32((v%86_400 + 86_400) % 86_400)) // of a day, in any unit
	case *array.DurationBuilder:
		b.Append(arrow.Duration(v))
	case *array.ListBuilder:
		b.Append(true)
		g.appendValue(b.ValueBuilder(), v)
	default:
		panic(fmt.Sprintf("no random value for %T", b))
	}
}

// randomText makes strings with shared prefixes, wildcards, zero bytes, and
// some that are longer than zones keep.
func randomText(v int64) string {
	s := fmt.Sprintf("%cü%d", 'a'+rune(v&3), v%9)
	switch v % 11 {
	case 1:
		return s + "\x00" + s
	case 2:
		return ""
	case 3:
		return "a%_\\" + s
	case 4:
		return fmt.Sprintf("%070d", v&7)
	case 5:
		return fmt.Sprintf("%d.00", v) // as columns that were decimals have them
	}
	return s
}

// refVal reads value i of a.
func refVal(a arrow.Array, i int) val {
	v := val{shown: cellText(a, i)}
	seconds := func(n, per int64) *big.Rat { return big.NewRat(n, per) }
	switch a := a.(type) {
	case *array.Int8:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Int16:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Int32:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Int64:
		v.rat = seconds(a.Value(i), 1)
	case *array.Uint8:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Uint16:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Uint32:
		v.rat = seconds(int64(a.Value(i)), 1)
	case *array.Uint64:
		v.rat = new(big.Rat).SetInt(new(big.Int).SetUint64(a.Value(i)))
	case *array.Decimal128:
		v.scale = int(a.DataType().(*arrow.Decimal128Type).Scale)
		v.rat, _ = new(big.Rat).SetString(a.Value(i).BigInt().String() + "e-" + strconv.Itoa(v.scale))
	case *array.Date32:
		v.rat = seconds(int64(a.Value(i))*24*60*60, 1)
	case *array.Timestamp:
		v.rat = seconds(int64(a.Value(i)), int64(time.Second/a.DataType().(*arrow.TimestampType).Unit.Multiplier()))
	case *array.Time32:
		v.rat = seconds(int64(a.Value(i)), 1000)
	case *array.Duration:
		v.rat = seconds(int64(a.Value(i)), 1000)
	case *array.Float32:
		v = floatVal(float64(a.Value(i)))
	case *array.Float64:
		v = floatVal(a.Value(i) + 0) // -0 is 0
		if a.Value(i) == 0 {
			v = floatVal(0)
		}
	case *array.Boolean:
		v = boolVal(a.Value(i))
	case *array.String:
		v = textVal(a.Value(i))
	case *array.Binary:
		v.text = new(string(a.Value(i)))
	case *array.FixedSizeBinary:
		v.text = new(string(a.Value(i)))
		if len(a.Value(i)) == 16 { // an old segment of column t, which now has UUIDs
			v.shown = string(schema.AppendUUID(nil, a.Value(i)))
		}
	case array.ExtensionArray:
		v.text = refVal(a.Storage(), i).text
	case *array.List:
		v.text = &v.shown
	}
	return v
}

// query makes a random query.
func (g *generator) query() *expr.Query {
	q := &expr.Query{Table: "t"}
	if g.IntN(4) > 0 {
		q.Where = g.condition(3)
	}
	switch g.IntN(3) {
	case 0:
		g.grouped(q)
	default:
		g.plain(q)
	}
	if g.IntN(2) == 0 {
		q.Limit = new(int64(g.IntN(20)))
	}
	if g.IntN(3) == 0 {
		q.Offset = int64(g.IntN(10))
	}
	if len(q.OrderBy) > 0 || q.Limit != nil || q.Offset > 0 { // groups have no order of their own
		for _, key := range q.GroupBy {
			q.OrderBy = append(q.OrderBy, g.orderBy(key))
		}
	}
	return q
}

func (g *generator) plain(q *expr.Query) {
	for range 1 + g.IntN(4) {
		e := expr.Col(g.column("abcdefghijklmnopqrst"))
		if g.IntN(3) == 0 {
			e = g.number(2)
		}
		q.Select = append(q.Select, expr.Item{Expr: e})
	}
	for range g.IntN(3) {
		q.OrderBy = append(q.OrderBy, g.orderBy(expr.Col(g.column("abcdefghijklmnopqrt"))))
	}
	if g.IntN(4) == 0 {
		q.OrderBy = append(q.OrderBy, g.orderBy(g.number(1)))
	}
}

func (g *generator) orderBy(e *expr.Expr) expr.Order {
	return expr.Order{Expr: e, Desc: g.IntN(2) == 0, NullsFirst: g.IntN(3) == 0}
}

func (g *generator) grouped(q *expr.Query) {
	for range g.IntN(3) {
		e := expr.Col(g.column("abcdefghijklmnopqrt"))
		if g.IntN(4) == 0 {
			e = expr.New(expr.Mod, expr.Col("b"), g.literal(intVal(3), expr.Number, "3"))
		}
		q.GroupBy = append(q.GroupBy, e)
		q.Select = append(q.Select, expr.Item{Expr: e})
	}
	for range 1 + g.IntN(4) {
		q.Select = append(q.Select, expr.Item{Expr: g.aggregate()})
	}
	for range g.IntN(3) {
		e := q.Select[g.IntN(len(q.Select))].Expr
		q.OrderBy = append(q.OrderBy, g.orderBy(e))
	}
	if g.IntN(4) == 0 {
		q.Having = expr.New(expr.Gt, expr.New(expr.Count, expr.New(expr.Star)), g.literal(intVal(1), expr.Number, "1"))
	}
}

func (g *generator) aggregate() *expr.Expr {
	switch g.IntN(6) {
	case 0:
		return expr.New(expr.Count, expr.New(expr.Star))
	case 1:
		return &expr.Expr{
			Op:       expr.Count,
			Distinct: g.IntN(2) == 0,
			Args:     []*expr.Expr{expr.Col(g.column("abcdefghijklmnopqrt"))},
		}
	case 2, 3:
		op := []expr.Op{expr.Min, expr.Max}[g.IntN(2)]
		return expr.New(op, expr.Col(g.column("abcdefghijklmnopqrt")))
	}
	op := []expr.Op{expr.Sum, expr.Avg}[g.IntN(2)]
	if g.IntN(3) == 0 {
		return expr.New(op, expr.New(expr.Mul, g.widened(), g.widened()))
	}
	if g.IntN(3) == 0 {
		return expr.New(op, expr.New(
			[]expr.Op{expr.Add, expr.Sub, expr.Mul}[g.IntN(3)], g.literal(intVal(3), expr.Number, "3"), g.widened(),
		))
	}
	return expr.New(op, expr.Col(g.column("abefgop"))) // the floats are quarters, so that their sums are exact
}

func (g *generator) column(of string) string { i := g.IntN(len(of)); return of[i : i+1] }

// Number makes arithmetic that does not overflow.
func (g *generator) number(depth int) *expr.Expr {
	switch {
	case depth == 0 && g.IntN(3) == 0:
		n := int64(g.IntN(7) - 3)
		return g.literal(intVal(n), expr.Number, strconv.FormatInt(n, 10))
	case depth == 0:
		return g.widened()
	}
	op := []expr.Op{expr.Add, expr.Sub, expr.Mul, expr.Div, expr.Mod}[g.IntN(5)]
	if g.IntN(8) == 0 {
		return &expr.Expr{Op: expr.Call, Name: "coalesce", Args: []*expr.Expr{expr.Col("b"), expr.Col("a")}}
	}
	if op == expr.Mod {
		return expr.New(op, expr.Col(g.column("abgo")), g.literal(intVal(7), expr.Number, "7"))
	}
	return expr.New(op, g.widened(), g.number(depth-1))
}

// widened returns a numeric column in a type that is wide enough for arithmetic.
func (g *generator) widened() *expr.Expr {
	cast := &expr.Expr{Op: expr.Cast, Name: "BIGINT", Args: []*expr.Expr{expr.Col(g.column("abgo"))}}
	if cast.Args[0].Name == "g" {
		cast.Name = "DECIMAL(20,3)"
	}
	return cast
}

func (g *generator) literal(v val, kind expr.Kind, text string) *expr.Expr {
	e := expr.Lit(kind, text)
	g.ref.meant[e] = v
	return e
}

func (g *generator) condition(depth int) *expr.Expr {
	if depth > 0 && g.IntN(2) == 0 {
		switch g.IntN(3) {
		case 0:
			return expr.New(expr.Not, g.condition(depth-1))
		case 1:
			return expr.New(expr.And, g.condition(depth-1), g.condition(depth-1))
		}
		return expr.New(expr.Or, g.condition(depth-1), g.condition(depth-1), g.condition(depth-1))
	}
	comparison := []expr.Op{expr.Eq, expr.Ne, expr.Lt, expr.Le, expr.Gt, expr.Ge}[g.IntN(6)]
	name := g.column("abcdefghijklmnopqrt")
	switch g.IntN(9) {
	case 0:
		return expr.New(expr.IsNull, expr.Col(g.column("abcdefghijklmnopqrst")))
	case 1:
		return expr.New(expr.Between, expr.Col(name), g.near(name), g.near(name))
	case 2, 3:
		args := []*expr.Expr{expr.Col(name)}
		for range 1 + g.IntN(4) {
			args = append(args, g.near(name))
		}
		return expr.New(expr.In, args...)
	case 4:
		if g.IntN(3) == 0 {
			word := []string{"ü", "aü1", "AÜ1", "1", "00"}[g.IntN(5)]
			return &expr.Expr{
				Op:   expr.Call,
				Name: "has_token",
				Args: []*expr.Expr{expr.Col("h"), g.literal(textVal(word), expr.String, word)},
			}
		}
		op := []expr.Op{expr.Like, expr.ILike}[g.IntN(2)]
		p := []string{"a%", "%1", "%ü%", "_ü_", "", "%", "aü1", "a\\%\\_\\\\%", "%Ü_%1", "000%3"}[g.IntN(10)]
		return expr.New(op, expr.Col("h"), g.literal(textVal(p), expr.String, p))
	case 5:
		of := []string{"abcdegop", "jkl", "mq"}[g.IntN(3)]
		return expr.New(comparison, expr.Col(g.column(of)), expr.Col(g.column(of)))
	case 6:
		return expr.New(comparison, g.number(1), g.number(1))
	}
	if g.IntN(2) == 0 {
		return expr.New(comparison, g.near(name), expr.Col(name))
	}
	return expr.New(comparison, expr.Col(name), g.near(name))
}

// near makes a literal for a column: a value that is there, one between two
// values, or one that no value of the type reaches.
func (g *generator) near(name string) *expr.Expr {
	if g.IntN(12) == 0 {
		return g.literal(val{}, expr.Null, "")
	}
	v := val{}
	for range 5 {
		if len(g.rows) > 0 && v.null() {
			v = g.rows[g.IntN(len(g.rows))][name]
		}
	}
	i := g.lake.snap.Schema.Index(name)
	t := g.lake.snap.Schema.Fields[i].Type
	switch eval.PhysicalOf(t) {
	case eval.PhysicalBool:
		b := g.IntN(2) == 0
		return g.literal(boolVal(b), expr.Bool, strconv.FormatBool(b))
	case eval.PhysicalStr:
		s := "aü"
		if !v.null() {
			s = *v.text
		}
		if t.ID() == arrow.STRING {
			return g.literal(textVal(s), expr.String, s)
		}
		if schema.IsUUID(t) {
			s = (s + strings.Repeat("\x00", 16))[:16]
			return g.literal(textVal(s), expr.String, string(schema.AppendUUID(nil, []byte(s))))
		}
		return g.literal(textVal(s), expr.Bytes, hex.EncodeToString([]byte(s)))
	case eval.PhysicalFloat:
		f := float64(g.IntN(40)-20) / 4
		if !v.null() {
			f = *v.float
		}
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return g.literal(floatVal(f), expr.String, strconv.FormatFloat(f, 'g', -1, 64))
		}
		return g.literal(floatVal(f), expr.Number, strconv.FormatFloat(f, 'g', -1, 64))
	}
	return g.nearNumber(t, v)
}

func (g *generator) nearNumber(t arrow.DataType, v val) *expr.Expr {
	r := new(big.Rat).SetInt64(int64(g.IntN(100) - 50))
	if v.rat != nil {
		r.Set(v.rat)
	}
	if eval.FamilyOf(t) != eval.Numbers {
		return g.nearTime(t, r)
	}
	switch g.IntN(5) {
	case 0:
		r.Add(r, big.NewRat(1, 8)) // between two values
	case 1:
		r.Add(r, new(big.Rat).SetInt64(int64(g.IntN(5)-2)))
	case 2:
		if g.IntN(4) == 0 { // outside of every integer type
			r.SetString([]string{"1e22", "-1e22"}[g.IntN(2)])
		}
	}
	return g.literal(val{rat: r}, expr.Number, r.FloatString(14))
}

func (g *generator) nearTime(t arrow.DataType, r *big.Rat) *expr.Expr {
	if g.IntN(3) == 0 && t.ID() != arrow.TIME32 {
		r.Add(r, big.NewRat(1, 2_000)) // half a millisecond
	}
	if t.ID() == arrow.TIME32 {
		r.Abs(r)
	}
	us := new(big.Int).Quo(new(big.Int).Mul(r.Num(), big.NewInt(1e6)), r.Denom()).Int64()
	r = big.NewRat(us, 1e6)
	at := time.UnixMicro(us).UTC()
	switch t.ID() {
	case arrow.TIME32:
		return g.literal(val{rat: r}, expr.String, at.Format("15:04:05.999999999"))
	case arrow.DURATION:
		return g.literal(val{rat: r}, expr.String, fmt.Sprintf("%dus", us))
	}
	kind := expr.Timestamp
	if t.ID() == arrow.TIMESTAMP && g.IntN(2) == 0 { // beside a date, a string would be a date
		kind = expr.String
	}
	return g.literal(val{rat: r}, kind, at.Format("2006-01-02 15:04:05.999999999Z07:00"))
}
