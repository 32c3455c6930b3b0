package source

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// lexicalKind is the lexical class of a field, such as integer or date.
type lexicalKind int

const (
	kindNull    lexicalKind = iota // empty
	kindToken                      // a word that may stand for null, such as NA
	kindBool                       // true, false
	kindInt                        // 17850
	kindWhole                      // 17850.0
	kindDecimal                    // 2.55, and whole numbers beyond int64
	kindFloat                      // 1e9, inf, nan
	kindDate                       // 2010-12-01
	kindStamp                      // 2010-12-01 08:26:00
	kindZoned                      // 2010-12-01T08:26:00Z
	kindText
	kinds
)

var kindNames = [kinds]string{
	"null", "null word", "bool", "integer", "whole number", "decimal", "float", "date", "timestamp",
	"timestamp with offset", "text",
}

// nullTokens are texts that mean null, unless the column is of type string.
var nullTokens = []string{"NULL", "null", "NA", "N/A", "#N/A", `\N`, "None", "-"}

// typeGuess collects statistics about one column's sampled values, for type inference.
type typeGuess struct {
	seen        [kinds]int64
	first       [kinds]sampledValue
	wholeDigits int    // most digits before the point
	fracDigits  int    // most digits after it
	fine        string // the first timestamp with more than six digits of fraction
	far         string // the first date outside the range of int64 nanoseconds
	bigInt      bool   // some integer is beyond int64
	notFloat    string // the first number that a float cannot represent

	printedFloat sampledValue // the first number for which isPrintedFloat holds

	texts    []sampledValue // the first values of kindText
	hasCodes bool           // one of them is a code such as 007
}

// sampledValue is an example from the sample, for the reason of a Finding.
type sampledValue struct {
	line int64
	text string
}

func sampleOf(text []byte, line int64) sampledValue {
	return sampledValue{line, string(text[:min(len(text), 40)])}
}

// see records a sampled value and its line number for type inference, and returns its kind.
func (g *typeGuess) see(text []byte, line int64) lexicalKind {
	k := g.classify(text)
	g.count(k, text, line)
	if k == kindDecimal && g.printedFloat.text == "" && isPrintedFloat(text) {
		g.printedFloat = sampleOf(text, line)
	}
	return k
}

func (g *typeGuess) count(k lexicalKind, text []byte, line int64) {
	g.seen[k]++
	if g.seen[k] == 1 {
		g.first[k] = sampleOf(text, line)
	}
	if k == kindText && len(g.texts) < fewWords {
		g.texts = append(g.texts, sampleOf(text, line))
		g.hasCodes = g.hasCodes || (isNumeral(text) && convert.IsCode(stringView(text)))
	}
}

// isPrintedFloat reports whether a number has as many digits as programs print for a float, as 0.30000000000000004 has.
// A large amount of money has as many, but few of them after the point.
func isPrintedFloat(text []byte) bool {
	const moneyScale = 4
	if len(text) <= schema.DoubleDigits {
		return false
	}
	n, _ := convert.ScanNumeral(stringView(text))
	whole, scale := n.Digits()
	return whole+scale >= schema.DoubleDigits && scale > moneyScale
}

func (g *typeGuess) classify(text []byte) lexicalKind {
	if len(text) == 0 {
		return kindNull
	}
	if k, ok := g.classifyNumber(text); ok {
		return k
	}
	if c := text[0]; len(text) >= 10 && (c == '-' || isDigit(c)) {
		if k, ok := g.classifyStamp(text); ok {
			return k
		}
	}
	switch {
	case bytes.EqualFold(text, []byte("true")), bytes.EqualFold(text, []byte("false")):
		return kindBool
	case isFloatWord(text):
		return kindFloat
	case slices.Contains(nullTokens, string(text)):
		return kindToken
	}
	return kindText
}

func isFloatWord(text []byte) bool {
	word := bytes.TrimLeft(text, "-+")
	if signs := len(text) - len(word); signs > 1 {
		return false
	}
	return bytes.EqualFold(word, []byte("nan")) ||
		bytes.EqualFold(word, []byte("inf")) ||
		bytes.EqualFold(word, []byte("infinity"))
}

