package source

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Part is a partition column in a file's path. Hive, Spark and DuckDB store it as a directory name, such as
// country=IT/part-0.parquet, and often omit it from the file. A column in the file takes precedence.
type Part struct {
	Name string
	Text string // the value; meaningless where Null
	Null bool

	// Maybe is set if the directory is at or above the path that the user gave, as when loading the files of one day.
	// The column is then used only if the table has it.
	Maybe bool
}

// hiveNull is the directory value that means null.
const hiveNull = "__HIVE_DEFAULT_PARTITION__"

// Roots returns the base directories for input paths; key=value directories below a base are Hive partition columns.
// The base is a directory itself, a glob's part before the first wildcard, or the common parent of single files.
func Roots(patterns []string) []string {
	var roots, dirs []string
	for _, p := range patterns {
		info, err := os.Stat(p)
		switch {
		case p == "-":
		case err == nil && info.IsDir():
			roots = append(roots, filepath.Clean(p))
		case err == nil:
			dirs = append(dirs, filepath.Dir(p))
		default:
			roots = append(roots, plainPrefix(p))
		}
	}
	if len(dirs) > 0 {
		roots = append(roots, commonParent(dirs))
	}
	return roots
}

// commonParent returns the deepest directory that is at or above each of dirs.
func commonParent(dirs []string) string {
	parent := slices.MinFunc(dirs, func(a, b string) int { return len(a) - len(b) })
	isOutside := func(dir string) bool { return !below(parent, dir) }
	for slices.ContainsFunc(dirs, isOutside) {
		parent = filepath.Dir(parent)
	}
	return parent
}

