package e2e

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/format/files/source"
)

// A corpusTable is what Tarn read, as its NDJSON says it.
type corpusTable struct {
	schema *arrow.Schema
	rows   [][]any
}

func (t *corpusTable) add(b arrow.RecordBatch) error {
	var text bytes.Buffer
	out, err := sink.New("ndjson", &text, t.schema, sink.Options{})
	if err != nil {
		return err
	}
	if err := out.Write(b); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	d := json.NewDecoder(&text)
	d.UseNumber()
	for range b.NumRows() {
		var object map[string]any
		if err := d.Decode(&object); err != nil {
			return err
		}
		row := make([]any, t.schema.NumFields())
		for i, f := range t.schema.Fields() {
			row[i] = object[f.Name]
		}
		t.rows = append(t.rows, row)
	}
	return nil
}

// difference returns the first difference of Tarn's table from the file and its
// kind: refused, rows, columns or value; or "" where they are equal.
func difference(got *corpusTable, err error, want *fileTable) (kind, detail string) {
	if err != nil {
		if len(want.rows) == 0 && errors.Is(err, source.ErrEmpty) {
			return "", "" // there is nothing to load
		}
		return "refused", err.Error()
	}
	if len(got.rows) != len(want.rows) {
		return "rows", fmt.Sprintf("%d; the file has %d", len(got.rows), len(want.rows))
	}
	columns, diff := matchColumns(got.schema, want)
	if diff != "" {
		return "columns", diff
	}
	for i, row := range want.rows {
		for j, cell := range row {
			f := got.schema.Field(columns[j])
			have := got.rows[i][columns[j]]
			if (want.text && !sameText(f.Type, have, cell)) || (!want.text && !sameValue(f.Type, have, cell)) {
				return "value", fmt.Sprintf("row %d, column %q (%s): %s; the file has %s",
					i+1, f.Name, f.Type, jsonText(have), jsonText(cell))
			}
		}
	}
	return "", ""
}

func jsonText(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(b)
}

// matchColumns returns where the columns of the file are in Tarn's table: by
// name, or by position where names are missing or made up.
func matchColumns(got *arrow.Schema, want *fileTable) (at []int, diff string) {
	names := make([]string, got.NumFields())
	byPosition := make([]int, len(names))
	for i, f := range got.Fields() {
		names[i] = f.Name
		byPosition[i] = i
	}
	if want.names == nil {
		if len(want.rows) > 0 && len(want.rows[0]) != len(names) {
			return nil, fmt.Sprintf("%q; the file has %d without names", names, len(want.rows[0]))
		}
		return byPosition, ""
	}
	for _, name := range want.names {
		at = append(at, slices.Index(names, name))
	}
	switch {
	case len(names) == len(want.names) && !slices.Contains(at, -1):
		return at, ""
	case slices.EqualFunc(names, want.names, sameName):
		return byPosition, ""
	}
	return nil, fmt.Sprintf("%q; the file has %q", names, want.names)
}

var madeUp = regexp.MustCompile(`^(column|C)\d+$|_\d+$`)

// sameName passes over names that either engine made up.
func sameName(a, b string) bool {
	return a == b || strings.TrimSpace(a) == strings.TrimSpace(b) || (madeUp.MatchString(a) && madeUp.MatchString(b))
}

// nullWords stand for null in columns other than string; see docs/reference/file-formats.md.
var nullWords = []string{"", "NULL", "null", "NA", "N/A", "#N/A", `\N`, "None", "-"}

// sameText tells whether a value of a type is what a cell of a text file says:
// the same value, not the same spelling. Null is nothing.
func sameText(t arrow.DataType, got, cell any) bool {
	text, _ := cell.(string)
	if t.ID() == arrow.STRING {
		have, _ := got.(string)
		return have == text
	}
	text = strings.TrimSpace(text)
	switch got := got.(type) {
	case nil:
		return slices.Contains(nullWords, text)
	case bool:
		return strings.EqualFold(text, strconv.FormatBool(got))
	case json.Number:
		return slices.ContainsFunc(plainNumbers(text), func(n string) bool { return sameNumber(string(got), n) }) &&
			!isCode(text)
	case string:
		return sameInstant(got, text) || strings.EqualFold(got, text)
	}
	return false
}

var (
	commaGroups  = regexp.MustCompile(`^-?\d{1,3}(,\d{3})+(\.\d+)?$`)
	decimalComma = regexp.MustCompile(`^-?(\d+|\d{1,3}(\.\d{3})+)(,\d+)?$`)
)

// plainNumbers returns the numbers that a text can mean.
func plainNumbers(text string) []string {
	numbers := []string{text}
	if commaGroups.MatchString(text) {
		numbers = append(numbers, strings.ReplaceAll(text, ",", ""))
	}
	if decimalComma.MatchString(text) && strings.Contains(text, ",") {
		numbers = append(numbers, strings.NewReplacer(".", "", ",", ".").Replace(text))
	}
	return numbers
}

