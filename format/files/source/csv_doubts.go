package source

import (
	"bytes"
	"slices"
)

// isIndented reports whether a space follows each delimiter of the header and of the sampled rows, as in "id, name".
// That space belongs to the delimiter, and not to the text behind it.
func (t csvText) isIndented(opts CSVOptions) bool {
	if !t.Header || opts.Delimiter != 0 || len(t.First.Fields) < 2 {
		return false
	}
	hasSpace := func(f csvField) bool { return !f.Quoted && bytes.HasPrefix(f.Text, space) }
	lacksSpace := func(f csvField) bool { return !f.Quoted && len(f.Text) > 0 && !hasSpace(f) }
	names := t.First.Fields[1:]
	if !slices.ContainsFunc(names, hasSpace) || slices.ContainsFunc(names, lacksSpace) {
		return false
	}
	for _, fields := range t.rows(opts) {
		if slices.ContainsFunc(fields[1:], lacksSpace) {
			return false
		}
	}
	return true
}

var space = []byte{' '}

// warnOfUnits reports a row right below the header that has only dashes, because "-" is the unit of a pure number.
func (s *Source) warnOfUnits(text csvText, opts CSVOptions) {
	if !text.Header || text.Columns() < 2 || opts.Null != nil {
		return
	}
	isDash := func(f csvField) bool { return string(bytes.TrimSpace(f.Text)) == "-" }
	hasValue := func(f csvField) bool { return len(f.Text) > 0 && !isDash(f) }
	for line, fields := range text.rows(opts) {
		if slices.ContainsFunc(fields, isDash) && !slices.ContainsFunc(fields, hasValue) {
			s.warn("line %d has only dashes, and was read as a row; %s", line, unitsHint)
		}
		return
	}
}

// warnOfPoints reports a column such as 41.500 and 42.750 that is read as fractions, although nothing in the file shows
// its decimal separator. It is not refused, because programs and Tarn itself write decimals like that.
func (s *Source) warnOfPoints(name string, g *columnGuess, delimiter byte) {
	mayHaveThousands := g.paddedPoints > 0 && g.words == 0 && delimiter != ','
	assumesPoint := g.notation.decimal == 0 && !g.notation.isPointUnsure
	if !mayHaveThousands || !assumesPoint {
		return
	}
	s.warn("line %d, column %q: %s was read as a fraction; confirm that with --decimal-separator '.', "+
		"or read thousands with --decimal-separator ','", g.firstPadded.line, name, g.firstPadded.text)
}
