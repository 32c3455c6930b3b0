package schema

import (
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/decimal256"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// anyWord returns numbers of every length, and the neighbors of powers of ten.
func anyWord(random *rand.Rand) uint64 {
	if random.IntN(4) == 0 {
		return powersOfTen[random.IntN(len(powersOfTen))] + random.Uint64N(3) - 1
	}
	return random.Uint64() >> random.IntN(64)
}

func anyInt(random *rand.Rand) int64 { return int64(anyWord(random)) * int64(1-2*random.IntN(2)) }

func anyFloat(random *rand.Rand) float64 {
	special := []float64{
		math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 0, 1e-6, 1e-7, 1e9, 999999999.999999, 1e21,
	}
	switch random.IntN(8) {
	case 0:
		return special[random.IntN(len(special))]
	case 1:
		return math.Float64frombits(random.Uint64())
	}
	return float64(anyInt(random)>>random.IntN(40)) / float64(powersOfTen[random.IntN(9)])
}

func anyText(random *rand.Rand) string {
	parts := []string{
		"plain text", "a", "", "ö", "\"", ",", "\\", "\n", "\r", "\t", "\x00", "\x1f", "\x7f", " ", "!", "-",
	}
	var s strings.Builder
	for range random.IntN(5) {
		s.WriteString(parts[random.IntN(1+random.IntN(len(parts)))])
	}
	return s.String()
}

// TestNumbersAsText compares the short ways to write numbers with the standard library.
func TestNumbersAsText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		word := anyWord(random)
		width := 1 + random.IntN(40)
		want := strconv.FormatUint(word, 10)
		want = strings.Repeat("0", max(0, width-len(want))) + want
		if got := string(appendDigits([]byte("x"), word, width)); got != "x"+want {
			t.Fatalf("%d with %d digits is %s", word, width, got)
		}

		v := anyFloat(random)
		_, _, _, short := shortFloat(v)
		if short && string(appendFloat(nil, v, 64)) != strconv.FormatFloat(v, 'f', -1, 64) {
			t.Fatalf("%v is written as %s", v, appendFloat(nil, v, 64))
		}

		n := decimal128.FromI64(anyInt(random))
		scale := random.Int32N(30)
		if got, want := string(appendDecimal(nil, n, scale)),
			string(appendWideDecimal(nil, decimal256.FromDecimal128(n), scale)); got != want {
			t.Fatalf("%s is written as %s", want, got)
		}
	}
}

