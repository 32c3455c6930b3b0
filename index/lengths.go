package index

import "fmt"

// Lengths has the number of tokens in each row of a block. A null has none.
//
// Its page in a text index: documents u32, tokens u64, width u8, the lengths, packed.
type Lengths struct {
	total  TextTotals
	rows   int
	packed packedUints
}

// TextTotals describes the texts in a set of rows.
type TextTotals struct {
	Documents int64 // rows with at least one token
	Tokens    int64
}

func (t *TextTotals) add(length uint64) {
	t.Documents += int64(min(length, 1))
	t.Tokens += int64(length)
}

// NewLengths returns the Lengths of a block with these numbers of tokens.
func NewLengths(lengths []uint64) Lengths {
	l := Lengths{rows: len(lengths), packed: pack(lengths)}
	for _, n := range lengths {
		l.total.add(n)
	}
	return l
}

func (l Lengths) page() []byte {
	b := le.AppendUint32(nil, uint32(l.total.Documents))
	b = le.AppendUint64(b, uint64(l.total.Tokens))
	b = append(b, byte(l.packed.width))
	return append(b, l.packed.b...)
}

// Lengths reads the lengths of a block's rows.
func (x *TextIndex) Lengths(block int) (Lengths, error) {
	b, err := x.pages.page(x.firsts.n + block)
	if err != nil {
		return Lengths{}, err
	}
	c := byteCursor{b: b}
	l := Lengths{rows: x.blockRows(block)}
	l.total.Documents = int64(c.u32())
	l.total.Tokens = int64(c.u64())
	l.packed = c.packed(l.rows, c.width())
	return l, c.done()
}

// Of returns the number of tokens in a row.
func (l *Lengths) Of(row int) uint64 { return l.packed.at(row) }

// Totals returns the totals of some rows of the block. It reads the lengths of at most half the block.
func (l *Lengths) Totals(rows *Mask) TextTotals {
	if rows.Count() <= l.rows/2 {
		return l.sum(rows)
	}
	others := *rows
	others.invert(l.rows)
	excluded := l.sum(&others)
	return TextTotals{l.total.Documents - excluded.Documents, l.total.Tokens - excluded.Tokens}
}

func (l *Lengths) sum(rows *Mask) (t TextTotals) {
	for row := range rows.All {
		t.add(l.Of(row))
	}
	return t
}

// checkLengths verifies the totals of each block.
func (x *TextIndex) checkLengths() error {
	for block := range x.blocks() {
		l, err := x.Lengths(block)
		if err != nil {
			return fmt.Errorf("lengths of block %d: %w", block, err)
		}
		var all Mask
		all.First(l.rows)
		if sum := l.sum(&all); sum != l.total {
			return fmt.Errorf("the lengths of block %d have the totals %v, expected %v", block, sum, l.total)
		}
	}
	return nil
}
