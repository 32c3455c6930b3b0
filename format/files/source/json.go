package source

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// JSON files have one of two forms:
//
//	lines     one value on each line; a bad line is one reject
//	document  values of several lines, with a line end after each; if it is
//	          a single array, its elements are the values, so that it can have
//	          any size; an error ends the file, because the next value cannot
//	          be found
//
// In both, an object may directly follow an object, as in {"a":1}{"a":2}, and a string may follow a string.
//
// A row is an object. The file has the single column "value" if less than half of the sample are objects, if
// none of them has a key, or if more than half have a key twice.
const valueColumn = "value"

// jsonScanner reads one top-level JSON value at a time from NDJSON or from a JSON document.
type jsonScanner struct {
	w       *readWindow
	v       jsonValue
	lines   bool
	arrays  bool // top-level arrays are values, because there are several
	inArray bool
	comma   bool   // inArray: a comma must come before the next value
	open    bool   // no line end yet after the last value
	joins   byte   // first byte of a value that may directly follow the last one, or 0
	rest    []byte // lines: the text after the last value
	line    int64  // line of the next value
	start   int64  // line of the last value
	raw     []byte
	used    int // bytes of the last value
}

// errLine is the error for an NDJSON line that is not valid JSON. Scanning can continue with the next line.
type errLine struct{ err error }

func (e errLine) Error() string { return e.err.Error() }

// next parses the next value into s.v, or returns io.EOF.
func (s *jsonScanner) next() error {
	s.used = 0
	if s.lines {
		return s.nextLine()
	}
	return s.nextInDocument()
}

func (s *jsonScanner) nextLine() error {
	if len(s.rest) > 0 {
		return s.parseLine(s.rest)
	}
	for {
		i := bytes.IndexByte(s.w.rest(), '\n')
		if i < 0 && !s.w.eof {
			if err := s.w.refill(); err != nil {
				return fmt.Errorf("line %d: %w", s.line, err)
			}
			continue
		}
		if i < 0 && len(s.w.rest()) == 0 {
			return io.EOF
		}
		line := s.w.rest()
		if i >= 0 {
			line = line[:i+1]
		}
		s.start = s.line
		s.use(len(line))
		if len(bytes.TrimLeft(line, " \t\r\n")) > 0 {
			return s.parseLine(line)
		}
	}
}

func (s *jsonScanner) use(n int) {
	s.line += int64(bytes.Count(s.w.rest()[:n], newline))
	s.w.pos += n
	s.used += n
}

// parseLine parses the first value of a line.
func (s *jsonScanner) parseLine(line []byte) error {
	s.raw = trimEOL(line)
	s.rest = nil
	n, err := s.v.parse(line, true)
	if errors.Is(err, wire.ErrBudget) { // the row may be valid, so it must not be rejected
		return err
	}
	if err != nil {
		return errLine{err}
	}
	rest := bytes.TrimLeft(line[n:], " \t\r\n")
	if len(rest) == 0 {
		return nil
	}
	if rest[0] != s.v.joins() {
		return errLine{errors.New("not JSON: text after the value")}
	}
	s.raw = line[:n]
	s.rest = rest
	return nil
}

// nextInDocument parses the next value in a multi-line JSON document. Errors include the line number, and end the scan.
func (s *jsonScanner) nextInDocument() error {
	line := s.line
	c, err := s.skipSpace()
	if err != nil {
		return err
	}
	if s.open && s.line == line && c != s.joins {
		return fmt.Errorf("line %d: not JSON: %q after the value", s.line, rune(c))
	}
	s.open = false

	if !s.inArray && !s.arrays && c == '[' {
		s.inArray = true
		s.comma = false
		s.use(1)
		c, err = s.skipSpace()
		if err != nil {
			return err
		}
		if c == ']' {
			return s.closeArray()
		}
	} else if s.inArray && c == ']' {
		return s.closeArray()
	}

	if s.inArray && s.comma {
		if c != ',' {
			return fmt.Errorf("line %d: not JSON: %q instead of ',' or ']'", s.line, rune(c))
		}
		s.use(1)
		_, err = s.skipSpace()
		if err != nil {
			return err
		}
	}
	return s.document()
}

