package source

import (
	"bufio"
	"bytes"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var utf8BOM = []byte("\xef\xbb\xbf")

// findEncoding returns an encoding by its name in the WHATWG standard, where latin1 is windows-1252, or else in the
// registry of IANA, which has cp437. The name "" stands for UTF-8.
func findEncoding(name string) (encoding.Encoding, error) {
	if name == "" || strings.HasSuffix(strings.ToLower(name), "ascii") { // for WHATWG, that is windows-1252
		return unicode.UTF8, nil
	}
	for _, spelled := range []string{name, strings.ReplaceAll(name, "-", "")} { // Python writes latin-1
		if e, err := htmlindex.Get(spelled); err == nil {
			return e, nil
		}
	}
	if e, _ := ianaindex.IANA.Encoding(name); e != nil {
		return e, nil
	}
	return nil, fault.Errorf(fault.InvalidArgument, "unknown encoding %q", name).
		WithHint("encodings are utf-8, utf-16, latin1, windows-1252, iso-8859-15, koi8-r, cp437, shift_jis and others")
}

// decode switches a text to UTF-8, from the encoding of its byte order mark or else the named one. It returns the first
// decoded bytes.
func (in *inputStream) decode(head []byte, name string) ([]byte, error) {
	named, err := findEncoding(name)
	if err != nil {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(head, []byte{0xff, 0xfe}), bytes.HasPrefix(head, []byte{0xfe, 0xff}):
		in.encoding = Finding{Found: "encoding utf-16", Why: "it begins with a byte order mark"}
	case named != unicode.UTF8 && !bytes.HasPrefix(head, utf8BOM):
		in.encoding = Finding{Found: "encoding " + name, Why: "as asked"}
	}
	if in.encoding.Found != "" {
		decoder := strictDecoder{unicode.BOMOverride(named.NewDecoder())}
		in.head = bufio.NewReaderSize(transform.NewReader(in.head, decoder), 64<<10)
		in.at = nil
		head, err = in.peek()
	}

	if bytes.IndexByte(head[:min(len(head), 2)], 0) >= 0 { // such UTF-16 is also valid UTF-8
		return nil, fault.Errorf(fault.BadInput, "%s: line 1: is not text: it begins with a zero byte", in.name).
			WithHint("if it is UTF-16 without a byte order mark: --encoding utf-16le, or utf-16be")
	}
	return head, err
}

// strictDecoder writes invalid UTF-8 where its decoder writes a replacement character, so that the row is rejected with
// its line.
type strictDecoder struct{ transform.Transformer }

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = d.Transformer.Transform(dst, src, atEOF)
	copy(dst, bytes.ReplaceAll(dst[:written], []byte("\ufffd"), []byte("\xff\xff\xff")))
	return written, read, err
}
