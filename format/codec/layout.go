package codec

// Layout describes a page's encoding nodes and data buffers, for hex dumps.
type Layout struct {
	Nodes   []NodeLayout
	Lengths int // offset of the buffer lengths
	Buffers []BufferLayout
}

// NodeLayout describes one encoding step of a page for a hex dump: its offset, encoding, value type, value count and
// parameter.
type NodeLayout struct {
	Offset   int
	Encoding Encoding
	Shape    Shape
	Count    int
	Param    uint64
}

// BufferLayout is the offset and size of one data buffer within a page.
type BufferLayout struct{ Offset, Bytes int }

// LayoutOf returns a page's encoding nodes and data buffers. If the page is damaged, it returns the structure up to the
// damage, and an error.
func LayoutOf(page []byte) (Layout, error) {
	d, err := NewDecoder(page, 0)
	if err != nil {
		return Layout{}, err
	}

	l := Layout{Lengths: headerSize + len(d.nodes)}
	for at := headerSize; len(d.nodes) > 0; at += nodeSize {
		n, err := d.anyNode()
		if err != nil {
			return l, err
		}
		l.Nodes = append(l.Nodes, NodeLayout{at, n.enc, n.shape, n.count, n.param})
	}

	for len(d.lens) > 0 {
		b, err := d.anyBuffer()
		if err != nil {
			return l, err
		}
		l.Buffers = append(l.Buffers, BufferLayout{d.offset - len(b), len(b)})
	}

	return l, d.Done()
}
