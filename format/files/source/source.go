package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// Limits that bound the memory of a source, because sizes stored in a file cannot be trusted.
const (
	sampleBytes  = 8 << 20  // text that types are inferred from
	batchBytes   = 8 << 20  // a batch is cut at about this size
	batchRows    = 65536    // a batch is also cut at this many rows
	maxRowBytes  = 32 << 20 // one row or value of a text file
	maxTextBytes = 64 << 10 // length of Reject.Text
	maxColumns   = 10000
)

var mem = memory.NewGoAllocator()

// Options are a source's settings. The zero value infers everything, and stops at the first bad row.
type Options struct {
	// Format is one of Formats. If it is empty, the extension of the file decides, and then its first bytes. These
	// also show if a file is compressed, or is an archive.
	Format string

	// Member, if not empty, is a pattern of path.Match for the names or paths of the files to read in an archive.
	Member string

	// Sheet is the sheet to read in a workbook. Empty: the first visible one.
	Sheet string

	// Want is the target schema. Columns are matched by name; case matters only if several names match. Text is parsed
	// as the target types, and columns that the file lacks get their default. Extra columns in the file are an error.
	// nil: the file's own schema, stored or inferred.
	Want *schema.Schema

	// Partial leaves the columns of Want that the file lacks out of the batches. A JSON file lacks a column if none of
	// its objects has that key.
	Partial bool

	// Unneeded has nullable columns of Want whose values do not matter. A Parquet file gives nulls for them, unread.
	Unneeded map[string]bool

	// Filter, if not nil, is a predicate on columns of Want. A Parquet file skips row groups where no row passes.
	Filter *index.Pred

	// Sequences supplies the defaults of serial and identity columns. If it is nil, the file must have their values.
	Sequences convert.Sequences

	// Types overrides inferred column types by name, in the syntax of schema.ParseType. It cannot be combined with
	// Want.
	Types map[string]string

	// Parts are the partition columns in the file's path, for Open. A column in the file itself takes precedence.
	Parts []Part

	// Encoding is the encoding of a text file, such as windows-1252. Empty: UTF-8. A byte order mark takes precedence.
	Encoding string

	// EpochUnit is a key of wire.EpochUnits, or empty. With it, a timestamp column accepts a number, as the time since
	// 1970-01-01 00:00:00 UTC.
	EpochUnit string

	// DateFormat is a format of strftime, such as %d/%m/%y, for dates and timestamps. It also gives the order of day
	// and month in other spellings. DecimalSeparator is a point or a comma. Without them, the sample decides.
	DateFormat       string
	DecimalSeparator byte

	// Timezone is the zone of the times without an offset, in columns with a time zone.
	Timezone string

	// AsWritten infers types only from canonical spellings. It is for callers that cannot show warnings.
	AsWritten bool

	// Columns renames, skips and adds columns.
	Columns ColumnOptions

	// CSV is the dialect of csv and tsv. Zero fields are inferred.
	CSV CSVOptions

	// MaxRejects is the number of bad rows that may be skipped. Exceeding it is a BAD_INPUT error that names the file,
	// line, column and reason.
	MaxRejects int64

	// OnReject, if not nil, receives each rejected row, including the row that exceeds MaxRejects. It is called by the
	// goroutine that reads the batches.
	OnReject func(Reject)

	// Check, if not nil, finds rows that are rejected although they fit Want, such as rows that violate a constraint.
	Check Check

	// Hash enables Source.Hash.
	Hash bool

	// BatchRows is the largest number of rows in a batch; 0 means 65,536. A batch also ends at about 8 MiB.
	BatchRows int

	// Name is the name of the file in messages; empty means its path.
	Name string

	// OnWait, if not nil, is called if the file is a named pipe without a writer.
	OnWait func(name string)

	// Open, if not nil, opens paths instead of the file system. No temporary copy is then written, so Parquet must not
	// be compressed as a whole.
	Open func(path string) (File, error)

	// Spooled has copies of files by path, such as those of Spool, which are read instead. They stay open.
	Spooled map[string]File

	// FieldNames, if not nil, names the columns and nested fields of a Parquet or Avro file by their field ids, as
	// Iceberg does. A field with the name "" is skipped, and so is a column with an id that Iceberg has reserved,
	// unless it has a name. Other unknown ids are an error.
	FieldNames map[int32]string

	// NameMapping, if not nil, gives ids to the columns that have none. The columns that it lacks are skipped.
	NameMapping NameMapping

	// Table, if not nil, is read instead of a file. Only Want, Types, Check and the options for rejects then apply.
	Table *Table

	// Memory, if not 0, lowers the limits of rows, blocks and batches.
	Memory Reservation

	evolution *Evolution // if not nil, it sees the values that do not fit Want, and the batches are meaningless

	surveyedBatches int // how many batches the evolution wants to see
}

