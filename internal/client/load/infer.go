package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// inferSchema samples each file and plans a table that fits all samples. Hive-style directories (key=value) below
// roots add columns. each, if not nil, receives each file's inferred properties, such as its delimiter and column
// types.
func inferSchema(
	ctx context.Context, files, roots []string, opts source.Options, each func(path string, found []source.Finding),
) (*inference, error) {
	sampled, err := sampleFiles(ctx, files, roots, opts, each)
	if err != nil {
		return nil, err
	}
	fit, err := infer(sampled, opts)
	if err != nil {
		return nil, err
	}

	var doubtful []string
	for _, file := range sampled {
		if slices.ContainsFunc(file.columns, fit.plan.MayLack) {
			doubtful = append(doubtful, file.path)
		}
	}
	reading := Options{Roots: roots, Source: opts}
	reading.survey(ctx, fit.plan.SeeFirstRows, slices.Compact(doubtful)...)
	if fit.plan.AvoidsDouble() {
		reading.survey(ctx, fit.plan.SeeFile, files...)
	}
	return fit, ctx.Err()
}

// sampleFiles returns the samples of the files that have rows, or of the only file.
func sampleFiles(
	ctx context.Context, files, roots []string, opts source.Options, each func(path string, found []source.Finding),
) (sampled []fileSample, _ error) {
	for _, path := range files {
		if len(files) > 1 && opts.Spooled[path] == nil && readOnce(path) {
			return nil, fault.Errorf(fault.Unsupported,
				"%s can be read only once, so a table cannot be created from it and other files", path).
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
		for hasMember := true; hasMember && err == nil; hasMember, err = src.NextMember() {
			if each != nil {
				each(path, src.Explain())
			}
			if len(files) == 1 || !src.NoRows() {
				sampled = append(sampled, sampleOf(path, src))
			}
		}
		src.Close()
		if err != nil {
			return nil, err
		}
	}
	if len(sampled) == 0 || len(sampled[0].columns) == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s and %d more: all files are empty: no columns to infer",
			files[0], len(files)-1).
			WithHint("create the table first: tarn table create")
	}
	return sampled, nil
}

// fileSample is what the beginning of a file says about its columns.
type fileSample struct {
	path            string
	columns         []source.SampledColumn
	isHeaderGuessed bool
	warning         string // "", unless the header or the delimiter is in doubt
}

func sampleOf(path string, src *source.Source) fileSample {
	s := fileSample{path: path, columns: src.SampledColumns()}
	for _, found := range src.Explain() {
		s.isHeaderGuessed = s.isHeaderGuessed || found.Why == source.NamesByLook
		if found.Found == source.MaybeMisread && s.warning == "" {
			s.warning = path + ": " + found.Why
		}
	}
	return s
}

func (s fileSample) names() (names []string) {
	for _, c := range s.columns {
		names = append(names, c.Name)
	}
	return names
}

// hasNames reports whether the file names its columns. Otherwise they are matched by position.
func (s fileSample) hasNames() bool {
	for i, c := range s.columns {
		if c.Name != fmt.Sprintf("column%d", i+1) {
			return true
		}
	}
	return false
}

func (s fileSample) hasColumn(name string) bool {
	return slices.ContainsFunc(s.columns, func(c source.SampledColumn) bool { return ident.Equal(c.Name, name) })
}

// inference is the plan for a new table: the evolution of a table without columns, which has seen the samples.
type inference struct {
	plan            *source.Evolution
	samples         []fileSample
	isHeaderGuessed bool // in any file
}

// infer plans the columns of all samples, in the order of their appearance. It names the columns of the samples that
// have no names.
func infer(samples []fileSample, opts source.Options) (*inference, error) {
	f := &inference{plan: source.NewEvolution(&schema.Schema{}, nil), samples: samples}
	var named, unnamed []fileSample
	for _, s := range samples {
		f.isHeaderGuessed = f.isHeaderGuessed || s.isHeaderGuessed
		if s.hasNames() {
			named = append(named, s)
		} else {
			unnamed = append(unnamed, s)
		}
	}

	for _, s := range named {
		if err := f.see(s, opts); err != nil {
			return nil, err
		}
	}
	names := f.plan.Schema().Names()
	for _, s := range unnamed {
		if len(s.columns) == len(names) {
			for i, name := range names {
				s.columns[i].Name = name
			}
		}
		if err := f.see(s, opts); err != nil {
			return nil, err
		}
	}
	return f, f.checkHeaders()
}

