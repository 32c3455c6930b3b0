package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/schema"
)

// cutType splits COLUMN=TYPE at the first equals sign.
func cutType(text string) (column, typ string, ok bool) {
	column, typ, ok = strings.Cut(text, "=")
	return strings.TrimSpace(column), strings.TrimSpace(typ), ok
}

// inferSchema reads the beginning of each file and returns a schema that fits all of
// them. Below the directories roots, paths may have columns. each, which may be nil, gets
// what was found in each file.
func inferSchema(ctx context.Context, files, roots []string, opts source.Options, each func(path string, found []source.Finding)) (*schemaUnion, error) {
	fit := &schemaUnion{}
	for _, path := range files {
		if readOnce(path) && len(files) > 1 {
			return nil, fault.Errorf(fault.Unsupported, "%s can be read only once, so a table cannot be created from it and other files", path).
				WithHint("create the table first (tarn table create), or ingest this file alone")
		}
		opts.Parts = source.PathParts(roots, path)
		src, err := source.Open(ctx, path, opts)
		if len(files) > 1 && errors.Is(err, source.ErrEmpty) {
			if each != nil {
				each(path, []source.Finding{{Found: "empty", Why: "no rows"}})
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		if each != nil {
			each(path, src.Explain())
		}
		if len(files) == 1 || !src.NoRows() {
			err = fit.add(path, src)
		}
		src.Close()
		if err != nil {
			return nil, err
		}
	}
	if len(fit.fields) == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s and %d more: all files are empty: no columns to infer", files[0], len(files)-1).
			WithHint("create the table first: tarn table create")
	}
	if err := fit.checkHeaders(); err != nil {
		return nil, err
	}
	return fit, fit.replaceMisfits(ctx, roots, opts)
}

// checkHeaders rejects files whose first rows were only guessed to be names if two of them have no name in common: they
// may be data, such as the parts of a file that was split.
func (f *schemaUnion) checkHeaders() error {
	for _, file := range f.files {
		known := func(field schema.Field) bool { return f.files[0].Index(field.Name) >= 0 }
		if !f.byLook || slices.ContainsFunc(file.Fields, known) {
			continue
		}
		return fault.Errorf(fault.SchemaMismatch, "the first rows of %s and %s may be names or data: %s; %s", f.files[0].path, file.path,
			strings.Join(f.files[0].Names(), ", "), strings.Join(file.Names(), ", ")).
			WithHint("say which: --header or --header=false")
	}
	return nil
}

// schemaUnion is a schema that fits several files: it has the columns of all files,
// in order of appearance, each with a type that holds all values seen.
type schemaUnion struct {
	fields []schema.Field // parts without any value so far are of type arrow.Null
	from   []string       // for each column the file that determined its type; "" if no file had a value
	byLook bool           // a first row was only guessed to be column names
	files  []fileSchema
}

// fileSchema is the schema of one file by itself.
type fileSchema struct {
	path string
	*schema.Schema
}

// schema returns the columns as a table can have them.
func (f *schemaUnion) schema() *schema.Schema {
	fields := slices.Clone(f.fields)
	for i := range fields {
		fields[i].Type = storable(fields[i].Type)
	}
	return &schema.Schema{ID: 1, Fields: fields}
}

// storable makes parts without any value text.
func storable(t arrow.DataType) arrow.DataType {
	stored, err := schema.Canonical(t)
	if err != nil { // the node rejects the type, with a reason
		return t
	}
	return stored
}

// maybeDataNames returns the names of the columns if they may be a row of data,
// because all columns are text. Otherwise it returns nil.
func (f *schemaUnion) maybeDataNames() []string {
	notText := func(x schema.Field) bool { return x.Type.ID() != arrow.STRING }
	if !f.byLook || slices.ContainsFunc(f.schema().Fields, notText) {
		return nil
	}
	return f.schema().Names()
}

// replaceMisfits makes a column text if its type does not hold a value at the beginning of a
// file. Types alone do not tell: a timestamp[us] of the year 9999 and a timestamp[ns]
// unite to timestamp[ns], which ends in 2262.
func (f *schemaUnion) replaceMisfits(ctx context.Context, roots []string, opts source.Options) error {
	for _, file := range f.files {
		doubtful := f.doubtful(file.Schema)
		if len(doubtful) == 0 {
			continue
		}
		found, err := readMisfits(ctx, file.path, roots, opts, f.schema())
		if found[""] && len(doubtful) > 1 { // the reader of the format does not tell which
			found, err = f.tryEach(ctx, file.path, roots, opts, doubtful)
		}
		if err != nil {
			return err
		}
		for _, i := range doubtful {
			if found.has(f.fields[i].Name) {
				f.fields[i].Type = arrow.BinaryTypes.String
			}
		}
	}
	return nil
}

// tryEach reads the first rows of a file once for each of the columns, with the others as text.
func (f *schemaUnion) tryEach(ctx context.Context, path string, roots []string, opts source.Options, columns []int) (misfits, error) {
	all := misfits{}
	for _, alone := range columns {
		fields := f.schema().Fields
		for _, i := range columns {
			if i != alone {
				fields[i].Type = arrow.BinaryTypes.String
			}
		}
		found, err := readMisfits(ctx, path, roots, opts, &schema.Schema{ID: 1, Fields: fields})
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			all[fields[alone].Name] = true
		}
	}
	return all, nil
}

