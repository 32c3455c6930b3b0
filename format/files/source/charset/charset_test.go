package charset

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func decodeAll(t *testing.T, name, text string) string {
	t.Helper()
	var results []string
	for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
		d, err := NewReader(r, name)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(d)
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, string(got))
	}
	if results[0] != results[1] {
		t.Errorf("%s: %q at once, %q byte by byte", name, results[0], results[1])
	}
	return results[0]
}

func encode16(text string, bigEndian int) string {
	var out []byte
	for _, u := range utf16.Encode([]rune(text)) {
		pair := []byte{byte(u), byte(u >> 8)}
		out = append(out, pair[bigEndian], pair[1-bigEndian])
	}
	return string(out)
}

func TestUTF16(t *testing.T) {
	text := strings.Repeat("a,é,€,𝄞\n", 10_000)
	for bigEndian, name := range []string{utf16LE, utf16BE} {
		data := encode16(text, bigEndian)
		if got := decodeAll(t, name, data); got != text {
			t.Errorf("%s: got %.40q…", name, got)
		}
		if got, _ := Sniff([]byte(data[:512])); got != name {
			t.Errorf("Sniff: got %q; want %s", got, name)
		}
		if got, _ := Sniff([]byte(encode16("\ufeffab", bigEndian))); got != name {
			t.Errorf("Sniff with a mark: got %q; want %s", got, name)
		}
	}
}

// TestUndefinedBytes: what has no character must not become one.
func TestUndefinedBytes(t *testing.T) {
	for _, c := range []struct{ name, text string }{
		{utf16LE, "a\x00\x34\xd8b\x00"}, {utf16LE, "a\x00b"}, {utf16LE, "\x34\xdc"}, {"iso-8859-7", "a\xff"},
	} {
		if got := decodeAll(t, c.name, c.text); utf8.ValidString(got) {
			t.Errorf("%s %q: got %q, which is valid", c.name, c.text, got)
		}
	}
}

func TestCodePages(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"latin1", "caf\xe9 \x80", "café €"},
		{"ISO_8859-1", "caf\xe9", "café"},
		{"cp1252", "\x93x\x94", "“x”"},
		{"Windows-1250", "\xe8", "č"},
		{"iso-8859-15", "\xa4", "€"},
		{"cp437", "\x81", "ü"},
		{"KOI8-R", "\xc1", "а"},
		{"UTF-8", "é", "é"},
	} {
		name, ok := Find(c.name)
		if !ok {
			t.Errorf("%s is unknown", c.name)
			continue
		}
		if got := decodeAll(t, name, c.text); got != c.want {
			t.Errorf("%s: got %q; want %q", c.name, got, c.want)
		}
	}
	if name, ok := Find("klingon"); ok {
		t.Errorf("klingon: got %s", name)
	}
}

func TestSniffLeavesOthersAlone(t *testing.T) {
	for _, head := range []string{
		"", "a", "a,b\n1,2\n", "\xef\xbb\xbfa", "a\x00b\x00\x00c", "\x00\x00\x00\x00\x00\x00",
	} {
		if name, _ := Sniff([]byte(head)); name != "" {
			t.Errorf("%q: got %s", head, name)
		}
	}
}
