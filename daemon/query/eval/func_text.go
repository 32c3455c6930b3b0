package eval

import (
	"encoding/binary"
	"math"
	mathbits "math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// textFunction binds a function whose first argument is a string.
func (b *Binder) textFunction(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case IsNull(x) && len(e.Args) > 1:
		return nil, unsupported(e, "does not support a null constant here")
	case isUntypedNull(x):
		x = nullOf(varchar)
	case x.Typ().ID() != arrow.STRING:
		return nil, wrongArgument(e, x.Typ(), "a string", "VARCHAR")
	}

	switch e.Name {
	case "length":
		return b.infallible(x, bigint, func(x, out *Vec) {
			out.Ints = Convert(x.Strs, characterCount)
		})
	case "lower":
		toLower := func(x, out *Vec) { out.Strs = mapCase(x.Strs, 'A', strings.ToLower) }
		return b.fold(&funcNode{x: x, t: varchar, apply: neverFailing(toLower), isLower: true})
	case "upper":
		return b.infallible(x, varchar, func(x, out *Vec) { out.Strs = mapCase(x.Strs, 'a', toUpper) })
	case "regexp_matches":
		return b.regexpMatches(e, x)
	case "regexp_extract":
		return b.regexpExtract(e, x)
	case "regexp_replace":
		return b.regexpReplace(e, x)
	case "pg_input":
		return b.postgresInput(e, x)
	case "replace":
		return b.replace(e, x)
	}

	convert, err := textFunctions(e.Name)(b, e)
	if err != nil {
		return nil, err
	}
	return b.infallible(x, varchar, func(x, out *Vec) { out.Strs = Convert(x.Strs, convert) })
}

// decode binds the conversion of a BLOB in UTF-8, such as the value of a raw topic's record, to a string.
func (b *Binder) decode(e *expr.Expr) (Node, error) { return b.blobToText(e, utf8.ValidString) }

// postgresConvertFrom binds PostgreSQL's form of decode, which also rejects zero bytes.
func (b *Binder) postgresConvertFrom(e *expr.Expr) (Node, error) {
	encoding, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}
	if !strings.EqualFold(encoding, "UTF8") && !strings.EqualFold(encoding, "UTF-8") {
		return nil, unsupported(e, "supports only the encoding UTF8")
	}
	isText := func(bytes string) bool { return utf8.ValidString(bytes) && !strings.Contains(bytes, "\x00") }
	return b.blobToText(e, isText)
}

func (b *Binder) blobToText(e *expr.Expr, isValid func(bytes string) bool) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case FamilyOf(x.Typ()) != Blobs:
		return nil, unsupported(e, "needs a BLOB")
	}

	return b.fold(&funcNode{x: x, t: varchar, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Strs = make([]string, len(x.Strs))
		for i, bytes := range x.Strs {
			if isValid(bytes) {
				out.Strs[i] = bytes
			} else if isLive(x, i, live) {
				return fault.Errorf(fault.InvalidArgument, "%s: %.80q is not valid UTF-8", e, bytes).
					WithState(fault.InvalidText)
			}
		}
		return nil
	}})
}

// stringMap binds the constant arguments of a function from strings to strings.
type stringMap func(b *Binder, e *expr.Expr) (func(string) string, error)

func textFunctions(name string) stringMap {
	return map[string]stringMap{
		"substr":     (*Binder).substr,
		"left":       (*Binder).left,
		"right":      (*Binder).right,
		"split_part": (*Binder).splitPart,
		"trim":       trimming(strings.TrimFunc),
		"ltrim":      trimming(strings.TrimLeftFunc),
		"rtrim":      trimming(strings.TrimRightFunc),
	}[name]
}

// toUpper is the simple case mapping of Unicode, except that DuckDB also maps the sharp s.
func toUpper(s string) string { return strings.ReplaceAll(strings.ToUpper(s), "ß", "ẞ") }

