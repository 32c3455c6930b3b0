package postgres

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/value"
)

// copyFormat holds a COPY statement's options: format, header, delimiter and null string.
type copyFormat struct {
	name      string // text, csv or binary
	header    bool
	delimiter string
	null      string
}

// planCopy plans COPY (SELECT …) TO STDOUT and COPY table (columns) TO STDOUT, with options as in
// PostgreSQL: WITH (FORMAT csv, HEADER, DELIMITER ';', NULL 'none'), or WITH CSV HEADER.
func (s *session) planCopy(st syntax.Statement) (job, error) {
	to := outside(st, "to")
	if from := outside(st, "from"); from > 0 && to < 0 {
		return s.planCopyIn(st, from)
	}
	if to < 0 || !st.Is(to, "to", "stdout") {
		return job{}, errorf(featureNotSupported, "only COPY … TO STDOUT is supported").WithHint("COPY (SELECT …) TO STDOUT WITH (FORMAT csv)")
	}

	format, err := parseCopy(st.From(to + 2))
	if err != nil {
		return job{}, err
	}

	j := s.planQuery(copied(st, to))
	j.verb = "COPY"
	j.copy = format
	return j, nil
}

// outside returns the index of the first occurrence of word outside of brackets, or -1.
func outside(st syntax.Statement, word string) int {
	depth := 0
	for i, t := range st.Tokens {
		switch {
		case t.IsSymbol("("):
			depth++
		case t.IsSymbol(")"):
			depth--
		case depth == 0 && t.Is(word):
			return i
		}
	}
	return -1
}

// copied returns the query whose rows COPY … TO STDOUT sends. to is the token index of TO.
func copied(st syntax.Statement, to int) syntax.Statement {
	if st.Tokens[1].IsSymbol("(") {
		return st.Until(to - 1).From(2)
	}

	table, columns, ok := strings.Cut(st.Until(to).From(1).String(), "(")
	if !ok {
		columns = "*"
	}
	return syntax.Split("SELECT " + strings.TrimRight(columns, ") ") + " FROM " + table)[0]
}

func parseCopy(options syntax.Statement) (*copyFormat, error) {
	f := &copyFormat{name: "text"}
	var delimiter, null *string
	for i, t := range options.Tokens {
		next := ""
		if i+1 < len(options.Tokens) {
			next = options.Tokens[i+1].Value()
		}
		switch {
		case t.Is("text") || t.Is("csv") || t.Is("binary"):
			f.name = strings.ToLower(t.Text)
		case t.Is("header"):
			if strings.EqualFold(next, "match") {
				return nil, errorf(featureNotSupported, "COPY option HEADER MATCH is not supported").WithHint("list the columns in file order: COPY t (b, a) FROM STDIN (FORMAT csv, HEADER)")
			}
			f.header = !slices.Contains([]string{"false", "off", "0"}, strings.ToLower(next))
		case t.Is("delimiter"):
			delimiter = &next
		case t.Is("null"):
			null = &next
		case t.Is("quote") || t.Is("escape") || t.Is("force_quote") || t.Is("encoding") || t.Is("force_null") || t.Is("force_not_null") || t.Is("default"):
			return nil, errorf(featureNotSupported, "COPY option %s is not supported", strings.ToUpper(t.Text))
		}
	}

	f.delimiter = "\t"
	f.null = `\N`
	if f.name == "csv" {
		f.delimiter = ","
		f.null = ""
	}
	if delimiter != nil {
		f.delimiter = *delimiter
	}
	if null != nil {
		f.null = *null
	}
	if len(f.delimiter) != 1 || strings.ContainsAny(f.delimiter, "\\\r\n\"") {
		return nil, errorf(invalidParameter, "DELIMITER %q is not one character", f.delimiter)
	}
	return f, nil
}

// copyOut sends the rows of COPY … TO STDOUT, one per CopyData message. The first message includes the binary file header,
// because clients expect it there.
func (p *portal) copyOut(c *conn) error {
	f := p.job.copy
	response := &pgproto3.CopyOutResponse{ColumnFormatCodes: make([]uint16, p.rows.Schema().NumFields())}
	p.formats = nil
	var head []byte
	if f.name == "binary" {
		response.OverallFormat = value.BinaryFormat
		p.formats = []int16{value.BinaryFormat}
		for i := range response.ColumnFormatCodes {
			response.ColumnFormatCodes[i] = value.BinaryFormat
		}
		head = []byte("PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	}
	c.send(response)

	if f.header && f.name != "binary" {
		c.send(&pgproto3.CopyData{Data: f.appendNames(nil, p.rows.Schema())})
	}

	rows, err := p.each(math.MaxInt64, func(rows *cells) error {
		c.send(copyRow{f, head, rows})
		head = nil
		return c.err
	})
	if err != nil {
		return err
	}

	if f.name == "binary" {
		c.send(&pgproto3.CopyData{Data: append(head, 0xff, 0xff)})
	}
	c.send(&pgproto3.CopyDone{})
	c.send(complete(fmt.Sprintf("COPY %d", rows)))
	return nil
}

// appendNames appends the header line of COPY output, with the column names.
func (f *copyFormat) appendNames(dst []byte, s *arrow.Schema) []byte {
	for i, field := range s.Fields() {
		if i > 0 {
			dst = append(dst, f.delimiter...)
		}
		dst = f.appendText(dst, []byte(field.Name))
	}
	return append(dst, '\n')
}

// copyRow is a CopyData message with one row of COPY output.
type copyRow struct {
	format *copyFormat
	head   []byte // file header, before the first row
	rows   *cells
}

// Encode implements message.
func (r copyRow) Encode(dst []byte) ([]byte, error) {
	return framed(dst, 'd', func(dst []byte) []byte {
		dst = append(dst, r.head...)
		if r.format.name == "binary" {
			return r.rows.append(dst)
		}
		return r.format.appendRow(dst, r.rows)
	})
}

func (f *copyFormat) appendRow(dst []byte, rows *cells) []byte {
	var text []byte
	for i, column := range rows.columns {
		if i > 0 {
			dst = append(dst, f.delimiter...)
		}
		if column.IsNull(rows.row) {
			dst = append(dst, f.null...)
			continue
		}
		text = rows.values[i](text[:0], rows.row)
		dst = f.appendText(dst, text)
	}
	return append(dst, '\n')
}

// appendText escapes or quotes a value so that it cannot be mistaken for a null or for several values.
func (f *copyFormat) appendText(dst, text []byte) []byte {
	if f.name == "csv" {
		if string(text) != f.null && !bytes.ContainsAny(text, f.delimiter+"\"\r\n") && string(text) != `\.` {
			return append(dst, text...)
		}
		dst = append(dst, '"')
		dst = append(dst, bytes.ReplaceAll(text, []byte(`"`), []byte(`""`))...)
		return append(dst, '"')
	}

	for _, c := range text {
		switch c {
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '\\', f.delimiter[0]:
			dst = append(dst, '\\', c)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}