// TestQuoteCell compares with the definition.
func TestQuoteCell(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		s := anyText(random)
		want := s
		if s == "" || strings.ContainsAny(s, "\",\r\n") {
			want = `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
		}
		if got := string(QuoteCell([]byte(`",`+s), 2, false)); got != `",`+want {
			t.Fatalf("%q is the cell %q; want %q", s, got[2:], want)
		}
	}
}

// TestStampsSize: timestamps with four-digit years are measured in a faster way, which random values rarely reach.
func TestStampsSize(t *testing.T) {
	for _, unit := range arrow.TimeUnitValues {
		b := array.NewTimestampBuilder(memory.DefaultAllocator, &arrow.TimestampType{Unit: unit})
		b.AppendValues([]arrow.Timestamp{0, -1, 1, 1e3, -1e3, 1e6, 1e6 + 1e3, 1e9, -2e9}, nil)
		a := b.NewTimestampArray()
		if got := stampsSize(a); got != writtenSize(a) {
			t.Errorf("%s: computed %v; written %v", unit, got, writtenSize(a))
		}
	}
}

// TestTextSize compares computed lengths with written ones, for slices with and without nulls, which hide values.
func TestTextSize(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for _, name := range []string{
		"bool", "tinyint", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64", "float32", "float64",
		"decimal(38,0)", "decimal(38,2)", "decimal(38,30)", "decimal(30,-3)", "date", "timestamp[s]", "timestamp[ms]",
		"timestamp[us, UTC]", "timestamp[ns]", "string", "binary", "uuid",
	} {
		typ, err := ParseType(name)
		if err != nil {
			t.Fatal(err)
		}
		for round := range 200 {
			a := anyValues(random, typ, 40)
			if round%2 == 1 {
				valid := memory.NewBufferBytes(strconv.AppendUint(nil, random.Uint64()|1<<63, 36))
				a = array.MakeFromData(array.NewData(typ, a.Len(),
					append([]*memory.Buffer{valid}, a.Data().Buffers()[1:]...), nil, array.UnknownNullCount, 0))
			}
			a = array.NewSlice(a, random.Int64N(10), 10+random.Int64N(30))
			if got, known := computedSize(a); !known || got != writtenSize(a) {
				t.Fatalf("%s %v: computed %v, %t; written %v", name, a, got, known, writtenSize(a))
			}
		}
	}
}

// TestPrintableTextSize compares computed lengths with written ones, for strings whose only escapes are quotes and
// backslashes.
func TestPrintableTextSize(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	parts := []string{"plain text", "", `"`, ",", `\`, "\x7f"}
	for range 500 {
		b := array.NewStringBuilder(memory.DefaultAllocator)
		for range 6 {
			b.Append(parts[random.IntN(len(parts))] + parts[random.IntN(len(parts))])
		}
		a := array.NewSlice(b.NewArray(), 1, 6)
		if got := TextSizeOf(a); got != writtenSize(a) {
			t.Fatalf("%v: computed %v; written %v", a, got, writtenSize(a))
		}
	}
}

// TestNestedTextSize: nested values are measured exactly, without keeping their text.
func TestNestedTextSize(t *testing.T) {
	name := strings.Repeat("a", 250)
	for typeText, rows := range map[string]string{
		"float32[3]": `[[0.25, -0.1234567, 1e-9], null, [0, 100, 3e30]]`,
		"float32[1]": `[[0.3], [-7]]`,
		"int32[]":    `[[], [1], null, [1, null]]`,
		"map(string, string[])": `[[], [{"key": "\"", "value": ["a,b"]}], [{"key": "k", "value": []}, {"key": ` +
			`"k", "value": null}]]`,
		"struct(" + name + " bool)[]": `[[], [` + strings.Repeat(`{},`, 20_000) + `null], [null]]`,
	} {
		typ, err := ParseType(typeText)
		if err != nil {
			t.Fatal(err)
		}
		a, _, err := array.FromJSON(memory.DefaultAllocator, typ, strings.NewReader(rows))
		if err != nil {
			t.Fatal(err)
		}
		want := NullsSize(int64(a.NullN()))
		for i := range a.Len() {
			if a.IsValid(i) {
				text := JSONOf(a)(nil, i)
				want = want.Plus(TextSize{JSON: int64(len(text)), CSV: int64(len(QuoteCell(text, 0, false)))})
			}
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := TextSizeOf(a)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; got != want || allocated > 1<<20 {
			t.Errorf("%.30s: got %v with %d bytes of memory; want %v", typeText, got, allocated, want)
		}
	}
}

func anyValues(random *rand.Rand, t arrow.DataType, n int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, t)
	for range n {
		switch b := b.(type) {
		case *array.Float32Builder:
			b.Append(float32(anyFloat(random)))
		case *array.Float64Builder:
			b.Append(anyFloat(random))
		case *array.Decimal128Builder:
			b.Append(decimal128.FromI64(anyInt(random)).Mul(decimal128.FromI64(1 << random.IntN(8))))
		case *array.StringBuilder:
			b.Append(anyText(random))
		case *array.BinaryBuilder:
			b.AppendString(anyText(random))
		default:
			words := make([]int64, 2*n)
			for i := range words {
				words[i] = anyInt(random)
			}
			return array.MakeFromData(array.NewData(
				t, n, []*memory.Buffer{nil, memory.NewBufferBytes(arrow.Int64Traits.CastToBytes(words))}, nil, 0, 0,
			))
		}
	}
	return b.NewArray()
}

// TestFloat32Length compares a sample of all floats, and the neighbours of short decimals, with their text.
func TestFloat32Length(t *testing.T) {
	check := func(word uint32) {
		x := math.Float32frombits(word)
		if n, known := float32Length(x); known && n != len(appendFloat(nil, float64(x), 32)) {
			t.Fatalf("%v has the length %d", x, n)
		}
	}
	for word := uint64(0); word < 1<<32; word += 40_009 {
		check(uint32(word))
	}
	for digits := range 2000 {
		for exponent := -9; exponent < 7; exponent++ {
			word := math.Float32bits(float32(float64(digits) * math.Pow10(exponent)))
			check(word - 1)
			check(word)
			check(word + 1)
		}
	}
}
