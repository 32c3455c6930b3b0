package health

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// fillingPercent is the usage at which a filesystem is reported. By default, a disk then gets no more placement groups.
const fillingPercent = 85

// DirReport is the state of a directory that a node writes to, besides its disks.
type DirReport struct {
	Name string `json:"name"` // such as "--dir" or "vault shelf"
	Path string `json:"path"`
	tiering.Space
	RefusesWrites bool `json:"refuses_writes,omitempty"` // the node refuses writes, because the directory is too full
	IsVault       bool `json:"is_vault,omitempty"`
}

// vaults returns one problem for each vault that is running out of space, however many nodes have mounted it.
func (f Facts) vaults() (all []wire.Problem) {
	isListed := map[string]bool{}
	for _, n := range f.Nodes {
		for _, dir := range f.Reports[n.ID].Dirs {
			if !dir.IsVault || dir.Percent() < fillingPercent || isListed[dir.Name] {
				continue
			}
			isListed[dir.Name] = true
			p := wire.Problem{
				Code:  DirFilling,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  dir.Name + " " + usageText(dir.Space),
				Next:  askAdmin,
			}
			if f.IsForAdmin {
				p.Next = deleteOtherFiles(dir.Path, n.Name) + "; or keep fewer backups: tarn backup prune --help"
			}
			all = append(all, p)
		}
	}
	return all
}

func (f Facts) directories() (all []wire.Problem) {
	for _, n := range f.Nodes {
		report := f.Reports[n.ID]
		for _, dir := range report.Dirs {
			if dir.IsVault {
				continue
			}
			p := wire.Problem{
				Code:  DirFilling,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("%s of node %s %s", dir.Name, n.Name, usageText(dir.Space)),
				Next:  deleteOtherFiles(dir.Path, n.Name),
			}
			isOnDisk := slices.ContainsFunc(report.Disks, func(d DiskReport) bool {
				return isAlike(d.Space, dir.Space)
			})
			if isOnDisk {
				p.Next += "; " + f.expireHint()
			}

			isFilling := dir.Percent() >= fillingPercent && !isOnDisk // otherwise the disk has this problem
			if dir.RefusesWrites {
				p.Code = DirFull
				p.Level = wire.LevelDanger
				p.Text += "; the rest is kept for the catalog, so the node refuses writes"
			} else if !isFilling {
				continue
			}
			all = append(all, p)
		}
	}
	return append(all, f.vaults()...)
}

// leases returns a problem for each lease whose old files are large, compared with the free space.
func (f Facts) leases() (all []wire.Problem) {
	const minBytes, percentOfFree = 1 << 20, 5
	var free int64
	for _, d := range f.Disks {
		r, _ := f.report(d)
		free += r.Free
	}

	for _, l := range f.Leases {
		if l.Bytes <= max(minBytes, free/100*percentOfFree) {
			continue
		}
		p := wire.Problem{
			Code:  LeaseLarge,
			Level: wire.LevelWarning,
			Text:  "a mount or a gateway keeps large old table versions",
			Next:  askAdmin,
		}
		if f.IsForAdmin {
			p.Text = fmt.Sprintf("lease %s of %s (%q) keeps %s of old table versions",
				l.ID, l.User, l.Client, bytesize.Format(l.Bytes))
			p.Next = "wait for its readers, or fail them: tarn lease drop " + l.ID
		}
		all = append(all, p)
	}
	return all
}

// isAlike reports whether two directories seem to share a filesystem.
func isAlike(a, b tiering.Space) bool {
	return a.Total == b.Total && int(a.Percent()) == int(b.Percent())
}

