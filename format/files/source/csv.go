package source

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source/dialect"
	"github.com/tarnlake/tarn/internal/schema"
)

// csvReader reads CSV rows into batches.
type csvReader struct {
	split    *csvSplitter
	columns  []csvColumn // the columns in the order of the file
	batch    *batchBuilder
	maxRows  int
	maxBytes int
	rejects  *rejectTracker

	hasRows         bool // the header or a row with the right number of fields has been read
	mayHaveComments bool // lines begin with #, and no option says what they are
	mayBeRagged     bool // many rows are too long, and --pad was not given

	plain    plainRows
	misfits  []misfitCell // the fields of plain that were rejected
	oneByOne bool         // disables the fast path for plain rows, which records no lines
}

// csvColumn parses one CSV column's cells and appends them to the Arrow batch.
type csvColumn struct {
	name     string
	add      cellAppender
	plain    plainColumn // may be nil
	null     func()
	nullable bool
	text     bool     // string or binary: an empty cell in quotes is a value
	json     bool     // a JSON column: a quoted field is a document, unless it is empty
	nulls    []string // texts that mean null, besides the empty field
	emptyOK  bool     // an empty field is an empty string, not null
}

// startCSV infers the dialect and the types from the sample, and returns to the first row.
func (s *Source) startCSV(format string, opts Options) error {
	text, err := s.sniffCSV(format, opts)
	if err != nil {
		return err
	}

	first := text.First
	if first == nil && !text.whole && opts.Memory != 0 {
		return errExceeds("the first row", opts.Memory.rowBytes())
	}
	if first == nil {
		return s.startEmpty(opts)
	}
	if first.Broken != "" {
		return rejectError(s.name, Reject{Line: first.Line, Reason: first.Broken})
	}
	d := text.Dialect
	isInvalid := func(f csvField) bool { return !utf8.Valid(f.Text) }
	if i := slices.IndexFunc(first.Fields, isInvalid); d.Header && i >= 0 {
		return rejectError(s.name, Reject{
			Line:   first.Line,
			Reason: fmt.Sprintf("the name %s %s", quoted(first.Fields[i].Text), notUTF8),
		})
	}
	if d.NoNames && opts.Want != nil {
		return fault.Errorf(fault.BadInput, "%s: line %d: the header has one field fewer than the rows",
			s.name, first.Line-1).
			WithHint("add the missing name; or match the columns by position: --header=false --skip %d", first.Line-1)
	}

	names := s.columnNames(first.Fields, d, opts.Want)
	target, err := s.csvSchema(names, text, opts)
	if err != nil {
		return err
	}

	r := &csvReader{
		batch:    newBatchBuilder(target, opts),
		maxBytes: opts.Memory.batchBytes(),
		rejects:  s.rejects,
		oneByOne: opts.Check != nil,
		hasRows:  d.Header,
	}
	r.mayBeRagged = opts.CSV.Pad == nil && text.IsRagged
	r.mayHaveComments = opts.CSV.Comment == 0 && text.hasHashLines
	r.maxRows = r.batch.maxRows(opts)
	r.columns, err = s.csvColumns(names, target, r.batch, opts, d)
	if err != nil {
		return s.calledInFile(err)
	}
	r.split = newCSVSplitter(s.in.windowAfter(text.sample, text.whole), d)
	r.split.comments = &s.comments
	r.plain.fields = len(r.columns)
	s.schema = target
	s.rows = r
	if d.Header {
		return r.skipHeader()
	}
	return nil
}

// ErrEmpty is wrapped by the error of Open if a file has no row and Options has no schema.
var ErrEmpty = errors.New("is empty")

// startEmpty opens a file without a row. That is an error only if the schema has to be inferred.
func (s *Source) startEmpty(opts Options) error {
	s.noRows = true
	if opts.Want == nil {
		return fault.Errorf(fault.BadInput, "%s: %w: no columns to infer", s.name, ErrEmpty).
			WithHint("create the table first: tarn table create")
	}
	s.schema = opts.Want
	s.rows = emptyReader{}
	return nil
}

// calledInFile adds the original names of renamed columns to an error about column names.
func (s *Source) calledInFile(err error) error {
	var mended []string
	for _, f := range s.findings {
		if f.Found == foundName {
			mended = append(mended, fmt.Sprintf("column %q was renamed; %s", f.Column, f.Why))
		}
	}
	if len(mended) == 0 {
		return err
	}
	e := fault.FromError(err)
	hints := append(mended[:min(len(mended), 3)], e.Hint)
	return e.WithHint("%s", strings.Join(hints, "\n"))
}

