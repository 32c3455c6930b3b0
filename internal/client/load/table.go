package load

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// findOrCreateTable reads the table's schema. With Options.Create it creates a missing table.
func (l *Loader) findOrCreateTable(ctx context.Context) error {
	info, err := l.tables.Table(ctx, l.opts.Table, expr.At{})
	switch {
	case err == nil && l.opts.Create:
		err = l.opts.NewTable.agree(info)
	case fault.IsCode(err, fault.TableNotFound) && l.opts.Create:
		info, err = l.createTable(ctx)
	case fault.IsCode(err, fault.TableNotFound):
		e := *fault.FromError(err)
		e.Hint = strings.TrimPrefix(e.Hint+"\nadd --create to create the table from the files", "\n")
		return &e
	}
	if err != nil {
		return err
	}
	l.table = info
	l.want = info.Schema.Schema()
	l.opts.Source.Columns.FormerNames = info.FormerNames
	return nil
}

// checkKey rejects an idempotency key that was probably meant as the primary key of a new table.
func (l *Loader) checkKey(s *schema.Schema) error {
	names := sql.SplitList(l.opts.Key)
	isUnknown := func(name string) bool { return s.Index(name) < 0 }
	if len(names) == 0 || len(l.opts.NewTable.PrimaryKey) > 0 || slices.ContainsFunc(names, isUnknown) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"--key %s names a column, but --key is the name of a load, and makes no primary key", l.opts.Key).
		WithHint("for a primary key: --primary-key %s; to load each file only once, choose another name: --key first",
			fault.ShellWord(l.opts.Key))
}

// createTable creates a table with a schema that fits all files. If another client
// has created it in the meantime, that table is used.
func (l *Loader) createTable(ctx context.Context) (wire.TableInfo, error) {
	fit, err := l.inferAll(ctx)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if names := fit.maybeDataNames(); names != nil {
		l.warn("the first row was used as the header: %s; use --header=false if it is data",
			strings.Join(names, ", "))
	}
	for _, s := range fit.samples {
		if s.warning != "" {
			l.warn("%s", s.warning)
		}
	}
	if err := l.checkKey(fit.schema()); err != nil {
		return wire.TableInfo{}, err
	}

	if l.opts.Evolve && l.opts.Source.Table == nil { // the columns must fit all rows, and not only the samples
		l.opts.survey(ctx, fit.plan.SeeFile, l.opts.Files...)
	}
	if err := ctx.Err(); err != nil {
		return wire.TableInfo{}, err
	}

	t := l.opts.NewTable
	create := wire.CreateTable{
		Name: l.opts.Table, Fields: fit.schema().Fields, PartitionBy: t.PartitionBy, SortBy: t.SortBy,
		Options: wire.TableOptions{
			Profile:    t.Profile,
			Lookup:     t.Lookup,
			Text:       t.Text,
			PrimaryKey: t.PrimaryKey,
			SequenceBy: l.opts.SequenceBy,
		},
	}
	if err := l.inheritDefinition(&create); err != nil {
		return wire.TableInfo{}, err
	}
	info, err := l.tables.CreateTable(ctx, create)
	if fault.IsCode(err, fault.TableExists) {
		info, err = l.tables.Table(ctx, l.opts.Table, expr.At{})
		if err == nil {
			err = l.opts.NewTable.agree(info)
		}
		return info, err
	}
	if err == nil {
		l.created = &wire.DropTable{Name: info.Name, ID: info.ID, IfVersion: info.Version}
		l.want = info.Schema.Schema()
		l.warnOfText(fit.samples, func(string) bool { return true })
	}
	return info, err
}