// File is the result of Options.Open or Spool.
type File interface {
	io.ReaderAt
	io.Closer
	Size() int64
}

func (o Options) waiting() {
	if o.OnWait != nil {
		o.OnWait(o.Name)
	}
}

// Reject is a row that could not be read.
type Reject struct {
	Line   int64  // where the row starts, from 1; for Avro and binary files the row
	Column string // the first column that did not fit, or "" for the row as a whole
	Reason string
	Text   string // the verbatim row, truncated to 64 KiB
}

// Finding is one inferred property of a file or column, such as a delimiter or a type, with the reason for it.
type Finding struct {
	Column string // "" for the file itself
	Found  string // "int64", "delimiter ','"
	Why    string // "all 8,192 sampled values"
}

// String returns the finding as one line.
func (f Finding) String() string {
	if f.Column == "" {
		return fmt.Sprintf("%s: %s", f.Found, f.Why)
	}
	return fmt.Sprintf("%s: %s: %s", f.Column, f.Found, f.Why)
}

// Source reads an input file as Arrow batches. Only one goroutine may call Batches and Close; Progress and Rejects are
// safe for concurrent use.
type Source struct {
	ctx      context.Context
	name     string
	schema   *schema.Schema
	findings []Finding
	rows     formatReader
	members  *archiveReader // nil unless the file is an archive
	in       *inputStream
	rejects  *rejectTracker
	spelled  []*columnSpelling // by column, in no order
	notation notation          // of the options
	columns  ColumnOptions
	warnings []string
	doubts   map[string]columnDoubt
	sampled  map[string]arrow.DataType
	mappings map[string]NameMapping // by the table's name of each column without a field id
	rowsRead atomic.Int64
	comments atomic.Int64
	noRows   bool

	hasKinds   bool // the types in sampled are not from CSV
	fitsByType bool // the file has a schema, all of whose values fit Options.Want
}

// formatReader decodes one file format. next returns a batch in the output schema, which the caller owns, or io.EOF. It
// is not called again after an error.
type formatReader interface {
	next() (arrow.RecordBatch, error)
	close() error
}

// Open opens a file, or standard input for "-". The caller must close the source.
func Open(ctx context.Context, path string, opts Options) (*Source, error) {
	if len(opts.Columns.Constants) > 0 || opts.Columns.FileName != "" {
		return openWithConstants(ctx, path, opts)
	}
	return openPath(ctx, path, opts)
}

func openPath(ctx context.Context, path string, opts Options) (*Source, error) {
	if opts.Table != nil {
		return OpenReader(ctx, strings.NewReader(""), path, opts)
	}
	if len(opts.Parts) > 0 && path != "-" {
		return openParts(ctx, path, opts)
	}
	if opts.Name == "" {
		opts.Name = nameOf(path)
	}
	in, err := openFile(ctx, path, opts)
	if err != nil {
		return nil, err
	}
	return open(ctx, in, path, opts)
}

// OpenReader opens a stream as an input file, and does not close r. name's extension selects the format, and name
// appears in messages unless Options.Name is set. Parquet and zip input is first copied to a temporary file, because it
// needs random access.
func OpenReader(ctx context.Context, r io.Reader, name string, opts Options) (*Source, error) {
	if opts.Name == "" {
		opts.Name = name
	}
	return open(ctx, newInputStream(r, opts.Name, unknownSize), name, opts)
}

func open(ctx context.Context, in *inputStream, path string, opts Options) (*Source, error) {
	s := &Source{ctx: ctx, name: opts.Name, in: in, columns: opts.Columns, doubts: map[string]columnDoubt{}}
	in.memory = opts.Memory
	if opts.Hash {
		in.raw.sum = xxh3.New()
	}
	s.rejects = &rejectTracker{name: opts.Name, max: opts.MaxRejects, on: opts.OnReject, check: opts.Check}
	if opts.BatchRows <= 0 {
		opts.BatchRows = batchRows
	}
	err := guardDecoder(opts.Name, func() error { return s.start(path, opts) })
	if err != nil {
		in.close()
		return nil, err
	}
	return s, nil
}

func (s *Source) start(path string, opts Options) error {
	if opts.Want != nil && len(opts.Types) > 0 {
		return fault.Errorf(fault.InvalidArgument, "column types cannot be specified for an existing table").
			WithHint("tarn table alter TABLE widen COLUMN TYPE")
	}
	if _, ok := wire.EpochUnits[opts.EpochUnit]; !ok && opts.EpochUnit != "" {
		return fault.Errorf(fault.InvalidArgument, "the epoch unit is %.40q; want s, ms, us or ns", opts.EpochUnit)
	}
	var err error
	s.notation, err = opts.notation()
	if err != nil {
		return err
	}
	if opts.Table != nil {
		return s.startTable(opts)
	}

	format, err := s.in.detect(path, opts)
	if err != nil {
		return err
	}
	if s.in.archive != nil {
		return s.startArchive(path, format, opts)
	}
	return s.startFormat(path, format, opts)
}