// see shows a sample to the plan.
func (f *inference) see(s fileSample, opts source.Options) error {
	declared := slices.Collect(maps.Keys(opts.Types))
	for _, c := range s.columns {
		isDeclared := slices.ContainsFunc(declared, func(name string) bool { return ident.Equal(name, c.Name) })
		c.IsInferred = !isDeclared && opts.Table == nil
		c.Nullable = true
		if c.IsUndecided && f.isDecided(c.Name) {
			c.Type = arrow.Null // the load refuses the values that need an option
		}
		if f.plan.SeeColumn(c) {
			continue
		}
		planned := f.plan.Schema().Fields[f.plan.Index(c.Name)].Type
		return fault.Errorf(fault.SchemaMismatch, "column %q is %s in %s and %s in other files; no type can hold both",
			c.Name, schema.TypeText(source.StoredType(c.Type)), s.path, schema.TypeText(planned)).
			WithHint("ingest the files into two tables, or convert the column in one file first")
	}
	return nil
}

// isDecided reports whether any sample has a column with values that are not text.
func (f *inference) isDecided(name string) bool {
	return slices.ContainsFunc(f.samples, func(s fileSample) bool {
		return slices.ContainsFunc(s.columns, func(c source.SampledColumn) bool {
			return ident.Equal(c.Name, name) && c.Type.ID() != arrow.NULL && c.Type.ID() != arrow.STRING
		})
	})
}

// checkHeaders fails if the guessed header rows of two CSV files have no name in common, because those rows may be
// data, as in the parts of a split file.
func (f *inference) checkHeaders() error {
	first := f.samples[0]
	for _, s := range f.samples {
		if !f.isHeaderGuessed || slices.ContainsFunc(s.names(), first.hasColumn) {
			continue
		}
		return fault.Errorf(fault.SchemaMismatch,
			"cannot tell whether the first rows of %s and %s are headers or data: %s; %s", first.path, s.path,
			strings.Join(first.names(), ", "), strings.Join(s.names(), ", ")).
			WithHint("specify --header or --header=false")
	}
	return nil
}

// schema returns the planned columns, with ids.
func (f *inference) schema() *schema.Schema {
	columns := f.plan.Schema().Fields
	for i := range columns {
		columns[i].ID = int32(i + 1)
	}
	return &schema.Schema{ID: 1, Fields: columns}
}

// maybeDataNames returns the column names if the guessed header may be data, because all columns are strings. Otherwise
// it returns nil.
func (f *inference) maybeDataNames() []string {
	notText := func(x schema.Field) bool { return x.Type.ID() != arrow.STRING }
	if !f.isHeaderGuessed || slices.ContainsFunc(f.schema().Fields, notText) {
		return nil
	}
	return f.schema().Names()
}

// Finding is an inferred property of a file, with the reason for it.
type Finding struct {
	Path string
	source.Finding
}

// Explain returns what inference detects in each file (format, CSV dialect, column types), and the schema that a new
// table would get. It loads nothing.
func Explain(ctx context.Context, opts Options) ([]Finding, *schema.Schema, error) {
	opts.detectEscapes(ctx)

	var list []Finding
	fit, err := inferSchema(ctx, opts.Files, opts.Roots, opts.inferOptions(), func(path string, all []source.Finding) {
		for _, found := range all {
			list = append(list, Finding{path, found})
		}
	})
	if err != nil {
		return nil, nil, err
	}
	return list, fit.schema(), nil
}

// inferOptions returns the options for reading files whose table does not exist yet.
func (o Options) inferOptions() source.Options {
	opts := o.Source
	opts.Hash = o.Key != ""
	opts.Types = o.NewTable.Types
	return opts
}