// skipSpace skips white space and returns the next byte, or io.EOF if the stream ends between values.
func (s *jsonScanner) skipSpace() (byte, error) {
	for {
		rest := s.w.rest()
		n := len(rest) - len(bytes.TrimLeft(rest, " \t\r\n"))
		s.use(n)
		if n < len(rest) {
			return rest[n], nil
		}
		if s.w.eof {
			if s.inArray {
				return 0, fmt.Errorf("line %d: %w", s.line, errShort)
			}
			return 0, io.EOF
		}
		if err := s.w.refill(); err != nil {
			return 0, fmt.Errorf("line %d: %w", s.line, err)
		}
	}
}

func (s *jsonScanner) closeArray() error {
	s.inArray = false
	s.open = true
	s.joins = 0
	s.use(1)
	return s.nextInDocument()
}

// document parses the JSON value at the current position, which may span lines, and reads more input as needed.
func (s *jsonScanner) document() error {
	for {
		n, err := s.v.parse(s.w.rest(), s.w.eof)
		if errors.Is(err, errShort) && !s.w.eof {
			err = s.w.refill()
			if err == nil {
				continue
			}
		}
		if err != nil {
			s.line += int64(bytes.Count(s.w.rest()[:min(n, len(s.w.rest()))], newline))
			return fmt.Errorf("line %d: %w", s.line, err)
		}
		s.start = s.line
		s.raw = s.w.rest()[:n]
		s.comma = s.inArray
		s.open = !s.inArray
		s.joins = s.v.joins()
		s.use(n)
		return nil
	}
}

// isLines reports whether a file is newline-delimited JSON: its first line is a complete value other than an array.
func isLines(sample []byte, whole bool) bool {
	text := bytes.TrimLeft(sample, " \t\r\n")
	if len(text) == 0 || text[0] == '[' {
		return false
	}
	line, _, found := bytes.Cut(text, newline)
	if !found && !whole {
		return false
	}
	s := jsonScanner{v: jsonValue{skims: true}}
	for {
		if err := s.parseLine(line); err != nil {
			return false
		}
		if len(s.rest) == 0 {
			return true
		}
		line = s.rest
	}
}

// isDocument reports whether a file named as NDJSON is really a multi-line JSON document: its first value extends past
// the first line or the sample.
func isDocument(sample []byte, whole bool) bool {
	text := bytes.TrimLeft(sample, " \t\r\n")
	line, _, found := bytes.Cut(text, newline)
	if !found {
		return !whole
	}
	v := jsonValue{skims: true}
	if _, err := v.parse(line, true); !errors.Is(err, errShort) {
		return false
	}
	_, err := v.parse(text, whole)
	return err == nil || (errors.Is(err, errShort) && !whole)
}

// hasArrays reports whether more values follow a document's leading array. Each array is then one row, instead of each
// element.
func hasArrays(sample []byte) bool {
	text := bytes.TrimLeft(sample, " \t\r\n")
	if len(text) == 0 || text[0] != '[' {
		return false
	}
	v := jsonValue{skims: true}
	n, err := v.parse(text, false)
	return err == nil && len(bytes.TrimLeft(text[n:], " \t\r\n")) > 0
}

// jsonReader reads JSON values into batches.
type jsonReader struct {
	scan       *jsonScanner
	batch      *batchBuilder
	columns    []jsonAppender
	byKey      map[string]int // nil: each value is the single column of a row
	mapping    ColumnOptions
	fields     []schema.Field
	valueNodes []int32 // the node of each column's value in the current row; see locateFields
	maxRows    int
	maxBytes   int
	rejects    *rejectTracker
}

