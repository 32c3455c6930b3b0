package codec

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/format/kern"
)

// FSST replaces frequent strings of 1 to 8 bytes, the symbols, by codes of one
// byte. For example, "https://" can be a single byte. It is described in Boncz,
// Neumann, Leis: FSST: Fast Random Access String Compression, VLDB 2020.
//
// Each page has up to 255 symbols; code 255 is an escape before a literal byte.
// Each string is encoded independently, so any string can be decoded alone, and
// equal strings have equal codes. The parameter is the total length of all
// strings in bytes. One node: the number of codes of each string (Word32). Two
// buffers: the symbol table (number of symbols, u8; their lengths, u8 each;
// their bytes, one after the other), and the codes of all strings.

const (
	// escape is the code before a literal byte.
	escape = kern.Escape
	// maxSymbol is the length of the longest symbols.
	maxSymbol = kern.MaxSymbol
	// minFSST is the smallest number of bytes for which a symbol table is worth
	// its size.
	minFSST = 512
	// maxExpansion is the largest number of text bytes for one byte of codes.
	maxExpansion = maxSymbol
)

// fsstSymbol is an FSST symbol of up to eight bytes, packed little-endian.
type fsstSymbol struct {
	bytes uint64
	len   uint8
}

// appendSymbols serializes an FSST symbol table.
func appendSymbols(b []byte, symbols []fsstSymbol) []byte {
	b = append(b, byte(len(symbols)))
	for _, s := range symbols {
		b = append(b, s.len)
	}
	for _, s := range symbols {
		b = append(b, binary.LittleEndian.AppendUint64(nil, s.bytes)[:s.len]...)
	}
	return b
}

// readSymbols verifies and decodes an FSST symbol table. It also returns the number of symbols.
func readSymbols(b []byte) (*kern.Symbols, int, error) {
	if len(b) == 0 || len(b) < 1+int(b[0]) {
		return nil, 0, fmt.Errorf("invalid symbol table of %d bytes", len(b))
	}

	t := new(kern.Symbols)
	symbols := int(b[0])
	lens := b[1 : 1+symbols]
	rest := b[1+symbols:]
	for code, n := range lens {
		if n == 0 || n > maxSymbol || int(n) > len(rest) {
			return nil, 0, fmt.Errorf("FSST symbol %d has the invalid length %d, with %d bytes left",
				code, n, len(rest))
		}
		var padded [maxSymbol]byte
		copy(padded[:], rest[:n])
		t.Bytes[code] = binary.LittleEndian.Uint64(padded[:])
		t.Lens[code] = n
		rest = rest[n:]
	}
	if len(rest) != 0 {
		return nil, 0, fmt.Errorf("%d unexpected bytes after the FSST symbol table", len(rest))
	}

	return t, symbols, nil
}

// symbolText is FSST-compressed text. The codes of a row must be verified before it is decoded, which cannot fail
// afterwards. Before a search, all codes must be verified.
type symbolText struct {
	symbols *kern.Symbols
	known   int // number of symbols; higher codes are invalid
	codes   []byte
	rows    *textRows // positions of rows in codes
	size    int       // bytes of text of all rows

	once     sync.Once   // verifies all rows
	checkErr error       // the result of that verification
	checked  atomic.Bool // all rows were verified
	escapes  int         // number of escapes, set by once
}

// readSymbolText reads an FSST node; the callback rows reads each string's position in the codes.
func readSymbolText(d *Decoder, n pageNode, rows func() (*textRows, error)) (*symbolText, error) {
	table, err := d.anyBuffer()
	if err != nil {
		return nil, err
	}

	codes, err := d.anyBuffer()
	if err != nil {
		return nil, err
	}
	if n.param > uint64(len(codes))*maxExpansion {
		return nil, fmt.Errorf("%d bytes of FSST codes cannot encode %d bytes of text", len(codes), n.param)
	}

	r, err := rows()
	if err != nil {
		return nil, err
	}
	if r.total() != len(codes) {
		return nil, fmt.Errorf("strings have %d bytes of FSST codes, expected %d", r.total(), len(codes))
	}

	return newSymbolText(table, codes, r, int(n.param))
}

// newSymbolText returns a view of FSST-compressed text. It verifies the symbol table, but not the codes.
func newSymbolText(table, codes []byte, rows *textRows, size int) (*symbolText, error) {
	symbols, known, err := readSymbols(table)
	if err != nil {
		return nil, err
	}
	return &symbolText{symbols: symbols, known: known, codes: codes, rows: rows, size: size}, nil
}

// check verifies all FSST codes of the text on the first call, and returns the same result afterwards.
func (t *symbolText) check() error {
	t.once.Do(func() {
		t.checkErr = t.checkAll()
		t.checked.Store(t.checkErr == nil)
	})
	return t.checkErr
}

func (t *symbolText) checkAll() error {
	literals, err := t.findEscapes()
	if err != nil {
		return err
	}
	if made := t.symbols.Size(t.codes) + literals; made != t.size {
		return fmt.Errorf("FSST codes decode to %d bytes, expected %d", made, t.size)
	}
	return nil
}

// checkRows verifies the FSST codes of the given rows, unless all codes were verified.
func (t *symbolText) checkRows(rows []int32) error {
	if t.checked.Load() {
		return nil
	}
	scratch := takeScratch()
	defer scratch.release()
	for i, span := range t.rows.spans(rows, scratch) {
		if at := t.firstInvalid(t.codes[span.from:span.to]); at >= 0 {
			return fmt.Errorf("string %d: FSST code %d at byte %d has no symbol, or is an incomplete escape",
				rows[i], t.codes[int(span.from)+at], int(span.from)+at)
		}
	}
	return nil
}

