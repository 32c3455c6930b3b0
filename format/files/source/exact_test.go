package source

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

var exactTypes = []string{
	"string", "bool", "tinyint", "int32", "int64", "uint8", "uint64", "float16", "float32", "float64", "decimal(5,2)",
	"decimal(18,3)", "decimal(38,0)", "decimal(38,20)", "date", "timestamp[s]", "timestamp[us]", "timestamp[ns]",
	"time[us]",
}

// TestExactValues loads random texts into columns of every type. Each text is
// either rejected or stored as the value that it has, as math/big reads it.
func TestExactValues(t *testing.T) {
	r := rand.New(rand.NewPCG(16, 1))
	for _, name := range exactTypes {
		if kept := checkStored(t, name, randomTexts(r, 5000)); kept < 20 {
			t.Errorf("%s took only %d texts, too few to show anything", name, kept)
		}
	}
}

// checkStored loads texts into a column and returns how many were taken.
func checkStored(t *testing.T, typ string, texts []string) int {
	t.Helper()
	var file bytes.Buffer
	for i, text := range texts {
		fmt.Fprintf(&file, "%d,%s\n", i, text)
	}
	no := false
	opts := Options{
		Want:       schemaOfTypes(t, "int64", typ),
		MaxRejects: 1 << 40,
		CSV:        CSVOptions{Delimiter: ',', Header: &no},
	}
	_, batches, err := readText(t, "x.csv", file.String(), opts)
	if err != nil {
		t.Fatal(err)
	}
	taken := 0
	for _, b := range batches {
		for row := range int(b.NumRows()) {
			text := texts[b.Column(0).(*array.Int64).Value(row)]
			if b.Column(1).IsNull(row) {
				continue
			}
			taken++
			if !sameValue(b.Column(1), row, text) {
				t.Errorf("%s: %q is stored as %s", typ, text, b.Column(1).ValueStr(row))
			}
		}
	}
	return taken
}

// randomTexts returns texts that look like values, and some that almost do.
func randomTexts(r *rand.Rand, n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = randomNumber(r)
		if r.IntN(3) == 0 {
			out[i] = strings.NewReplacer(",", "", "\"", "", "\xe9", "").Replace(cells[r.IntN(len(cells))])
		}
		if r.IntN(8) == 0 {
			out[i] = randomClock(r)
		}
		if r.IntN(20) == 0 {
			out[i] = []string{" ", "+", "0", "-", "00"}[r.IntN(5)] + out[i]
		}
		if r.IntN(20) == 0 {
			out[i] += []string{" ", "0", ".", "e0", "\x00", "Z"}[r.IntN(6)]
		}
	}
	return out
}

func randomNumber(r *rand.Rand) string {
	switch r.IntN(5) {
	case 0: // what programs print of a float
		v := math.Float64frombits(r.Uint64())
		return strconv.FormatFloat(v, "efg"[r.IntN(3)], []int{-1, 16}[r.IntN(2)], 64)
	case 1:
		v := float64(r.IntN(1e6)) / 1000
		return strconv.FormatFloat(v, 'g', []int{-1, 17}[r.IntN(2)], 64)
	case 2:
		return strconv.Itoa(r.IntN(300) - 150)
	}
	digits := make([]byte, 1+r.IntN(22))
	for i := range digits {
		digits[i] = byte('0' + r.IntN(10))
	}
	text := string(digits)
	if r.IntN(2) == 0 {
		at := r.IntN(len(text) + 1)
		text = text[:at] + "." + text[at:]
	}
	return []string{"", "", "-"}[r.IntN(3)] + text
}

func randomClock(r *rand.Rand) string {
	at := time.Unix(r.Int64N(1<<35)-1<<34, r.Int64N(1e9)).UTC()
	layouts := []string{
		time.DateOnly, time.DateTime, "2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.000", "15:04:05",
		"15:04:05.999999", "15:04",
	}
	return at.Format(layouts[r.IntN(len(layouts))])
}

var (
	codeText  = regexp.MustCompile(`^-?0[0-9]|^-?\+[0-9.]`)
	phoneText = regexp.MustCompile(`^\+[0-9]{7,}$`)
	clockText = regexp.MustCompile(`^[0-9]{2}:[0-9]{2}`)
)

// sameValue reports whether the value at row i is the one that text has.
func sameValue(a arrow.Array, i int, text string) bool {
	if a, isText := a.(*array.String); isText {
		return a.Value(i) == text
	}
	text = strings.TrimSpace(text)
	if !phoneText.MatchString(text) {
		text = strings.TrimPrefix(text, "+")
	}

	switch a := a.(type) {
	case *array.Boolean:
		words := map[bool]string{true: " true t yes y on 1 ", false: " false f no n off 0 "}
		return strings.Contains(words[a.Value(i)], " "+strings.ToLower(text)+" ")
	case *array.Float16:
		return sameFloat(float64(a.Value(i).Float32()), text, 32)
	case *array.Float32:
		return sameFloat(float64(a.Value(i)), text, 32)
	case *array.Float64:
		return sameFloat(a.Value(i), text, 64)
	case *array.Date32, *array.Timestamp:
		return sameInstant(a, i, text)
	case *array.Time64:
		return clockText.MatchString(text) && sameInstant(a, i, "1970-01-01 "+text)
	}
	want, ok := new(big.Rat).SetString(text)
	got, ok2 := new(big.Rat).SetString(a.ValueStr(i))
	return ok && ok2 && want.Cmp(got) == 0 && !codeText.MatchString(text)
}

