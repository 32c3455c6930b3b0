package daemon

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/tuning"
)

// deleteOldRows deletes the rows that have outlived their table's storage policy, or the retention of the system
// tables. It fails if a foreign key holds rows back, because only the table's owner can end that.
func (n *Node) deleteOldRows(ctx context.Context) error {
	var blocked []string
	for _, t := range n.engine.Catalog.View().Tables() {
		tooOld := n.expiredRows(ctx, t) // archive.Archiver deletes archived rows
		if tooOld == nil {
			continue
		}
		err := n.services.SQL.DeleteUnheld(ctx, t.Name, tooOld)
		if err == nil || ctx.Err() != nil {
			continue
		}
		n.cfg.Logger.Warn("cannot delete expired rows; will retry", "table", t.Name, "error", err)
		if foreignkey.IsViolation(err) || fault.IsCode(err, fault.Unsupported) {
			blocked = append(blocked, t.Name)
		}
	}
	if blocked == nil {
		return nil
	}
	return fmt.Errorf("foreign keys keep the expired rows of %q; delete the referencing rows, or use ON DELETE CASCADE",
		blocked)
}

// expiredRows returns the condition for a table's expired rows, or nil if its rows never expire. System tables lose
// whole days, which are their partitions.
func (n *Node) expiredRows(ctx context.Context, t *catalog.Snapshot) *expr.Expr {
	if t.Name == naming.AuditTable || naming.IsRestoredAudit(t.Name) {
		return n.expiredAudit(ctx, t.Name)
	}
	if t.Kind == wire.KindSystem && n.cfg.SystemRetention > 0 {
		cutoff := n.dayBefore(n.cfg.SystemRetention)
		return isBefore(t, t.Schema.Fields[0].Name, cutoff)
	}
	if policy := tablerules.PolicyOf(t.Options); policy != nil && policy.Delete != 0 {
		return isBefore(t, policy.By, n.clock.Now().Add(-policy.Delete))
	}
	return nil
}

// expiredAudit is expiredRows for an audit log, which only loses the start of its hash chain. A second site follows the
// primary's retention.
func (n *Node) expiredAudit(ctx context.Context, table string) *expr.Expr {
	isFromPrimary := table != naming.AuditTable && n.engine.Catalog.View().Following() != nil
	if n.cfg.AuditRetention == 0 || isFromPrimary {
		return nil
	}

	cutoff := n.dayBefore(n.cfg.AuditRetention)
	through, err := n.services.System.ExpireAudit(ctx, table, cutoff)
	if err != nil && ctx.Err() == nil {
		n.cfg.Logger.Warn("cannot expire audit entries; will retry", "error", err)
	}
	if err != nil || through == 0 {
		return nil
	}
	return expr.New(expr.Le, expr.Col("number"), expr.Num(strconv.FormatInt(through, 10)))
}

// dayBefore returns the start of the day that was a period ago.
func (n *Node) dayBefore(period time.Duration) time.Time {
	return n.clock.Now().Add(-tuning.Period(period)).Truncate(tuning.Period(24 * time.Hour))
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