// fillOf returns the problem of a disk that is running out of bytes or inodes.
func (f Facts) fillOf(d *topology.Disk, r DiskReport) wire.Problem {
	isFilling := r.Percent() >= fillingPercent || r.Fill != tiering.FillOpen || r.IsBelowReserve()
	if !isFilling && !r.isFull() {
		return wire.Problem{}
	}

	node := f.nodeOf(d.ID)
	p := wire.Problem{Code: DiskFilling, Text: usageText(r.Space)}
	switch {
	case !isFilling:
		p.Text += ", but writes fail" + because(r.NoSpace)
		p.Next = fmt.Sprintf("raise the quota of %s on node %s", r.Path, node)
	case len(f.Restores) > 0 && f.IsForAdmin:
		p.Next = "add a disk: " + f.addDisk(d) + "; or give up the restore: " + f.Restores[0].AbandonCommand()
	case r.IsLimitedByInodes():
		p.Next = deleteOtherFiles(r.Path, node) + "; or add a disk: " + f.addDisk(d)
	case f.isFilledByTables(d, r) && f.isRebalancing(d):
		p.Next = "wait while shards move to emptier disks: tarn status"
	case f.isFilledByTables(d, r):
		p.Next = "add a disk: " + f.addDisk(d) + "; or drop tables"
	default:
		p.Text += "; tables use only " + bytesize.Format(f.Shards.Held[d.ID].Bytes)
		p.Next = deleteOtherFiles(r.Path, node) + "; deleted tables are in " + path.Join(r.Path, "trash")
	}
	p.Next += "; " + f.expireHint()

	if r.isFull() {
		p.Code = DiskFull
		p.Text += "; it accepts no new rows"
	}
	return p
}

func (r DiskReport) isFull() bool {
	return r.Fill >= tiering.FillNoWrites || r.IsBelowReserve() || r.NoSpace != ""
}

func (f Facts) isFilledByTables(d *topology.Disk, r DiskReport) bool {
	return f.Shards.Held[d.ID].Bytes >= (r.Total-r.Free)/2
}

// isRebalancing reports whether shards are moving to an emptier disk with the tier and the node of full.
func (f Facts) isRebalancing(full *topology.Disk) bool {
	return slices.ContainsFunc(f.Shards.Pending, func(p repair.PendingShards) bool {
		to := f.disk(p.Disk)
		isSibling := to != nil && to.ID != full.ID && to.Node == full.Node && to.Tier == full.Tier
		return p.Kind == repair.Rebalance && isSibling && f.AcceptsRows(to)
	})
}

// addDisk returns the command that adds a disk with the tier and the node of d.
func (f Facts) addDisk(d *topology.Disk) string {
	disk := "PATH"
	if slices.Index(disktier.Names, d.Tier) > 0 {
		disk += ",tier=" + d.Tier
	}
	return fmt.Sprintf("tarn disk add %s --node %s", disk, f.nodeOf(d.ID))
}

func (f Facts) expireHint() string {
	hint := wire.ExpireHint
	if f.LargestHistory != "" {
		hint = strings.Replace(hint, "TABLE", fault.ShellWord(f.LargestHistory), 1)
	}
	if slices.ContainsFunc(f.Leases, func(l wire.Lease) bool { return l.Bytes > 0 }) {
		hint += "; leased versions also need --force, which fails their readers: tarn lease list"
	}
	return hint
}

// HasFillingDisk reports whether any advice needs Facts.LargestHistory, which is costly.
func (f Facts) HasFillingDisk() bool {
	return slices.ContainsFunc(f.Disks, func(d *topology.Disk) bool {
		r, _ := f.report(d)
		return f.fillOf(d, r).Code != ""
	})
}

func deleteOtherFiles(dir, node string) string {
	return fmt.Sprintf("delete the files of other programs from the file system of %s on node %s", dir, node)
}

func usageText(s tiering.Space) string {
	if s.IsLimitedByInodes() {
		return fmt.Sprintf("is %d%% full: %d of %d inodes are free", int(s.Percent()), s.FreeInodes, s.Inodes)
	}
	return fmt.Sprintf("is %d%% full: %s of %s are free",
		int(s.Percent()), bytesize.Format(s.Free), bytesize.Format(s.Total))
}