// classifyNumber distinguishes numbers from codes. A number with a leading zero (00123) or a plus sign (+49
// 30…) is a code, and stays text. So is 12E5, because programs print one digit before the point (1.2E6), or a
// sign in the exponent (12E+5).
func (g *typeGuess) classifyNumber(text []byte) (lexicalKind, bool) {
	number := stringView(text)
	n, ok := convert.ScanNumeral(number)
	if !ok || convert.IsCode(number) {
		return 0, false
	}
	if n.HasExponent {
		isCode := len(n.Whole) > 1 && n.Fraction == "" && !strings.ContainsAny(number[1:], "+-")
		_, err := parseDouble(number)
		return kindFloat, !isCode && err == nil
	}

	g.wholeDigits = max(g.wholeDigits, len(n.Whole))
	g.fracDigits = max(g.fracDigits, len(n.Fraction))
	g.seeFloat(text, len(n.Whole)+len(n.Fraction))
	if n.HasPoint && (n.Fraction != "0" || n.Whole == "") {
		return kindDecimal, true
	}
	switch _, err := parseBigint(number); {
	case err != nil:
		g.bigInt = g.bigInt || !n.HasPoint
		return kindDecimal, true
	case n.HasPoint:
		return kindWhole, true
	}
	return kindInt, true
}

// seeFloat records a number that a column of floats would reject.
func (g *typeGuess) seeFloat(text []byte, digits int) {
	if g.notFloat != "" || digits <= schema.DoubleDigits {
		return
	}
	if _, err := parseDouble(stringView(text)); err != nil {
		g.notFloat = string(text[:min(len(text), 40)])
	}
}

func (g *typeGuess) classifyStamp(text []byte) (lexicalKind, bool) {
	s, err := convert.File.ScanDateTime(stringView(text))
	if err != nil || s.IsUnusual || s.Days != int64(int32(s.Days)) {
		return 0, false
	}
	if g.fine == "" && s.Local.Nanos%1000 != 0 {
		g.fine = string(text)
	}
	if g.far == "" && (s.Days > maxNanoDays || s.Days < -maxNanoDays) {
		g.far = string(text)
	}
	switch {
	case !s.HasClock:
		return kindDate, true
	case s.HasZone():
		return kindZoned, true
	}
	return kindStamp, true
}

// only reports whether all sampled values other than nulls are of the given kinds, and at least one such value exists.
func (g *typeGuess) only(allowed ...lexicalKind) bool {
	var in, all int64
	for k := kindBool; k < kinds; k++ {
		all += g.seen[k]
		if slices.Contains(allowed, k) {
			in += g.seen[k]
		}
	}
	return in > 0 && in == all
}

// nonNullCount counts a column's sampled non-null values.
func (g *typeGuess) nonNullCount() (n int64) {
	for k := kindBool; k < kinds; k++ {
		n += g.seen[k]
	}
	return n
}

// maxNanoDays is the range of an int64 of nanoseconds in days from 1970, which is from 1677 to 2262.
const maxNanoDays = 106_750

// NoValue is the reason given when a column defaults to string because the sample has no value for it.
const NoValue = "no value in the sample"

