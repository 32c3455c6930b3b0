package ddl

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits for a table definition, because the catalog processes the whole definition in each change.
const (
	maxColumns = 10_000
	maxKeys    = 64       // partition expressions, sort keys or primary key columns
	maxIndexed = 1_000    // columns
	maxDoc     = 16 << 10 // bytes of a comment or of a check's condition
	maxChecks  = 1_000

	maxCheckTerms = 10_000 // in all check constraints
	maxLeaves     = 30_000 // scalar columns and scalar fields of nested columns

	// maxHistory limits the total number of columns in all schema versions of a table, because the catalog keeps them
	// all.
	maxHistory = 2_000_000
)

// checkLimits rejects a table definition that exceeds a size limit.
func checkLimits(req wire.CreateTable) error {
	for _, c := range []struct {
		what    string
		n, most int
	}{
		{"columns", len(req.Fields), maxColumns},
		{"partition expressions", len(req.PartitionBy), maxKeys},
		{"sort keys", len(req.SortBy), maxKeys},
		{"lookup keys", len(req.Options.Lookup), maxIndexed},
		{"text columns", len(req.Options.Text), maxIndexed},
		{"primary key columns", len(req.Options.PrimaryKey), maxKeys},
		{"check constraints", len(req.Options.Checks), maxChecks},
		{"terms in its check constraints", countCheckTerms(req.Options.Checks), maxCheckTerms},
		{"columns and nested fields", countLeaves(req.Fields), maxLeaves},
		{"bytes in its comment", len(req.Options.Comment), maxDoc},
	} {
		if c.n > c.most {
			return fault.Errorf(fault.LimitExceeded, "the table has %d %s; the limit is %d", c.n, c.what, c.most)
		}
	}

	for _, f := range req.Fields {
		if len(f.Doc) > maxDoc {
			return fault.Errorf(fault.LimitExceeded, "column %q has a description of %d bytes; the limit is %d",
				f.Name, len(f.Doc), maxDoc)
		}
	}

	return nil
}

// checkTable is checkLimits, and also validates the options of a bucket.
func (s *Tables) checkTable(req wire.CreateTable) error {
	if err := checkLimits(req); err != nil {
		return err
	}
	if req.Options.Bucket != nil {
		return s.services.CheckBucket(*req.Options.Bucket)
	}
	return nil
}

func countCheckTerms(checks []wire.Check) (terms int) {
	for _, c := range checks {
		expr.Walk(c.Condition, func(*expr.Expr) bool {
			terms++
			return true
		})
	}
	return terms
}

func countLeaves(fields []schema.Field) (leaves int) {
	for _, f := range fields {
		if f.Type != nil { // the catalog rejects it otherwise
			leaves += schema.CountLeaves(f.Type)
		}
	}
	return leaves
}

// checkChange rejects a schema change if the table has too many columns or schema versions.
func checkChange(t *catalog.Snapshot, req wire.AlterTable) error {
	columns := len(t.Schema.Fields)
	if req.Add != nil && columns >= maxColumns {
		return fault.Errorf(fault.LimitExceeded, "table %q has %d columns, which is the limit", t.Name, columns)
	}
	if changesColumns(req) && (t.Schema.ID+1)*(columns+1) > maxHistory {
		return fault.Errorf(fault.LimitExceeded,
			"the %d columns of table %q have changed %d times, and the catalog keeps all former schemas",
			columns, t.Name, t.Schema.ID-1).
			WithHint("create a new table with the final columns, and load the rows into it")
	}
	return nil
}

// changesColumns reports whether an ALTER TABLE creates a new schema version.
func changesColumns(req wire.AlterTable) bool {
	return req.Options == nil && req.RenameTo == "" && req.Comment == nil && req.Properties == nil &&
		req.RefreshEvery == nil && req.DropConstraint == "" &&
		(req.AddIndex == nil || !req.AddIndex.IsUnique) && req.DropIndex == "" && req.AddForeignKey == nil
}

// addedBytes estimates how much an ALTER TABLE adds to the definition of a table.
func addedBytes(t *catalog.Snapshot, req wire.AlterTable) int64 {
	switch {
	case changesColumns(req): // what it adds is bounded, and counts for the next change
		return catalog.SchemaBytes(t.Schema.Fields)
	case req.Properties != nil:
		return int64(t.Options.Properties.With(req.Properties).Bytes() - t.Options.Properties.Bytes())
	case req.Comment != nil:
		return int64(len(*req.Comment) - len(t.Options.Comment))
	}
	return 0
}

// checkZones rejects time zones that this machine does not know. The catalog itself
// accepts them, because it must also open on a machine with an older time zone database.
func checkZones(fields ...schema.Field) error {
	for _, f := range fields {
		if err := schema.CheckZones(f.Type); err != nil {
			return fault.Errorf(fault.InvalidArgument, "column %q: %w", f.Name, err).
				WithHint("name a zone as in TIMESTAMPTZ('Europe/Rome'), TIMESTAMPTZ('+02:00') or TIMESTAMPTZ for UTC")
		}
	}
	return nil
}

// checkStorageClass rejects a tier or scheme for which there are too few disks, unless
// the table has it already.
func (s *Tables) checkStorageClass(ctx context.Context, table string, o wire.TableOptions) error {
	view := s.engine.Catalog.View()
	if t, err := access.Resolve(ctx, view, table, expr.At{}, access.Alter); err == nil {
		if by := tablerules.PolicyOf(o); by != nil && len(by.Keep) > 0 && len(t.PartitionBy) == 0 {
			return fault.Errorf(fault.InvalidArgument,
				"reads are counted by partition, but table %q is not partitioned", t.Name).
				WithHint("leave out: keep %s while read …", by.Keep[0].Tier)
		}
		o = tablerules.MergeOptions(t.Options, o)
		if t.Options.Scheme == o.Scheme && t.Options.Tier == o.Tier {
			return nil
		}
	}
	return repair.CheckStorageClass(view, o)
}

// CheckCreate validates the parts of a new table definition that the catalog cannot check.
func (s *Tables) CheckCreate(ctx context.Context, req wire.CreateTable) error {
	if err := access.Authorize(ctx, req.Name, access.Alter); err != nil {
		return err
	}
	if !auth.HasRole(ctx, auth.Writer) { // the catalog would reject CREATE TABLE AS only after its query has run
		view, err := s.engine.Catalog.Read(ctx)
		if err == nil {
			err = view.CheckCreates(access.Caller(ctx, view), req.Name)
		}
		if err != nil {
			return err
		}
	}
	if err := s.checkTable(req); err != nil {
		return err
	}
	if err := checkZones(req.Fields...); err != nil {
		return err
	}
	if req.Replace || !s.engine.Catalog.ViewIn(ctx).Namespace.IsTaken(req.Name) {
		bytes := catalog.SchemaBytes(req.Fields) + catalog.OptionsBytes(req.Options)
		if err := s.CheckRoom(ctx, req.Name, bytes); err != nil {
			return err
		}
	}
	if t, err := s.engine.Catalog.View().FutureTable(req, 0); err == nil { // the catalog reports other errors
		if err := s.checkRules(ctx, t); err != nil {
			return err
		}
		if req.Replace {
			if err := s.checkMasksAccept(ctx, req.Name, t.Schema.Fields); err != nil {
				return err
			}
		}
	}
	return s.checkStorageClass(ctx, req.Name, req.Options)
}