// plainPrefix returns a glob's leading directories, up to the first wildcard.
func plainPrefix(glob string) string {
	if i := strings.IndexAny(glob, `*?[\`); i >= 0 {
		glob = glob[:i] + "x" // not a separator at the end
	}
	return filepath.Dir(glob)
}

func below(root, path string) bool {
	if filepath.Dir(root) == root {
		return true
	}
	rel, err := filepath.Rel(root, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator))
}

// PathParts returns the Hive partition columns (key=value directories) in a file's path, outermost first. Those at or
// above the file's base directory in roots are marked as optional (Part.Maybe).
func PathParts(roots []string, file string) []Part {
	i := slices.IndexFunc(roots, func(root string) bool { return below(root, file) })
	if i < 0 || file == "-" {
		return nil
	}
	rel, err := filepath.Rel(roots[i], filepath.Dir(file))
	if err != nil {
		return nil
	}

	var parts []Part
	for dir := range strings.SplitSeq(filepath.ToSlash(roots[i]), "/") {
		if p, ok := partOf(dir); ok {
			p.Maybe = true
			// The innermost value wins.
			parts = slices.DeleteFunc(parts, func(outer Part) bool { return ident.Equal(outer.Name, p.Name) })
			parts = append(parts, p)
		}
	}
	for _, dir := range strings.Split(filepath.ToSlash(rel), "/") {
		if p, ok := partOf(dir); ok {
			parts = append(parts, p)
		}
	}
	return parts
}

// partOf parses a Hive-style directory name, such as country=IT, as a partition column. It returns false for other
// names.
func partOf(dir string) (Part, bool) {
	name, value, ok := strings.Cut(dir, "=")
	return Part{Name: unescape(name), Text: unescape(value), Null: value == hiveNull}, ok && name != ""
}

// unescape decodes the %XX escapes in a Hive partition key or value. Text with an invalid escape is returned unchanged.
func unescape(s string) string {
	if text, err := url.PathUnescape(s); err == nil {
		return text
	}
	return s
}

// openParts opens a file, and adds the Hive partition columns from its path that the file lacks.
func openParts(ctx context.Context, path string, opts Options) (*Source, error) {
	parts := slices.Clone(opts.Parts)
	for i, p := range parts {
		parts[i].Name = cmp.Or(opts.Columns.FormerNames[ident.Fold(p.Name)], p.Name)
	}
	parts = slices.DeleteFunc(parts, func(p Part) bool {
		return p.Maybe && (opts.Want == nil || opts.Want.Index(p.Name) < 0)
	})
	s, lacking, err := openWith(ctx, path, opts, parts)
	sure := slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return p.Maybe })
	if err != nil && len(sure) < len(parts) {
		var again error
		s, lacking, again = openWith(ctx, path, opts, sure)
		if again == nil { // a file without a header that has all columns
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	if err := s.addParts(lacking, opts); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// openWith opens a file, and returns the Hive partition columns that the file lacks.
func openWith(ctx context.Context, path string, opts Options, parts []Part) (*Source, []Part, error) {
	if twice := duplicatePart(parts); twice != "" {
		return nil, nil, fault.Errorf(fault.BadInput, "%s: %s= appears twice in the path", path, twice).
			WithHint("use --hive=false to ignore columns in paths")
	}

	opts.Parts = nil
	plain := opts
	plain.Want = nil
	plain.evolution = nil
	plain.Types = withoutTypes(opts.Types, parts)
	s, err := openPath(ctx, path, plain)
	if err != nil && opts.Want == nil {
		return nil, nil, err
	}
	if err == nil {
		parts = slices.DeleteFunc(slices.Clone(parts), func(p Part) bool {
			return s.schema.Index(p.Name) >= 0 || ofMount(path, p)
		})
	}
	hasFinalOptions := opts.Want == nil && len(plain.Types) == len(opts.Types)
	if hasFinalOptions {
		return s, parts, nil
	}

	// Reopen the file, now that the partition columns are known.
	if s != nil {
		s.Close()
	}
	inner := opts
	inner.Types = withoutTypes(opts.Types, parts)
	inner.Want, err = withoutParts(path, opts.Want, parts)
	if err != nil {
		return nil, nil, err
	}
	s, err = openPath(ctx, path, inner)
	if err != nil {
		return nil, nil, err
	}
	return s, parts, nil
}

// mountPart matches a Tarn mount's file names, such as part-00000003-00000001-5f0c2a9e71d4.parquet.
var mountPart = regexp.MustCompile(`^part-[0-9a-f]{8}-[0-9a-f]{8}-`)

// ofMount reports whether a directory in a path was named by a Tarn mount, as country_part=_SE and ts_day=NULL are. It
// is not a column, because mounted files contain all columns.
func ofMount(path string, p Part) bool {
	isMountValue := strings.HasPrefix(p.Text, "_") || p.Text == "NULL"
	return isMountValue && !p.Null && mountPart.MatchString(filepath.Base(path))
}

func duplicatePart(parts []Part) string {
	for i, p := range parts {
		if slices.ContainsFunc(parts[:i], func(o Part) bool { return ident.Equal(o.Name, p.Name) }) {
			return p.Name
		}
	}
	return ""
}

func isPart(parts []Part, name string) bool {
	return slices.ContainsFunc(parts, func(p Part) bool { return ident.Equal(p.Name, name) })
}

func withoutTypes(types map[string]string, parts []Part) map[string]string {
	out := map[string]string{}
	for name, t := range types {
		if !isPart(parts, name) {
			out[name] = t
		}
	}
	return out
}

// withoutParts returns a table's schema without the Hive partition columns, whose values come from the file's path.
func withoutParts(path string, want *schema.Schema, parts []Part) (*schema.Schema, error) {
	if want == nil || len(parts) == 0 {
		return want, nil
	}
	taken := map[int]bool{}
	for _, p := range parts {
		i := want.Index(p.Name)
		if i < 0 {
			return nil, fault.Errorf(fault.SchemaMismatch, "%s: column %q of the path is not in the table%s",
				path, p.Name, fault.DidYouMean(p.Name, want.Names())).
				WithHint("add the column (tarn table alter … add '%s TYPE'), or ignore columns in paths: --hive=false",
					p.Name)
		}
		taken[i] = true
	}
	out := &schema.Schema{ID: want.ID}
	for i, f := range want.Fields {
		if !taken[i] {
			out.Fields = append(out.Fields, f)
		}
	}
	return out, nil
}

// addParts adds Hive partition columns to the source: at their positions in Options.Want, or else after the file's own
// columns.
func (s *Source) addParts(parts []Part, opts Options) error {
	if len(parts) == 0 {
		return nil
	}

	names := s.schema.Names()
	for _, p := range parts {
		names = append(names, p.Name)
	}
	target := opts.wantFor(names)
	if target == nil {
		target = &schema.Schema{ID: s.schema.ID, Fields: slices.Clone(s.schema.Fields)}
		for _, p := range parts {
			t, why, err := p.decide(opts.Types)
			if err != nil {
				return fault.Errorf(fault.InvalidArgument, "column %q: %w", p.Name, err)
			}
			s.found(p.Name, schema.TypeText(t), why)
			target.Fields = append(target.Fields, schema.Field{
				ID:       int32(len(target.Fields) + 1),
				Name:     p.Name,
				Type:     t,
				Nullable: true,
			})
		}
		if err := target.Validate(); err != nil {
			return fault.Errorf(fault.BadInput, "%s: %w", s.name, err).
				WithHint("use --hive=false to ignore columns in paths")
		}
	}

	r := &partReader{inner: s.rows, schema: target.Arrow(), constant: make([]*constantColumn, len(target.Fields))}
	for _, p := range parts {
		i := target.Index(p.Name)
		c, err := newConstantColumn(p, target.Fields[i], s.spellingOf(target.Fields[i]))
		if err != nil && opts.evolution != nil && !p.Null {
			opts.evolution.seeText(target.Fields[i].Name, []byte(p.Text))
		}
		if err != nil {
			return fault.Errorf(fault.BadInput, "%s: %s= in the path: %w", s.name, p.Name, err).
				WithHint("use --hive=false to ignore columns in paths")
		}
		r.constant[i] = c
	}
	s.schema = target
	s.rows = r
	return nil
}

// decide returns a Hive partition column's type, and the reason. The type is int64 or date only if the value is in that
// type's canonical form, so that no value changes.
func (p Part) decide(types map[string]string) (arrow.DataType, string, error) {
	for name, text := range types {
		if ident.Equal(name, p.Name) {
			t, err := schema.ParseType(text)
			return t, "as asked", err
		}
	}
	if p.Null {
		return arrow.BinaryTypes.String, NoValue, nil
	}
	why := p.Name + "=" + p.Text + " in the path"
	if n, err := strconv.ParseInt(p.Text, 10, 64); err == nil && strconv.FormatInt(n, 10) == p.Text {
		return arrow.PrimitiveTypes.Int64, why, nil
	}
	if new(typeGuess).classify([]byte(p.Text)) == kindDate {
		return arrow.FixedWidthTypes.Date32, why, nil
	}
	return arrow.BinaryTypes.String, why, nil
}

// Zone returns the zone map of the column, if its value has only one reading as type t.
func (p Part) Zone(t arrow.DataType) (_ index.Zone, isKnown bool) {
	own, _, _ := p.decide(nil)
	if !p.Null && t.ID() != arrow.STRING && !arrow.TypeEqual(own, t) {
		return index.Zone{}, false
	}
	c, err := newConstantColumn(p, schema.Field{Type: t, Nullable: true}, &columnSpelling{isDeclared: true})
	if err != nil {
		return index.Zone{}, false
	}
	return index.ZoneOf(c.array), true
}

// constantColumn generates a Hive partition column, which has the same value in every row of a file.
type constantColumn struct {
	b     array.Builder
	add   func() error
	array arrow.Array
}

func newConstantColumn(p Part, f schema.Field, s *columnSpelling) (*constantColumn, error) {
	c := &constantColumn{b: array.NewBuilder(mem, f.Type)}
	text := newTextAppender(c.b, s)
	if n, err := strconv.ParseUint(p.Text, 10, 64); err == nil && arrow.IsInteger(f.Type.ID()) { // month=01
		p.Text = strconv.FormatUint(n, 10)
	}
	c.add = func() error { return text([]byte(p.Text)) }
	if p.Null {
		if !f.Nullable {
			return nil, errNull
		}
		c.add = func() error {
			c.b.AppendNull()
			return nil
		}
	}
	err := c.add()
	c.array = c.b.NewArray()
	return c, err
}

func (c *constantColumn) arrayOf(n int) (arrow.Array, error) {
	if c.array.Len() < n {
		for range n {
			if err := c.add(); err != nil {
				return nil, err
			}
		}
		c.array = c.b.NewArray()
	}
	return array.NewSlice(c.array, 0, int64(n)), nil
}

// partReader adds constant partition columns to another reader's batches.
type partReader struct {
	inner    formatReader
	schema   *arrow.Schema
	constant []*constantColumn // the constant of each column; nil takes the next column of inner
}

func (r *partReader) next() (arrow.RecordBatch, error) {
	batch, err := r.inner.next()
	if err != nil {
		return nil, err
	}
	own := batch.Columns()
	cols := make([]arrow.Array, len(r.constant))
	for i, c := range r.constant {
		if c == nil {
			cols[i] = own[0]
			own = own[1:]
		} else {
			cols[i], err = c.arrayOf(int(batch.NumRows()))
			if err != nil {
				return nil, err
			}
		}
	}
	return array.NewRecordBatch(r.schema, cols, batch.NumRows()), nil
}

func (r *partReader) close() error { return r.inner.close() }
