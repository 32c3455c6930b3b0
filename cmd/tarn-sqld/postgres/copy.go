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

// planCopy plans COPY (query) TO STDOUT, COPY table (columns) TO STDOUT and COPY table (columns) FROM STDIN. The node
// runs COPY with a URL.
func (s *session) planCopy(st syntax.Statement, parameters wire.Parameters) (job, error) {
	if wire.IsURL(st.CopiedFile()) {
		return s.planChange(st, parameters), nil
	}
	subject, rest := cut(st.From(1), "to", "from")
	isInput := rest.Is(0, "from", "stdin")
	if len(subject.Tokens) == 0 || (!isInput && !rest.Is(0, "to", "stdout")) {
		return job{}, errorf(featureNotSupported, "COPY supports only STDIN, STDOUT and s3:// URLs").
			WithHint(`\copy in psql reads and writes files; or load them with "tarn ingest"`)
	}
	format, err := parseCopy(rest.From(2), isInput)
	if err != nil {
		return job{}, err
	}
	if isInput {
		return s.planCopyIn(subject, format)
	}

	query := selectFrom(subject)
	if subject.IsSymbol(0, "(") {
		query = inside(subject, 0)
	}
	j := s.planStatement(query, parameters)
	if j.open == nil {
		return job{}, errorf(featureNotSupported, "COPY query must have a RETURNING clause")
	}
	j.copy = format
	return j, nil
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