// csvSchema returns the output schema for a CSV file: Options.Want, or else a schema inferred from the file's first
// rows.
func (s *Source) csvSchema(names []string, text csvText, opts Options) (*schema.Schema, error) {
	if opts.Want != nil && text.Dialect.Header {
		return opts.wantFor(names), nil
	}
	if opts.Want != nil {
		return opts.Want, nil
	}
	if len(names) > maxColumns {
		return nil, fault.Errorf(fault.LimitExceeded, "%s: has more than %d columns", s.name, maxColumns)
	}
	types, err := parseOverrides(s.name, opts.Types, names)
	if err != nil {
		return nil, err
	}

	var guesses []typeGuess
	if len(types) < len(names) {
		guesses = guessColumns(len(names), text)
	}
	out := &schema.Schema{ID: 1}
	for i, name := range names {
		t := types[name]
		why := "as asked"
		if t == nil {
			t, why = guesses[i].decide()
		}
		s.found(name, schema.TypeText(t), why)
		out.Fields = append(out.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: t, Nullable: true})
	}
	if err := out.Validate(); err != nil {
		return nil, err
	}
	return out, nil
}

// parseOverrides parses the user's column type overrides (Options.Types), and checks that names, the file's columns,
// include each column.
func parseOverrides(file string, types map[string]string, names []string) (map[string]arrow.DataType, error) {
	out := map[string]arrow.DataType{}
	for name, text := range types {
		if !slices.Contains(names, name) {
			return nil, fault.Errorf(fault.ColumnNotFound,
				"%s: a type is given for column %q, which the file does not have%s",
				file, name, fault.DidYouMean(name, names))
		}
		t, err := schema.ParseType(text)
		if err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "column %q: %w", name, err)
		}
		out[name] = t
	}
	return out, nil
}

func guessColumns(n int, text csvText) []typeGuess {
	guesses := make([]typeGuess, n)
	sample := dialect.NewSample(text.sample, text.whole, text.Dialect)
	header := text.Header
	for {
		row, ok := sample.Next()
		switch {
		case !ok:
			return guesses
		case row.Broken != "" || (n > 1 && dialect.IsBlank(row.Fields)):
			continue
		case header:
			header = false
			continue
		}
		fields, fits := text.Align(row.Fields)
		if !fits {
			continue
		}
		for i := range guesses {
			guesses[i].see(fields[i].Text, row.Line)
		}
	}
}

// csvColumns matches a CSV file's columns to the target schema, and returns a cell parser for each column.
func (s *Source) csvColumns(
	names []string, target *schema.Schema, b *batchBuilder, opts Options, d dialect.Dialect,
) ([]csvColumn, error) {
	positions, err := matchColumns(s.name, names, target, d.Header || opts.Want == nil)
	if err != nil {
		return nil, err
	}
	columns := make([]csvColumn, len(names))
	for i, p := range positions {
		f := target.Fields[p]
		builder := b.builders[p]
		c := csvColumn{
			name:     f.Name,
			add:      newTextAppender(builder, s.spellingOf(f.Name)),
			null:     builder.AppendNull,
			nullable: f.Nullable,
		}
		c.add = opts.evolution.watchText(f.Name, withEpochs(builder, c.add, opts.EpochUnit))
		c.text = f.Type.ID() == arrow.STRING || f.Type.ID() == arrow.BINARY
		c.json = schema.IsJSON(f.Type)
		switch {
		case opts.CSV.Null != nil:
			c.nulls = opts.CSV.Null
			c.emptyOK = !slices.Contains(opts.CSV.Null, "")
		case c.json: // null is a document
			c.nulls = slices.DeleteFunc(slices.Clone(nullTokens), func(word string) bool { return word == "null" })
		case !c.text:
			c.nulls = nullTokens
		}
		if opts.CSV.Null == nil { // otherwise a number might be a null marker
			c.plain = newPlainColumn(builder)
		}
		columns[i] = c
	}
	if d.Trailing {
		columns = append(columns, csvColumn{add: refuseExtra, null: func() {}, nullable: true})
	}
	return columns, nil
}

// refuseExtra rejects text after a row's trailing delimiter.
func refuseExtra(text []byte) error {
	return fmt.Errorf("unexpected value %s after the last column", quoted(text))
}