// doubtful returns the columns whose type may not hold all values of a file.
func (f *schemaUnion) doubtful(file *schema.Schema) (columns []int) {
	for i, field := range f.fields {
		at := file.Index(field.Name)
		if at >= 0 && f.from[i] != "" && schema.Converts(file.Fields[at].Type, field.Type) == schema.SomeValues {
			columns = append(columns, i)
		}
	}
	return columns
}

// misfits are the columns with values that do not fit a schema. The key "" stands for
// any column.
type misfits map[string]bool

func (m misfits) has(column string) bool { return m[column] || m[""] }

// readMisfits reads the first rows of a file under a schema. The error is that of a
// canceled context; a file that cannot be read has misfits.
func readMisfits(ctx context.Context, path string, roots []string, opts source.Options, want *schema.Schema) (misfits, error) {
	found := misfits{}
	opts.Parts = source.PathParts(roots, path)
	opts.Types = nil
	opts.Want = want
	opts.MaxRejects = math.MaxInt64
	opts.OnReject = func(r source.Reject) { found[r.Column] = true }
	src, err := source.Open(ctx, path, opts)
	if err != nil {
		found[""] = true
		return found, ctx.Err()
	}
	defer src.Close()
	for _, err := range src.Batches() {
		if err != nil {
			found[""] = true
		}
		break
	}
	return found, ctx.Err()
}

func (f *schemaUnion) add(path string, src *source.Source) error {
	empty := map[string]bool{}
	for _, found := range src.Explain() {
		empty[found.Column] = source.IsEmpty(found)
		f.byLook = f.byLook || found.Why == source.NamesByLook
	}
	fields := slices.Clone(src.Schema().Fields)
	for i, field := range fields {
		fields[i].Type = src.SampledType(field)
	}
	fields = f.shareNames(fields)
	f.files = append(f.files, fileSchema{path, &schema.Schema{ID: 1, Fields: fields}})
	for _, field := range fields {
		from := path
		if empty[field.Name] {
			from = ""
		}
		if err := f.fit(field, from); err != nil {
			return err
		}
	}
	return nil
}

// shareNames gives the columns of a file without names those of the other files, or the other way round, because a table
// takes such files by position.
func (f *schemaUnion) shareNames(fields []schema.Field) []schema.Field {
	if len(f.fields) != len(fields) || unnamed(f.fields) == unnamed(fields) {
		return fields
	}
	from := fields
	to := f.fields
	if unnamed(fields) {
		from = f.fields
		to = fields
	}
	for i := range to {
		to[i].Name = from[i].Name
	}
	return fields
}

// fit adds a column of a file, or widens its type. A column without any value so far
// accepts any type.
func (f *schemaUnion) fit(field schema.Field, from string) error {
	i := (&schema.Schema{Fields: f.fields}).Index(field.Name)
	switch {
	case i < 0:
		field.ID = int32(len(f.fields) + 1)
		field.Nullable = true
		f.fields = append(f.fields, field)
		f.from = append(f.from, from)
		return nil
	case from == "":
		return nil
	case f.from[i] == "":
		f.fields[i].Type = field.Type
		f.from[i] = from
		return nil
	}
	t := schema.Union(f.fields[i].Type, field.Type)
	if t == nil {
		return fault.Errorf(fault.SchemaMismatch, "column %q is %s in %s and %s in %s; no type can hold both",
			field.Name, schema.TypeText(f.fields[i].Type), f.from[i], schema.TypeText(field.Type), from).
			WithHint("ingest the files into two tables, or convert one of them first")
	}
	f.fields[i].Type = t
	return nil
}

// finding is one row of "tarn ingest --explain".
type finding struct {
	file string
	source.Finding
}

