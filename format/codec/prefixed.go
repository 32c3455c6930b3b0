package codec

import (
	"fmt"
	"math"
)

// Prefixed: front coding for sorted dictionary values. Each value stores the length of the prefix that it shares with
// the previous value, and its suffix, FSST-compressed if that is smaller. The parameter is the total length of all
// values in bytes. Two nodes: the prefix lengths and the stored suffix lengths (both Word32). Two buffers: the FSST
// symbol table (empty if unused), and all suffixes. Only dictionaries use this encoding, because they are always read
// as a whole.

// putValues encodes a dictionary's sorted strings, with front coding if that saves at least a quarter of their size.
func (e *Encoder) putValues(c *pastChoice, values Strings, r planLimits) {
	const overhead = 4 * nodeSize
	if e.profile != Default {
		e.putText(c, values, r)
		return
	}

	shared, rest := cutPrefixes(values)
	saved := values.size() - rest.size()
	if saved < values.size()/4 || saved < values.rows()+overhead {
		e.putText(c, values, r)
		return
	}

	table, codes, lengths := e.encodeSuffixes(c, rest)
	e.node(Prefixed, Bytes, values.rows(), uint64(values.size()))
	e.buffer(table)
	e.buffer(codes)
	e.putLengths(choiceAt(&c.parts, 1), shared, r)
	e.putLengths(choiceAt(&c.parts, 2), lengths, r)
}

// cutPrefixes removes from each value the prefix that it shares with the previous value.
func cutPrefixes(values Strings) (shared []uint32, rest Strings) {
	shared = make([]uint32, values.rows())
	rest = Strings{Offsets: make([]int32, 1, len(values.Offsets))}
	var last []byte
	for i := range shared {
		v := values.value(i)
		n := 0
		for n < min(len(v), len(last)) && v[n] == last[n] {
			n++
		}
		shared[i] = uint32(n)
		last = v
		rest.Data = append(rest.Data, v[n:]...)
		rest.Offsets = append(rest.Offsets, int32(len(rest.Data)))
	}
	return shared, rest
}

// encodeSuffixes returns the storage form of front-coded suffixes: FSST-compressed, or unchanged.
func (e *Encoder) encodeSuffixes(c *pastChoice, rest Strings) (table, codes []byte, lengths []uint32) {
	const tableBytes = 1 << 10 // estimated size of a symbol table
	if rest.size() > 2*tableBytes {
		compressed := int(e.textRatio(c, rest)*float64(rest.size())) + tableBytes
		if compressed < rest.size()*costRaw/costFSST {
			codes, lengths = e.trainer.encodeAll(rest)
			return appendSymbols(nil, e.trainer.finder.symbols), codes, lengths
		}
	}

	lengths = make([]uint32, rest.rows())
	for i := range lengths {
		lengths[i] = uint32(len(rest.value(i)))
	}
	return nil, rest.Data, lengths
}

// getDistinct decodes a string dictionary's values, which may be front-coded.
func getDistinct(d *Decoder, distinct, depth int) (Strings, error) {
	next, err := d.peek()
	if err != nil || next.enc != Prefixed {
		return getValues(d, distinct, depth)
	}
	next, err = d.node(Bytes, distinct, depth)
	if err != nil {
		return Strings{}, err
	}
	return getPrefixed(d, next, depth)
}

func getPrefixed(d *Decoder, n pageNode, depth int) (Strings, error) {
	if n.param > math.MaxInt32 {
		return Strings{}, fmt.Errorf("%d bytes of strings: %w", n.param, ErrTooLarge)
	}

	table, err := d.anyBuffer()
	if err != nil {
		return Strings{}, err
	}

	codes, err := d.anyBuffer()
	if err != nil {
		return Strings{}, err
	}
	if err := d.Spend(int64(n.count) * 12); err != nil {
		return Strings{}, err
	}

	shared := make([]uint32, n.count)
	if err := getInts(d, shared, depth+1); err != nil {
		return Strings{}, err
	}

	rest := Strings{Offsets: make([]int32, n.count+1), Data: codes}
	total, err := getOffsets(d, rest.Offsets, depth+1)
	if err != nil {
		return Strings{}, err
	}
	if total != int64(len(codes)) {
		return Strings{}, fmt.Errorf("dictionary suffixes have %d stored bytes, expected %d", total, len(codes))
	}
	if err := d.decodeSuffixes(&rest, table, int64(n.param)-sumOf(shared)); err != nil {
		return Strings{}, err
	}

	return d.joinPrefixes(shared, rest, int(n.param))
}

func sumOf(lengths []uint32) (total int64) {
	for _, n := range lengths {
		total += int64(n)
	}
	return total
}

// decodeSuffixes decompresses the front-coded suffixes, which total size bytes.
func (d *Decoder) decodeSuffixes(rest *Strings, table []byte, size int64) error {
	switch {
	case len(table) == 0 && size == int64(len(rest.Data)):
		return nil
	case len(table) == 0 || size < 0 || size > int64(len(rest.Data))*maxExpansion:
		return fmt.Errorf("%d bytes of FSST codes cannot encode %d bytes of text", len(rest.Data), size)
	}

	t, err := newSymbolText(table, rest.Data, rowsAt(rest.Offsets), int(size))
	if err != nil {
		return err
	}
	if err := t.check(); err != nil {
		return err
	}
	if err := d.Spend(size); err != nil {
		return err
	}

	rest.Data = make([]byte, size)
	t.decode(rest.Data, rest.Offsets)
	return nil
}

// joinPrefixes rebuilds front-coded values, size bytes in total, from prefix lengths and suffixes.
func (d *Decoder) joinPrefixes(shared []uint32, rest Strings, size int) (Strings, error) {
	if err := d.Spend(int64(size)); err != nil {
		return Strings{}, err
	}

	out := Strings{Offsets: make([]int32, 1, len(shared)+1), Data: make([]byte, 0, size+gatherPadding)}
	from := 0 // start of the previous value
	for i, n := range shared {
		at := len(out.Data)
		if int64(n) > int64(at-from) {
			return Strings{}, fmt.Errorf("dictionary value %d shares %d bytes with a previous value of %d bytes",
				i, n, at-from)
		}
		out.Data = append(out.Data, out.Data[from:from+int(n)]...)
		out.Data = append(out.Data, rest.value(i)...)
		out.Offsets = append(out.Offsets, int32(len(out.Data)))
		from = at
	}

	return out, nil
}
