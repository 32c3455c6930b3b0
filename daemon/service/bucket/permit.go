package bucket

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/internal/schema"
)

// The rights on a bucket are those on its table. A row policy on key is a grant on a prefix:
//
//	SELECT   reading and listing
//	INSERT   new keys, and multipart uploads
//	UPDATE   overwriting a key, metadata, tags, retention and legal holds
//	DELETE   deleting
//
// A rename reads and deletes one key, and writes the other.

// permit is a caller's access to a bucket, in a form that can be sent to the bucket's owner node.
type permit struct {
	Privileges wire.Privileges                `json:"privileges"`
	Using      map[wire.Privileges]*expr.Expr `json:"using,omitempty"` // row policies for existing rows, by command
	Check      map[wire.Privileges]*expr.Expr `json:"check,omitempty"` // for new rows
	IsOwner    bool                           `json:"is_owner,omitempty"`
}

// permitOf returns a caller's permit. It fails unless the caller has at least one of the needed privileges on all
// columns, without a mask.
func permitOf(b *bucket, a rights.Access, needed wire.Privileges) (*permit, error) {
	t := b.objects
	p := &permit{IsOwner: a.Manages()}
	for command := wire.Select; command <= wire.Delete; command <<= 1 {
		if a.Has(command) {
			p.Privileges |= command
		}
	}
	switch {
	case p.Privileges&needed == 0:
		return nil, a.Lacks(t.Name, needed, "")
	case !a.IsRestricted():
		return p, nil
	case slices.ContainsFunc(t.Schema.Fields, func(f schema.Field) bool { return a.IsMasked(f.ID) }):
		return nil, a.NeedsAll(t.Name)
	}

	p.Using = map[wire.Privileges]*expr.Expr{}
	p.Check = map[wire.Privileges]*expr.Expr{}
	for command := wire.Select; command <= wire.Delete; command <<= 1 {
		p.Using[command] = a.Using(t.Schema, command)
		p.Check[command] = a.Check(t.Schema, command)
	}
	return p, nil
}

// allows reports whether a command may replace the row old by the row next. Either may be nil.
func (p *permit) allows(ctx context.Context, t *catalog.Snapshot, command wire.Privileges, old, next *row) bool {
	holds := func(condition *expr.Expr, r *row) bool {
		return r == nil || len(passing(ctx, t, condition, []*row{r})) == 1
	}
	return p.Privileges&command != 0 && holds(p.Using[command], old) && holds(p.Check[command], next)
}

// forUploads returns the condition for the multipart uploads that the caller may see.
func (p *permit) forUploads() *expr.Expr {
	if p.Privileges&wire.Insert != 0 {
		return p.Check[wire.Insert]
	}
	return p.Using[wire.Select]
}

// passing returns the rows for which a row policy holds, in the memory of rows. A condition that cannot be evaluated
// holds for no row. That includes an evaluation that ctx has canceled.
func passing(ctx context.Context, t *catalog.Snapshot, condition *expr.Expr, rows []*row) []*row {
	if condition == nil || len(rows) == 0 {
		return rows
	}
	if expr.Contains(condition, func(e *expr.Expr) bool {
		return e.Op == expr.Column && e.Name == wire.ContentColumn
	}) {
		return nil
	}
	holds, err := constraint.Holds(ctx, t.Schema, condition, time.Now(), batchOf(t, rows).Columns())
	kept := rows[:0]
	for i, r := range rows {
		if err == nil && holds.Has(i) {
			kept = append(kept, r)
		}
	}
	return kept
}
