package postgres

import (
	"cmp"
	"errors"
	"io"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/format/files/source/dialect"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits of COPY … FROM STDIN.
const (
	copyBatchRows  = 16 << 10
	copyBatchBytes = 4 << 20
	maxCopyRow     = 32 << 20 // bytes
	copyReadBytes  = 64 << 10
)

// copyRows reads the rows of COPY … FROM STDIN. Values are assigned to their columns as in INSERT.
type copyRows struct {
	in       io.Reader
	format   *copyFormat
	fields   []schema.Field
	decoders []*value.Decoder

	forceNull, forceNotNull []bool // by column

	hold func(bytes int64) error // sets the memory of the COPY
	held int                     // the largest buffer that it covers

	ended    bool     // in has no more bytes
	rest     []byte   // bytes of in that are not split yet
	row      int64    // number of the last row, from 1
	cells    [][]byte // of the last row; nil: null
	count    int      // of the last row's cells, including surplus ones
	unquoted []byte   // holds the cells of CSV
}

func newCopyRows(
	in io.Reader, format *copyFormat, fields []schema.Field, rules convert.Rules, hold func(bytes int64) error,
) (_ *copyRows, err error) {
	r := &copyRows{in: in, format: format, fields: fields, unquoted: []byte{}, hold: hold, held: copyBatchBytes}
	for _, f := range fields {
		r.decoders = append(r.decoders, value.NewDecoder(f.Type, format.code(), rules))
	}

	names := (&schema.Schema{Fields: fields}).Names()
	r.forceNull, err = format.forceNull.of(names)
	if err == nil {
		r.forceNotNull, err = format.forceNotNull.of(names)
	}
	return r, err
}

// batches yields the client's COPY rows as Arrow batches. The first batch is empty, so that the node lists the COPY at
// once.
func (r *copyRows) batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		batch, err := r.finish(1)
		if err == nil && !yield(batch, nil) {
			return
		}
		if err == nil {
			err = r.header()
		}
		for err == nil {
			batch, err = r.batch()
			if batch != nil && !yield(batch, nil) {
				return
			}
		}
		if err == io.EOF { // the client may still abort after an end marker
			_, err = io.Copy(io.Discard, r.in)
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// header reads the data before the first row.
func (r *copyRows) header() error {
	switch {
	case r.format.name == "binary":
		_, err := r.take(r.splitSignature)
		return err
	case !r.format.header:
		return nil
	}

	r.row++
	if _, err := r.take(r.split); err != nil || !r.format.match {
		return err
	}
	for i, f := range r.fields {
		if r.count != len(r.fields) || string(r.cells[i]) != f.Name {
			return errorf(badCopyFormat, "the header %.200q does not have column %q at position %d of %d",
				r.cells, f.Name, i+1, len(r.fields))
		}
	}
	return nil
}

// batch parses the next rows. It returns io.EOF with the last batch, which is nil if it has no rows.
func (r *copyRows) batch() (_ arrow.RecordBatch, end error) {
	first := r.row + 1
	for size := 0; end == nil && r.row+1-first < copyBatchRows && size < copyBatchBytes; {
		var n int
		n, end = r.next()
		size += n
	}
	if (end != nil && end != io.EOF) || r.row < first {
		return nil, end
	}
	batch, err := r.finish(first)
	return batch, cmp.Or(err, end)
}

// finish returns the decoded rows, from the row with the number first.
func (r *copyRows) finish(first int64) (arrow.RecordBatch, error) {
	columns := make([]arrow.Array, len(r.fields))
	fields := make([]arrow.Field, len(r.fields))
	for i, f := range r.fields {
		fields[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
		var err error
		columns[i], err = r.decoders[i].Finish()
		if misfit, ok := errors.AsType[*value.RowError](err); ok {
			err = inCell(first+int64(misfit.Row), f, err)
		}
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, r.row+1-first), nil
}

func inCell(row int64, f schema.Field, err error) error {
	e := coded(err)
	hint := cmp.Or(e.hint, convert.NumericHint(f.Type, err))
	return errorf(e.code, "row %d, column %q: %s", row, f.Name, e.message).WithHint("%s", hint)
}

// next passes the next row to the decoders and returns its size in bytes, or returns io.EOF.
func (r *copyRows) next() (int, error) {
	line, err := r.take(r.split)
	if err != nil {
		return 0, err
	}
	if r.format.name != "binary" && string(dialect.TrimEOL(line)) == `\.` {
		// psql's end marker; a quoted or escaped \. is a value
		return 0, io.EOF
	}

	r.row++
	if r.count != len(r.fields) {
		return 0, errorf(badCopyFormat, "row %d has %s; expected %d",
			r.row, fault.Count(r.count, "value"), len(r.fields))
	}
	for i, cell := range r.cells {
		if err := r.decoders[i].Append(cell); err != nil {
			return 0, inCell(r.row, r.fields[i], err)
		}
	}
	return len(line), nil
}

// take reads data until split succeeds, and returns the bytes that split has consumed.
func (r *copyRows) take(split func() (int, error)) ([]byte, error) {
	n, err := split()
	for err == errMore && !r.ended {
		if err := r.more(); err != nil {
			return nil, err
		}
		n, err = split()
	}
	if err != nil && err != io.EOF {
		return nil, errorf(badCopyFormat, "row %d: %s", r.row+1, err)
	}

	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken, err
}

// reserve holds the memory for a buffer, whose row is also unquoted, decoded and sent.
func (r *copyRows) reserve(bufferBytes int) error {
	if bufferBytes <= r.held {
		return nil
	}
	r.held = bufferBytes
	return r.hold(copyBytes + 4*int64(bufferBytes))
}

// more reads more COPY data into the buffer. A long row doubles each time, because it is split again from its start.
func (r *copyRows) more() error {
	if len(r.rest) > maxCopyRow {
		return fault.Errorf(fault.LimitExceeded, "row %d has more than %d MiB", r.row+1, maxCopyRow>>20).
			WithState(limitExceeded).
			WithHint("store such values as objects in a bucket")
	}
	least := 1
	if len(r.rest) > copyReadBytes {
		least = min(len(r.rest), maxCopyRow+1-len(r.rest))
	}
	if cap(r.rest)-len(r.rest) < max(least, copyReadBytes/4) {
		size := len(r.rest) + least + copyReadBytes
		if err := r.reserve(size); err != nil {
			return err
		}
		r.rest = append(make([]byte, 0, size), r.rest...)
	}
	n, err := io.ReadAtLeast(r.in, r.rest[len(r.rest):cap(r.rest)], least)
	r.rest = r.rest[:len(r.rest)+n]
	if err == io.EOF || (err == io.ErrUnexpectedEOF && n > 0) {
		r.ended = true
		return nil
	}
	return err
}