// isCode tells a code from a number: 00123 and +49 are not 123 and 49.
func isCode(text string) bool {
	digits := strings.TrimPrefix(text, "-")
	return strings.HasPrefix(text, "+") || (len(digits) > 1 && digits[0] == '0' && '0' <= digits[1] && digits[1] <= '9')
}

// sameValue tells whether a value of a type is a value of a JSON or Parquet file.
func sameValue(t arrow.DataType, got, want any) bool {
	switch want := want.(type) {
	case json.Number:
		switch got := got.(type) {
		case json.Number:
			return sameNumber(string(got), string(want))
		case string:
			return got == string(want) || sameDuration(t, got, string(want))
		}
		return false
	case []byte:
		text, ok := got.(string)
		return ok && sameBytes(text, want)
	case string:
		text, ok := got.(string)
		return ok && (text == want || sameDocument(text, want) || sameNotation(t, text, want))
	case []any:
		return sameList(t, got, want)
	case map[string]any:
		return sameObject(t, got, want)
	}
	return got == want // null and bool
}

// sameNotation compares instants, and bytes that DuckDB writes as \x0A\x0B. An
// instant is in UTC, with or without a Z. In a variant, which Tarn has as text,
// DuckDB cuts instants to microseconds.
func sameNotation(t arrow.DataType, got, want string) bool {
	if strings.HasPrefix(want, `\x`) {
		return strings.EqualFold(got, strings.ReplaceAll(want, `\x`, ""))
	}
	if t.ID() == arrow.STRING {
		x, okX := instant(got)
		y, okY := instant(want)
		return okX && okY && strings.HasSuffix(got, "Z") && x.Sub(y).Abs() < time.Microsecond
	}
	return sameInstant(got, want) || strings.TrimSuffix(got, "Z") == want
}

func sameList(t arrow.DataType, got any, want []any) bool {
	list, ok := got.([]any)
	if !ok {
		return sameJSON(got, want)
	}
	elem := t
	if of, ok := t.(arrow.ListLikeType); ok {
		elem = of.Elem()
	}
	return slices.EqualFunc(list, want, func(a, b any) bool { return sameValue(elem, a, b) })
}

// sameObject: a field that the file has not is null.
func sameObject(t arrow.DataType, got any, want map[string]any) bool {
	if entries, ok := got.([]any); ok {
		return len(entries) == 0 && len(want) == 0 // of a map
	}
	object, ok := got.(map[string]any)
	if !ok {
		return sameJSON(got, want)
	}
	for name, v := range object {
		if _, ok := want[name]; !ok && v != nil {
			return false
		}
	}
	for name, v := range want {
		if !sameValue(fieldType(t, name), object[name], v) {
			return false
		}
	}
	return true
}

func fieldType(t arrow.DataType, name string) arrow.DataType {
	switch t := t.(type) {
	case *arrow.MapType:
		return t.ItemType()
	case *arrow.StructType:
		if f, ok := t.FieldByName(name); ok {
			return f.Type
		}
	}
	return t
}

// sameBytes tells whether a text is these bytes: as text, in hexadecimal, or as
// a UUID.
func sameBytes(text string, b []byte) bool {
	return text == string(b) || strings.ReplaceAll(text, "-", "") == hex.EncodeToString(b)
}

// sameJSON compares with a column that holds JSON text.
func sameJSON(got, want any) bool {
	text, ok := got.(string)
	if !ok {
		return false
	}
	v, ok := document(text)
	return ok && sameValue(&arrow.NullType{}, v, want)
}

// sameDocument compares two texts of JSON by value.
func sameDocument(a, b string) bool {
	x, okX := document(a)
	y, okY := document(b)
	return okX && okY && sameValue(&arrow.NullType{}, x, y)
}

func document(text string) (v any, ok bool) {
	if text == "" || !strings.ContainsRune(`{["`, rune(text[0])) {
		return nil, false
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	return v, d.Decode(&v) == nil
}

var numeral = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?$`)

func sameNumber(a, b string) bool {
	if !numeral.MatchString(a) || !numeral.MatchString(b) {
		return a == b
	}
	x, okX := new(big.Rat).SetString(a)
	y, okY := new(big.Rat).SetString(b)
	return okX && okY && x.Cmp(y) == 0
}

// sameDuration compares 1500ms with a bare count.
func sameDuration(t arrow.DataType, got, count string) bool {
	d, ok := t.(*arrow.DurationType)
	return ok && got == count+d.Unit.String()
}

func sameInstant(a, b string) bool {
	x, okX := instant(a)
	y, okY := instant(b)
	return okX && okY && x.Equal(y)
}

func instant(text string) (time.Time, bool) {
	text = strings.Replace(text, "T", " ", 1)
	for _, layout := range []string{
		"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z07", "2006-01-02 15:04:05", "2006-01-02 15:04Z07:00",
		"2006-01-02 15:04", "2006-01-02", "15:04:05", "15:04", "2006/01/02",
	} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}
