package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// findOrCreateTable reads the schema of the table. With --create it creates a
// missing table.
func (in *ingest) findOrCreateTable(ctx context.Context) error {
	info, err := in.node.Table(ctx, in.flags.table, expr.At{})
	switch {
	case err == nil && in.flags.create:
		err = in.flags.agree(info)
	case fault.IsCode(err, fault.TableNotFound) && in.flags.create:
		info, err = in.createTable(ctx)
	case fault.IsCode(err, fault.TableNotFound):
		e := *fault.FromError(err)
		e.Hint = joinHints(e.Hint, "add --create to create the table from the files")
		return &e
	}
	if err != nil {
		return err
	}
	in.table = info
	in.want = info.Schema.Schema()
	return nil
}

func joinHints(a, b string) string {
	if a == "" {
		return b
	}
	return a + "\n" + b
}

// createTable creates a table with a schema that fits all files. If another client
// has created it in the meantime, that table is used.
func (in *ingest) createTable(ctx context.Context) (wire.TableInfo, error) {
	fit, err := in.inferAll(ctx)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if names := fit.maybeDataNames(); names != nil {
		if err := in.printLine("the first row was taken for the names of the columns: %s; use --header=false if it is data", strings.Join(names, ", ")); err != nil {
			return wire.TableInfo{}, err
		}
	}
	info, err := in.node.CreateTable(ctx, wire.CreateTable{
		Name: in.flags.table, Fields: fit.schema().Fields,
		PartitionBy: splitLists(in.flags.partitionBy), SortBy: splitLists(in.flags.sortBy),
		Options: wire.TableOptions{Profile: in.flags.profile, Lookup: splitLists(in.flags.lookup), Text: splitLists(in.flags.text), PrimaryKey: splitLists(in.flags.primaryKey), SequenceBy: in.flags.sequenceBy},
	})
	if fault.IsCode(err, fault.TableExists) {
		info, err = in.node.Table(ctx, in.flags.table, expr.At{})
		if err == nil {
			err = in.flags.agree(info)
		}
		return info, err
	}
	if err == nil {
		in.made = &wire.DropTable{Name: info.Name, ID: info.ID, IfVersion: info.Version}
	}
	return info, err
}

// undoCreate drops the table that this run created, if nobody has changed it, so
// that a failed command leaves nothing behind.
func (in *ingest) undoCreate(ctx context.Context) {
	if in.made == nil || len(in.loaded) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := in.node.DropTableIf(ctx, *in.made); err != nil {
		fmt.Fprintf(in.stderr, "the empty table %s could not be dropped: %v\n", in.made.Name, err)
	}
}

// agree checks that flags for a new table match an existing one, as they do when a
// command is repeated.
func (f ingestFlags) agree(info wire.TableInfo) error {
	s := info.Schema.Schema()
	for _, c := range []struct {
		flag       string
		asked, has string
	}{
		{"partition-by", plainList(splitLists(f.partitionBy)), plainList(sql.SplitList(partitionText(info)))},
		{"sort-by", plainList(splitLists(f.sortBy)), plainList(sql.SplitList(sortText(info)))},
		{"primary-key", plainList(splitLists(f.primaryKey)), plainList(info.Options.PrimaryKey)},
		{"lookup", plainList(splitLists(f.lookup)), plainList(info.Options.Lookup)},
		{"profile", f.profile, info.Options.Profile},
		{"text", plainList(splitLists(f.text)), plainList(info.Options.Text)},
	} {
		if c.asked != "" && c.asked != c.has {
			return differs(info.Name, "--"+c.flag+" "+c.asked, c.has)
		}
	}
	for _, t := range splitLists(f.types) {
		column, text, ok := cutType(t)
		at := s.Index(column)
		if !ok || at < 0 {
			return fault.Errorf(fault.ColumnNotFound, "--types %s: table %s has no such column%s", t, info.Name, fault.DidYouMean(column, s.Names()))
		}
		typ, err := schema.ParseType(text)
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
	return fault.Errorf(fault.SchemaMismatch, "%s is only for a new table; table %s exists and has %s", asked, table, has).
		WithHint("omit the flag, or drop the table: tarn table drop %s", table)
}

// plainList writes a list of expressions so that equal ones look equal.
func plainList(parts []string) string {
	out := make([]string, len(parts))
	for i, p := range parts {
		p = strings.ToLower(strings.Join(strings.Fields(p), " "))
		out[i] = strings.TrimSuffix(strings.ReplaceAll(strings.ReplaceAll(p, " ,", ","), ", ", ","), " asc")
	}
	return strings.Join(out, ", ")
}

// readOnce reports whether a path can be read only once, because it is standard input
// or a pipe.
func readOnce(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// inferAll infers a schema from the beginning of each file. A pipe stays open, and is
// loaded from there.
func (in *ingest) inferAll(ctx context.Context) (*schemaUnion, error) {
	opts, err := in.flags.options()
	if err != nil {
		return nil, err
	}
	if len(in.files) == 1 && readOnce(in.files[0]) {
		in.limitRejects(&opts, in.files[0])
		in.first, err = source.Open(ctx, in.files[0], opts)
		if err != nil {
			return nil, err
		}
		fit := &schemaUnion{}
		return fit, fit.add(in.files[0], in.first)
	}
	return inferSchema(ctx, in.files, in.flags.roots, opts, nil)
}
