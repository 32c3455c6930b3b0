package postgres

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/fault"
	files "github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/files/source/dialect"
	"github.com/tarnlake/tarn/schema"
)

// Limits of COPY … FROM STDIN.
const (
	copyBatchRows  = 16 << 10
	copyBatchBytes = 4 << 20
	maxCopyRow     = 4 << 20 // bytes
	copyReadBytes  = 64 << 10
)

// copyRows reads COPY rows in text or CSV format, with the same lossless conversions as "tarn ingest".
type copyRows struct {
	format *copyFormat
	fields []schema.Field
	in     io.Reader

	csv   dialect.Splitter
	ended bool   // in has no more bytes
	rest  []byte // bytes of in that are not split yet
	row   int64  // number of the last row, from 1
	cells []copyCell
}

type copyCell struct {
	text   []byte // valid until the next row
	isNull bool
}

// batches yields the client's COPY rows as Arrow batches.
func (r *copyRows) batches() iter.Seq2[arrow.RecordBatch, error] {
	r.csv.Dialect = dialect.Dialect{Delimiter: r.format.delimiter[0], Quote: '"'}
	return func(yield func(arrow.RecordBatch, error) bool) {
		if r.format.header {
			if err := r.next(); err != nil && !errors.Is(err, errWidth) {
				if err != io.EOF {
					yield(nil, err)
				}
				return
			}
		}
		for {
			batch, err := r.batch()
			if err == io.EOF || !yield(batch, err) || err != nil {
				return
			}
		}
	}
}

// batch parses the next batch of COPY rows, or returns io.EOF.
func (r *copyRows) batch() (arrow.RecordBatch, error) {
	first := r.row + 1
	texts := make([]*array.BinaryBuilder, len(r.fields))
	for i := range texts {
		texts[i] = array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		defer texts[i].Release()
	}

	size := 0
	for r.row+1-first < copyBatchRows && size < copyBatchBytes {
		err := r.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		for i, c := range r.cells {
			size += len(c.text)
			if c.isNull {
				texts[i].AppendNull()
			} else {
				texts[i].Append(c.text)
			}
		}
	}
	if r.row < first {
		return nil, io.EOF
	}
	return r.convert(texts, first)
}