// sameFloat reports whether v is no further from text than half of the last
// digit of text, or text is the shortest for v.
func sameFloat(v float64, text string, bits int) bool {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		word := strings.ToLower(strings.TrimLeft(text, "+-"))
		return word == "nan" || (strings.HasPrefix(word, "inf") && strings.HasPrefix(text, "-") == (v < 0))
	}
	want, ok := new(big.Rat).SetString(text)
	short, _ := new(big.Rat).SetString(strconv.FormatFloat(v, 'e', -1, bits))
	if !ok || codeText.MatchString(text) {
		return false
	}
	if want.Cmp(short) == 0 {
		return true
	}
	off := want.Sub(want, new(big.Rat).SetFloat64(v))
	return off.Abs(off).Cmp(halfOfLastDigit(text)) <= 0
}

func halfOfLastDigit(text string) *big.Rat {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	whole, frac, _ := strings.Cut(mantissa, ".")
	place, _ := strconv.Atoi(exponent)
	if all := strings.TrimRight(frac, "0"); all != "" {
		place -= len(all)
	} else {
		place += len(whole) - len(strings.TrimRight(whole, "0"))
	}
	half, _ := new(big.Rat).SetString(fmt.Sprintf("5e%d", place-1))
	return half
}

// parseInstant reads a date with or without a time. The years of time.Parse are
// positive, and leap years are the same on both sides of 0.
func parseInstant(text string) (time.Time, error) {
	if day, isEnd := strings.CutSuffix(text, " 24:00:00"); isEnd {
		at, err := parseInstant(day)
		return at.AddDate(0, 0, 1), err
	}
	plain, negative := strings.CutPrefix(strings.ReplaceAll(text, "/", "-"), "-")
	for _, layout := range []string{
		time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01-02t15:04:05", "2006-01-02 15:04",
		"2006-01-02T15:04", "20060102",
	} {
		at, err := time.Parse(layout, plain)
		switch {
		case err != nil:
		case negative:
			return time.Date(
				-at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), time.UTC,
			), nil
		default:
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("no layout fits %q", text)
}

func sameInstant(a arrow.Array, i int, text string) bool {
	want, err := parseInstant(text)
	if err != nil {
		return false
	}
	switch a := a.(type) {
	case *array.Date32:
		return want.Unix() == 86400*int64(a.Value(i))
	case *array.Time64:
		return want.UnixMicro() == int64(a.Value(i)) && want.Nanosecond()%1000 == 0
	}
	unit := a.DataType().(*arrow.TimestampType).Unit
	return a.(*array.Timestamp).Value(i).ToTime(unit).Equal(want)
}

// TestTexts names texts that columns take or refuse, whatever the inference
// says of them.
func TestTexts(t *testing.T) {
	for typ, c := range map[string]struct{ takes, refuses string }{
		"int64": {
			"0|-0|7|-12|17850.0|9223372036854775807|+1234| 1234|1234 ",
			"01234|+4930123456|1e3|1.5|00|-01|9223372036854775808|0x10|1_000|12a",
		},
		"uint8": {"0|255|-0", "256|-1|007"},
		"float64": {
			"0.1|1e0|-0|1.10|inf|-Infinity|nan|0.10000000000000001|0.30000000000000004|9007199254740992|1e23|" +
				"9.999999999999999E22|5.684341886080802e-14|4.9E-324|0.1000000000000000055511151231257827",
			"9007199254740993|01.5|1e400|1e-400|1.1234567890123456|3.14159265358979323846|0x1p-2|1_0",
		},
		"float32":      {"0.1|0.10000000149011612|16777216|3.4028235e38", "16777217|0.1234567891|1e39|1e-50"},
		"float16":      {"0.1|0.5|2048|65504", "2049|65520|0.12345|1e-9"},
		"decimal(5,2)": {"1.10|1.1|1|-1.5|.5|1.1000|+1.10", "1.105|01.10|1000|1e0"},
		"bool":         {"true|false|TRUE|False|t|f|1|0|yes|no|T| true", "2|tr|maybe"},
		"date": {
			"2010-12-01|2010-12-01 00:00:00|2010-12-1|2010/12/01|infinity",
			"02010-12-01|2010-12-01 08:26:00|2010-13-01|-0000-01-01|10-12-01|12/01/2010|inf|2010-12-01Z",
		},
		"timestamp[us]": {
			"2010-12-01|2010-12-01 08:26|2010-12-01T08:26:00.000001|2010-12-01 08:26:00.0000010",
			"2010-12-01 08:26:00.0000001|2010-12-01 08:26:00Z|2010-12-01 24:00:01",
		},
		"timestamp[ns]": {
			"2262-04-11 23:47:16.854775807", "9999-12-31 23:59:59.9999999|2262-04-11 23:47:16.854775808",
		},
		"duration[ms]":   {"1500|1500ms|-3", "007|+7|1.5|1500us|1 month|00:00:00.0015|1:2|999999999999 days"},
		"string":         {" a |a\x00b|01234|+1", "caf\xe9"},
		"binary":         {"00ff|\\x00ff|0x00FF", "0|0g"},
		"time[ms]":       {"08:26|08:26:00.5|8:26|24:00:00|8:26 PM", "24:00:01|08:26:00.0005|13:26 PM"},
		"decimal(38,20)": {"123456789012345678.12345678901234567890", "0.123456789012345678901"},
	} {
		typ, err := schema.ParseType(typ)
		if err != nil {
			t.Fatal(err)
		}
		add := newTextAppender(array.NewBuilder(mem, typ), nil)
		for _, text := range strings.Split(c.takes, "|") {
			if err := add([]byte(text)); err != nil {
				t.Errorf("%s refuses %q: %v", schema.TypeText(typ), text, err)
			}
		}
		for _, text := range strings.Split(c.refuses, "|") {
			if add([]byte(text)) == nil {
				t.Errorf("%s takes %q", schema.TypeText(typ), text)
			}
		}
	}
}