// matchColumns returns the target schema's field index for each file column, matched by name, or by position if byName
// is false. Fields that the file lacks must be nullable or have a default.
func matchColumns(file string, names []string, target *schema.Schema, byName bool) ([]int, error) {
	if !byName && len(names) != len(target.Fields) {
		hint := "columns without a header are matched by position; use --header if the first row has names"
		if len(names) < len(target.Fields) {
			hint += ", or --pad for nulls in the last columns"
		}
		return nil, fault.Errorf(fault.SchemaMismatch, "%s: has %d columns and no header; the table has %d",
			file, len(names), len(target.Fields)).WithHint("%s", hint)
	}

	isInTable := func(name string) bool { return fieldNamed(target, name) >= 0 }
	positions := make([]int, len(names))
	filled := make([]bool, len(target.Fields))
	for i, name := range names {
		p := i
		if byName {
			p = fieldNamed(target, name)
		}
		if p < 0 && !slices.ContainsFunc(names, isInTable) {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: column %q is not in the table%s",
				file, name, fault.DidYouMean(name, target.Names())).
				WithHint("use --header=false if the first row is data; "+
					"otherwise add the column (tarn table alter … add '%s TYPE')", name)
		}
		if p < 0 {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: column %q is not in the table%s",
				file, name, fault.DidYouMean(name, target.Names())).
				WithHint("add the column (tarn table alter … add '%s TYPE'), or remove it from the file", name)
		}
		if filled[p] {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: two columns have the name %q",
				file, target.Fields[p].Name)
		}
		positions[i] = p
		filled[p] = true
	}

	for p, f := range target.Fields {
		if !filled[p] && !f.Nullable && !f.HasDefault() {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: column %q is missing, and may not be null",
				file, f.Name)
		}
	}
	return positions, nil
}

func (r *csvReader) skipHeader() error {
	for {
		row, err := r.split.row()
		if err != nil || !dialect.IsBlank(row) { // blank lines may precede it
			return err
		}
	}
}

func (r *csvReader) close() error { return nil }

func (r *csvReader) next() (arrow.RecordBatch, error) {
	for taken := 0; r.batch.rows < r.maxRows && taken < r.maxBytes; {
		if !r.oneByOne {
			n, err := r.nextPlain(r.maxBytes - taken)
			if err != nil {
				return nil, err
			}
			if n > 0 {
				taken += n
				r.hasRows = true
				continue
			}
		}

		fields, err := r.split.row()
		if errors.Is(err, io.EOF) {
			break
		}
		taken += r.split.consumedBy
		switch failure := err.(type) {
		case nil:
			err = r.row(fields)
		case dialect.Broken:
			err = r.reject("", failure.Reason)
		}
		if err != nil {
			return nil, err
		}
	}

	if r.batch.rows == 0 {
		return nil, io.EOF
	}
	return r.batch.finish()
}

// row parses a CSV row's fields into the batch. A row with a wrong field count or an invalid value is rejected.
func (r *csvReader) row(fields []csvField) error {
	if len(r.columns) > 1 && dialect.IsBlank(fields) {
		return nil
	}
	has := len(fields)
	fields, fits := r.split.Align(fields)
	if !fits {
		return r.rejectWidth(has)
	}
	r.hasRows = true

	var bad *csvColumn
	var why error
	for i := range r.columns {
		if err := r.columns[i].append(fields[i]); err != nil && bad == nil {
			bad = &r.columns[i]
			why = err
		}
	}
	r.batch.rows++
	if bad == nil {
		r.rejects.accept(r.split.start, r.split.raw)
		return nil
	}
	r.batch.bad = append(r.batch.bad, r.batch.rows-1)
	return r.reject(bad.name, why.Error())
}

// rejectWidth rejects the current row, which has another number of fields than the table.
func (r *csvReader) rejectWidth(fields int) error {
	want := r.split.Columns()
	err := r.reject("", fmt.Sprintf("has %s where most rows have %d", fault.Count(fields, "field"), want))
	if err == nil || (fields > want && !r.mayBeRagged) {
		return err
	}

	hint := "--pad loads short rows, with nulls for their last columns"
	if fields > want {
		hint = "quote the values that contain the delimiter; or, if the file has no header, " +
			"--pad --header=false adds columns for the longest rows"
	}
	if r.mayHaveComments && fields < want {
		hint += "; if the lines that begin with # are comments: --pad --comment '#'"
	}
	if fields == 1 && !r.hasRows && r.split.start <= maxTitleLine { // --skip also skips all earlier lines
		hint = fmt.Sprintf("--skip %d if that line is a title; %s", r.split.start, hint)
	}
	return fault.FromError(err).WithHint("%s", hint)
}

// maxTitleLine is the last line on which a row with one field is probably a title.
const maxTitleLine = 20

func (r *csvReader) reject(column, reason string) error {
	return r.rejects.add(Reject{Line: r.split.start, Column: column, Reason: reason, Text: string(r.split.raw)})
}

func (c *csvColumn) append(f csvField) error {
	if !c.isNull(f) {
		return c.add(f.Text)
	}
	c.null()
	if !c.nullable {
		return errNull
	}
	return nil
}

var errNull = errors.New("is null, but the column is NOT NULL")

func (c *csvColumn) isNull(f csvField) bool {
	if len(f.Text) == 0 {
		return !c.text || (!f.Quoted && !c.emptyOK)
	}
	if f.Quoted && (c.text || c.json) {
		return false
	}
	for _, word := range c.nulls {
		if word == string(f.Text) {
			return true
		}
	}
	return false
}
