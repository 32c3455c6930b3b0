package source

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// jsonValue is a parsed JSON value, flattened into nodes in text order. An array or object node precedes its members,
// and records where they end. The memory is reused for the next value.
type jsonValue struct {
	nodes   []jsonNode
	scratch []byte // strings that had escapes

	memory   Reservation
	maxNodes int  // 0 means maxJSONNodes
	skims    bool // parse only checks the syntax, and keeps no members
	paths    int  // shapes created for all values so far

	isRecord bool  // the value is a Document: budget applies
	budget   int64 // bytes that elements of lists and maps may still take in Arrow

	rules valueRules
}

// valueRules are the settings with which the nodes of a JSON value are appended to a column.
type valueRules struct {
	epochUnit   string // see Options.EpochUnit
	ignoresKeys bool   // keys that a struct lacks are skipped
	keepsKinds  bool   // a number does not fit VARCHAR, nor a string BIGINT, because the column's type can change
	isInferred  bool   // the column may be JSON because of a conflict, so that a declared string is not a document
}

type nodeKind byte

const (
	nodeNull nodeKind = iota
	nodeBool
	nodeNumber
	nodeString
	nodeArray
	nodeObject // members are key, value, key, value…; a key is a string node
)

type jsonNode struct {
	kind nodeKind
	end  int32  // index of the node after this node and its members
	text []byte // a string decoded; anything else verbatim
	raw  []byte // verbatim from the file
}

// Limits of JSON values.
const (
	maxJSONDepth = 512
	maxJSONNodes = 1 << 20 // a jsonNode takes 56 bytes
)

// errShort is the error about a text that ends inside a value.
var errShort = errors.New("ends inside a JSON value")

// parse parses the value at the beginning of data, strictly by RFC 8259, and returns its length. It checks
// UTF-8, and rejects an escape of half a surrogate pair, because UTF-8 cannot hold it. final means that the
// text ends with data. Otherwise parse returns errShort if more bytes could change the result, as for a
// number at the end.
func (v *jsonValue) parse(data []byte, final bool) (n int, err error) {
	v.nodes = v.nodes[:0]
	v.scratch = v.scratch[:0]
	maxNodes := v.memory.limit(cmp.Or(v.maxNodes, maxJSONNodes), perJSONNode)
	p := jsonParser{in: data, v: v, final: final, maxNodes: maxNodes}
	err = p.value(0)
	return p.pos, err
}

// joins returns the first byte of a JSON value that may follow v without a separator, or 0. An object may follow an
// object, as in {"a":1}{"a":2}, and a string may follow a string.
func (v *jsonValue) joins() byte {
	switch v.nodes[0].kind {
	case nodeObject:
		return '{'
	case nodeString:
		return '"'
	}
	return 0
}

type jsonParser struct {
	in    []byte
	pos   int
	v     *jsonValue
	final bool

	maxNodes int
	skimmed  int // nodes that were not kept
}

func (p *jsonParser) space() {
	for p.pos < len(p.in) && isSpace(p.in[p.pos]) {
		p.pos++
	}
}

func isSpace(c byte) bool { return c <= ' ' && (c == ' ' || c == '\t' || c == '\n' || c == '\r') }

// peek skips white space and returns the next byte, or an error at the end.
func (p *jsonParser) peek() (byte, error) {
	p.space()
	if p.pos == len(p.in) {
		return 0, errShort
	}
	return p.in[p.pos], nil
}

func (p *jsonParser) unexpected(want string) error {
	r, _ := utf8.DecodeRune(p.in[p.pos:])
	return fmt.Errorf("not JSON: %q instead of %s", r, want)
}

