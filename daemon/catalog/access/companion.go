package access

import (
	"context"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// checkCompanion rejects a client's write to a companion table, and a restricted user's access to raw records. A client
// may delete raw records, but no changes, because a feed must not have gaps.
func checkCompanion(ctx context.Context, a rights.Access, name string, n Need) error {
	parent, suffix := wire.SplitCompanion(name)
	addsRows := n.privileges&(wire.Insert|wire.Update) != 0
	removesRows := n.privileges&(wire.Delete|wire.Truncate) != 0
	switch {
	case suffix == "" || IsTrusted(ctx):
	case suffix == wire.StateSuffix && (addsRows || removesRows):
		return fault.Errorf(fault.Unsupported, "table %q is maintained by materialized view %q", name, parent).
			WithHint("REFRESH MATERIALIZED VIEW %s", parent)
	case addsRows || (removesRows && suffix == wire.FeedSuffix):
		return fault.Errorf(fault.Unsupported, "table %q is maintained by table %q, and does not accept this write",
			name, parent).
			WithHint("write to %s", parent)
	case suffix != wire.FeedSuffix && n.privileges != 0 && a.IsRestricted():
		return rights.Denied("permission denied for table %q: raw records cannot be filtered, "+
			"but a row policy or mask of table %q applies to %s", name, parent, a.Who.User).
			WithHint("read %s or its change feed", parent)
	}
	return nil
}

func (n Need) changesRows() bool { return n.role == auth.Writer && !n.manages && !n.keepsRows }

// checkMaterialized rejects a client's write of rows to a materialized view.
func checkMaterialized(ctx context.Context, t *catalog.Snapshot, n Need) error {
	if !n.changesRows() || IsTrusted(ctx) {
		return nil
	}
	return t.CheckNotMaterialized("changing rows")
}

// checkBucket rejects a write of rows to the tables of a bucket. They also have no data files, because segments lack
// the column content.
func checkBucket(t *catalog.Snapshot, n Need) error {
	switch {
	case n.files && wire.IsOfBucket(t.Name, t.Options):
		return fault.Errorf(fault.TableNotFound,
			"table %q belongs to a bucket, and has no data files; read its objects, or query it with SQL", t.Name)
	case !n.changesRows():
		return nil
	}
	return t.CheckNotBucket("changing rows")
}

// ResolveTiered is like Resolve, but returns the table to which the storage policy applies: for a bucket, its chunks. n
// must exclude restricted callers.
func ResolveTiered(
	ctx context.Context, view *catalog.State, name string, at expr.At, n Need,
) (*catalog.Snapshot, error) {
	t, err := Resolve(ctx, view, name, at, n)
	if err != nil || t.Options.Bucket == nil {
		return t, err
	}
	if at != (expr.At{}) {
		at = expr.At{Time: t.Commit.Time}
	}
	return view.Snapshot(t.Name+wire.ChunksSuffix, at)
}

// applySince restricts a query on a change feed to the changes after expr.At.Since.
func applySince(view *catalog.State, t *catalog.Snapshot, q *expr.Query) error {
	if q.At.Since == 0 {
		return nil
	}
	f, err := view.Feed(t.Name)
	if err != nil {
		return err
	}

	compare := func(column string, op expr.Op, n int64) *expr.Expr {
		return expr.New(op, expr.Col(column), expr.Num(strconv.FormatInt(n, 10)))
	}
	all := []*expr.Expr{
		compare(wire.CommitVersionColumn, expr.Gt, q.At.Since),
		compare(wire.ChangeOffsetColumn, expr.Ge, f.Start),
	}
	if q.Where != nil {
		all = append(all, q.Where)
	}
	q.Where = expr.AllOf(all)
	return nil
}
