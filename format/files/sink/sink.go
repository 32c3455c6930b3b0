package sink

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/parquetfile"
	"github.com/tarnlake/tarn/internal/schema"
)

var mem = memory.NewGoAllocator()

// Options are settings of New. The zero value is valid.
type Options struct {
	MaxRows int    // table: rows shown; 0 means 40, negative all (which are then held in memory)
	Null    string // text for NULL in a table (default NULL) and in CSV (default empty)
	Color   bool   // table: dim everything but the data
	Width   int    // table: terminal width; 0: no limit. A wider table is printed with one line per column

	// Complete makes a table stream all rows with their whole values, as for a file or pipe. It overrides MaxRows and
	// Width.
	Complete bool

	// LocalTimes makes the text formats write a timestamp in the time zone of its type, instead of UTC.
	LocalTimes bool
}

// A Sink writes batches in one format. It is not safe for concurrent use.
type Sink interface {
	// Write writes a batch, which must have the schema given to New. The caller
	// keeps the batch.
	Write(arrow.RecordBatch) error

	// Close completes the output. It does not close the underlying writer.
	// Without Close, or after a failed Write, the output is incomplete.
	Close() error
}

// Formats returns the names of the formats that New accepts.
func Formats() []string { return []string{"table", "csv", "ndjson", "json", "arrow", "parquet"} }

// New returns a Sink that writes batches to w in the named format (see Formats). Values are converted to the types used
// in query results (see schema.ResultType); an unsupported type is an error that names the column. Duplicate column
// names are numbered: a, a_2.
func New(format string, w io.Writer, s *arrow.Schema, opts Options) (Sink, error) {
	s, err := canonical(s)
	if err != nil {
		return nil, err
	}

	var out Sink
	switch format {
	case "table":
		out = newTable(w, s, opts)
	case "csv":
		out, err = newCSV(w, s, opts)
	case "ndjson":
		out = &lineSink{w: w, lines: NewJSONLines(s)}
	case "json":
		out = &jsonSink{w: w, buf: []byte("[")}
	case "arrow":
		out, err = newArrow(w, s)
	case "parquet":
		out, err = parquetfile.NewWriter(w, s)
	default:
		return nil, fault.Errorf(fault.InvalidArgument, "unknown output format %q%s",
			format, fault.DidYouMean(format, Formats())).
			WithHint("formats are %s", strings.Join(Formats(), ", "))
	}
	if err != nil {
		return nil, err
	}

	if opts.LocalTimes && format != "arrow" && format != "parquet" {
		out = localTimeSink{out}
	}
	return &resultTypeSink{out, s}, nil
}

// canonical returns the schema with the types used in query results (see schema.ResultType) and with unique column
// names.
func canonical(s *arrow.Schema) (*arrow.Schema, error) {
	fields := slices.Clone(s.Fields())
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}

	for i, name := range schema.UniqueNames(names) {
		var err error
		fields[i].Name = name
		fields[i].Type, err = schema.ResultType(fields[i].Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", fields[i].Name, err)
		}
	}
	return arrow.NewSchema(fields, nil), nil
}

// resultTypeSink wraps a Sink, and converts each batch to the types used in query results (see schema.ResultType).
type resultTypeSink struct {
	Sink
	schema *arrow.Schema
}

func (c *resultTypeSink) Write(b arrow.RecordBatch) error {
	if int(b.NumCols()) != c.schema.NumFields() {
		return fmt.Errorf("the batch has %d columns instead of %d", b.NumCols(), c.schema.NumFields())
	}
	cols := make([]arrow.Array, b.NumCols())
	for i, f := range c.schema.Fields() {
		var err error
		cols[i], err = schema.ResultValues(mem, b.Column(i))
		if err != nil {
			return fmt.Errorf("column %q: %w", f.Name, err)
		}
		if !arrow.TypeEqual(cols[i].DataType(), f.Type) {
			return fmt.Errorf("column %q has type %s instead of %s", f.Name, cols[i].DataType(), f.Type)
		}
	}
	return c.Sink.Write(array.NewRecordBatch(c.schema, cols, b.NumRows()))
}
