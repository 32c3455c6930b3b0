package source

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source/dialect"
)

// columnGuess is what the sample of a CSV file shows about a column: first its notation, and then its type.
type columnGuess struct {
	typeGuess
	notation notation

	separators    [2]int // the values that need a decimal point, and a decimal comma
	spelled       [2]int // those of them that are not canonical
	orders        [2]int // the dates that begin with their day, and with their month
	dateSeparator byte   // of its first date with letters or in another order
	paddedPoints  int64  // the numbers such as 1.500, with a last digit 0
	firstPadded   sampledValue
	needsNotation bool  // a value may need the notation
	words         int64 // the values that no notation reads
	codeLike      int64 // the numbers that may be codes, such as +49

	undecided       int64 // the values with two meanings
	firstUndecided  sampledValue
	reasonUndecided error
}

// guessColumns infers the notation and the type of each column with a name. A file with only canonical spellings needs
// one pass.
func (s *Source) guessColumns(names []string, text csvText, opts Options) []columnGuess {
	guesses := make([]columnGuess, len(names))
	seesSkipped := slices.Contains(names, "") && text.mayHaveOtherSeparator() // they may decide what 1.500 means
	for line, fields := range text.rows(opts.CSV) {
		for i := range guesses {
			if (names[i] != "" || seesSkipped) && !isNullWord(fields[i].Text, opts.CSV.Null) {
				guesses[i].seeSpelling(fields[i].Text, line)
			}
		}
	}
	var respelled []int
	for i, n := range notationsOf(guesses, s.notation, text.Delimiter) {
		guesses[i].notation = n
		hasFractions := guesses[i].seen[kindDecimal] > 0
		changesMeanings := n.layout != "" || n.decimal == ',' || ((n.isPointUnsure || n.hasCells) && hasFractions)
		if opts.AsWritten {
			if changesMeanings && hasFractions && !n.hasCells { // 1.500 may be a thousand
				guesses[i].count(kindText, nil, 0)
				guesses[i].hasCodes = true // so it needs no warning
			}
			continue
		}
		if names[i] != "" && !guesses[i].isText() && (guesses[i].needsNotation || changesMeanings) {
			guesses[i].typeGuess = typeGuess{}
			respelled = append(respelled, i)
		}
	}
	if respelled == nil {
		return guesses
	}
	for line, fields := range text.rows(opts.CSV) {
		for _, i := range respelled {
			if !isNullWord(fields[i].Text, opts.CSV.Null) {
				guesses[i].seeRespelled(fields[i].Text, line)
			}
		}
	}
	return guesses
}

func isNullWord(text []byte, words []string) bool {
	return len(words) > 0 && slices.Contains(words, stringView(text))
}

// rows yields the line and the fields of each sampled row that fits the dialect.
func (t csvText) rows(opts CSVOptions) iter.Seq2[int64, []csvField] {
	return func(yield func(int64, []csvField) bool) {
		sample := dialect.NewSample(t.sample, t.whole, t.Dialect)
		skipped := t.rowsAboveData(opts)
		for row, ok := sample.Next(); ok; row, ok = sample.Next() {
			if row.Broken != "" || (t.Columns() > 1 && dialect.IsBlank(row.Fields)) {
				continue
			}
			skipped--
			if fields, fits := t.Align(row.Fields); skipped < 0 && fits && !yield(row.Line, fields) {
				return
			}
		}
	}
}

// rowsAboveData counts the header and the rows that are skipped below it.
func (t csvText) rowsAboveData(opts CSVOptions) int {
	if !t.Header {
		return opts.SkipAfterHeader
	}
	return 1 + opts.SkipAfterHeader
}

// fewWords is the most values that a warning blames for a column of text, unless they are below 5 % of all.
const fewWords = 3

// isText reports whether the column has so many words that no other spellings matter.
func (g *columnGuess) isText() bool { return g.words > 10*fewWords && 2*g.words > g.nonNullCount() }

