package syntax

import (
	"strings"

	"github.com/tarnlake/tarn/internal/naming"
)

// FileReader is a call such as read_csv('s3://inbox/*.csv', header = true). It is part of a TableRef, whose name is the
// URL, so that the rules for FROM 's3://…' apply to it.
type FileReader struct {
	Function string // in lower case
	Options  []ReaderOption
}

// ReaderOption is an option of a FileReader. CopyListSeparator joins the elements of a list, and those of a struct,
// which have the form name=value.
type ReaderOption struct{ Name, Value string }

// readerFormats has the format of each function that reads files.
var readerFormats = map[string]string{
	"read_csv":       "csv",
	"read_csv_auto":  "csv",
	"read_parquet":   "parquet",
	"read_json":      "",
	"read_json_auto": "",
	"read_ndjson":    "",
}

// Format returns the format of the files, or "" if their names and contents decide.
func (r *FileReader) Format() string { return readerFormats[r.Function] }

func (p *parser) seesFileReader() bool {
	_, isReader := readerFormats[strings.ToLower(p.key(0))]
	return isReader && p.key(1) == "(" && p.isString(2) && naming.IsURL(p.token(2).Value())
}

// fileReader parses a FileReader, and returns the reference to its URL.
func (p *parser) fileReader() *TableRef {
	reader := &FileReader{Function: strings.ToLower(p.next().Value())}
	p.expect("(")
	t := p.tableName(Source)
	for p.accept(",") {
		name := strings.ToLower(p.next().Value())
		p.expectAny("=", ":=", "=>")
		reader.Options = append(reader.Options, ReaderOption{name, p.readerValue()})
	}
	p.expect(")")
	t.Reader = reader
	return t
}

// readerValue parses a constant, or a list or struct of constants.
func (p *parser) readerValue() string {
	var items []string
	switch {
	case p.accept("["):
		items = commaList(p, p.readerConstant)
		p.expect("]")
	case p.accept("{"):
		items = commaList(p, func() string {
			name := p.next().Value()
			p.expect(":")
			return name + "=" + p.readerConstant()
		})
		p.expect("}")
	default:
		return p.readerConstant()
	}
	return strings.Join(items, CopyListSeparator)
}

func (p *parser) readerConstant() string {
	sign := ""
	if p.accept("-") {
		sign = "-"
	}
	if !p.isString(0) && p.token(0).Kind != Number && !p.sees("TRUE") && !p.sees("FALSE") {
		p.unexpected()
	}
	return sign + p.next().Value()
}

// format returns the call for a URL.
func (r *FileReader) format(url string) string {
	arguments := []string{QuoteText(url)}
	for _, o := range r.Options {
		arguments = append(arguments, QuoteName(o.Name)+" = "+QuoteText(o.Value))
	}
	return r.Function + "(" + strings.Join(arguments, ", ") + ")"
}