// firstCharacters returns the first n characters of s, or all if it has fewer.
func firstCharacters(s string, n int) string {
	if n >= len(s) {
		return s
	}
	for at := range s {
		if n == 0 {
			return s[:at]
		}
		n--
	}
	return s
}

func (b *Binder) left(e *expr.Expr) (func(string) string, error) {
	n, err := b.intArgument(e, 1, bigint, 0, math.MaxInt32)
	return func(s string) string { return firstCharacters(s, n) }, err
}

func (b *Binder) right(e *expr.Expr) (func(string) string, error) {
	n, err := b.intArgument(e, 1, bigint, 0, math.MaxInt32)
	return func(s string) string { return s[len(firstCharacters(s, max(0, int(characterCount(s))-n))):] }, err
}

func (b *Binder) substr(e *expr.Expr) (func(string) string, error) {
	start, err := b.intArgument(e, 1, bigint, 1, math.MaxInt32)
	length := math.MaxInt
	if err == nil && len(e.Args) == 3 {
		length, err = b.intArgument(e, 2, bigint, 0, math.MaxInt32)
	}
	return func(s string) string { return firstCharacters(s[len(firstCharacters(s, start-1)):], length) }, err
}

func (b *Binder) splitPart(e *expr.Expr) (func(string) string, error) {
	separator, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}
	if separator == "" {
		return nil, unsupported(e, "does not support an empty separator")
	}

	n, err := b.intArgument(e, 2, bigint, 1, math.MaxInt32)
	return func(s string) (part string) {
		more := true
		for range n {
			if !more {
				return ""
			}
			part, s, more = strings.Cut(s, separator)
		}
		return part
	}, err
}

// trimming returns the binder of trim, ltrim or rtrim. By default they remove Unicode's spaces, but not tabs or
// newlines.
func trimming(trim func(string, func(rune) bool) string) stringMap {
	return func(b *Binder, e *expr.Expr) (_ func(string) string, err error) {
		removes := func(r rune) bool { return r == ' ' || (r >= utf8.RuneSelf && unicode.Is(unicode.Zs, r)) }
		if len(e.Args) == 2 {
			var characters string
			characters, err = b.textArgument(e, 1)
			sorted := slices.Compact(slices.Sorted(slices.Values([]rune(characters))))
			removes = func(r rune) bool {
				_, found := slices.BinarySearch(sorted, r)
				return found
			}
		}
		return func(s string) string { return trim(s, removes) }, err
	}
}

// search binds contains, starts_with and ends_with as LIKE, which runs on encoded columns and prunes by prefix.
func (b *Binder) search(e *expr.Expr) (Node, error) {
	x, wanted, err := b.searchOperands(e, e.Name)
	switch {
	case err != nil:
		return nil, err
	case wanted == nil:
		return nil, unsupported(e, "does not support a null constant here")
	}

	pattern := strings.NewReplacer(`\`, `\\`, "%", `\%`, "_", `\_`).Replace(*wanted)
	if e.Name != "starts_with" {
		pattern = "%" + pattern
	}
	if e.Name != "ends_with" {
		pattern += "%"
	}
	n, err := newLikeNode(x, pattern, false)
	if err != nil {
		return nil, err
	}
	return b.fold(n)
}

// characterCount returns the number of code points in valid UTF-8: its bytes, less the continuation bytes 10xxxxxx.
func characterCount(s string) int64 {
	continuations := func(word uint64) int { return mathbits.OnesCount64(word &^ (word << 1) & 0x8080808080808080) }
	wordAt := func(at int) uint64 { return binary.LittleEndian.Uint64([]byte(s[at : at+8])) }
	if len(s) < 8 {
		return int64(utf8.RuneCountInString(s))
	}

	n := len(s)
	at := 0
	for ; at+8 < len(s); at += 8 {
		n -= continuations(wordAt(at))
	}
	overlap := at + 8 - len(s)
	return int64(n - continuations(wordAt(len(s)-8)>>(8*overlap&63)))
}