func (s *Source) startJSON(path, format string, opts Options) error {
	sample, whole, err := s.in.sample(coveredByValues)
	if err != nil {
		return err
	}
	if IsIcebergMetadata(sample) {
		return errIcebergMetadata(s.name)
	}
	hasOldLineEnds := bytes.IndexByte(sample, '\n') < 0 && bytes.IndexByte(sample, '\r') >= 0
	if hasOldLineEnds {
		sample, err = s.in.endLines(sample, 0, 0)
		if err != nil {
			return err
		}
	}

	lines := isLines(sample, whole) || (format == "ndjson" && !isDocument(sample, whole))
	form := "a JSON document"
	if lines {
		form = "one value a line"
	}
	s.found("", form, "by the first value")

	target := opts.Want
	var byKey map[string]int
	if target == nil {
		target, byKey, err = s.jsonSchema(sample, whole, lines, opts)
		if err != nil {
			return err
		}
	} else {
		byKey, err = s.wantedKeys(sample, whole, lines, target)
		if err != nil {
			return err
		}
	}
	if opts.Partial && opts.Want != nil && byKey != nil {
		target, err = s.partialKeys(path, sampleScanner(sample, whole, lines, opts.Memory), whole, byKey, opts)
		if err != nil {
			return err
		}
	}

	r := &jsonReader{
		batch:    newBatchBuilder(target, opts),
		fields:   target.Fields,
		byKey:    byKey,
		mapping:  opts.Columns,
		maxBytes: opts.Memory.batchBytes(),
		rejects:  s.rejects,
	}
	r.maxRows = r.batch.maxRows(opts)
	for i, b := range r.batch.builders {
		r.columns = append(r.columns, newJSONAppender(b, s.spellingOf(target.Fields[i]), nil))
	}
	r.valueNodes = make([]int32, len(r.columns)+1) // see partialKeys
	w := s.in.windowAfter(sample, whole)
	r.scan = &jsonScanner{w: w, v: jsonValue{memory: opts.Memory}, lines: lines, arrays: hasArrays(sample), line: 1}
	s.schema = target
	s.rows = r
	r.scan.v.rules.epochUnit = opts.EpochUnit
	if opts.evolution != nil {
		s.rows = &jsonSurvey{
			jsonReader: r, ctx: s.ctx, evolution: opts.evolution, notation: s.notation, batches: opts.surveyedBatches,
		}
	}
	return nil
}

func sampleScanner(sample []byte, whole, lines bool, memory Reservation) *jsonScanner {
	return &jsonScanner{
		w:      &readWindow{buf: sample, end: len(sample), eof: whole},
		v:      jsonValue{memory: memory},
		lines:  lines,
		arrays: hasArrays(sample),
		line:   1,
	}
}

// sampleShape collects type statistics for the sample's JSON rows. bad is the error for the first line that is not
// JSON.
func (s *Source) sampleShape(sample []byte, whole, lines bool) (root *jsonShape, bad, err error) {
	scan := sampleScanner(sample, whole, lines, s.in.memory)
	root = &jsonShape{}
	if s.notation.layout != "" {
		root.notation = &s.notation
	}
	for {
		err := scan.next()
		var line errLine
		switch {
		case errors.As(err, &line) && bad == nil:
			bad = fmt.Errorf("line %d: %w", scan.start, line.err)
		case errors.As(err, &line):
		case err == io.EOF, err != nil && !whole: // the sample cut a value off; other errors recur during reading
			return root, bad, nil
		case err != nil:
			return root, bad, err
		default:
			root.see(&scan.v, 0, scan.start, 0)
		}
		if scan.v.paths > scan.v.maxPaths() {
			return root, bad, fmt.Errorf("%w: the JSON values have more than %d different paths",
				wire.ErrBudget, scan.v.maxPaths())
		}
	}
}

