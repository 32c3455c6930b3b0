package codec

import (
	"encoding/binary"
	"fmt"

	"github.com/tarnlake/tarn/format/kern"
)

// Decoder decodes one page (one column of one block). Get the values in the order in which they were put (Bits, Ints,
// Wide, Strings), then call Done. The page need not be trusted: an invalid page gives an error, never a panic, and a
// decoder allocates no more than its budget. A Decoder is not safe for concurrent use. It does not retain the page
// after the last call, but the views that it returns (Ints, Floats, Text) do.
type Decoder struct {
	page   []byte
	nodes  []byte // unread nodes
	lens   []byte // lengths of unread buffers
	offset int    // end of the last buffer read
	budget int64
	used   Set

	inFields bool // reading the parts of Fields
	shared   *SharedTexts
}

// NewDecoder returns a decoder for page. budget limits the size of all decoded
// values in bytes; MaxPageValues is enough for any page of an Encoder.
func NewDecoder(page []byte, budget int64) (*Decoder, error) {
	if len(page) < headerSize {
		return nil, fmt.Errorf("page of %d bytes is shorter than its header", len(page))
	}

	nodes := int64(binary.LittleEndian.Uint32(page[0:])) * nodeSize
	lens := int64(binary.LittleEndian.Uint32(page[4:])) * 4
	if binary.LittleEndian.Uint64(page[8:]) != 0 {
		return nil, fmt.Errorf("reserved header bytes are not zero")
	}
	if nodes+lens > int64(len(page)-headerSize) {
		return nil, fmt.Errorf("%d nodes and %d buffers do not fit a page of %d bytes",
			nodes/nodeSize, lens/4, len(page))
	}

	endNodes := headerSize + int(nodes)
	endLens := endNodes + int(lens)
	return &Decoder{
		page:   page,
		nodes:  page[headerSize:endNodes],
		lens:   page[endNodes:endLens],
		offset: endLens,
		budget: budget,
	}, nil
}

// Done returns an error unless the whole page has been read.
func (d *Decoder) Done() error {
	if len(d.nodes) != 0 || len(d.lens) != 0 || d.offset != len(d.page) {
		return fmt.Errorf("page has data after the end of its column: %d nodes, %d buffers, %d bytes left",
			len(d.nodes)/nodeSize, len(d.lens)/4, len(d.page)-d.offset)
	}
	return nil
}

// Used returns the set of encodings read so far.
func (d *Decoder) Used() Set { return d.used }

// Spend charges n bytes to the decoder's memory budget. Callers must call it before they allocate memory for the
// decoder's output.
func (d *Decoder) Spend(n int64) error {
	err := d.checkBudget(n)
	d.budget -= n
	return err
}

// checkBudget returns an error unless n bytes are left in the decoder's memory budget. It charges nothing, because the
// memory may never be allocated.
func (d *Decoder) checkBudget(n int64) error {
	if n > d.budget {
		return fmt.Errorf("page decodes to more than its memory budget: %w", ErrTooLarge)
	}
	return nil
}

// Left returns the decoder's remaining memory budget in bytes.
func (d *Decoder) Left() int64 { return d.budget }

// pageNode is one step in the encoding of a page. Each encoding's source file gives the meaning of param.
type pageNode struct {
	enc   Encoding
	shape Shape
	count int
	param uint64
}

// node reads the page's next encoding node and checks its value type, value count and nesting depth.
func (d *Decoder) node(shape Shape, count, depth int) (pageNode, error) {
	n, err := d.anyNode()
	switch {
	case err != nil:
		return n, err
	case depth > MaxDepth:
		return n, fmt.Errorf("encodings nest deeper than %d levels", MaxDepth)
	case n.shape != shape:
		return n, fmt.Errorf("encoding node has value shape %s, expected %s", n.shape, shape)
	case n.count != count:
		return n, fmt.Errorf("encoding node has %d values, expected %d", n.count, count)
	}
	return n, nil
}

// anyNode reads the page's next encoding node, without checking its value type or count.
func (d *Decoder) anyNode() (pageNode, error) {
	n, err := d.peek()
	if err != nil {
		return n, err
	}
	d.nodes = d.nodes[nodeSize:]
	d.used |= 1 << (n.enc % MaxEncodings)
	return n, nil
}

// peek returns the page's next encoding node without consuming it.
func (d *Decoder) peek() (pageNode, error) {
	if len(d.nodes) == 0 {
		return pageNode{}, fmt.Errorf("page has too few encoding nodes for its column")
	}

	b := d.nodes
	n := pageNode{
		enc:   Encoding(b[0]),
		shape: Shape(b[1]),
		count: int(binary.LittleEndian.Uint32(b[4:])),
		param: binary.LittleEndian.Uint64(b[8:]),
	}
	if b[2] != 0 || b[3] != 0 {
		return n, fmt.Errorf("reserved node bytes are not zero")
	}
	if n.count > MaxElements {
		return n, fmt.Errorf("encoding node has %d values; the limit is %d", n.count, MaxElements)
	}
	return n, nil
}

// buffer reads the page's next data buffer, which must have exactly n bytes.
func (d *Decoder) buffer(n int) ([]byte, error) {
	b, err := d.anyBuffer()
	if err != nil {
		return nil, err
	}
	if len(b) != n {
		return nil, fmt.Errorf("page buffer has %d bytes, expected %d", len(b), n)
	}
	return b, nil
}

// anyBuffer reads the page's next data buffer, of any length, and verifies that the padding before it is zero.
func (d *Decoder) anyBuffer() ([]byte, error) {
	if len(d.lens) == 0 {
		return nil, fmt.Errorf("page has too few buffers")
	}

	n := int(binary.LittleEndian.Uint32(d.lens))
	d.lens = d.lens[4:]
	if n == 0 {
		return nil, nil
	}

	start := alignUp(d.offset, n)
	if start > len(d.page) || n > len(d.page)-start {
		return nil, fmt.Errorf("buffer of %d bytes at %d reaches past the end of the page at %d", n, start, len(d.page))
	}

	for _, b := range d.page[d.offset:start] {
		if b != 0 {
			return nil, fmt.Errorf("padding before byte %d is not zero", start)
		}
	}

	d.offset = start + n
	return d.page[start:d.offset:d.offset], nil
}

// words reads the page's next data buffer as n integers of type T.
func words[T kern.Uint](d *Decoder, n int) ([]T, error) {
	b, err := d.buffer(n * wordBytes[T]())
	return wordsOf[T](b), err
}

func (n pageNode) checkNoParam() error {
	if n.param != 0 {
		return fmt.Errorf("%s node has an unexpected parameter", n.enc)
	}
	return nil
}

func (n pageNode) invalidEncoding() error {
	return fmt.Errorf("%s is not a valid encoding for value shape %s", n.enc, n.shape)
}