// inheritDefinition gives a new table the definition of the source table, if any, except for the keys in the options.
func (l *Loader) inheritDefinition(create *wire.CreateTable) (err error) {
	from := l.opts.Source.Table
	if from == nil {
		return nil
	}
	if create.PartitionBy == nil {
		create.PartitionBy, err = from.PartitionBy()
		if err != nil {
			return fault.FromError(err).WithHint("omit the partition key with --partition-by '', or name another")
		}
	}
	if create.Options.PrimaryKey == nil {
		create.Options.PrimaryKey, err = from.PrimaryKey()
		if err != nil {
			return fault.FromError(err).WithHint(omitKeyHint + ", or name another")
		}
	}

	create.Options.Comment = from.Comment
	for i, f := range create.Fields {
		at := from.Schema.Index(f.Name)
		if at < 0 { // it is renamed, or a constant
			continue
		}
		column := from.Schema.Fields[at]
		create.Fields[i].Nullable = column.Nullable
		create.Fields[i].Doc = column.Doc
		create.Fields[i].Default = schema.Default{SQL: column.Default.SQL} // the node evaluates it
	}
	for _, omitted := range from.Omitted {
		l.warn("the new table does not get %s", omitted)
	}
	return nil
}

const omitKeyHint = "omit the primary key with --primary-key ''"

// undoCreate drops the table that this load created, unless the table has changed, so that a failed load leaves nothing
// behind.
func (l *Loader) undoCreate(ctx context.Context) error {
	if l.created == nil || l.result.Committed > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return l.tables.DropTableIf(ctx, *l.created)
}

// agree checks that the options for a new table (partitioning, sort key, types and so on) match the table that already
// exists, as they do when a load is repeated.
func (n NewTable) agree(info wire.TableInfo) error {
	s := info.Schema.Schema()
	for _, c := range []struct {
		flag       string
		asked, has string
	}{
		{"partition-by", plainList(n.PartitionBy), plainList(sql.SplitList(info.PartitionText()))},
		{"sort-by", plainList(n.SortBy), plainList(sql.SplitList(info.SortText()))},
		{"primary-key", plainList(n.PrimaryKey), plainList(info.Options.PrimaryKey)},
		{"lookup", plainList(n.Lookup), plainList(info.Options.Lookup)},
		{"profile", n.Profile, info.Options.Profile},
		{"text", plainList(n.Text), plainList(info.Options.Text)},
	} {
		if c.asked != "" && c.asked != c.has {
			return differs(info.Name, "--"+c.flag+" "+c.asked, c.has)
		}
	}
	for _, column := range slices.Sorted(maps.Keys(n.Types)) {
		t := column + "=" + n.Types[column]
		at := s.Index(column)
		if at < 0 {
			return fault.Errorf(fault.ColumnNotFound, "--types %s: table %s has no such column%s",
				t, info.Name, fault.DidYouMean(column, s.Names()))
		}
		typ, err := schema.ParseType(n.Types[column])
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "--types %s: %w", t, err)
		}
		if has := schema.TypeText(s.Fields[at].Type); has != schema.TypeText(typ) {
			return differs(info.Name, "--types "+t, column+"="+has)
		}
	}
	return nil
}

func differs(table, asked, has string) error {
	if has == "" {
		has = "none"
	}
	return fault.Errorf(fault.SchemaMismatch, "%s is only for a new table; table %s exists and has %s",
		asked, table, has).
		WithHint("omit the flag to add the rows to this table, or name a new table")
}

// plainList normalizes a list of expressions for comparison.
func plainList(parts []string) string {
	out := make([]string, len(parts))
	for i, p := range parts {
		p = strings.ToLower(strings.Join(strings.Fields(p), " "))
		out[i] = strings.TrimSuffix(strings.ReplaceAll(strings.ReplaceAll(p, " ,", ","), ", ", ","), " asc")
	}
	return strings.Join(out, ", ")
}

// inferAll infers a schema from the beginning of each input file. A pipe cannot be reopened, so it is spooled for an
// evolution, and otherwise stays open for the load.
func (l *Loader) inferAll(ctx context.Context) (*inference, error) {
	if l.opts.Evolve {
		if err := l.spoolPipes(ctx, l.opts.Files...); err != nil {
			return nil, err
		}
	}

	opts := l.opts.inferOptions()
	if len(l.opts.Files) == 1 && readOnce(l.opts.Files[0]) && !l.opts.Evolve {
		l.limitRejects(&opts, l.opts.Files[0])
		src, err := source.Open(ctx, l.opts.Files[0], opts)
		if err != nil {
			return nil, err
		}
		l.pipe = src
		return infer([]fileSample{sampleOf(l.opts.Files[0], src)}, opts)
	}
	return inferSchema(ctx, l.opts.Files, l.opts.Roots, opts, nil)
}