// convert casts a batch's text values to the table's column types. first is the batch's first row number.
func (r *copyRows) convert(texts []*array.BinaryBuilder, first int64) (arrow.RecordBatch, error) {
	columns := make([]arrow.Array, len(texts))
	fields := make([]arrow.Field, len(texts))
	for i, f := range r.fields {
		fields[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
		all := texts[i].NewArray()
		var err error
		columns[i], err = fromText(all, f.Type)
		if err != nil {
			return nil, misfit(all, f, first, err)
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, r.row+1-first), nil
}

// misfit finds the first COPY row whose value cannot be converted to the column's type, and returns an error with its row
// number.
func misfit(all arrow.Array, f schema.Field, first int64, err error) error {
	for i := range int64(all.Len()) {
		if _, one := fromText(array.NewSlice(all, i, i+1), f.Type); one != nil {
			return fault.Errorf(fault.BadInput, "row %d, column %q: %w", first+i, f.Name, one)
		}
	}
	return fault.Errorf(fault.BadInput, "column %q: %w", f.Name, err)
}

// fromText converts a column from PostgreSQL's text format to the given type.
func fromText(texts arrow.Array, to arrow.DataType) (arrow.Array, error) {
	switch to.ID() {
	case arrow.BINARY:
		return mapTexts(texts, fromHex)
	case arrow.BOOL:
		short, err := mapTexts(texts, longBool)
		if err != nil {
			return nil, err
		}
		texts = short
	}
	words, err := files.Convert(texts, arrow.BinaryTypes.String)
	if err != nil {
		return nil, err
	}
	return files.Convert(words, to)
}

func mapTexts(texts arrow.Array, change func([]byte) ([]byte, error)) (arrow.Array, error) {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	defer b.Release()
	for i := range texts.Len() {
		if texts.IsNull(i) {
			b.AppendNull()
			continue
		}
		changed, err := change(texts.(*array.Binary).Value(i))
		if err != nil {
			return nil, err
		}
		b.Append(changed)
	}
	return b.NewArray(), nil
}

// fromHex decodes bytea hex format: \x00ff is two bytes. Other text is returned unchanged.
func fromHex(text []byte) ([]byte, error) {
	digits, isHex := bytes.CutPrefix(text, []byte(`\x`))
	if !isHex {
		return text, nil
	}
	return hex.AppendDecode(nil, digits)
}

func longBool(text []byte) ([]byte, error) {
	switch string(text) {
	case "t":
		return []byte("true"), nil
	case "f":
		return []byte("false"), nil
	}
	return text, nil
}

// errWidth is wrapped by the error of a row with too few or too many values.
var errWidth = errors.New("wrong number of columns")

// next parses the next COPY row into r.cells, or returns io.EOF.
func (r *copyRows) next() error {
	for {
		n, err := r.split()
		if err == dialect.ErrMore {
			if err := r.more(); err != nil {
				return err
			}
			continue
		}
		if err == io.EOF {
			return err
		}
		line := dialect.TrimEOL(r.rest[:n])
		r.rest = r.rest[n:]
		if string(line) == `\.` { // psql's end marker; a quoted or escaped \. is a value
			return io.EOF
		}

		r.row++
		if err != nil {
			return fault.Errorf(fault.BadInput, "row %d: %w", r.row, err)
		}
		if len(r.cells) != len(r.fields) {
			return fault.Errorf(fault.BadInput, "row %d has %s; expected %d: %w", r.row, fault.Count(len(r.cells), "value"), len(r.fields), errWidth)
		}
		return nil
	}
}

// more reads more COPY data into the buffer.
func (r *copyRows) more() error {
	if len(r.rest) > maxCopyRow {
		return fault.Errorf(fault.LimitExceeded, "row %d has more than %d bytes", r.row+1, maxCopyRow).WithHint("load the file with \"tarn ingest\"")
	}
	if cap(r.rest)-len(r.rest) < copyReadBytes/4 {
		r.rest = append(make([]byte, 0, 2*len(r.rest)+copyReadBytes), r.rest...)
	}
	n, err := r.in.Read(r.rest[len(r.rest):cap(r.rest)])
	r.rest = r.rest[:len(r.rest)+n]
	if err == io.EOF {
		r.ended = true
		return nil
	}
	return err
}

// split parses the first buffered COPY row into fields, and returns its length in bytes.
func (r *copyRows) split() (int, error) {
	r.cells = r.cells[:0]
	if r.format.name == "text" {
		return r.splitText()
	}
	n, err := r.csv.Split(r.rest, r.ended)
	for _, f := range r.csv.Fields {
		r.cells = append(r.cells, copyCell{f.Text, !f.Quoted && string(f.Text) == r.format.null})
	}
	return n, err
}

func (r *copyRows) splitText() (int, error) {
	end := bytes.IndexByte(r.rest, '\n')
	switch {
	case end < 0 && !r.ended:
		return 0, dialect.ErrMore
	case len(r.rest) == 0:
		return 0, io.EOF
	case end < 0:
		end = len(r.rest) - 1
	}

	line := dialect.TrimEOL(r.rest[:end+1])
	for {
		n := fieldEnd(line, r.format.delimiter[0])
		cell := copyCell{isNull: string(line[:n]) == r.format.null}
		if !cell.isNull {
			cell.text = unescape(line[:n])
		}
		r.cells = append(r.cells, cell)
		if n == len(line) {
			return end + 1, nil
		}
		line = line[n+1:]
	}
}

// fieldEnd returns the offset of the first unescaped delimiter.
func fieldEnd(line []byte, delimiter byte) int {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case delimiter:
			return i
		}
	}
	return len(line)
}

var escapes = map[byte]byte{'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescape returns the value of a field in PostgreSQL's text format: \t, \x41 and \101 are characters, and any
// other character after a backslash is itself.
func unescape(field []byte) []byte {
	if bytes.IndexByte(field, '\\') < 0 {
		return field
	}
	value := make([]byte, 0, len(field))
	for i := 0; i < len(field); i++ {
		if field[i] != '\\' || i+1 == len(field) {
			value = append(value, field[i])
			continue
		}
		i++
		if c, ok := escapes[field[i]]; ok {
			value = append(value, c)
			continue
		}
		code, digits := numericEscape(field[i:])
		if digits == 0 {
			value = append(value, field[i])
			continue
		}
		value = append(value, code)
		i += digits - 1
	}
	return value
}

// numericEscape reads up to three octal digits, or an x with up to two hexadecimal ones. It returns how many
// characters it has read, or 0.
func numericEscape(text []byte) (code byte, length int) {
	prefix := 0
	base := 8
	most := 3
	if text[0] == 'x' {
		prefix = 1
		base = 16
		most = 2
	}
	for digits := min(most, len(text)-prefix); digits > 0; digits-- {
		v, err := strconv.ParseUint(string(text[prefix:prefix+digits]), base, 16)
		if err == nil {
			return byte(v), prefix + digits
		}
	}
	return 0, 0
}
