package source

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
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

	source         *Source
	isLines        bool
	keepsEmptyRows bool
	emptyRows      int64 // that were skipped
	firstEmptyLine int64
	lastLine       int64 // see noteRow
	lastRow        []byte

	firstLine       int64 // the line below the header, or 0
	hasRows         bool  // the header or a row with the right number of fields has been read
	mayHaveComments bool  // lines begin with #, and no option says what they are
	mayBeRagged     bool  // many rows are too long, and --pad was not given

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
	indented bool     // see csvText.isIndented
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
	if text.isLines {
		names = []string{lineColumn}
	}
	names, err = s.tableNames(names)
	if err != nil {
		return err
	}
	unused := text.unusedColumns(opts)
	for _, i := range unused {
		names[i] = ""
	}
	guess := sync.OnceValue(func() []columnGuess { return s.guessColumns(names, text, opts) })
	target, err := s.csvSchema(names, text, guess, opts)
	if err != nil {
		return err
	}

	r := &csvReader{
		batch:    newBatchBuilder(target, opts),
		maxBytes: opts.Memory.batchBytes(),
		rejects:  s.rejects,
		oneByOne: opts.Check != nil,
		hasRows:  d.Header,
		source:   s,
	}
	r.keepsEmptyRows = opts.CSV.KeepEmptyRows || len(names) == 1
	r.mayBeRagged = opts.CSV.Pad == nil && text.IsRagged
	r.mayHaveComments = opts.CSV.Comment == 0 && text.hasHashLines
	r.maxRows = r.batch.maxRows(opts)
	r.columns, err = s.csvColumns(names, target, r.batch, opts, text, guess)
	if err != nil {
		return s.calledInFile(err)
	}
	for _, i := range unused {
		r.columns[i] = emptyColumn
	}
	s.warnOfUnits(text, opts.CSV)
	r.split = newCSVSplitter(s.in.windowAfter(text.sample, text.whole), d)
	r.split.comments = &s.comments
	r.plain.fields = len(r.columns)
	r.isLines = text.isLines
	r.plain.stopsAtEmpty = !r.keepsEmptyRows
	s.schema = target
	s.rows = r
	if err := r.skipRows(text.rowsAboveData(opts.CSV)); err != nil && err != io.EOF {
		return err
	}
	if d.Header && opts.CSV.SkipAfterHeader == 0 {
		r.firstLine = r.split.line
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
func (s *Source) csvSchema(
	names []string, text csvText, guess func() []columnGuess, opts Options,
) (*schema.Schema, error) {
	if opts.Want != nil && text.hasNames(opts) {
		return opts.wantFor(keptNames(names)), nil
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

	out := &schema.Schema{ID: 1}
	for i, name := range names {
		if name == "" {
			continue
		}
		t := types[name]
		why := "as asked"
		if t == nil {
			t, why = s.inferColumn(name, &guess()[i], text)
		}
		s.found(name, schema.TypeText(t), why)
		id := int32(len(out.Fields) + 1)
		out.Fields = append(out.Fields, schema.Field{ID: id, Name: name, Type: t, Nullable: true})
	}
	s.checkShape(names, text, opts.CSV)
	if err := out.Validate(); err != nil {
		return nil, err
	}
	return out, nil
}

// hasNames reports whether the columns are matched by name, and not by position.
func (t csvText) hasNames(opts Options) bool {
	hasLineColumn := t.isLines && opts.Want != nil && opts.Want.Index(lineColumn) >= 0
	return t.Header || hasLineColumn || len(opts.Columns.Rename) > 0
}

// inferColumn returns the type of a column and the reason, and records any doubt.
func (s *Source) inferColumn(name string, g *columnGuess, text csvText) (arrow.DataType, string) {
	if text.isLines {
		return arrow.BinaryTypes.String, "each line is one text"
	}
	t, why, doubt := g.decideColumn(name)
	isBelowHeader := text.Header && g.seen[kindText] == 1 && g.first[kindText].line == text.Line+1
	switch {
	case doubt.warning == "" || doubt.isUndecided:
	case isBelowHeader:
		doubt.warning += "; " + unitsHint
	case totalsRow.MatchString(g.first[kindText].text + ","):
		doubt.warning = why + "; " + totalsHint
	}
	if why == NoValue && !text.whole {
		doubt.warning = lateValuesWarning
	}
	s.doubts[name] = doubt
	return t, why
}

const (
	unitsHint         = "if that line has units: --skip-after-header 1"
	totalsHint        = "if that is a last line of totals: --skip-footer 1, or the number of lines from there on"
	lateValuesWarning = "it has no value in the first 8 MiB; --evolve infers its type from the whole file"
)

// checkShape records the doubts about the header and the delimiter of a file whose columns are inferred.
func (s *Source) checkShape(names []string, text csvText, opts CSVOptions) {
	switch {
	case text.isLines:
	case !text.Header && opts.Header == nil && len(s.columns.Rename) == 0:
		s.found("", MaybeMisread, fmt.Sprintf("line %d was read as a row, so the columns have no names; "+
			"--header if it has them, --skip N for the lines above the header, or --format lines for a log", text.Line))
	case len(names) == 1 && opts.Delimiter == 0 && strings.ContainsAny(names[0], ",;|\t:^~"):
		s.found("", MaybeMisread, fmt.Sprintf("line %d was read as one column, %.80q; --delimiter splits it",
			text.Line, names[0]))
	}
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

// csvColumns matches a CSV file's columns to the target schema, and returns a cell parser for each column.
func (s *Source) csvColumns(
	names []string, target *schema.Schema, b *batchBuilder, opts Options, text csvText, guess func() []columnGuess,
) ([]csvColumn, error) {
	positions, err := s.matchColumns(names, target, text.hasNames(opts) || opts.Want == nil)
	if err != nil {
		return nil, err
	}
	needsNotation := opts.Want == nil || (!opts.AsWritten && text.mayHaveOtherSeparator())
	isIndented := !opts.AsWritten && text.isIndented(opts.CSV)
	columns := make([]csvColumn, len(names))
	for i, p := range positions {
		if p < 0 {
			columns[i] = skippedColumn
			continue
		}
		f := target.Fields[p]
		_, isInferredHere := s.doubts[f.Name]
		f.IsInferred = f.IsInferred || isInferredHere
		spelling := s.spellingOf(f)
		if needsNotation && !opts.AsWritten {
			spelling.notation = guess()[i].notation
			if convert.IsNumber(f.Type) {
				s.warnOfPoints(f.Name, &guess()[i], text.Delimiter)
			}
		} else {
			spelling.learn = func() { spelling.adopt(guess()[i].notation) }
		}

		builder := b.builders[p]
		c := csvColumn{name: f.Name, null: builder.AppendNull, nullable: f.Nullable}
		c.add = newTextAppender(builder, spelling)
		c.add = opts.evolution.watchText(spelling, withEpochs(builder, c.add, opts.EpochUnit))
		c.text = f.Type.ID() == arrow.STRING || f.Type.ID() == arrow.BINARY
		c.json = schema.IsJSON(f.Type)
		c.indented = isIndented && i > 0
		switch {
		case opts.CSV.Null != nil:
			c.nulls = opts.CSV.Null
			c.emptyOK = !slices.Contains(opts.CSV.Null, "")
		case c.json: // null is a document
			c.nulls = slices.DeleteFunc(slices.Clone(nullTokens), func(word string) bool { return word == "null" })
		case !c.text:
			c.nulls = nullTokens
		}
		mayHaveNullNumbers := opts.CSV.Null != nil
		isCanonical := !c.indented && spelling.readsCanonical(f.Type)
		if !mayHaveNullNumbers && isCanonical && !opts.evolution.isUntyped(f.Name) {
			c.plain = newPlainColumn(builder, spelling.parsedAs(f.Type))
		}
		columns[i] = c
	}
	if text.Trailing {
		columns = append(columns, emptyColumn)
	}
	return columns, nil
}

// skippedColumn discards its fields.
var skippedColumn = csvColumn{
	add:      func([]byte) error { return nil },
	plain:    func(s *plainRows, _, row int) int { return s.rows() - row },
	null:     func() {},
	nullable: true,
}

// emptyColumn rejects text after a row's trailing delimiter, and in an unused column.
var emptyColumn = csvColumn{
	add:      func(text []byte) error { return fmt.Errorf("unexpected value %s outside of the columns", quoted(text)) },
	null:     func() {},
	nullable: true,
}

// unusedColumns returns the columns that the table lacks, and that have neither a name nor a sampled value.
// Spreadsheets write them for cells that only have a style.
func (t csvText) unusedColumns(opts Options) (unused []int) {
	if opts.Want == nil || !t.Header || t.RowNames {
		return nil
	}
	for i, f := range t.First.Fields[:min(len(t.First.Fields), t.Columns())] {
		if len(bytes.TrimSpace(f.Text)) == 0 && opts.Want.Index(opts.Columns.tableName(mendName("", i))) < 0 {
			unused = append(unused, i)
		}
	}
	for _, fields := range t.rows(opts.CSV) {
		if len(unused) == 0 {
			break
		}
		unused = slices.DeleteFunc(unused, func(i int) bool { return len(fields[i].Text) > 0 })
	}
	return unused
}

// matchColumns returns the target schema's field index for each file column, matched by name, or by position if byName
// is false. That of a skipped column is -1. Fields that the file lacks must be nullable or have a default.
func (s *Source) matchColumns(all []string, target *schema.Schema, byName bool) ([]int, error) {
	file := s.name
	names := keptNames(all)
	if !byName && len(names) != len(target.Fields) {
		hint := "columns without a header are matched by position; use --header if the first row has names"
		if len(names) < len(target.Fields) {
			hint += ", or --pad for nulls in the last columns"
		}
		return nil, fault.Errorf(fault.SchemaMismatch, "%s: has %d columns and no header; the table has %d",
			file, len(names), len(target.Fields)).WithHint("%s", hint)
	}

	isInTable := func(name string) bool { return fieldNamed(target, name) >= 0 }
	positions := slices.Repeat([]int{-1}, len(all))
	filled := make([]bool, len(target.Fields))
	p := -1
	for i, name := range all {
		if name == "" {
			continue
		}
		p++
		if byName {
			p = fieldNamed(target, name)
		}
		if p < 0 && !slices.ContainsFunc(names, isInTable) {
			return nil, errNotInTable(file, name, target).
				WithHint("use --header=false if the first row is data; otherwise %s",
					extraColumnHint(name, names, target))
		}
		if p < 0 {
			return nil, errNotInTable(file, name, target).WithHint("%s", extraColumnHint(name, names, target))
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
	return positions, s.checkMissing(target, positions)
}

// skipRows skips rows, and the blank lines before them.
func (r *csvReader) skipRows(count int) error {
	for count > 0 {
		row, err := r.split.row()
		if err != nil {
			return err
		}
		if !dialect.IsBlank(row) {
			count--
		}
	}
	return nil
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
		r.warnAtEnd()
		return nil, io.EOF
	}
	return r.batch.finish()
}

func (r *csvReader) warnAtEnd() {
	if r.emptyRows > 0 {
		r.source.warn("skipped %s of only empty fields, from line %d; --keep-empty-rows loads them as nulls",
			fault.Count(r.emptyRows, "row"), r.firstEmptyLine)
	}
	if !r.isLines && totalsRow.Match(r.lastRow) {
		r.source.warn("line %d was read as a row: %s; %s", r.lastLine, quoted(r.lastRow), totalsHint)
	}
}

// isEmptyRow reports whether a row has only empty fields. In quotes, that of a text column is a value, unless the file
// also has quotes in other columns.
func (r *csvReader) isEmptyRow(fields []csvField) bool {
	hasEmptyText := false
	quotesAll := false
	for i, f := range fields {
		if len(f.Text) > 0 {
			return false
		}
		isText := i < len(r.columns) && r.columns[i].text
		hasEmptyText = hasEmptyText || (f.Quoted && isText)
		quotesAll = quotesAll || (f.Quoted && !isText)
	}
	return quotesAll || !hasEmptyText
}

// row parses a CSV row's fields into the batch. A row with a wrong field count or an invalid value is rejected.
func (r *csvReader) row(fields []csvField) error {
	if len(r.columns) > 1 && dialect.IsBlank(fields) {
		return nil
	}
	if !r.keepsEmptyRows && r.isEmptyRow(fields) {
		r.emptyRows++
		r.firstEmptyLine = cmp.Or(r.firstEmptyLine, r.split.start)
		return nil
	}
	r.noteRow(r.split.start, r.split.raw)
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
	if fields == 1 && r.hasRows {
		hint = "--skip-footer N if the last N lines are notes or totals; " + hint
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
	return r.add(Reject{Line: r.split.start, Column: column, Reason: reason, Text: string(r.split.raw)})
}

// add rejects a row. One right below the header may have units, if it has no digit.
func (r *csvReader) add(x Reject) error {
	err := r.rejects.add(x)
	if err != nil && x.Line == r.firstLine && x.Column != "" && !strings.ContainsAny(x.Text, digitSet) {
		e := fault.FromError(err)
		return e.WithHint("%s; %s", e.Hint, unitsHint)
	}
	return err
}

func (c *csvColumn) append(f csvField) error {
	if c.indented && !f.Quoted {
		f.Text = bytes.TrimPrefix(f.Text, space)
	}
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
	if slices.Contains(c.nulls, stringView(f.Text)) {
		return true
	}
	if c.text {
		return false
	}
	trimmed := bytes.TrimSpace(f.Text)
	return len(trimmed) < len(f.Text) && (len(trimmed) == 0 || slices.Contains(c.nulls, stringView(trimmed)))
}