func (s *Source) startFormat(path, format string, opts Options) error {
	s.notation.hasCells = format == "xlsx"
	s.found("", format, s.in.why)
	if s.in.encoding.Found != "" {
		s.findings = append(s.findings, s.in.encoding)
	}

	switch format {
	case "csv", "tsv", "lines":
		return s.startCSV(format, opts)
	case "xlsx":
		return s.startWorkbook(opts)
	case "ndjson", "json":
		return s.startJSON(path, format, opts)
	case "parquet":
		return s.startParquet(opts)
	case "avro":
		return s.startAvro(opts)
	}
	return s.startArrow(opts)
}

func (s *Source) found(column, what, why string) {
	s.findings = append(s.findings, Finding{column, what, why})
}

func (s *Source) warn(format string, args ...any) {
	s.warnings = append(s.warnings, s.name+": "+fmt.Sprintf(format, args...))
}

// Warnings describes what was skipped or may be misread, each with the option that decides it. The result is complete
// after the last batch.
func (s *Source) Warnings() []string { return s.warnings }

// Schema returns the output schema: Options.Want or a part of it, or else the file's schema with field ids from 1. The
// caller must not change it.
func (s *Source) Schema() *schema.Schema { return s.schema }

func (s *Source) keepSampled(column string, t arrow.DataType) {
	if s.sampled == nil {
		s.sampled = map[string]arrow.DataType{}
	}
	s.sampled[column] = t
}

// Noncanonical returns the columns that the file spells in a non-canonical form, such as 17850.0. The result is
// complete after the last batch.
func (s *Source) Noncanonical() []string {
	var names []string
	for _, sp := range s.spelled {
		if sp.noncanonical {
			names = append(names, sp.column)
		}
	}
	return names
}

func (s *Source) spellingOf(f schema.Field) *columnSpelling {
	isInferred := f.IsInferred || s.sampled[f.Name] != nil
	sp := &columnSpelling{notation: s.notation, column: f.Name, isInferred: isInferred, isDeclared: !isInferred}
	s.spelled = append(s.spelled, sp)
	return sp
}

// NoRows reports whether the source is known to be empty, in which case its schema is meaningless.
func (s *Source) NoRows() bool { return s.noRows }

// Explain returns what was inferred and why: first for the file, then for each column.
func (s *Source) Explain() []Finding { return s.findings }

// Batches iterates over the file's rows, and can be used only once. The caller owns each batch, whose memory is never
// reused. An error ends the iteration; it is a *fault.Error or the context's error.
func (s *Source) Batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for {
			batch, err := s.next()
			if err == io.EOF { // a wrapped io.EOF is an error: the file is truncated
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
			s.rowsRead.Add(batch.NumRows())
			if !yield(batch, nil) {
				return
			}
		}
	}
}

func (s *Source) next() (batch arrow.RecordBatch, err error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	err = guardDecoder(s.name, func() (err error) {
		for batch == nil || batch.NumRows() == 0 {
			batch, err = s.rows.next()
			if err != nil {
				return err
			}
			batch, err = s.rejects.filter(batch)
			if err != nil {
				return err
			}
		}
		return nil
	})
	return batch, err
}

// isBug reports whether a panic comes from a failed assertion in Tarn.
func isBug(p any) bool {
	text, _ := p.(string)
	return strings.HasPrefix(text, "BUG:")
}

// guardDecoder runs a decoder, and returns an error with the name of the file if the decoder fails or panics because
// the file is damaged. Panics that begin with BUG are passed on.
func guardDecoder(name string, f func() error) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if isBug(p) {
			panic(p)
		}
		err = fault.Errorf(fault.BadInput, "%s: the file is damaged: %v", name, p)
		if cause, _ := p.(error); errors.Is(cause, wire.ErrBudget) {
			err = fault.Errorf(fault.BadInput, "%s: %w", name, cause)
		}
	}()

	err = f()
	var known *fault.Error
	if err == nil || err == io.EOF || errors.As(err, &known) {
		return err
	}
	if other := fault.FromError(err); other.Code != fault.Internal { // nothing is wrong with the file
		return other
	}
	if truncated, ok := errors.AsType[cutOffError](err); ok {
		return fault.Errorf(fault.BadInput, "%s: %w", name, truncated).
			WithHint("download, copy or export the file again")
	}
	if strings.HasSuffix(err.Error(), notUTF8) {
		return fault.Errorf(fault.BadInput, "%s: %w", name, err).WithHint(encodingHint)
	}
	if _, ok := errors.AsType[packedError](err); ok {
		return fault.Errorf(fault.BadInput, "%s: %w", name, err).WithHint("download or copy the file again")
	}
	return fault.Errorf(fault.BadInput, "%s: %w", name, err)
}

