package index

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

func anyTerm([]byte) bool { return true }

// TestPostings compares frequencies and lengths with the texts, for single terms and for all terms with a prefix.
func TestPostings(t *testing.T) {
	const rows = BlockRows + 3000
	r := rand.New(rand.NewPCG(4, 3))
	s := &segment{rows: rows, cols: map[int32]arrow.Array{1: prose(r, rows, 700)}}
	b := buildText(t, s, 1)
	x, err := OpenTextIndex(readFrom(b), uint64(len(b)), rows)
	if err != nil {
		t.Fatal(err)
	}

	for block := range s.blocks() {
		texts := s.block(1, block).(*array.String)
		tokens := make([][]string, texts.Len())
		for i := range tokens {
			tokens[i] = Words(texts.Value(i))
		}
		for _, word := range []string{"wa", "wb", "wzz", "wax", "a", "x"} {
			checkPostings(t, x, block, tokens, word, nil)
			checkPostings(t, x, block, tokens, word, anyTerm)
		}
		// in all pages
		checkPostings(t, x, block, tokens, "w", func(term []byte) bool { return term[len(term)-1] == 'k' })
		for _, percent := range []int{0, 30, 90, 100} {
			checkTotals(t, x, block, tokens, func() bool { return r.IntN(100) < percent })
		}
	}
}

func checkPostings(t *testing.T, x *TextIndex, block int, tokens [][]string, prefix string, accept func([]byte) bool) {
	t.Helper()
	var p Postings
	lists, err := x.Find([]byte(prefix), accept)
	if err == nil {
		err = x.Postings(lists, block, &p)
	}
	if err != nil {
		t.Fatal(err)
	}
	for row, all := range tokens {
		want := uint64(0)
		for _, token := range all {
			if (accept == nil && token == prefix) ||
				(accept != nil && strings.HasPrefix(token, prefix) && accept([]byte(token))) {
				want++
			}
		}
		if got := p.Frequency(row); got != want {
			t.Fatalf("%q in row %d of block %d: got %d; want %d", prefix, row, block, got, want)
		}
	}
}

func checkTotals(t *testing.T, x *TextIndex, block int, tokens [][]string, pick func() bool) {
	t.Helper()
	lengths, err := x.Lengths(block)
	if err != nil {
		t.Fatal(err)
	}
	var rows Mask
	var want TextTotals
	for row, all := range tokens {
		if pick() && len(all) > 0 {
			rows.Add(row)
			want.Documents++
			want.Tokens += int64(len(all))
		}
	}
	if got := lengths.Totals(&rows); got != want {
		t.Errorf("block %d: got %v; want %v", block, got, want)
	}
}

// readAll reads the frequencies of the terms with a prefix in the first block, and the lengths of their rows.
func readAll(x *TextIndex, prefix []byte) error {
	lists, err := x.Find(prefix, anyTerm)
	if err != nil {
		return err
	}
	var p Postings
	if err := x.Postings(lists, 0, &p); err != nil {
		return err
	}
	lengths, err := x.Lengths(0)
	if err != nil {
		return err
	}
	lengths.Totals(&p.Rows)
	for row := range p.Rows.All {
		p.Frequency(row)
		lengths.Of(row)
	}
	return nil
}