// jsonSchema infers a schema from a JSON file's first rows. It also returns each object key's column index.
func (s *Source) jsonSchema(sample []byte, whole, lines bool, opts Options) (*schema.Schema, map[string]int, error) {
	root, bad, err := s.sampleShape(sample, whole, lines)
	if err != nil {
		return nil, nil, err
	}
	isEmpty := root.isEmpty()
	if isEmpty && bad != nil {
		return nil, nil, fmt.Errorf("no line is JSON; %w", bad)
	}
	if isEmpty && (lines || len(bytes.TrimSpace(sample)) == 0) {
		return nil, nil, s.startEmpty(opts)
	}

	shapes := []*jsonShape{root}
	names := []string{valueColumn}
	var byKey map[string]int
	s.noRows = whole && isEmpty
	if root.haveKeys() {
		mapped, err := s.tableNames(s.mendNames(slices.Clone(root.keys), nil))
		if err != nil {
			return nil, nil, err
		}
		shapes = nil
		names = keptNames(mapped)
		byKey = map[string]int{}
		for i, key := range root.keys {
			byKey[key] = skippedKey
			if mapped[i] != "" {
				byKey[key] = len(shapes)
				shapes = append(shapes, root.fields[key])
			}
		}
		for _, name := range slices.Sorted(maps.Keys(opts.Types)) { // keys that are not in the sample
			if _, isKey := byKey[name]; !isKey && !slices.Contains(names, name) {
				byKey[name] = len(shapes)
				shapes = append(shapes, &jsonShape{})
				names = append(names, name)
			}
		}
	}
	if len(names) > maxColumns {
		return nil, nil, fault.Errorf(fault.LimitExceeded, "%s: has more than %d columns", s.name, maxColumns)
	}

	types, err := parseOverrides(s.name, opts.Types, names)
	if err != nil {
		return nil, nil, err
	}
	out := &schema.Schema{ID: 1}
	for i, name := range names {
		t := types[name]
		why := "as asked"
		if t == nil {
			t, why = shapes[i].decide(1)
			s.keepSampled(name, t)
			s.doubts[name] = shapes[i].doubt(name, t, whole)
			s.hasKinds = true
			t, err = Storable(t)
			if err != nil {
				return nil, nil, fault.Errorf(fault.Unsupported, "%s: column %q: %w", s.name, name, err)
			}
		}
		s.found(name, schema.TypeText(t), why)
		out.Fields = append(out.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: t, Nullable: true})
	}
	return out, byKey, out.Validate()
}

// wantedKeys maps each JSON object key in the sample to a column index in the target table. Case matters only if
// several columns match. A key that is not a valid column name is renamed as in schema inference.
func (s *Source) wantedKeys(sample []byte, whole, lines bool, want *schema.Schema) (map[string]int, error) {
	root, _, err := s.sampleShape(sample, whole, lines)
	if err != nil {
		return nil, err
	}

	// Bare values are not split into columns.
	wantsWholeValues := len(want.Fields) == 1 && want.Fields[0].Name == valueColumn && !root.haveKeys()
	areBare := (!root.areRows() || wantsWholeValues) && !root.isEmpty()
	if areBare && len(want.Fields) == 1 {
		return nil, nil
	}
	if areBare && root.nonNullCount() > 0 {
		return nil, fault.Errorf(fault.SchemaMismatch, "%s: some rows are not objects, but the table has %d columns",
			s.name, len(want.Fields))
	}

	byKey := map[string]int{}
	for i, f := range want.Fields {
		if s.columns.tableName(f.Name) == f.Name {
			byKey[f.Name] = i
		}
	}
	keys := root.keys
	of := map[int]string{}
	names, err := s.tableNamesOfKeys(s.mendNames(slices.Clone(keys), want)) // the same renaming as in inference
	if err != nil {
		return nil, err
	}
	for k, key := range keys {
		if names[k] == "" {
			byKey[key] = skippedKey
			continue
		}
		i := fieldNamed(want, names[k])
		if i < 0 {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: line %d: key %q is not a column of the table%s",
				s.name, root.fields[key].line(), key, fault.DidYouMean(key, want.Names())).
				WithHint("%s", extraColumnHint(key, names, want))
		}
		other, isTwice := of[i]
		isRenamed := s.columns.FormerNames[ident.Fold(key)]+s.columns.FormerNames[ident.Fold(other)] != ""
		if isTwice && !isRenamed { // a file may have objects from before and after a rename
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: keys %q and %q are both column %q",
				s.name, other, key, want.Fields[i].Name)
		}
		byKey[key] = i
		of[i] = key
	}
	if text, _ := s.missingColumns(want, slices.Collect(maps.Keys(of))); text != "" && len(keys) > 0 {
		s.warn("%s in all sampled objects; --allow-missing-columns accepts that", text)
	}
	return byKey, nil
}

// isEmpty reports whether the sample has no value at this JSON path, not even a null.
func (s *jsonShape) isEmpty() bool { return s.nonNullCount()+s.seen[nodeNull] == 0 }

