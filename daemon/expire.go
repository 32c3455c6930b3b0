package daemon

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
)

// deleteOldRows deletes the rows that have outlived their table's storage policy.
func (n *Node) deleteOldRows(ctx context.Context) {
	for _, t := range n.engine.Catalog.View().Tables() {
		by := catalog.PolicyOf(t.Options)
		if by == nil || by.Delete == 0 {
			continue
		}
		tooOld := isBefore(t, by.By, n.clock.Now().Add(-by.Delete)) // archive.Archiver deletes archived rows
		if err := n.api.DeleteUnheld(ctx, t.Name, tooOld); err != nil && ctx.Err() == nil {
			n.cfg.Logger.Warn("cannot delete expired rows; will retry", "table", t.Name, "error", err)
		}
	}
}

// isBefore returns the condition column < end.
func isBefore(t *catalog.Snapshot, column string, end time.Time) *expr.Expr {
	value := expr.Lit(expr.Timestamp, end.UTC().Format("2006-01-02 15:04:05"))
	switch typ := t.Schema.Fields[t.Schema.Index(column)].Type.(type) {
	case *arrow.Date32Type:
		value = expr.Lit(expr.Date, end.UTC().Format(time.DateOnly))
	case *arrow.TimestampType:
		if typ.TimeZone != "" {
			value = expr.Lit(expr.Timestamp, end.UTC().Format("2006-01-02 15:04:05Z07:00"))
		}
	}
	return expr.New(expr.Lt, expr.Col(column), value)
}