// seeSpelling records a value as it is written, and what it shows about the notation.
func (g *columnGuess) seeSpelling(text []byte, line int64) {
	kind := g.see(text, line)
	switch {
	case kind == kindDecimal, kind == kindWhole, kind == kindFloat:
		if bytes.IndexByte(text, '.') >= 0 && !mayBeThousands(text) {
			g.separators[0]++
		} else if mayBeThousands(text) && text[len(text)-1] == '0' {
			g.paddedPoints++
			if g.paddedPoints == 1 {
				g.firstPadded = sampleOf(text, line)
			}
		}
		return
	case kind != kindText:
		return
	case g.isText():
		g.words++
		return
	}

	value := strings.TrimSpace(stringView(text))
	_, fitsPoint := numberWith(value, '.')
	_, fitsComma := numberWith(value, ',')
	vote(&g.separators, fitsPoint, fitsComma)
	vote(&g.spelled, fitsPoint, fitsComma)
	if fitsPoint || fitsComma {
		g.needsNotation = true
		return
	}

	byDay, dayErr := notation{order: dayFirst}.respellTime(value)
	byMonth, monthErr := notation{order: monthFirst}.respellTime(value)
	vote(&g.orders, byDay != value && dayErr == nil, byMonth != value && monthErr == nil)
	if g.dateSeparator == 0 && (byDay != value || byMonth != value) {
		g.dateSeparator = (strings.TrimLeft(value, digitSet) + " ")[0]
	}
	isTrimmedValue := len(value) < len(text) && new(typeGuess).classify([]byte(value)) != kindText
	if byDay != value || byMonth != value || isTrimmedValue {
		g.needsNotation = true
	} else {
		g.words++
	}
}

// mayBeThousands reports whether a canonical number has the form of 1.500.
func mayBeThousands(number []byte) bool {
	number = bytes.TrimPrefix(number, []byte("-"))
	whole := len(number) - len(".500")
	return 1 <= whole && whole <= 3 && number[0] != '0' && number[whole] == '.' && digits(number[whole+1:]) == 3
}

// vote counts a value that fits only one of two notations.
func vote(votes *[2]int, fitsFirst, fitsSecond bool) {
	switch {
	case fitsFirst && !fitsSecond:
		votes[0]++
	case fitsSecond && !fitsFirst:
		votes[1]++
	}
}

// likelySeparator returns the decimal separator with more votes, or 0 without votes. Numbers with the other one are
// refused.
func likelySeparator(votes [2]int) byte {
	switch {
	case votes[1] > votes[0]:
		return ','
	case votes[0] > 0:
		return '.'
	}
	return 0
}

// unanimousOrder returns the order that has all votes, or 0.
func unanimousOrder(votes [2]int) dateOrder {
	switch {
	case votes[0] > 0 && votes[1] == 0:
		return dayFirst
	case votes[1] > 0 && votes[0] == 0:
		return monthFirst
	}
	return 0
}

// notationsOf returns the notation of each column: that of the options, or else the one that its values show, or else
// the one on which the file's other columns agree.
func notationsOf(guesses []columnGuess, asked notation, delimiter byte) []notation {
	var separators, spelled [2]int
	var orders [256][2]int // by the separator of dates, because 12/31/2024 shows nothing about 01.02.2024
	for _, g := range guesses {
		if g.words == 0 {
			vote(&separators, g.separators[0] > 0, g.separators[1] > 0)
			vote(&spelled, g.spelled[0] > 0, g.spelled[1] > 0)
			vote(&orders[g.dateSeparator], g.orders[0] > 0, g.orders[1] > 0)
		}
	}
	var file notation
	if separators[1] == 0 || (separators[0] == 0 && delimiter != ',') { // between commas, 1.500 is never a thousand
		file.decimal = likelySeparator(separators)
	}

	all := make([]notation, len(guesses))
	for i, g := range guesses {
		n := asked
		if !n.hasCells {
			n.decimal = cmp.Or(n.decimal, likelySeparator(g.separators), file.decimal)
		} else if min(spelled[0], spelled[1]) == 0 {
			n.textDecimal = likelySeparator(spelled)
		}
		// No program writes both 750 and 1.500 for fractions.
		looksGrouped := separators[1] > 0 || (g.paddedPoints > 0 && g.seen[kindInt] > 0)
		n.isPointUnsure = n.decimal == 0 && (delimiter == ';' || (looksGrouped && delimiter != ','))
		if g.orders == [2]int{} {
			n.order = cmp.Or(n.order, unanimousOrder(orders[g.dateSeparator]))
		}
		n.order = cmp.Or(n.order, unanimousOrder(g.orders))
		all[i] = n
	}
	return all
}

// seeRespelled records a value in its canonical spelling.
func (g *columnGuess) seeRespelled(text []byte, line int64) {
	canonical, err := g.notation.respell(stringView(text))
	switch {
	case err != nil:
		g.count(kindText, text, line)
		g.undecided++
		if g.undecided == 1 {
			g.firstUndecided = sampleOf(text, line)
			g.reasonUndecided = err
		}
	case canonical == "" && len(text) > 0:
		g.count(kindToken, text, line)
	case g.see([]byte(canonical), line) == kindInt && mayBeCode(bytes.TrimSpace(text)):
		g.codeLike++
	}
}

