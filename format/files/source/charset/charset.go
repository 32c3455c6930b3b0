// Package charset transcodes streams to UTF-8 from UTF-16 and from single-byte code pages such as Windows-1252.
//
// Bytes that an encoding does not define become invalid UTF-8, never another character, so that the reader rejects
// them.
package charset

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// UTF8 is the name of the encoding that needs no decoder.
const UTF8 = "utf-8"

// Names of the encodings that Sniff recognizes.
const (
	utf16LE = "utf-16le"
	utf16BE = "utf-16be"
)

// Names lists some supported character encodings, for error hints.
const Names = "utf-8, utf-16, latin1, windows-1252, windows-1250, iso-8859-15, koi8-r, cp437 and other code pages"

// aliases maps common encoding names to their code page names. Latin-1 is read as Windows-1252, as browsers do, because
// files with that label use its quotes and its euro sign.
var aliases = map[string]string{
	"utf8":     UTF8,
	"ascii":    UTF8,
	"usascii":  UTF8,
	"utf16":    utf16LE,
	"utf16le":  utf16LE,
	"utf16be":  utf16BE,
	"latin1":   "windows1252",
	"iso88591": "windows1252",
	"ansi":     "windows1252",
	"latin2":   "iso88592",
	"latin9":   "iso885915",
	"macroman": "macintosh",
}

// Find returns the canonical name of an encoding, or false.
func Find(name string) (string, bool) {
	plain := normalizeName(name)
	if alias, ok := aliases[plain]; ok {
		plain = alias
	}
	if plain == UTF8 || plain == utf16LE || plain == utf16BE {
		return plain, true
	}
	if page := codePage(plain); page != nil {
		return strings.ToLower(strings.ReplaceAll(page.String(), " ", "-")), true
	}
	return "", false
}

// normalizeName drops case and punctuation: ISO 8859-1 and iso_8859-1 are the same name.
func normalizeName(name string) string {
	return strings.NewReplacer("-", "", "_", "", " ", "", ".", "").Replace(strings.ToLower(name))
}

// codePage returns the code page for a normalized name such as windows1252, cp1252 or ibm437.
func codePage(plain string) *charmap.Charmap {
	number, isPage := strings.CutPrefix(plain, "cp")
	if !isPage {
		number, isPage = strings.CutPrefix(plain, "ibm")
	}
	for _, e := range charmap.All {
		page, ok := e.(*charmap.Charmap)
		if !ok {
			continue
		}
		name := normalizeName(page.String())
		matchesNumber := isPage && (name == "windows"+number || name == "ibmcodepage"+number)
		if name == plain || matchesNumber {
			return page
		}
	}
	return nil
}

// Sniff recognizes UTF-16 by its byte order mark, or by the zero bytes of its Latin letters. Other encodings give "".
func Sniff(head []byte) (name, why string) {
	switch {
	case bytes.HasPrefix(head, []byte{0xff, 0xfe}):
		return utf16LE, "it begins with a byte order mark"
	case bytes.HasPrefix(head, []byte{0xfe, 0xff}):
		return utf16BE, "it begins with a byte order mark"
	}

	var zeros [2]int
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	const why16 = "every second byte is zero"
	switch most := len(head) / 4; {
	case len(head) < 4:
	case zeros[0] == 0 && zeros[1] > most:
		return utf16LE, why16
	case zeros[1] == 0 && zeros[0] > most:
		return utf16BE, why16
	}
	return "", ""
}

// NewReader returns r as UTF-8. The name is one that Find or Sniff returned.
func NewReader(r io.Reader, name string) (io.Reader, error) {
	switch name {
	case UTF8:
		return r, nil
	case utf16LE:
		return newTranscodingReader(r, decodeUTF16(0)), nil
	case utf16BE:
		return newTranscodingReader(r, decodeUTF16(1)), nil
	}
	page := codePage(normalizeName(name))
	if page == nil {
		return nil, fmt.Errorf("%q is not a known encoding", name)
	}
	return newTranscodingReader(r, decodePage(page)), nil
}

// decodePage returns the decoder for a code page. An undefined byte is passed through, which makes the output invalid
// UTF-8.
func decodePage(page *charmap.Charmap) decodeFunc {
	var table [256][]byte
	for b := range table {
		table[b] = []byte{byte(b)}
		if r := page.DecodeByte(byte(b)); r != utf8.RuneError {
			table[b] = []byte(string(r))
		}
	}
	return func(dst, src []byte, _ bool) ([]byte, int) {
		for _, b := range src {
			dst = append(dst, table[b]...)
		}
		return dst, len(src)
	}
}