func (p *jsonParser) value(depth int) error {
	c, err := p.peek()
	if err != nil {
		return err
	}
	if depth > maxJSONDepth {
		return fmt.Errorf("is nested deeper than %d levels", maxJSONDepth)
	}
	if len(p.v.nodes)+p.skimmed >= p.maxNodes {
		return p.v.memory.explain(fmt.Errorf("a JSON value has more than %d keys and elements", p.maxNodes))
	}

	switch {
	case c == '{':
		return p.container(nodeObject, '}', depth)
	case c == '[':
		return p.container(nodeArray, ']', depth)
	case c == '"':
		return p.string()
	case c == '-' || ('0' <= c && c <= '9'):
		return p.number()
	case c == 't':
		return p.word("true", nodeBool)
	case c == 'f':
		return p.word("false", nodeBool)
	case c == 'n':
		return p.word("null", nodeNull)
	}
	return p.unexpected("a value")
}

// leaf records a JSON number, boolean or null whose text runs from start to the current position.
func (p *jsonParser) leaf(k nodeKind, start int) {
	text := p.in[start:p.pos]
	p.v.add(k, text, text)
}

// add appends a node without members. It sets the fields in place, which is faster than copying a node.
func (v *jsonValue) add(k nodeKind, text, raw []byte) {
	v.nodes = slices.Grow(v.nodes, 1)[:len(v.nodes)+1]
	n := &v.nodes[len(v.nodes)-1]
	n.kind = k
	n.end = int32(len(v.nodes))
	n.text = text
	n.raw = raw
}

func (p *jsonParser) word(w string, k nodeKind) error {
	have := p.in[p.pos:min(len(p.in), p.pos+len(w))]
	if string(have) != w[:len(have)] {
		return p.unexpected("a value")
	}
	if len(have) < len(w) {
		return errShort
	}
	start := p.pos
	p.pos += len(w)
	p.leaf(k, start)
	return nil
}

func (p *jsonParser) container(k nodeKind, closing byte, depth int) error {
	at := len(p.v.nodes)
	start := p.pos
	p.v.nodes = append(p.v.nodes, jsonNode{kind: k})
	p.pos++
	c, err := p.peek()
	if err != nil {
		return err
	}

	for more := c != closing; more; {
		if err := p.member(k, depth); err != nil {
			return err
		}
		if p.v.skims {
			p.skimmed += len(p.v.nodes) - (at + 1)
			p.v.nodes = p.v.nodes[:at+1]
		}
		c, err = p.peek()
		switch {
		case err != nil:
			return err
		case c == ',':
			p.pos++
		case c == closing:
			more = false
		default:
			return p.unexpected(fmt.Sprintf("',' or '%c'", closing))
		}
	}

	p.pos++
	text := p.in[start:p.pos]
	p.v.nodes[at] = jsonNode{k, int32(len(p.v.nodes)), text, text}
	return nil
}

func (p *jsonParser) member(k nodeKind, depth int) error {
	if k == nodeObject {
		c, err := p.peek()
		if err != nil {
			return err
		}
		if c != '"' {
			return p.unexpected("a key in quotes")
		}
		if err := p.string(); err != nil {
			return err
		}

		c, err = p.peek()
		if err != nil {
			return err
		}
		if c != ':' {
			return p.unexpected("':'")
		}
		p.pos++
	}
	return p.value(depth + 1)
}

// number reads -?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?
func (p *jsonParser) number() error {
	start := p.pos
	p.skip('-')
	whole := p.digits()
	switch {
	case whole == 0:
		return p.endOr("a digit")
	case whole > 1 && p.in[p.pos-whole] == '0':
		p.pos -= whole - 1
		return p.unexpected("the end of 0")
	}
	if p.skip('.') && p.digits() == 0 {
		return p.endOr("a digit")
	}
	if p.skip('e') || p.skip('E') {
		_ = p.skip('+') || p.skip('-')
		if p.digits() == 0 {
			return p.endOr("a digit")
		}
	}
	if p.pos == len(p.in) && !p.final {
		return errShort
	}
	p.leaf(nodeNumber, start)
	return nil
}

func (p *jsonParser) skip(c byte) bool {
	if p.pos < len(p.in) && p.in[p.pos] == c {
		p.pos++
		return true
	}
	return false
}

func (p *jsonParser) digits() int {
	n := digits(p.in[p.pos:])
	p.pos += n
	return n
}