// mayBeCode reports whether an integer is spelled like a dialing code, a telephone number or an address.
func mayBeCode(integer []byte) bool {
	isSigned := integer[0] == '+' || integer[0] == '(' || integer[len(integer)-1] == '-'
	return isSigned || bytes.IndexByte(integer, ' ') >= 0 || bytes.Count(integer, []byte(".")) > 1
}

// columnDoubt is the reason why a column is text, if another type may be meant.
type columnDoubt struct {
	warning     string
	isUndecided bool // no value rules out another type, so other files may decide
}

// decideColumn is typeGuess.decide with the doubt about a column of text.
func (g *columnGuess) decideColumn(name string) (t arrow.DataType, why string, doubt columnDoubt) {
	t, why = g.decide()
	values := g.nonNullCount()
	texts := g.seen[kindText]
	types := "--types " + fault.ShellWord(name+"=TYPE")
	switch first := g.first[kindText]; {
	case g.codeLike > 0 && g.codeLike == values:
		t = arrow.BinaryTypes.String
		why = "all values may be codes"
		doubt = columnDoubt{why + "; if they are numbers: " + types, true}
	case t.ID() != arrow.STRING:
	case g.undecided > 0 && g.undecided == texts:
		first = g.firstUndecided
		why = fmt.Sprintf("line %d has %q, and %v", first.line, first.text, g.reasonUndecided)
		doubt = columnDoubt{why + "; " + optionFor(why), true}
	case values == 0 && g.seen[kindToken] > 0:
		word := g.first[kindToken].text
		doubt = columnDoubt{fmt.Sprintf("it has only words such as %q; %s", word, g.nullHint(word)), true}
	case texts > 0 && (20*texts <= values || (texts <= fewWords && texts < values)) && !g.hasCodes:
		advice := fmt.Sprintf("%s, or set such rows aside: %s --max-rejects N", g.nullHint(first.text), types)
		if strings.ContainsAny(first.text, "0123456789") { // a code, such as C536379, is no word for null
			advice = "if they are codes, --types " + fault.ShellWord(name+"=VARCHAR") + " ends this warning"
		}
		doubt.warning = fmt.Sprintf("%s among %s, as in %s; %s",
			fault.Count(texts, "text"), fault.Count(values, "value"), g.textExamples(), advice)
	case texts == 0 && values > 0:
		doubt.warning = why + "; " + types + " sets the type"
		if g.seen[kindZoned] > 0 && g.seen[kindStamp] > 0 {
			doubt.warning += ", and --timezone the zone of the times without an offset"
		}
	}
	return t, why, doubt
}

// nullHint also names the column's usual word for null, because the option replaces these.
func (g *columnGuess) nullHint(word string) string {
	hint := "if that means null: --null " + fault.ShellWord(word)
	if usual := g.first[kindToken].text; usual != "" && usual != word {
		hint += " --null " + fault.ShellWord(usual)
	}
	return hint + " --null ''"
}

func (g *typeGuess) textExamples() string {
	var examples []string
	for _, v := range g.texts {
		examples = append(examples, fmt.Sprintf("line %d: %q", v.line, v.text))
	}
	return joinWords(examples)
}

// mayHaveOtherSeparator reports whether a canonical number of the sample may have another meaning, as 1.500 has beside
// 2,50. It is much faster than guessColumns.
func (t csvText) mayHaveOtherSeparator() bool {
	const quotedSampleBytes = 64 << 10 // a later decimal comma between commas is refused
	text := t.sample
	if t.Delimiter == ',' {
		text = text[:min(len(text), quotedSampleBytes)]
	}
	for i := 1; i < len(text); i++ {
		if c := text[i]; (c != ',' && c != '.') || !isDigit(text[i-1]) {
			continue
		}
		n := digits(text[i+1:])
		rest := bytes.TrimLeft(text[i+1+n:], ")- ")
		endsQuote := len(rest) > 0 && rest[0] == t.Quote
		isComma := text[i] == ',' && n > 0 && (t.Delimiter != ',' || endsQuote)
		isPadded := t.Delimiter != ',' && n > 0 && text[i+n] == '0'
		isThousands := text[i] == '.' && n == 3 &&
			(t.Delimiter == ';' || isPadded || bytes.HasPrefix(rest, []byte(".")))
		if isComma || isThousands {
			return true
		}
	}
	return false
}
