package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/system"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// stripes shows stripes and retries their repair.
type stripes struct {
	engine *engine.Engine
}

func (s *stripes) register(h action.Handlers) {
	action.Handle(h, wire.ActionStripes, s.stripes)
	action.Handle(h, wire.ActionRetry, s.retryQuarantined)
}

// maxStripes is the maximum number of stripes in a response.
const maxStripes = 500

// stripes returns stripes and the disks of their shards, by id or by table.
func (s *stripes) stripes(ctx context.Context, req wire.GetStripes) (wire.StripeList, error) {
	view := s.newestState(ctx)
	switch {
	case (req.ID == "") == (req.Table == ""):
		return wire.StripeList{}, fault.Errorf(fault.InvalidArgument, "specify either a stripe id or a table")
	case req.ID != "":
		return stripeOf(ctx, view, req.ID)
	}
	return stripesOfTable(ctx, view, req.Table, req.From)
}

func stripeOf(ctx context.Context, view *catalog.State, name string) (wire.StripeList, error) {
	id, _, _ := strings.Cut(name, ".") // accepts a file name, too
	segment, err := base.ParseSegmentID(id)
	if err != nil {
		return wire.StripeList{}, fault.Errorf(fault.InvalidArgument, "%w", err).
			WithHint("tarn stripe show --table TABLE")
	}
	at, ok := view.Topology.Locate(segment)
	if !ok {
		return wire.StripeList{}, fault.Errorf(fault.InvalidArgument,
			"%s is not in any version of a table: it never existed or has expired", segment).
			WithHint("tarn stripe show --table TABLE")
	}
	return wire.StripeList{Stripes: []wire.Stripe{describeStripe(ctx, view, at)}}, nil
}

// stripesOfTable lists the stripes that hold segments of the newest version.
func stripesOfTable(ctx context.Context, view *catalog.State, table, from string) (list wire.StripeList, err error) {
	t, err := access.Resolve(ctx, view, table, expr.At{}, access.Read)
	if err != nil {
		return list, err
	}

	var behind catalog.SegmentID
	if from != "" {
		behind, err = base.ParseSegmentID(from)
		if err != nil {
			return list, fault.Errorf(fault.InvalidArgument, "%w", err)
		}
	}

	var ids []catalog.SegmentID
	for seg := range t.All() {
		if at, ok := view.Topology.Locate(seg.ID); ok && at.ID > behind {
			ids = append(ids, at.ID)
		}
	}

	slices.Sort(ids)
	ids = slices.Compact(ids)
	list.More = len(ids) > maxStripes
	for _, id := range ids[:min(len(ids), maxStripes)] {
		at, _ := view.Topology.Locate(id)
		list.Stripes = append(list.Stripes, describeStripe(ctx, view, at))
	}

	return list, nil
}

func describeStripe(ctx context.Context, view *catalog.State, at topology.Location) wire.Stripe {
	st := wire.Stripe{
		ID:     at.ID.String(),
		Scheme: at.Group.Scheme.String(),
		Group:  int(at.Group.ID),
		Tier:   at.Group.Tier,
		Spare:  at.Group.Scheme.Parity,
	}
	for slot := range at.Group.Slots {
		if _, used := at.Shard(at.Group.Scheme, slot); !used {
			continue
		}
		m := describeShard(ctx, view, at, slot)
		if m.State != wire.ShardPresent && m.State != wire.ShardMoving {
			st.Spare--
		}
		st.Shards = append(st.Shards, m)
	}
	return st
}

func describeShard(ctx context.Context, view *catalog.State, at topology.Location, slot int) wire.StripeShard {
	scheme := at.Group.Scheme
	place := at.Group.Slots[slot]
	file, _ := at.Shard(scheme, slot)
	m := wire.StripeShard{
		Slot: slot, Kind: "data", Disk: place.Disk, From: place.From, Node: nodeOfDisk(view, place.Disk),
		File: at.FileOf(scheme, slot).String(), Bytes: file.Bytes, Hash: file.Hash,
	}
	m.State, m.Reason = stateOfShard(view, at, slot)
	switch {
	case scheme.Copies():
		m.Kind = "copy"
	case slot >= scheme.Data:
		m.Kind = "parity"
		return m
	}

	m.Segment = file.Segment.String()
	if seg, t, ok := access.Segment(ctx, view, file.Segment); ok {
		m.Table = t.Name
		if !slices.ContainsFunc(
			access.Tags(ctx, t),
			func(tag wire.Tag) bool { return system.IsPartitionedBy(t, tag.Field) },
		) {
			// it is not audited
			m.Partition = t.PartitionedAs(seg).PartitionText(seg.Partition)
		}
		m.Rows = seg.LiveRows()
		m.Replaced = seg.Removed != 0
	}

	return m
}

// stateOfShard returns a shard's state, and the reason if the shard is quarantined.
func stateOfShard(view *catalog.State, at topology.Location, slot int) (state, reason string) {
	disks := at.DisksOf(slot)
	there := slices.ContainsFunc(disks, view.Topology.Readable)
	for _, p := range at.Quarantined {
		if p.Slot == slot {
			return wire.ShardQuarantined, p.Reason
		}
	}

	switch {
	case len(disks) == 0:
		return wire.ShardMissing, ""
	case !there:
		return wire.ShardAway, ""
	case at.Missing.Has(slot):
		return wire.ShardMoving, ""
	}

	return wire.ShardPresent, ""
}

// nodeOfDisk returns the name of the node that has a disk.
func nodeOfDisk(view *catalog.State, disk string) string {
	d, ok := view.Topology.Disk(disk)
	if !ok {
		return ""
	}
	if n, ok := view.Topology.Node(d.Node); ok {
		return n.Name
	}
	return d.Node
}

// retryQuarantined makes repair retry all shards that it has given up rebuilding (quarantined shards).
func (s *stripes) retryQuarantined(ctx context.Context, _ wire.None) (wire.None, error) {
	_, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReadmitShards{}})
	s.engine.WakeRepair()
	return wire.None{}, err
}

// newestState returns the newest catalog state. Without a quorum it returns the local state, because operators inspect
// stripes during outages.
func (s *stripes) newestState(ctx context.Context) *catalog.State {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if view, err := s.engine.Catalog.Read(ctx); err == nil {
		return view
	}
	return s.engine.Catalog.View()
}