// endOr returns errShort if a number is cut off, or else the error that it is invalid.
func (p *jsonParser) endOr(want string) error {
	if p.pos == len(p.in) {
		return errShort
	}
	return p.unexpected(want)
}

// string parses a string. It copies only strings with escapes.
func (p *jsonParser) string() error {
	start := p.pos
	plain := start + 1 + unescapedASCII(p.in[start+1:])
	if plain < len(p.in) && p.in[plain] == '"' {
		p.pos = plain + 1
		p.v.add(nodeString, p.in[start+1:plain], p.in[start:p.pos])
		return nil
	}

	escaped := false
	ascii := true
	for i := plain; i < len(p.in); i++ {
		switch c := p.in[i]; {
		case c == '"':
			p.pos = i + 1
			return p.finishString(start, escaped, ascii)
		case c == '\\':
			escaped = true
			i++
		case c < ' ':
			p.pos = i
			return fmt.Errorf("not JSON: %q inside a string must be written as an escape", c)
		case c >= utf8.RuneSelf:
			ascii = false
		}
	}
	return errShort
}

// unescapedASCII returns the number of bytes before the first quote, backslash, control character or byte outside
// ASCII. It tests eight bytes at a time, and does not count a shorter rest.
func unescapedASCII(b []byte) (n int) {
	const ones = 0x0101010101010101
	for ; len(b)-n >= 8; n += 8 {
		x := binary.LittleEndian.Uint64(b[n:])
		special := (((x ^ '"'*ones) - ones) | ((x ^ '\\'*ones) - ones) | (x - ' '*ones) | x) & (0x80 * ones)
		if special != 0 {
			return n + bits.TrailingZeros64(special)/8
		}
	}
	return n
}

func (p *jsonParser) finishString(start int, escaped, ascii bool) error {
	raw := p.in[start:p.pos]
	text := raw[1 : len(raw)-1]
	if !ascii && !utf8.Valid(text) {
		return fmt.Errorf("the string %s %s", quoted(text), notUTF8)
	}
	if escaped {
		var err error
		text, err = p.v.unescape(text)
		if err != nil {
			return err
		}
	}
	p.v.add(nodeString, text, raw)
	return nil
}

var escapes = map[byte]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

func (v *jsonValue) unescape(text []byte) ([]byte, error) {
	start := len(v.scratch)
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			v.scratch = append(v.scratch, text[i])
			continue
		}
		i++ // never past the end: string stops only at a quote without a backslash
		if c, ok := escapes[text[i]]; ok {
			v.scratch = append(v.scratch, c)
			continue
		}
		if text[i] != 'u' {
			return nil, fmt.Errorf(`not JSON: escape \%c`, text[i])
		}
		r, n, err := unicodeEscape(text[i-1:])
		if err != nil {
			return nil, err
		}
		v.scratch = utf8.AppendRune(v.scratch, r)
		i += n - 2
	}
	return v.scratch[start:len(v.scratch):len(v.scratch)], nil
}

// unicodeEscape parses \uXXXX, or two of them that form a surrogate pair.
func unicodeEscape(b []byte) (r rune, n int, err error) {
	r, ok := hex4(b)
	if !ok {
		return 0, 0, fmt.Errorf(`not JSON: escape %s needs four hexadecimal digits`, quoted(b[:min(6, len(b))]))
	}
	if !utf16.IsSurrogate(r) {
		return r, 6, nil
	}
	low, ok := hex4(b[6:])
	r = utf16.DecodeRune(r, low)
	if !ok || r == utf8.RuneError {
		return 0, 0, fmt.Errorf("escape %s is half a surrogate pair, which is not text", b[:6])
	}
	return r, 12, nil
}

func hex4(b []byte) (r rune, ok bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	for _, c := range b[2:6] {
		switch {
		case '0' <= c && c <= '9':
			r = r<<4 | rune(c-'0')
		case 'a' <= c|0x20 && c|0x20 <= 'f':
			r = r<<4 | rune(c|0x20-'a'+10)
		default:
			return 0, false
		}
	}
	return r, true
}
