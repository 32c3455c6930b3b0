package postgres

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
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
		i := slices.IndexFunc(columns, func(column string) bool { return strings.EqualFold(column, name) })
		switch {
		case i >= 0:
			listed[i] = true
		case name != "*":
			return nil, fault.Errorf(fault.ColumnNotFound, "column %q of a COPY option is not copied", name)
		}
	}
	return listed, nil
}

// copyOptions maps option names in lower case to their arguments.
type copyOptions map[string][]string

// parseCopy parses the options after STDIN or STDOUT: WITH (FORMAT csv, HEADER, DELIMITER ';'), or the older WITH CSV
// HEADER.
func parseCopy(st syntax.Statement, isInput bool) (*copyFormat, error) {
	if st.Is(0, "with") {
		st = st.From(1)
	}

	options := copyOptions{}
	if st.IsSymbol(0, "(") {
		for _, item := range items(inside(st, 0)) {
			if err := options.add(item); err != nil {
				return nil, err
			}
		}
		st = skip(st, st.Closing(0)+1)
	}
	for len(st.Tokens) > 0 {
		n := options.addOld(st)
		if n == 0 {
			return nil, unexpected("COPY", st)
		}
		st = st.From(n)
	}
	return options.format(isInput)
}

// add adds an option in the syntax name [argument | (arguments)].
func (o copyOptions) add(item syntax.Statement) error {
	name := strings.ToLower(item.Word(0))
	arguments := skip(item, 1)
	if arguments.IsSymbol(0, "(") {
		arguments = inside(arguments, 0)
	}
	if _, repeated := o[name]; repeated {
		return errorf(syntaxError, "COPY option %s is repeated", item.Word(0))
	}
	o[name] = names(arguments)
	return nil
}

// addOld adds the first option in the syntax before PostgreSQL 9.0, and returns its length in tokens, or 0 if there is
// none.
func (o copyOptions) addOld(st syntax.Statement) int {
	name := strings.ToLower(st.Word(0))
	n := 1
	switch {
	case name == "csv" || name == "binary":
		o["format"] = []string{name}
		return 1
	case name == "header" || name == "freeze":
		o[name] = nil
		return 1
	case st.Is(0, "force", "not", "null"):
		name = "force_not_null"
		n = 3
	case st.Is(0, "force", "null") || st.Is(0, "force", "quote"):
		name = "force_" + st.Tokens[1].Name()
		n = 2
	case !slices.Contains([]string{"delimiter", "null", "quote", "escape", "encoding"}, name):
		return 0
	case st.Is(1, "as"):
		n = 2
	}

	for o[name] = nil; n < len(st.Tokens); n += 2 {
		o[name] = append(o[name], written(st.Tokens[n]))
		if !st.IsSymbol(n+1, ",") {
			return n + 1
		}
	}
	return 0
}

// format validates the options.
func (o copyOptions) format(isInput bool) (*copyFormat, error) {
	f := &copyFormat{
		name:      strings.ToLower(cmp.Or(strings.Join(o["format"], ","), "text")),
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

	for name, arguments := range o {
		if !f.set(name, arguments, isInput) {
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
