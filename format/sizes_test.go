package format

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestSizes compares the stored sizes with the values of every type, after writing and after a copy.
func TestSizes(t *testing.T) {
	s := allTypes(t)
	file, sum := write(t, s, Options{}, batchOf(s, 1, BlockRows+500, true))
	r := open(t, file)
	var copied bytes.Buffer
	again, err := Copy(t.Context(), &copied, r, testInfo)
	if err != nil {
		t.Fatal(err)
	}

	for i, f := range s.Fields {
		total := sum.Columns[i].Sizes
		if again.Columns[i].Sizes != total || (total.Bounds.Arrow > 0) != schema.HasLeaves(f.Type) ||
			total.Text.CSV == 0 || total.Text.JSON == 0 {
			t.Errorf("%s has the sizes %+v, and %+v in a copy", f.Type, total, again.Columns[i].Sizes)
		}
		blocks, err := r.Sizes(t.Context(), f.ID)
		if err != nil {
			t.Fatal(err)
		}
		if len(blocks) != 2 || schema.HasLeaves(f.Type) != (blocks[0].Leaves != nil) {
			t.Errorf("%s has the sizes %v", f.Type, blocks)
		}
		for b, sizes := range blocks {
			columns, err := r.ReadColumns(t.Context(), b, []int32{f.ID})
			if err != nil {
				t.Fatal(err)
			}
			a, err := columns[0].Array(Unzeroed)
			if err != nil {
				t.Fatal(err)
			}
			if err := checkSizes(a, sizes); err != nil {
				t.Errorf("%s, block %d: %v", f.Type, b, err)
			}
			if sizes.Leaves != nil {
				sizes.Leaves = slices.Clone(sizes.Leaves)
				sizes.Leaves[0].Values++
			} else {
				sizes.Text.CSV++
			}
			if checkSizes(a, sizes) == nil {
				t.Errorf("%s: a wrong size passes", f.Type)
			}
		}
	}
}

// TestDistinctOfTexts compares the stored dictionary sizes with the dictionary that a reader finds: with numbers of
// shared values, a dictionary of the page, one value, and none.
func TestDistinctOfTexts(t *testing.T) {
	seen := codec.Set(0)
	for _, rows := range []int{9000, 2*BlockRows + 100} {
		s, batch := textColumns(t, rows)
		file, _ := write(t, s, Options{}, batch)
		r := open(t, file)
		for _, f := range s.Fields {
			seen |= checkDistinct(t, r, f)
		}
	}
	for _, e := range []codec.Encoding{codec.Shared, codec.Dictionary, codec.Constant, codec.FSST, codec.Fields} {
		if !seen.Has(e) {
			t.Errorf("no page uses encoding %v", e)
		}
	}
}

// checkDistinct returns the encodings of a column.
func checkDistinct(t *testing.T, r *Reader, f schema.Field) (seen codec.Set) {
	t.Helper()
	blocks, err := r.Sizes(t.Context(), f.ID)
	if err != nil {
		t.Fatal(err)
	}
	for b, sizes := range blocks {
		columns, err := r.ReadColumns(t.Context(), b, []int32{f.ID})
		if err == nil {
			err = columns[0].Open()
		}
		if err != nil {
			t.Fatal(err)
		}
		seen |= columns[0].at.encodings
		if got := distinctIn(columns[0]); got != sizes.Leaves[0].Distinct {
			t.Errorf("%s, block %d: stored %+v; the page has %+v", f.Name, b, sizes.Leaves[0].Distinct, got)
		}
	}
	return seen
}

// distinctIn counts the values that the rows of a column have, if it has codes.
func distinctIn(c *Column) (d codec.Distinct) {
	values, codes, ok := c.Text().Codes()
	if !ok {
		return d
	}
	rows := make([]int32, codes.Len())
	for i := range rows {
		rows[i] = int32(i)
	}
	of := make([]int64, len(rows))
	codes.Gather(of, rows)
	used := map[int64]bool{}
	for i, code := range of {
		if valid, _ := c.Validity(); (valid != nil && valid[i/8]>>(i%8)&1 == 0) || used[code] {
			continue
		}
		used[code] = true
		d.Values++
		d.Bytes += int(values.Offsets[code+1] - values.Offsets[code])
	}
	return d
}

// textColumns returns rows whose texts are stored in different ways; every ninth is null.
func textColumns(t *testing.T, rows int) (*schema.Schema, arrow.RecordBatch) {
	t.Helper()
	texts := map[string]func(i int) string{
		"shared": func(i int) string { return fmt.Sprintf("city number %d", mixed(i, 3000)) },
		"own":    func(i int) string { return fmt.Sprintf("%d of block %d", mixed(i, 40), i/BlockRows) },
		"one":    func(int) string { return "the same" },
		"parts":  func(i int) string { return fmt.Sprintf("this is the text of row %d", i) },
		"many": func(i int) string {
			words := strings.Fields("the quick brown fox jumps over a lazy dog")
			return words[mixed(i, 9)] + words[mixed(i+rows, 9)] + words[mixed(i+2*rows, 8)] +
				strings.Repeat(words[mixed(i+3*rows, 7)], mixed(i+4*rows, 9))
		},
	}
	var fields []schema.Field
	var columns []arrow.Array
	for i, name := range slices.Sorted(maps.Keys(texts)) {
		fields = append(fields, schema.Field{
			ID:       int32(i + 1),
			Name:     name,
			Type:     arrow.BinaryTypes.String,
			Nullable: true,
		})
		b := array.NewStringBuilder(memory.DefaultAllocator)
		for row := range rows {
			if row%9 == 0 {
				b.AppendNull()
			} else {
				b.Append(texts[name](row))
			}
		}
		columns = append(columns, b.NewArray())
	}
	s := &schema.Schema{ID: 1, Fields: fields}
	return s, array.NewRecordBatch(s.Arrow(), columns, int64(rows))
}
