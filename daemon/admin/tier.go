package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/system"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/tiering/policy"
)

// tiers reports the tiers and storage costs of tables.
type tiers struct {
	engine     *engine.Engine
	archiver   *archive.Archiver
	auditor    *system.Auditor
	clock      *clock.Guard
	repairRate func() int64
}

func (s *tiers) register(h action.Handlers) {
	action.Handle(h, wire.ActionTiers, s.tiers)
	action.Handle(h, wire.ActionTierReport, s.tierReport)
}

// tiers lists the current and target tiers of a table's segments.
func (s *tiers) tiers(ctx context.Context, req wire.GetTable) (list wire.TierList, err error) {
	view, at, err := s.engine.Catalog.ReadAt(ctx, req.Name, req.At)
	if err != nil {
		return list, err
	}
	t, err := access.ResolveTiered(ctx, view, req.Name, at, access.Read)
	if err != nil {
		return list, err
	}
	by := tablerules.PolicyOf(t.Options)
	if by == nil {
		name := t.ReportedName()
		return list, fault.Errorf(fault.InvalidArgument, "table %q has no storage policy", name).
			WithHint("tarn tier set %s '%s'", fault.ShellWord(name), policy.Example)
	}

	if err := s.auditor.RecordPartitions(ctx, view, t); err != nil {
		return list, err
	}

	list.Policy = by.String()
	list.Rate = s.repairRate()
	for _, g := range s.engine.Places.Of(ctx, t, by) {
		problem := repair.CheckStorageClass(view, wire.TableOptions{Tier: g.Tier})
		list.Places = append(list.Places, placesOf(view, t, g, by, s.clock.Now(), problem)...)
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
func (s *tiers) obstacles(ctx context.Context, vaults []string) (text string) {
	for _, name := range vaults {
		if why := s.archiver.Obstacle(ctx, name); why != "" {
			text += fmt.Sprintf("; vault %s waits: %s", name, why)
		}
	}
	return text
}

// costOf returns the monthly cost of merged rows on a tier, including parity.
func costOf(view *catalog.State, bytes int64, tier string, prices map[string]float64) float64 {
	class := repair.StorageClassOf(view, wire.TableOptions{Tier: tier})
	return float64(bytes) * class.Scheme.Overhead() / 1e12 * prices[tier]
}

// placeOf returns a segment's current and target location, each a tier or a list of vaults.
func placeOf(view *catalog.State, g *lifecycle.Group, seg *catalog.Segment) (tier, target string) {
	if seg.IsArchived() {
		tier = vaultText(seg.Archived.Vaults)
		return tier, tier
	}
	tier = g.Tier
	if place, ok := view.Topology.Locate(seg.ID); ok {
		tier = place.Group.Tier
	}
	if g.Vaults != nil {
		return tier, vaultText(g.Vaults)
	}
	return tier, cmp.Or(g.Tier, tier)
}

// placesOf summarizes a partition's segments, with one entry for each pair of current and target tier. If problem says
// why the target tier cannot take them, the current tier is reported as the target.
func placesOf(
	view *catalog.State, t *catalog.Snapshot, g *lifecycle.Group, by *policy.Policy, now time.Time, problem error,
) (all []wire.TierPlace) {
	at := map[string]int{}
	for _, seg := range g.Segments {
		tier, target := placeOf(view, g, seg)
		reason := g.Why(by)
		switch held := catalog.CheckMayArchive(view, t.ID, seg, g.Vaults); {
		case held != nil && !seg.IsArchived():
			reason += "; " + fault.FromError(held).Message
			target = tier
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
			p := wire.TierPlace{
				Table:     t.Name,
				Partition: t.PartitionText(seg.Partition),
				Newest:    g.Newest,
				Tier:      tier,
				Target:    target,
				Reason:    reason,
				Expired:   g.Expired,
			}
			if g.Next > 0 {
				p.Until = now.Add(g.Next)
			}
			all = append(all, p)
		}
		all[i].Segments++
		all[i].Rows += seg.LiveRows()
		all[i].Bytes += seg.Bytes + seg.DeletionBytes()
	}
	return all
}

func vaultText(names []string) string { return "vault " + strings.Join(names, " and ") }

// tierReport returns the storage cost of each table.
func (s *tiers) tierReport(ctx context.Context, _ wire.None) (wire.TierReport, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.TierReport{}, err
	}
	report := lifecycle.Report(view)
	report.Shares = slices.DeleteFunc(report.Shares, func(share wire.TierShare) bool {
		return !access.Allowed(ctx, view, share.Table, access.Read)
	})
	return report, nil
}
