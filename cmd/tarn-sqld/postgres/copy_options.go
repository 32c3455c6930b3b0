package postgres

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// copyFormat holds a COPY statement's options.
type copyFormat struct {
	name                     string // text, csv or binary
	header, match            bool   // HEADER MATCH sets both
	null                     string
	delimiter, quote, escape byte

	forceQuote, forceNull, forceNotNull columnList
}

// code returns the protocol's format code.
func (f *copyFormat) code() int16 {
	if f.name == "binary" {
		return value.BinaryFormat
	}
	return value.TextFormat
}

func (f *copyFormat) codes(columns int) []uint16 {
	return slices.Repeat([]uint16{uint16(f.code())}, columns)
}

// columnList is the argument of an option such as FORCE_QUOTE: column names, or *.
type columnList []string

// of reports for each column of a COPY whether the list has it.
func (l columnList) of(columns []string) ([]bool, error) {
	listed := slices.Repeat([]bool{slices.Contains(l, "*")}, len(columns))
	for _, name := range l {
		i := slices.IndexFunc(columns, func(column string) bool { return ident.Equal(column, name) })
		switch {
		case i >= 0:
			listed[i] = true
		case name != "*":
			return nil, fault.Errorf(fault.ColumnNotFound, "column %q of a COPY option is not copied", name)
		}
	}
	return listed, nil
}

// newCopyFormat validates the options of a COPY.
func newCopyFormat(c *syntax.CopyCommand) (*copyFormat, error) {
	f := &copyFormat{
		name:      strings.ToLower(cmp.Or(strings.Join(c.Options["format"], ","), "text")),
		delimiter: '\t',
		null:      `\N`,
		quote:     '"',
	}
	switch f.name {
	case "csv":
		f.delimiter = ','
		f.null = ""
	case "text", "binary":
	default:
		return nil, errorf(invalidParameter, "COPY format %q not recognized", f.name).
			WithHint("use text, csv or binary")
	}

	for name, arguments := range c.Options {
		if !f.set(name, arguments, c.IsInput) {
			return nil, errorf(featureNotSupported, "COPY in format %s does not support the option %s %q",
				f.name, strings.ToUpper(name), strings.Join(arguments, ","))
		}
	}
	f.escape = cmp.Or(f.escape, f.quote)

	if (f.name == "csv" && f.delimiter == f.quote) ||
		(f.name == "text" && strings.IndexByte(`\.abcdefghijklmnopqrstuvwxyz0123456789`, f.delimiter) >= 0) {
		return nil, errorf(invalidParameter, "COPY delimiter cannot be %q", f.delimiter)
	}
	return f, nil
}

// set applies an option, and reports whether it is valid.
func (f *copyFormat) set(name string, arguments []string, isInput bool) bool {
	text := strings.Join(arguments, ",")
	isCSV := f.name == "csv"
	character := func(c *byte) bool {
		*c = (text + " ")[0]
		return len(text) == 1 && *c != '\r' && *c != '\n'
	}

	switch name {
	case "format", "freeze": // loaded rows need no VACUUM
		return true
	case "encoding":
		_, err := encoding(text)
		return err == nil
	case "on_error":
		return strings.EqualFold(text, "stop")
	case "header":
		f.match = isInput && strings.EqualFold(text, "match")
		on, err := value.ParseBool(cmp.Or(text, "on"))
		f.header = on || f.match
		return (err == nil || f.match) && (!f.header || f.name != "binary")
	case "null":
		f.null = text
		return f.name != "binary"
	case "delimiter":
		return f.name != "binary" && character(&f.delimiter)
	case "quote":
		return isCSV && character(&f.quote)
	case "escape":
		return isCSV && character(&f.escape)
	case "force_quote":
		f.forceQuote = arguments
		return isCSV && !isInput
	case "force_null":
		f.forceNull = arguments
		return isCSV && isInput
	case "force_not_null":
		f.forceNotNull = arguments
		return isCSV && isInput
	}
	return false
}