// areRows reports whether most sampled JSON values are objects. If so, each object is a row, and all other values are
// rejected.
func (s *jsonShape) areRows() bool { return 2*s.seen[nodeObject] > s.nonNullCount() }

// haveKeys reports whether the JSON objects' keys can become columns, which requires that most objects have no
// duplicate key.
func (s *jsonShape) haveKeys() bool {
	return s.areRows() && len(s.keys) > 0 && 2*s.repeated <= s.seen[nodeObject]
}

// line returns the first sample line with a value at this JSON path.
func (s *jsonShape) line() int64 {
	var line int64
	for k, n := range s.seen {
		if n > 0 && (line == 0 || s.first[k].line < line) {
			line = s.first[k].line
		}
	}
	return line
}

func (r *jsonReader) close() error { return nil }

func (r *jsonReader) next() (arrow.RecordBatch, error) {
	for taken := 0; r.batch.rows < r.maxRows && taken < r.maxBytes; taken += r.scan.used {
		err := r.scan.next()
		if err == io.EOF {
			break
		}
		var bad errLine
		switch {
		case errors.As(err, &bad):
			err = r.reject("", bad.err)
		case err == nil:
			err = r.row()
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

func (r *jsonReader) reject(column string, reason error) error {
	return r.rejects.add(Reject{Line: r.scan.start, Column: column, Reason: reason.Error(), Text: string(r.scan.raw)})
}

// row adds the current JSON value to the batch as a row, or rejects it if it does not fit the schema.
func (r *jsonReader) row() error {
	column, err := r.fill(&r.scan.v)
	r.batch.rows++
	if err == nil {
		r.rejects.accept(r.scan.start, r.scan.raw)
		return nil
	}
	r.batch.bad = append(r.batch.bad, r.batch.rows-1)
	return r.reject(column, err)
}

// fill appends a JSON row's fields to the column builders, exactly one value each. It returns the first error and its
// column.
func (r *jsonReader) fill(v *jsonValue) (column string, err error) {
	isRow := r.byKey == nil || v.nodes[0].kind == nodeObject
	switch {
	case r.byKey == nil:
		clear(r.valueNodes)
	case !isRow:
		clear(r.valueNodes)
		err = fmt.Errorf("%s %s is not an object", nodeNames[v.nodes[0].kind], quoted(v.nodes[0].raw))
	default:
		var bad errKey
		if errors.As(r.locateColumns(v), &bad) {
			column = bad.key
			problem := "is not a column"
			if bad.twice {
				problem = keyTwice
			}
			err = fmt.Errorf("key %q %s", bad.key, problem)
		}
		if late := r.valueNodes[len(r.columns)]; late != 0 {
			column = string(v.nodes[late-1].text)
			err = fmt.Errorf("key %q %s", column, keyLate)
		}
	}
	for i, add := range r.columns {
		if cellErr := r.cell(v, i, add); cellErr != nil && err == nil {
			column = r.fields[i].Name
			err = cellErr
		}
	}
	return column, err
}

// skippedKey is the position of a key whose values are skipped.
const skippedKey = -1

// locateColumns is locateFields for a row. It first matches the keys that are not in the sample to their columns.
func (r *jsonReader) locateColumns(v *jsonValue) error {
	for {
		err := locateFields(v, 0, r.byKey, r.valueNodes)
		bad, isBad := err.(errKey)
		if !isBad || bad.twice || len(r.byKey) > 2*maxColumns {
			return err
		}
		name := r.mapping.tableName(bad.key)
		i := (&schema.Schema{Fields: r.fields}).Index(name)
		if i < 0 && (name != "" || bad.key == "") {
			return err
		}
		r.byKey[bad.key] = max(i, skippedKey)
	}
}

const keyTwice = "appears twice"

func (r *jsonReader) cell(v *jsonValue, i int, add jsonAppender) error {
	missing := r.byKey != nil && r.valueNodes[i] == 0
	switch {
	case missing:
		r.batch.omit(i)
	case v.nodes[r.valueNodes[i]].kind == nodeNull:
		r.batch.builders[i].AppendNull()
	default:
		return add(v, r.valueNodes[i])
	}
	if !r.fields[i].Nullable && !(missing && r.fields[i].HasDefault()) {
		return errNull
	}
	return nil
}
