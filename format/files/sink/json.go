package sink

import (
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// jsonSink writes one array with an object for each row.
type jsonSink struct {
	w    io.Writer
	buf  []byte
	rows int64
}

func (j *jsonSink) Write(b arrow.RecordBatch) error {
	row := schema.JSONOf(array.RecordToStructArray(b))
	for i := range int(b.NumRows()) {
		j.rows++
		if j.rows > 1 {
			j.buf = append(j.buf, ",\n "...)
		}
		j.buf = row(j.buf, i)
		if len(j.buf) > flushBytes {
			if err := j.flush(); err != nil {
				return err
			}
		}
	}
	return j.flush()
}

func (j *jsonSink) flush() error {
	_, err := j.w.Write(j.buf)
	j.buf = j.buf[:0]
	return err
}

func (j *jsonSink) Close() error {
	j.buf = append(j.buf, "]\n"...)
	return j.flush()
}