// decide returns the narrowest type that holds all values of the sample exactly, and the reason.
func (g *typeGuess) decide() (arrow.DataType, string) {
	all := fmt.Sprintf("all %s sampled values", formatCount(g.nonNullCount()))
	if g.nonNullCount() == 1 {
		all = "the one sampled value"
	}
	if n := g.seen[kindToken]; n > 0 {
		all += fmt.Sprintf("; %q (%s times) is null", g.first[kindToken].text, formatCount(n))
	}

	switch {
	case g.nonNullCount() == 0 && g.seen[kindToken] == 0:
		return arrow.BinaryTypes.String, NoValue
	case g.only(kindBool):
		return arrow.FixedWidthTypes.Boolean, all
	case g.only(kindInt):
		return arrow.PrimitiveTypes.Int64, all
	case g.only(kindInt, kindWhole):
		why := fmt.Sprintf("%s; they are whole, though written like %s", all, g.first[kindWhole].text)
		return arrow.PrimitiveTypes.Int64, why
	case g.only(kindInt, kindWhole, kindDecimal) && g.printedFloat.text != "" && g.notFloat == "":
		f := g.printedFloat
		return arrow.PrimitiveTypes.Float64, fmt.Sprintf("line %d has %s, with the digits of a float", f.line, f.text)
	case g.only(kindInt, kindWhole, kindDecimal):
		return g.decideDecimal(all)
	case g.only(kindInt, kindWhole, kindDecimal, kindFloat):
		f := g.first[kindFloat]
		return arrow.PrimitiveTypes.Float64, fmt.Sprintf("line %d has %s", f.line, f.text)
	case g.only(kindDate):
		return arrow.FixedWidthTypes.Date32, all
	case g.fine != "" && g.far != "" && (g.only(kindDate, kindStamp) || g.only(kindZoned)):
		return arrow.BinaryTypes.String, fmt.Sprintf("%s needs nanoseconds, whose range excludes %s", g.fine, g.far)
	case g.only(kindDate, kindStamp):
		return &arrow.TimestampType{Unit: g.unit()}, all
	case g.only(kindZoned):
		return &arrow.TimestampType{Unit: g.unit(), TimeZone: "UTC"}, all + "; offsets are converted to UTC"
	}
	return arrow.BinaryTypes.String, g.whyText()
}

func (g *typeGuess) unit() arrow.TimeUnit {
	if g.fine != "" {
		return arrow.Nanosecond
	}
	return arrow.Microsecond
}

// minScale is the least scale of an inferred decimal with a fraction.
const minScale = 3

// decideDecimal infers a decimal type for a sampled column, with spare digits for later rows: a scale of at least 3, as
// in DECIMAL(18,3), at least two more integer digits than sampled, and a precision of 18 or 38.
func (g *typeGuess) decideDecimal(all string) (arrow.DataType, string) {
	scale := max(minScale, g.fracDigits)
	if g.fracDigits == 0 && g.bigInt {
		scale = 0
	}
	why := fmt.Sprintf("%s; at most %d digits before and %d after the point", all, g.wholeDigits, g.fracDigits)
	for _, precision := range []int{18, 38} {
		if g.wholeDigits+2+scale <= precision {
			return &arrow.Decimal128Type{Precision: int32(precision), Scale: int32(scale)}, why
		}
	}
	if g.wholeDigits+g.fracDigits <= 38 {
		return &arrow.Decimal128Type{Precision: 38, Scale: int32(g.fracDigits)}, why
	}
	why += ": more than a decimal holds"
	if g.notFloat == "" || g.fracDigits > 0 { // a value that does not fit is refused; only long integers may be codes
		return arrow.PrimitiveTypes.Float64, why
	}
	return arrow.BinaryTypes.String, why
}

// whyText explains why the column is a string, citing the first value that ruled out a narrower type.
func (g *typeGuess) whyText() string {
	if t := g.first[kindText]; g.seen[kindText] > 0 {
		if g.seen[kindText] == g.nonNullCount() {
			return fmt.Sprintf("text, such as %q", t.text)
		}
		return fmt.Sprintf("line %d has %q", t.line, t.text)
	}
	var kinds []string
	for k := kindBool; k < kindText; k++ {
		if g.seen[k] > 0 {
			kinds = append(kinds, fmt.Sprintf("%s (line %d: %s)", kindNames[k], g.first[k].line, g.first[k].text))
		}
	}
	if len(kinds) == 0 {
		return fmt.Sprintf("text, such as %q", g.first[kindToken].text)
	}
	return fmt.Sprintf("a mix of %s", joinWords(kinds))
}

func joinWords(words []string) string {
	if len(words) == 1 {
		return words[0]
	}
	out := words[0]
	for _, w := range words[1 : len(words)-1] {
		out += ", " + w
	}
	return out + " and " + words[len(words)-1]
}

// formatCount formats 8192 as 8,192.
func formatCount(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