// firstInvalid returns the position of the first invalid FSST code of a row: a code without a symbol, or an escape
// without a byte. It returns -1 if all are valid.
func (t *symbolText) firstInvalid(codes []byte) int {
	for i := 0; i < len(codes); i++ {
		switch code := codes[i]; {
		case int(code) < t.known:
		case code != escape || i+1 == len(codes):
			return i
		default:
			i++
		}
	}
	return -1
}

// findEscapes verifies that every FSST code has a symbol, and that every escape is followed by its literal byte within
// the same string. It returns the correction to the summed symbol lengths, which is needed because literal bytes look
// like codes.
func (t *symbolText) findEscapes() (literals int, err error) {
	var others byteSet
	for code := t.known; code < 256; code++ {
		others.add(byte(code))
	}

	scratch := takeScratch()
	defer scratch.release()
	literal := -1
	rows := t.rows.finder(scratch)
	for at := range positionsInSet(t.codes, &others) {
		switch code := t.codes[at]; {
		case at == literal:
		case code != escape || at+1 == len(t.codes):
			return 0, fmt.Errorf("FSST code %d at byte %d has no symbol", code, at)
		default:
			literal = at + 1
			if row, end := rows.find(at); end == literal {
				return 0, fmt.Errorf("string %d ends in the middle of an FSST escape sequence", row)
			}
			literals += 1 - int(t.symbols.Lens[t.codes[literal]])
			t.escapes++
		}
	}

	return literals, nil
}

func getFSST(d *Decoder, n pageNode, offsets []int32, alloc func(int) []byte, depth int) error {
	t, err := readSymbolText(d, n, func() (*textRows, error) {
		_, err := getOffsets(d, offsets, depth+1)
		return rowsAt(offsets), err
	})
	if err != nil {
		return err
	}
	if err := t.check(); err != nil {
		return err
	}

	dst, err := d.allocBytes(int64(n.param), alloc)
	if err != nil {
		return err
	}
	t.decode(dst, offsets)
	return nil
}

// fsstBatch is the number of FSST codes that are decoded in one batch.
const fsstBatch = 2048

// decode decompresses the FSST text of the rows given by offsets to dst, and converts offsets from positions in the
// codes to positions in dst. dst must have room for the text; bytes after the text may be overwritten. Codes are
// decoded in large batches, ignoring row boundaries, which are looked up afterwards from the end position of each code.
func (t *symbolText) decode(dst []byte, offsets []int32) {
	var ends [fsstBatch]int32
	at := int(offsets[0])
	out := 0
	row := 1
	stop := int(offsets[len(offsets)-1])
	offsets[0] = 0
	for at < stop {
		n, to := t.decodeBatch(dst, t.codes[at:min(at+fsstBatch, stop)], out, &ends)
		for row < len(offsets) && int(offsets[row]) <= at+n {
			end := out
			if used := int(offsets[row]) - at; used > 0 {
				end = int(ends[used-1])
			}
			offsets[row] = int32(end)
			row++
		}
		at += n
		out = to
	}

	for ; row < len(offsets); row++ {
		offsets[row] = int32(out)
	}
}

// decodeBatch decompresses a batch of FSST codes into dst from offset out, and writes each code's end offset to ends.
// It returns the number of decoded codes and the end of their text. It decodes all codes, except for an escape at the
// end.
func (t *symbolText) decodeBatch(dst, codes []byte, out int, ends *[fsstBatch]int32) (int, int) {
	i := 0
	for i < len(codes) {
		n, to := t.symbols.Expand(dst, out, codes[i:], ends[i:len(codes)])
		i += n
		out = to
		for last := min(i+16, len(codes)); i < last; i++ {
			code := codes[i]
			if code == escape {
				if i+1 == len(codes) {
					return i, out // its byte is in the next batch
				}
				i++
				dst[out] = codes[i]
				out++
			} else {
				out += putSymbol(dst[out:], t.symbols, code)
			}
			ends[i] = int32(out)
		}
	}

	return i, out
}

// putSymbol writes an FSST code's symbol to dst, and returns its length. It may overwrite up to maxSymbol bytes.
func putSymbol(dst []byte, t *kern.Symbols, code byte) int {
	n := int(t.Lens[code])
	if len(dst) >= maxSymbol {
		binary.LittleEndian.PutUint64(dst, t.Bytes[code])
		return n
	}
	for k := range n {
		dst[k] = byte(t.Bytes[code] >> (8 * k))
	}
	return n
}

// sizeOf returns the decoded length of a row's FSST codes, in bytes.
func (t *symbolText) sizeOf(codes []byte) (n int) {
	for i := 0; i < len(codes); i++ {
		n += int(t.symbols.Lens[codes[i]])
		if codes[i] == escape {
			i++
			n++
		}
	}
	return n
}

// expand decodes a row's FSST codes into dst and returns the length. dst needs maxSymbol bytes of padding.
func (t *symbolText) expand(dst, codes []byte) (n int) {
	for i := 0; i < len(codes); i++ {
		code := codes[i]
		binary.LittleEndian.PutUint64(dst[n:], t.symbols.Bytes[code])
		n += int(t.symbols.Lens[code])
		if code == escape {
			i++
			dst[n] = codes[i]
			n++
		}
	}
	return n
}
