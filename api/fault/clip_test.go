package fault

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// Clients get an error whatever it quotes: most accept 8 KiB of headers.
func TestErrorsFitIntoHeaders(t *testing.T) {
	const most = 8 << 10
	for name, quoted := range map[string]string{
		"short":              "orders",
		"long":               strings.Repeat("a", 1<<20),
		"control characters": strings.Repeat("\x01", 1<<20),
		"not ASCII":          strings.Repeat("é", 1<<20),
		"percent signs":      strings.Repeat("%", 1<<20),
		"not UTF-8":          strings.Repeat("\xff", 1<<20),
	} {
		e := Errorf(TableNotFound, "table %s does not exist", quoted).WithHint("tarn table create %s", quoted)
		if sent := headerBytes(e.GRPCStatus().Message()); sent > most {
			t.Errorf("%s: the status takes %d bytes; want at most %d", name, sent, most)
		}

		got := FromError(e.GRPCStatus().Err())
		if got.Code != TableNotFound || !strings.HasPrefix(got.Message, "table ") || !utf8.ValidString(got.Message) {
			t.Errorf("%s: the client gets %s %.80q", name, got.Code, got.Message)
		}
		if name == "short" && (got.Message != e.Message || got.Hint != e.Hint) {
			t.Errorf("a short error was changed: %v", got)
		}
	}
}

// A quoted text of 60 MiB must not become an error of 240 MiB.
func TestQuotedTextsAreCut(t *testing.T) {
	name := strings.Repeat("\x01", 1<<20)
	args := []any{name}
	e := Errorf(TableNotFound, "table %q does not exist", args...).WithHint("tarn table create %q", name)
	if n := len(e.Error()); n > 8*maxArgument {
		t.Errorf("the error has %d bytes", n)
	}
	if args[0] != name {
		t.Error("the arguments of the caller were changed")
	}
}

// headerBytes returns the size of a status message in its header.
func headerBytes(message string) int {
	n := 0
	for _, b := range []byte(message) {
		n++
		if b < ' ' || b > '~' || b == '%' { // %XX
			n += 2
		}
	}
	return n
}