// explainFiles prints what is inferred from each file, and the schema that fits all.
func explainFiles(ctx context.Context, out *output, f ingestFlags, files []string) error {
	opts, err := f.options()
	if err != nil {
		return err
	}
	var list []finding
	fit, err := inferSchema(ctx, files, f.roots, opts, func(path string, all []source.Finding) {
		for _, found := range all {
			list = append(list, finding{path, found})
		}
	})
	if err != nil {
		return err
	}
	for _, field := range fit.schema().Fields {
		list = append(list, finding{"(table)", source.Finding{Column: field.Name, Found: schema.TypeText(field.Type), Why: fmt.Sprintf("fits %s", fault.Count(len(files), "file"))}})
	}
	return out.printList(
		texts("file", list, func(r finding) string { return r.file }),
		texts("column", list, func(r finding) string { return r.Column }),
		texts("found", list, func(r finding) string { return r.Found }),
		texts("why", list, func(r finding) string { return r.Why }),
	)
}

// evolve changes the table so that the first rows of a file fit: it adds the columns that
// the table lacks, and widens those that do not hold the values. If another client changes
// the table at the same time, it begins again with the schema of that change.
func (in *ingest) evolve(ctx context.Context, path string) error {
	if readOnce(path) {
		return fault.Errorf(fault.Unsupported, "%s can be read only once, and --evolve has to read the beginning twice", path).
			WithHint("write it to a file first, or change the table: tarn table alter %s --help", in.flags.table)
	}
	opts := in.flags.formatOptions()
	var fit *schemaUnion
	for {
		found, err := readMisfits(ctx, path, in.flags.roots, opts, in.want)
		if err != nil || len(found) == 0 {
			return err
		}
		if fit == nil {
			fit, err = inferSchema(ctx, []string{path}, in.flags.roots, opts, nil)
			if err != nil {
				return err
			}
		}
		if err := fit.checkNames(path, in.want); err != nil {
			return err
		}
		changes := fit.changes(in.want, found)
		if len(changes) == 0 { // then loading the file says what does not fit
			return nil
		}
		if err := in.change(ctx, path, changes); err != nil {
			return err
		}
	}
}

// checkNames rejects a file whose first row was only guessed to be names if the table has none
// of them: it may be data.
func (f *schemaUnion) checkNames(path string, table *schema.Schema) error {
	known := func(field schema.Field) bool { return table.Index(field.Name) >= 0 }
	if !f.byLook || slices.ContainsFunc(f.fields, known) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch, "%s: the first row may be names or data: %s; the table has none of these columns", path, strings.Join(f.schema().Names(), ", ")).
		WithHint("say which: --header or --header=false")
}

// changes returns what a table needs for the columns of f: new columns, or if it has all of
// them, wider types for the misfits.
func (f *schemaUnion) changes(table *schema.Schema, found misfits) (list []wire.AlterTable) {
	for _, field := range f.fields {
		if table.Index(field.Name) < 0 && !f.unnamed() {
			list = append(list, wire.AlterTable{Add: &schema.Field{Name: field.Name, Type: storable(field.Type), Nullable: true}})
		}
	}
	if len(list) > 0 {
		return list
	}
	for i, field := range f.fields {
		at := table.Index(field.Name)
		if f.unnamed() {
			at = i // such files are matched by position
		}
		if at < 0 || at >= len(table.Fields) || f.from[i] == "" || !found.has(table.Fields[at].Name) {
			continue
		}
		if t := widerType(table.Fields[at].Type, field.Type); t != nil {
			list = append(list, wire.AlterTable{Widen: &wire.Widen{Column: table.Fields[at].Name, Type: schema.TypeText(t), Exact: true}})
		}
	}
	return list
}

// unnamed reports whether the columns have no names in the file.
func (f *schemaUnion) unnamed() bool { return unnamed(f.fields) }

func unnamed(fields []schema.Field) bool {
	for i, field := range fields {
		if field.Name != fmt.Sprintf("column%d", i+1) {
			return false
		}
	}
	return true
}

// widerType returns a type that holds the values of a column and of a file, or nil if there
// is none or the column has it already.
func widerType(column, file arrow.DataType) arrow.DataType {
	t := schema.Union(column, file)
	if t == nil {
		return nil
	}
	t = storable(t)
	if arrow.TypeEqual(t, column) {
		return nil
	}
	if schema.Converts(column, t) == schema.NoValues { // decimals to float64
		t = arrow.BinaryTypes.String
	}
	if schema.Converts(column, t) == schema.NoValues || schema.BecomesText(column, t, losesSpelling) {
		return nil
	}
	return t
}