// cutOffError is the error for a file that ends too early. Its value is the name of the file's format.
type cutOffError string

func (format cutOffError) Error() string {
	return "the " + string(format) + " file is empty or cut off"
}

// cutOff replaces a decoder's error about the end of its input, unless the error comes from a decompressor.
func cutOff(format string, err error) error {
	_, isPacked := errors.AsType[packedError](err)
	if !isPacked && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return cutOffError(format)
	}
	return err
}

// Progress returns the number of rows so far, the bytes of the file that were read, and its size, or -1 if
// that is unknown.
func (s *Source) Progress() (rows, bytes, totalBytes int64) {
	return s.rowsRead.Load(), s.in.read.Load(), s.in.size
}

// Rejects returns the number of rejected rows.
func (s *Source) Rejects() int64 { return s.rejects.n.Load() }

// Comments returns the number of lines skipped as comments with a comment character that was sniffed, not configured.
func (s *Source) Comments() int64 { return s.comments.Load() }

// Close closes the file. It may be called twice.
func (s *Source) Close() error {
	var err error
	if s.rows != nil {
		err = guardDecoder(s.name, s.rows.close)
		s.rows = emptyReader{}
	}
	return errors.Join(err, s.in.close())
}

// emptyReader is a reader without rows, for an empty or closed file.
type emptyReader struct{}

func (emptyReader) next() (arrow.RecordBatch, error) { return nil, io.EOF }
func (emptyReader) close() error                     { return nil }

// rejectTracker counts rejected rows, and fails if there are too many.
type rejectTracker struct {
	name string
	max  int64
	on   func(Reject)
	n    atomic.Int64

	check    Check
	accepted []Reject // the lines and texts of the current batch's rows, kept for check
	checked  int64    // rows in earlier batches
}

func (r *rejectTracker) add(x Reject) error {
	if len(x.Text) > maxTextBytes {
		x.Text = x.Text[:maxTextBytes]
	}
	if r.on != nil {
		r.on(x)
	}
	if r.n.Add(1) <= r.max {
		return nil
	}
	err := rejectError(r.name, x)
	if r.max > 0 {
		err.Message = fmt.Sprintf("more than %d rejects; the last is at %s", r.max, err.Message)
	}
	return err
}

// rejectError returns the error for a bad row, with its file, line and column, and the reason.
func rejectError(file string, x Reject) *fault.Error {
	where := fmt.Sprintf("%s: line %d", file, x.Line)
	if x.Column != "" {
		where += fmt.Sprintf(", column %q", x.Column)
	}
	if totalsRow.MatchString(x.Text) {
		return fault.Errorf(fault.BadInput, "%s: %s", where, x.Reason).
			WithHint(totalsHint)
	}
	return fault.Errorf(fault.BadInput, "%s: %s", where, x.Reason).WithHint("%s", rejectHint(x))
}

// rejectHint says how to load a bad row. It never suggests --max-rejects, because a good row that was misread would
// then be missing from the table, with all others like it.
func rejectHint(x Reject) string {
	switch {
	case strings.HasSuffix(x.Reason, notUTF8), !utf8.ValidString(x.Text) && len(x.Text) < maxTextBytes:
		return encodingHint
	case strings.Contains(x.Reason, "the quote that opens field"):
		return "close the quote; or --quote none treats quotes as literal"
	case strings.Contains(x.Reason, "closing quote"):
		return `--escape '\' if a backslash escapes quotes, --quote none treats quotes as literal`
	case strings.Contains(x.Reason, "as comments do"):
		return "--comment none loads such lines as rows; if they are all comments: --comment '#'"
	case strings.HasSuffix(x.Reason, lacksEpochUnit):
		return "if it is the time since 1970, give its unit: --epoch-unit s, ms, us or ns"
	case strings.HasSuffix(x.Reason, keyLate):
		return "load the rows from a file, or give the first row all keys"
	case strings.HasSuffix(x.Reason, keyTwice):
		return "rename one of the two keys"
	case optionFor(x.Reason) != "":
		return optionFor(x.Reason)
	case x.Column != "":
		return fmt.Sprintf("--types '%s=%s' gives the column another type", x.Column, suggestedType(x.Reason))
	}
	return "correct that line; --explain shows how the file is read"
}
