package format

import (
	"errors"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// expand returns an array of DecodeUnexpanded as DecodePages gives it.
func expand(a arrow.Array) arrow.Array {
	if t := a.DataType().ID(); t != arrow.DICTIONARY && t != arrow.DECIMAL64 {
		return a
	}
	b := array.NewBuilder(memory.DefaultAllocator, Expanded(a.DataType()))
	for row := range a.Len() {
		switch d, hasCodes := a.(*array.Dictionary); {
		case a.IsNull(row):
			b.AppendNull()
		case hasCodes:
			b.(interface{ AppendString(string) }).AppendString(string(schema.BytesAt(
				d.Dictionary(), d.GetValueIndex(row),
			)))
		default:
			b.(*array.Decimal128Builder).Append(decimal128.FromI64(int64(a.(*array.Decimal64).Value(row))))
		}
	}
	return b.NewArray()
}

// TestDecodeUnexpanded compares all types and all kinds of dictionaries with the arrays of the reader.
func TestDecodeUnexpanded(t *testing.T) {
	var files [][]byte
	for seed := range uint64(moods) {
		s := allTypes(t)
		file, _ := write(t, s, Options{}, batchIn(s, seed, kit.Size(300, 1500), seed%2 == 0, moods))
		files = append(files, file)
	}
	files = append(files, dictionaryCaseFiles(t)...)

	seen := map[arrow.Type]bool{}
	for i, file := range files {
		r := open(t, file)
		for block := range r.Blocks() {
			for column, same := range compareUnexpanded(t, r, block, seen) {
				if !same {
					t.Errorf("file %d, block %d, column %d: other rows than the reader's", i, block, column)
				}
			}
		}
	}
	if !seen[arrow.DICTIONARY] || !seen[arrow.DECIMAL64] || !seen[arrow.STRING] || !seen[arrow.DECIMAL128] {
		t.Errorf("the types were %v; want text and decimals in both forms", seen)
	}
}

// compareUnexpanded reports for each column of a block whether it has the reader's rows, and notes its type.
func compareUnexpanded(t *testing.T, r *Reader, block int, seen map[arrow.Type]bool) (same []bool) {
	t.Helper()
	s := r.Schema()
	shared, err := OpenDictionaries(s.Arrow(), storedDictionaries(t, r), 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	want, err := r.ReadBlock(t.Context(), memory.DefaultAllocator, block, fieldIDs(s))
	if err != nil {
		t.Fatal(err)
	}

	mem := memory.NewCheckedAllocator(dirty{memory.NewGoAllocator()})
	defer mem.AssertSize(t, 0)
	pages, _ := storedPages(t, r, block)
	got, err := DecodeUnexpanded(mem, s.Arrow(), r.BlockRows(block), pages, shared, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Release()
	for i, a := range got.Columns() {
		seen[a.DataType().ID()] = true
		same = append(same, identical(expand(a), want[i]))
	}
	return same
}

// TestUnexpandedTextCounts: a small page must not make its reader write more than the budget.
func TestUnexpandedTextCounts(t *testing.T) {
	s := arrow.NewSchema([]arrow.Field{{Name: "text", Type: arrow.BinaryTypes.String}}, nil)
	for _, length := range []int{16, 1000} {
		rows := 1_000_000 / length
		b := array.NewStringBuilder(memory.DefaultAllocator)
		for range rows {
			b.Append(strings.Repeat("x", length))
		}
		pages := [][]byte{encodePage(t, b.NewArray(), ProfileDefault)}
		for budget, want := range map[int64]error{500_000: ErrTooLarge, 2_000_000: nil} {
			if _, err := DecodeUnexpanded(memory.DefaultAllocator, s, rows, pages, nil, budget); !errors.Is(err, want) {
				t.Errorf("values of %d bytes, a budget of %d: %v; want %v", length, budget, err, want)
			}
		}
	}
}