// losesSpelling reports whether the text of stored values may differ from that of the files which
// brought them. Decimals, floats, times and bools have several texts: 1.10 and 1.1, true and True.
func losesSpelling(t arrow.DataType) bool { return !arrow.IsInteger(t.ID()) && t.ID() != arrow.DATE32 }

// change applies changes until one fails because another client has changed the table.
func (in *ingest) change(ctx context.Context, path string, changes []wire.AlterTable) error {
	for _, a := range changes {
		a.Name = in.flags.table
		info, err := in.node.AlterTable(ctx, a)
		if fault.IsCode(err, fault.InvalidArgument) && a.Widen != nil && a.Widen.Type != "string" { // stored values may not fit a float64
			a.Widen.Type = "string"
			info, err = in.node.AlterTable(ctx, a)
		}
		if err != nil {
			return in.changedMeanwhile(ctx, fault.Errorf(fault.FromError(err).Code, "%s: %w", path, err).WithHint("%s", fault.FromError(err).Hint))
		}
		in.want = info.Schema.Schema()
		in.evolved = append(in.evolved, changeText(a))
		in.progress.print("%s: %s, for %s", info.Name, changeText(a), path)
	}
	return nil
}

// changedMeanwhile takes over the schema of another client's change. Without such a change,
// it returns err.
func (in *ingest) changedMeanwhile(ctx context.Context, err error) error {
	info, failed := in.node.Table(ctx, in.flags.table, expr.At{})
	if failed != nil || info.Schema.ID == in.want.ID {
		return err
	}
	in.want = info.Schema.Schema()
	return nil
}

func changeText(a wire.AlterTable) string {
	if a.Add != nil {
		return fmt.Sprintf("new column %s %s", a.Add.Name, schema.TypeText(a.Add.Type))
	}
	return fmt.Sprintf("column %s is %s now", a.Widen.Column, a.Widen.Type)
}

// csvFlags override the detected CSV dialect. The encoding applies to all text files.
type csvFlags struct {
	header, pad               bool
	skip                      int
	delimiter, quote          string
	escape, comment, encoding string
	null                      []string
}

func (f *csvFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&f.header, "header", false, "CSV: the first row has the column names (default: detected)")
	flags.IntVar(&f.skip, "skip", 0, "CSV: skip `N` lines above the header or the first row (default: detected)")
	flags.StringVar(&f.delimiter, "delimiter", "", "CSV: `CHARACTER` between values (default: one of , ; tab | is detected)")
	flags.StringVar(&f.quote, "quote", "", "CSV: `CHARACTER` around values, or none (default: \" or ' is detected)")
	flags.StringVar(&f.escape, "escape", "", "CSV: `CHARACTER` before a quote inside quotes (default: \" or \\ is detected)")
	flags.StringVar(&f.comment, "comment", "", "CSV: `CHARACTER` that begins comment lines, or none (default: # is detected)")
	flags.BoolVar(&f.pad, "pad", false, "CSV: rows may omit their last values, which are null (default: detected)")
	flags.StringArrayVar(&f.null, "null", nil, "CSV: `TEXT` that means null; may be repeated")
	flags.StringVar(&f.encoding, "encoding", "", "`ENCODING` character set of text files, such as latin1 or windows-1250 (default: utf-8; utf-16 is detected)")
}

// options returns the CSV dialect of the flags. Unset options are detected.
func (f *csvFlags) options(flags *pflag.FlagSet) (o source.CSVOptions, err error) {
	if flags.Changed("header") {
		o.Header = &f.header
	}
	if flags.Changed("pad") {
		o.Pad = &f.pad
	}
	if flags.Changed("skip") {
		o.Skip = &f.skip
	}
	o.Null = f.null
	for _, c := range []struct {
		flag, text string
		to         *rune
	}{{"--delimiter", strings.ReplaceAll(f.delimiter, `\t`, "\t"), &o.Delimiter}, {"--quote", f.quote, &o.Quote}, {"--escape", f.escape, &o.Escape}, {"--comment", f.comment, &o.Comment}} {
		*c.to, err = character(c.flag, c.text)
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

func character(flag, text string) (rune, error) {
	switch r, size := utf8.DecodeRuneInString(text); {
	case text == "":
		return 0, nil
	case text == "none" && flag != "--delimiter":
		return source.NoCharacter, nil
	case size == len(text):
		return r, nil
	}
	return 0, fault.Errorf(fault.InvalidArgument, "%s is %q; want one character", flag, text)
}
