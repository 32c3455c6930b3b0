package access

import (
	"context"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

// checkKind rejects an operation that the table's kind does not allow. A trusted context may also run the operations of
// the service that maintains the table. The catalog checks DDL itself.
func checkKind(ctx context.Context, t *catalog.Snapshot, n Need) error {
	switch {
	case n.operation == 0 || t.Traits().Allows(n.operation):
		return nil
	case n.operation == tablekind.ReadFiles: // the mount and the gateway do not list the table either
		refusal := fault.FromError(t.Check(n.operation))
		return fault.Errorf(fault.TableNotFound, "%s", refusal.Message).WithHint("query it with SQL")
	case IsTrusted(ctx):
		return t.Traits().CheckInternal(t.Name, n.operation)
	}
	return t.Check(n.operation)
}

// checkCompanion rejects a restricted user's access to a companion whose rows policies and masks cannot filter.
func checkCompanion(a rights.Access, name string, n Need) error {
	if !a.HasRawRecords || n.privileges == 0 || n == Lease || !a.IsRestricted() {
		return nil
	}
	return rights.Denied("permission denied for table %q: raw records cannot be filtered, "+
		"but a row policy or mask of its parent table applies to %s", name, a.Who.User).
		WithHint("read the parent table or its change feed")
}

// ResolveTiered is like Resolve, but returns the table to which the storage policy applies: for a bucket, its chunks. n
// must exclude restricted callers.
func ResolveTiered(
	ctx context.Context, view *catalog.State, name string, at expr.At, n Need,
) (*catalog.Snapshot, error) {
	t, err := Resolve(ctx, view, name, at, n)
	if err != nil || t.Traits().ContentIn == "" {
		return t, err
	}
	if at != (expr.At{}) {
		at = expr.At{Time: t.Commit.Time}
	}
	return catalog.ContentTable(view, t, at)
}

// applySince restricts a query on a change feed to the changes after expr.At.Since.
func applySince(view *catalog.State, t *catalog.Snapshot, q *expr.Query) error {
	if q.At.Since == 0 {
		return nil
	}
	f, err := catalog.FeedOf(view, t.Name)
	if err != nil {
		return err
	}

	compare := func(column string, op expr.Op, n int64) *expr.Expr {
		return expr.New(op, expr.Col(column), expr.Num(strconv.FormatInt(n, 10)))
	}
	all := []*expr.Expr{
		compare(naming.CommitVersionColumn, expr.Gt, q.At.Since),
		compare(naming.ChangeOffsetColumn, expr.Ge, f.Start),
	}
	if q.Where != nil {
		all = append(all, q.Where)
	}
	q.Where = expr.AllOf(all)
	return nil
}
