package postgres

import (
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// binarySignature starts COPY data in the binary format. 4 bytes of flags and the length of a header extension follow
// it.
const binarySignature = "PGCOPY\n\xff\r\n\x00"

// planCopy plans COPY … TO STDOUT and COPY … FROM STDIN.
func (s *session) planCopy(c *syntax.CopyCommand, parameters wire.Parameters) (job, error) {
	format, err := newCopyFormat(c)
	if err != nil {
		return job{}, err
	}
	query, err := s.copiedQuery(c)
	if err != nil {
		return job{}, err
	}
	if c.IsInput {
		return s.planCopyIn(syntax.Tables(query.tree)[0], c.Columns, format)
	}

	j := s.planStatement(query, parameters)
	if j.open == nil {
		return job{}, errorf(featureNotSupported, "COPY query must have a RETURNING clause")
	}
	j.copy = format
	return s.withJSONB(j, func() (parsedStatement, error) { return query, nil }), nil
}

// copiedQuery returns the query of a COPY, or one that reads its table.
func (s *session) copiedQuery(c *syntax.CopyCommand) (parsedStatement, error) {
	if c.Table == nil {
		return s.parseAndResolve(c.Query)
	}
	query := selectFrom(c.Table, c.Columns)
	return parsedStatement{tree: query}, s.resolve(query)
}

// copyOut sends the rows of COPY … TO STDOUT, one per CopyData message. The first message includes the binary file
// header, because clients expect it there.
func (p *portal) copyOut(c *conn) error {
	f := p.job.copy
	var names []string
	for _, field := range p.rows.Schema().Fields() {
		names = append(names, field.Name)
	}
	quoted, err := f.forceQuote.of(names)
	if err != nil {
		return err
	}

	p.formats = []int16{f.code()}
	c.send(&pgproto3.CopyOutResponse{OverallFormat: byte(f.code()), ColumnFormatCodes: f.codes(len(names))})
	var head []byte
	if f.name == "binary" {
		head = append([]byte(binarySignature), make([]byte, 8)...)
	}
	if f.header {
		c.send(&pgproto3.CopyData{Data: f.appendNames(nil, names)})
	}

	rows, err := p.each(math.MaxInt64, func(rows *cells) error {
		row := copyRow{f, quoted, head, rows}
		head = nil
		return p.sendRow(c, row)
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
func (f *copyFormat) appendNames(dst []byte, names []string) []byte {
	for i, name := range names {
		if i > 0 {
			dst = append(dst, f.delimiter)
		}
		dst = f.appendText(dst, []byte(name), false)
	}
	return append(dst, '\n')
}

// copyRow is a CopyData message with one row of COPY output.
type copyRow struct {
	format *copyFormat
	quoted []bool // by column: FORCE_QUOTE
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
		return r.format.appendRow(dst, r.rows, r.quoted)
	})
}

func (f *copyFormat) appendRow(dst []byte, rows *cells, quoted []bool) []byte {
	var text []byte
	for i, column := range rows.columns {
		if i > 0 {
			dst = append(dst, f.delimiter)
		}
		if column.IsNull(rows.row) {
			dst = append(dst, f.null...)
			continue
		}
		text = rows.values[i](text[:0], rows.row)
		dst = f.appendText(dst, text, quoted[i])
	}
	return append(dst, '\n')
}

// appendText escapes or quotes a value so that it cannot be mistaken for a null or for several values.
func (f *copyFormat) appendText(dst, text []byte, quoted bool) []byte {
	if f.name == "csv" {
		return f.appendCSV(dst, text, quoted)
	}

	for _, c := range text {
		switch c {
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '\\', f.delimiter:
			dst = append(dst, '\\', c)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

func (f *copyFormat) appendCSV(dst, text []byte, quoted bool) []byte {
	special := func(c byte) bool { return c == f.delimiter || c == f.quote || c == '\r' || c == '\n' }
	if !quoted && string(text) != f.null && !slices.ContainsFunc(text, special) && string(text) != `\.` {
		return append(dst, text...)
	}

	dst = append(dst, f.quote)
	for _, c := range text {
		if c == f.quote || c == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, c)
	}
	return append(dst, f.quote)
}
