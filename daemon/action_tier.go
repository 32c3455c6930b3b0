package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering/policy"
)

// tiers lists on which tiers the segments of a table are, and where its policy wants them.
func (s *service) tiers(ctx context.Context, req wire.GetTable) (list wire.TierList, err error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	t, err := view.Snapshot(req.Name, req.At)
	if err != nil {
		return list, err
	}
	by := catalog.PolicyOf(t.Options)
	if by == nil {
		return list, fault.Errorf(fault.InvalidArgument, "table %q has no storage policy", t.Name).WithHint("tarn tier set %s '%s'", t.Name, policy.Example)
	}

	list.Policy = by.String()
	list.Rate = s.n.disks.repairRate()
	for _, g := range s.n.engine.Places.Of(ctx, t, by) {
		problem := repair.CheckStorageClass(view, wire.TableOptions{Tier: g.Tier})
		list.Places = append(list.Places, placesOf(view, t, g, by, s.n.clock.Now(), problem)...)
	}
	prices := lifecycle.Prices(view)
	obstacles := s.obstacles(ctx, by.Vaults)
	for i := range list.Places {
		p := &list.Places[i]
		if p.Tier != p.Target {
			p.Saves = costOf(view, p.Bytes, p.Tier, prices) - costOf(view, p.Bytes, p.Target, prices)
		}
		if p.Tier != p.Target && p.Target == vaultText(by.Vaults) {
			p.Reason += obstacles
		}
	}
	slices.SortStableFunc(list.Places, func(a, b wire.TierPlace) int { return cmp.Compare(a.Partition, b.Partition) })
	return list, nil
}

// obstacles says which vaults cannot take rows now, and why: "; vault tape waits: it is not connected".
func (s *service) obstacles(ctx context.Context, vaults []string) (text string) {
	for _, name := range vaults {
		if why := s.n.archiver.Obstacle(ctx, name); why != "" {
			text += fmt.Sprintf("; vault %s waits: %s", name, why)
		}
	}
	return text
}

// costOf returns what merged rows cost on a tier in a month, with their parity.
func costOf(view *catalog.State, bytes int64, tier string, prices map[string]float64) float64 {
	class := repair.StorageClassOf(view, wire.TableOptions{Tier: tier})
	return float64(bytes) * class.Scheme.Overhead() / 1e12 * prices[tier]
}

// placeOf returns where a segment is, and where its group belongs: a tier, or vaults.
func placeOf(view *catalog.State, g *lifecycle.Group, seg *catalog.Segment) (tier, target string) {
	if seg.IsArchived() {
		tier = vaultText(seg.Archived.Vaults)
		return tier, tier
	}
	tier = g.Tier
	if place, ok := view.Locate(seg.ID); ok {
		tier = place.Group.Tier
	}
	if g.Vaults != nil {
		return tier, vaultText(g.Vaults)
	}
	return tier, cmp.Or(g.Tier, tier)
}

// placesOf describes a group: one place for each tier on which it has segments. It stays there if there is a problem with the
// tier where it belongs.
func placesOf(view *catalog.State, t *catalog.Snapshot, g *lifecycle.Group, by *policy.Policy, now time.Time, problem error) (all []wire.TierPlace) {
	at := map[string]int{}
	for _, seg := range g.Segments {
		tier, target := placeOf(view, g, seg)
		reason := g.Why(by)
		switch {
		case seg.Archived != nil && now.Before(seg.Archived.Until):
			reason += "; restored until " + seg.Archived.Until.Format(time.DateOnly)
			target = tier
		case problem != nil && target != tier:
			reason += fmt.Sprintf("; it belongs on %s, but %s", target, fault.FromError(problem).Message)
			target = tier
		}
		key := tier + "→" + target
		i, known := at[key]
		if !known {
			i = len(all)
			at[key] = i
			p := wire.TierPlace{Table: t.Name, Partition: t.PartitionText(seg.Partition), Newest: g.Newest, Tier: tier, Target: target, Reason: reason, Expired: g.Expired}
			if g.Next > 0 {
				p.Until = now.Add(g.Next)
			}
			all = append(all, p)
		}
		all[i].Segments++
		all[i].Rows += seg.LiveRows()
		all[i].Bytes += seg.Bytes
	}
	return all
}

// verifyVault reads the backups in a vault back, and also its archived rows if no backup is named.
func (s *service) verifyVault(ctx context.Context, req wire.VerifyBackup) (report wire.VaultReport, err error) {
	report, err = s.n.backups.Verify(ctx, req)
	_, unknown := s.n.engine.Catalog.View().VaultNamed(req.Vault)
	if err != nil || req.Backup != "" || unknown != nil {
		return report, err
	}
	archived, err := s.n.archiver.Verify(ctx, req.Vault)
	report.Files += archived.Files
	report.Bytes += archived.Bytes
	report.Problems = append(report.Problems, archived.Problems...)
	return report, err
}

func vaultText(names []string) string { return "vault " + strings.Join(names, " and ") }

// restoreRows brings archived rows back.
func (s *service) restoreRows(ctx context.Context, req wire.RestoreRows) (wire.RestoredRows, error) {
	meter, end := s.n.beginMeter(ctx)
	defer end()
	return s.n.archiver.Restore(ctx, req, meter)
}

// tierReport returns what the storage of each table costs.
func (s *service) tierReport(ctx context.Context, _ struct{}) (wire.TierReport, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.TierReport{}, err
	}
	return lifecycle.Report(view), nil
}

// deleteOldRows deletes the rows of all tables that their policies do not keep any longer.
func (n *Node) deleteOldRows(ctx context.Context) {
	for _, t := range n.engine.Catalog.View().Tables() {
		by := catalog.PolicyOf(t.Options)
		if by == nil || by.Delete == 0 {
			continue
		}
		ctx := withArchived(ctx, wire.ArchivedSkip) // see archive.Archiver for the others
		if err := n.deleteBefore(ctx, t, by.By, n.clock.Now().Add(-by.Delete)); err != nil && ctx.Err() == nil {
			n.cfg.Logger.Warn("rows that are too old stay for now", "table", t.Name, "error", err)
		}
	}
}

// deleteBefore deletes the rows of a table whose time is before end, except those with a legal hold.
func (n *Node) deleteBefore(ctx context.Context, t *catalog.Snapshot, column string, end time.Time) error {
	s := &service{n: n}
	run := s.statements(ctx)
	run.Query = s.queryUnheld
	tooOld := &sql.Modify{Table: t.Name, Alias: "rows", Where: isBefore(t, column, end).String()}
	_, err := run.Run(ctx, &sql.Change{Modify: tooOld}, wire.Sent{})
	return err
}

// queryUnheld runs a query over the segments of a table that no legal hold keeps.
func (s *service) queryUnheld(text string, _ error, out flight.FlightService_DoGetServer) error {
	q, err := sql.Parse(text)
	if err != nil {
		return err
	}
	view := s.n.engine.Catalog.View()
	t, err := view.Snapshot(q.Table, q.At)
	if err != nil {
		return err
	}

	for _, seg := range t.Segments() {
		if !view.IsHeld(t.ID, seg) {
			q.Segments = append(q.Segments, seg.ID.String())
		}
	}
	if len(q.Segments) == 0 { // which would mean all of them
		q.Limit = new(int64)
	}
	ticket, err := json.Marshal(wire.Ticket{Query: *q})
	if err != nil {
		return err
	}
	return s.read(&flight.Ticket{Ticket: ticket}, out)
}

// isBefore returns the condition for rows whose time is before another one.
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
