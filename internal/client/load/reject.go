package load

import (
	"encoding/csv"
	"errors"
	"fmt"
	"iter"
	"os"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// rejectFile appends rejected rows to a CSV file, which it opens at the first rejected row.
type rejectFile struct {
	path   string
	create func(path string) (*os.File, error) // opens it for appending
	file   *os.File
	err    error

	instead func(source.Reject) // if not nil, it receives the rows, and there is no file

	of    string          // the file that is being read
	first []source.Reject // that file's first rejected rows
}

// shownRejects is the number of rejected rows that an error lists.
const shownRejects = 3

func (r *rejectFile) add(path string, x source.Reject) {
	if r.of != path {
		r.of = path
		r.first = nil
	}
	if len(r.first) < shownRejects {
		r.first = append(r.first, x)
	}
	if r.instead != nil {
		r.instead(x)
		return
	}
	if r.err != nil {
		return
	}
	if r.file == nil {
		r.err = r.open()
		if r.err != nil {
			return
		}
	}
	r.err = r.write(path, strconv.FormatInt(x.Line, 10), x.Column, x.Reason, x.Text)
}

func (r *rejectFile) open() (err error) {
	r.file, err = r.create(r.path)
	if err != nil {
		return err
	}
	info, err := r.file.Stat()
	if err != nil || info.Size() > 0 {
		return err
	}
	return r.write("file", "line", "column", "reason", "text")
}

// write appends a row without buffering, because after the commit this file has the
// only copy of the row.
func (r *rejectFile) write(fields ...string) error {
	w := csv.NewWriter(r.file)
	err := w.Write(fields)
	w.Flush()
	return errors.Join(err, w.Error())
}

// before passes batches through, then syncs the file of rejected rows. A write error fails the load before its commit,
// so that no row is lost.
func (r *rejectFile) before(batches iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for b, err := range batches {
			if !yield(b, err) {
				return
			}
		}
		if r.err == nil && r.file != nil {
			r.err = r.file.Sync()
		}
		if r.err != nil {
			yield(
				nil,
				fault.Errorf(fault.InvalidArgument, "the reject file %s cannot be written: %w", r.path, r.err).
					WithHint("--reject-file FILE"),
			)
		}
	}
}

// acceptable yields the rows of a file, and at the end an error if more rows were
// rejected than accepted: then the columns or the dialect are probably wrong.
func (l *Loader) acceptable(src *source.Source) iter.Seq2[arrow.RecordBatch, error] {
	return l.rejects.before(func(yield func(arrow.RecordBatch, error) bool) {
		for b, err := range src.Batches() {
			if !yield(b, err) {
				return
			}
		}
		rows, _, _ := src.Progress()
		if src.Rejects() > rows && !l.opts.AllowMostlyRejected {
			yield(nil, l.rejects.tooMany(src.Rejects(), rows))
		}
	})
}

func (r *rejectFile) tooMany(rejected, rows int64) error {
	text := fmt.Sprintf("%s: %s rejected and only %d accepted", r.of, fault.Count(rejected, "row"), rows)
	for _, x := range r.first {
		text += fmt.Sprintf("\n  line %d", x.Line)
		if x.Column != "" {
			text += fmt.Sprintf(", column %q", x.Column)
		}
		text += ": " + x.Reason
	}
	return fault.Errorf(fault.BadInput, "%s", text).
		WithHint("the file is probably misread: check its columns and types with --explain, " +
			"or omit --max-rejects to see how to load the first of these rows")
}

// close closes the file of rejected rows, and returns any earlier write error.
func (r *rejectFile) close() error {
	if r.file != nil {
		r.err = errors.Join(r.err, r.file.Close())
		r.file = nil
	}
	return r.err
}
