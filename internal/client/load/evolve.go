package load

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// evolveAll gives the empty columns of an existing table their types, and with Options.Evolve evolves it for files.
func (l *Loader) evolveAll(ctx context.Context, paths []string) error {
	if l.created != nil || len(paths) == 0 {
		return nil
	}
	if !l.opts.Evolve {
		return l.typeEmptyColumns(ctx, paths)
	}
	if err := l.spoolPipes(ctx, paths...); err != nil {
		return err
	}
	if err := l.typeEmptyColumns(ctx, paths); err != nil {
		return err
	}
	for isStable := false; !isStable; {
		isStable = true
		for i, path := range paths {
			changes := len(l.result.Evolved)
			if err := l.evolve(ctx, path); err != nil {
				return err
			}
			// A type for this file may not hold the values of an earlier one, as DOUBLE does not hold each BIGINT.
			isStable = isStable && (i == 0 || len(l.result.Evolved) == changes)
		}
	}
	return nil
}

// loadEvolving loads one file. With Options.Evolve it starts again whenever another writer's change of the columns has
// failed the load.
func (l *Loader) loadEvolving(ctx context.Context, f *inputFile) error {
	for {
		err := l.load(ctx, f)
		isRefused := fault.IsCode(err, fault.SchemaMismatch) || fault.IsCode(err, fault.Conflict)
		if !isRefused || !l.opts.Evolve || l.opts.MaxRejects > 0 { // the reject file would have its rows twice
			return err
		}
		info, failed := l.tables.Table(ctx, l.opts.Table, expr.At{})
		if failed != nil || info.ID != l.table.ID || info.Schema.ID == l.want.ID {
			return err
		}
		l.want = info.Schema.Schema()
		if err := l.evolve(ctx, f.path); err != nil {
			return err
		}
	}
}

// spoolPipes copies the inputs that can be read only once, because an evolution reads them before the load does.
func (l *Loader) spoolPipes(ctx context.Context, paths ...string) error {
	opts := &l.opts.Source
	for _, path := range paths {
		if !readOnce(path) || opts.Spooled[path] != nil {
			continue
		}
		f, err := source.Spool(ctx, path, *opts)
		if err != nil {
			return err
		}
		if opts.Spooled == nil {
			opts.Spooled = map[string]source.File{}
		}
		opts.Spooled[path] = f
	}
	return nil
}

// evolve alters the table so that all rows of a file fit. After a refused or concurrent change it plans again.
func (l *Loader) evolve(ctx context.Context, path string) error {
	refusals := source.Refusals{}
	for isDone := false; !isDone; {
		before := l.want
		e := source.NewEvolution(l.want, refusals)
		sampled, err := l.opts.plan(ctx, e, path)
		if err != nil {
			return err
		}
		isDone = true
		for _, change := range e.Changes() {
			isApplied, err := l.apply(ctx, path, change, refusals)
			if err != nil {
				return err
			}
			isDone = isDone && isApplied
		}
		l.warnOfText(sampled, func(name string) bool { return before.Index(name) < 0 })
	}

	for _, column := range l.want.Fields {
		switch err := refusals.Final(column); {
		case err == nil:
		case l.opts.MaxRejects == 0:
			return err
		default:
			l.notice("%s", fault.FromError(err).Message)
		}
	}
	return nil
}

// plan shows a file to an evolution, with the columns that the table lacks. If there are any, it returns its samples.
func (o Options) plan(ctx context.Context, e *source.Evolution, path string) ([]fileSample, error) {
	if o.survey(ctx, e.SeeFile, path) {
		return nil, ctx.Err()
	}

	sampled, err := sampleFiles(ctx, []string{path}, o.Roots, o.Source, nil)
	if err != nil {
		return nil, err
	}
	for _, file := range sampled {
		if err := file.checkNames(e.Schema()); err != nil {
			return nil, err
		}
		hasNames := file.hasNames()
		for _, c := range file.columns {
			if hasNames && e.Index(c.Name) < 0 {
				e.Add(schema.Field{Name: c.Name, Type: c.Type, Nullable: true, IsInferred: true})
			}
		}
	}
	o.survey(ctx, e.SeeFile, path) // the load itself will report a mismatch
	return sampled, ctx.Err()
}

// fileSurvey is Evolution.SeeFile or Evolution.SeeFirstRows.
type fileSurvey func(ctx context.Context, path string, opts source.Options) (hasChanged bool, _ error)

// survey shows files to an evolution until its plan no longer changes: a type that was chosen for a later value may not
// hold an earlier one, as DOUBLE does not hold each BIGINT. It reports whether all files can be opened for the plan.
func (o Options) survey(ctx context.Context, see fileSurvey, files ...string) (allOpen bool) {
	opts := o.Source
	for isStable := false; !isStable; {
		isStable = true
		allOpen = true
		for _, path := range files {
			opts.Parts = source.PathParts(o.Roots, path)
			hasChanged, err := see(ctx, path, opts)
			isStable = isStable && !hasChanged
			allOpen = allOpen && err == nil
		}
	}
	return allOpen
}

// checkNames rejects a file whose guessed header shares no name with the table, because that row may be data.
func (s fileSample) checkNames(table *schema.Schema) error {
	if !s.isHeaderGuessed || slices.ContainsFunc(table.Names(), s.hasColumn) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch,
		"%s: cannot tell whether the first row is a header or data: %s; the table has none of these columns",
		s.path, strings.Join(s.names(), ", ")).
		WithHint("specify --header or --header=false")
}

// apply makes and reports one change. It returns false if the plan is stale, or if the change was added to refusals.
func (l *Loader) apply(
	ctx context.Context, path string, change source.ColumnChange, refusals source.Refusals,
) (isApplied bool, _ error) {
	info, err := l.tables.AlterTable(ctx, change.Request(l.opts.Table))
	if err == nil {
		isOnlyChange := info.Schema.ID == l.want.ID+1
		l.want = info.Schema.Schema()
		for _, c := range schema.TypeChanges(change.Name, change.From, change.Type) {
			l.result.Evolved = append(l.result.Evolved, c.String())
			l.notice("%s: %s, for %s", info.Name, c, path)
		}
		return isOnlyChange, nil
	}

	info, failed := l.tables.Table(ctx, l.opts.Table, expr.At{})
	if failed == nil && change.IsStale(info.Schema.Schema()) {
		l.want = info.Schema.Schema()
		return false, nil
	}
	cause := fault.FromError(err)
	err = fault.Errorf(cause.Code, "%s: %s", path, cause.Message).WithHint("%s", cause.Hint).WithState(cause.State)
	isRefusal := cause.Code == fault.InvalidArgument || cause.Code == fault.SchemaMismatch
	hasAlternative := change.From != nil || source.HidesKeys(err)
	if !isRefusal || !hasAlternative {
		return false, err
	}
	refusals[change.Name] = append(refusals[change.Name], err)
	return false, nil
}
