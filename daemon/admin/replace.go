package admin

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
)

// replaceDisk moves a disk's shards to another disk, or to a directory that becomes a disk.
func (s *disks) replaceDisk(ctx context.Context, req wire.ReplaceDisk) (wire.None, error) {
	view, old, err := s.disk(ctx, req.ID)
	if err != nil {
		return wire.None{}, err
	}

	cmd := &catalog.ReplaceDisk{Disk: old.ID}
	switch {
	case filepath.IsAbs(req.By):
		cmd.Node, cmd.By, err = s.attachFor(ctx, view, old, req)
	default:
		var by *topology.Disk
		by, err = findDisk(view, req.By)
		if err == nil {
			cmd.By = topology.DiskFacts{ID: by.ID, Tier: by.Tier, Bytes: by.Bytes}
		}
	}

	if err == nil && old.ReplacedBy != cmd.By.ID { // otherwise the replacement is in progress
		held := repair.HealthOf(view).Held
		err = CheckReplacementSize(old.ID, held[old.ID].Bytes, freeBytes(held, cmd.By))
	}
	if err != nil {
		return wire.None{}, err
	}
	if err := checkSecondNode(s.engine.Catalog, catalog.Command{Change: cmd}); err != nil {
		return wire.None{}, err
	}

	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: cmd})
	s.engine.WakeRepair()
	return wire.None{}, err
}

// attachFor attaches a directory as the replacement of a disk, to the same node unless
// the request names another.
func (s *disks) attachFor(
	ctx context.Context, view *catalog.State, old *topology.Disk, req wire.ReplaceDisk,
) (string, topology.DiskFacts, error) {
	at := old.Node
	if req.Node != "" {
		n, err := findNode(view, req.Node)
		if err != nil {
			return "", topology.DiskFacts{}, err
		}
		at = n.ID
	}
	facts, err := s.attachInto(ctx, view, at, peer.AttachDisk{
		Path:    req.By,
		Tier:    old.Tier,
		Instead: old.ID,
		Needs:   bytesOn(view, old),
	})
	return at, facts, err
}

// CheckReplacementSize rejects a replacement disk that is too small for the shards of the old disk. held and has are in
// bytes.
func CheckReplacementSize(old string, held, has int64) error {
	if has == 0 || held == 0 || held < has/20*18 {
		return nil
	}
	return fault.Errorf(fault.Conflict, "disk %s holds %s, but its replacement has only %s",
		old, bytesize.Format(held), bytesize.Format(has)).
		WithHint("use a larger disk, or move the shards to several disks: tarn disk drain %s", old)
}

// freeBytes returns the size of a disk minus its existing shards; 0 if the size is unknown.
func freeBytes(held map[string]repair.Held, by topology.DiskFacts) int64 {
	if by.Bytes <= 0 {
		return 0
	}
	return max(by.Bytes-held[by.ID].Bytes, 1)
}

func bytesOn(view *catalog.State, d *topology.Disk) int64 {
	return repair.HealthOf(view).Held[d.ID].Bytes
}

// replaceNode moves a node's shards to another node's disks.
func (s *nodes) replaceNode(ctx context.Context, req wire.ReplaceNode) (wire.None, error) {
	view, old, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.None{}, err
	}

	by, err := findNode(view, req.By)
	if err != nil {
		return wire.None{}, err
	}

	if old.ID == by.ID {
		return wire.None{}, fault.Errorf(fault.InvalidArgument, "node %q cannot replace itself", old.Name).
			WithHint("if two nodes have the same name, use their ids: tarn node list")
	}

	pairs, err := pairDisks(view, old, by)
	if err != nil {
		return wire.None{}, err
	}

	held := repair.HealthOf(view).Held
	needs := map[string]int64{}
	for _, cmd := range pairs {
		if d, ok := view.Topology.Disk(cmd.Disk); ok && d.ReplacedBy == cmd.By.ID {
			continue // the replacement is in progress
		}
		needs[cmd.By.ID] += held[cmd.Disk].Bytes
		if err := CheckReplacementSize(cmd.Disk, needs[cmd.By.ID], freeBytes(held, cmd.By)); err != nil {
			return wire.None{}, err
		}
	}

	for _, cmd := range pairs {
		if _, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: &cmd}); err != nil {
			return wire.None{}, err
		}
	}

	s.engine.WakeRepair()
	return wire.None{}, nil
}

// pairDisks assigns each disk of the old node a replacement on the new node, matched by tier and size. One disk may
// replace several.
func pairDisks(view *catalog.State, old, by *topology.Node) (all []catalog.ReplaceDisk, err error) {
	fresh := map[string][]*topology.Disk{}
	next := map[string]int{}
	for _, d := range disksBySize(view, by.ID) {
		if d.State == topology.DiskUp && d.ReplacedBy == "" {
			fresh[d.Tier] = append(fresh[d.Tier], d)
		}
	}

	for _, d := range disksBySize(view, old.ID) {
		among := fresh[d.Tier]
		if len(among) == 0 {
			return nil, fault.Errorf(fault.Conflict,
				"node %q has no disk of tier %s that is up, for disk %s of node %q", by.Name, d.Tier, d.ID, old.Name).
				WithHint("tarn disk list")
		}
		to := among[next[d.Tier]%len(among)]
		next[d.Tier]++
		all = append(all, catalog.ReplaceDisk{
			Disk: d.ID,
			By:   topology.DiskFacts{ID: to.ID, Tier: to.Tier, Bytes: to.Bytes},
		})
	}

	return all, nil
}

func disksBySize(view *catalog.State, node string) []*topology.Disk {
	all := slices.DeleteFunc(view.Topology.Disks(), func(d *topology.Disk) bool { return d.Node != node })
	slices.SortStableFunc(all, func(a, b *topology.Disk) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return all
}

// checkEmpty returns an error if shards still belong on any of the disks. It says how
// much is left and how long the move will take. undo is the hint if nothing is moving.
func checkEmpty(
	ctx context.Context, collect reports, view *catalog.State, what, undo string, disks ...*topology.Disk,
) error {
	all := repair.HealthOf(view).Held
	held := repair.Held{}
	leaves := true
	for _, d := range disks {
		held.Slots += all[d.ID].Slots
		held.Bytes += all[d.ID].Bytes
		leaves = leaves && (d.State == topology.DiskLost || d.Leaves())
	}

	if held.Slots == 0 {
		return nil
	}

	rate := int64(0)
	for _, r := range collect(ctx, view) {
		rate += r.Rate
	}

	refused := fault.Errorf(fault.Conflict, "%s", health.RemainingText(what, held, leaves, rate))
	if leaves {
		return refused.WithHint("tarn status shows the progress; then try again")
	}

	return refused.WithHint("%s", undo)
}

// checkDiskEmpty returns an error if shards still belong on a disk; see checkEmpty.
func (s *disks) checkDiskEmpty(ctx context.Context, view *catalog.State, d *topology.Disk) error {
	return checkEmpty(ctx, s.reports, view, "disk "+d.ID,
		fmt.Sprintf("tarn disk drain %s, or tarn disk replace %s PATH", d.ID, d.ID), d)
}
