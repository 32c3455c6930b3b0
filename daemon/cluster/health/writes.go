package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// ElectionWindow is the period of Report.Elections. More than maxElections in it are a problem.
const (
	ElectionWindow = 10 * time.Minute
	maxElections   = 3
)

// AcceptsRows reports whether a new segment can be written to a disk now.
func (f Facts) AcceptsRows(d *topology.Disk) bool {
	r, reported := f.report(d)
	isGone := d.State == topology.DiskDown || d.State == topology.DiskLost
	return reported && !isGone && !r.HasFailed && !r.isFull()
}

// writes returns a problem if the state of the disks predicts that writes fail, which also covers an idle cluster.
// Otherwise it returns the failures that nodes have observed, whatever their cause.
func (f Facts) writes() (all []wire.Problem) {
	if f.LacksWritableDisks {
		return []wire.Problem{{
			Code:  WritesFailing,
			Level: wire.LevelDanger,
			Text:  "no rows can be written: too few disks accept them",
			Next:  cmp.Or(f.makeRoom(DiskReport.isFull), "bring back disks and nodes, in any order: tarn disk list"),
		}}
	}

	for _, n := range f.Nodes { // first, because the writes of other nodes fail on the disks of such a node
		if f.Reports[n.ID].LacksFiles {
			all = append(all, wire.Problem{
				Code:  WritesFailing,
				Level: wire.LevelDanger,
				Node:  n.Name,
				Text:  fmt.Sprintf("node %s cannot create files, because it has too many open files", n.Name),
				Next:  fmt.Sprintf("restart node %s with a higher limit of open files (LimitNOFILE)", n.Name),
			})
		}
	}
	for _, n := range f.Nodes {
		if why := f.Reports[n.ID].WriteError; why != "" {
			retry := "write again; if that fails, follow the hint of the error, or restart node " + n.Name
			if f.Reports[n.ID].WriteCode == fault.DiskFull {
				// without the refused file, the disk is not quite full
				retry = cmp.Or(f.makeRoom(func(r DiskReport) bool { return r.IsShort }), retry)
			}
			all = append(all, wire.Problem{
				Code:  WritesFailing,
				Level: wire.LevelDanger,
				Node:  n.Name,
				Text:  fmt.Sprintf("the last write on node %s has failed: %s", n.Name, why),
				Next:  cmp.Or(f.makeRoom(DiskReport.isFull), retry),
			})
		}
	}
	return all
}

// secondNode returns a problem if one node stores all new rows although the cluster has others. A starting node does
// not count, because it may have joined without registering its disks yet.
func (f Facts) secondNode() []wire.Problem {
	isJoining := func(n *topology.Node) bool { return n.Unready == topology.Starting && n.State == topology.NodeUp }
	if !f.StoresOnOneNode || len(slices.DeleteFunc(slices.Clone(f.Nodes), isJoining)) < 2 {
		return nil
	}
	return []wire.Problem{{
		Code:  OneNodeStores,
		Level: wire.LevelWarning,
		Text:  "no tier has disks on two nodes: one node stores all new rows, which would be lost with it",
		Next: "add a disk of the same tier to a second node: tarn disk add PATH --node NODE; " +
			"or, to run a single node, remove the others: tarn node remove NODE",
	}}
}

// makeRoom returns the advice for one full disk, or "". A write needs two disks of one tier on different nodes, so it
// prefers the fastest tier, and there a node without a writable disk.
func (f Facts) makeRoom(isFull func(DiskReport) bool) string {
	for _, tier := range disktier.Names {
		writable := map[string]int{}
		var full []*topology.Disk
		for _, d := range f.Disks {
			switch r, _ := f.report(d); {
			case d.Tier != tier:
			case isFull(r):
				full = append(full, d)
			case f.AcceptsRows(d):
				writable[d.Node]++
			}
		}
		if len(full) > 0 {
			d := slices.MinFunc(full, func(a, b *topology.Disk) int { return writable[a.Node] - writable[b.Node] })
			r, _ := f.report(d)
			return cmp.Or(f.fillOf(d, r).Next, "add a disk: "+f.addDisk(d))
		}
	}
	return ""
}

// nodesThatFailWrites returns the names of the nodes that refuse writes, or whose last write has failed.
func (f Facts) nodesThatFailWrites() (names []string) {
	for _, n := range f.Nodes {
		r := f.Reports[n.ID]
		isFull := slices.ContainsFunc(r.Dirs, func(d DirReport) bool { return d.RefusesWrites })
		if isFull || r.LacksFiles || r.WriteError != "" {
			names = append(names, n.Name)
		}
	}
	return names
}

// calls omits the text of errors, because it may name tables.
func (f Facts) calls() (all []wire.Problem) {
	for _, n := range f.Nodes {
		if code := f.Reports[n.ID].CallError; code != "" {
			all = append(all, wire.Problem{
				Code:  CallsFailing,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("a call to node %s has just failed with the error code %s", n.Name, code),
				Next:  fmt.Sprintf(`search the log of node %s for "call failed"`, n.Name),
			})
		}
	}
	return all
}

// elections returns a problem if all nodes have seen many elections. A node that restarts counts from zero, so a
// rolling restart is no problem.
func (f Facts) elections() []wire.Problem {
	var counts []int
	for _, r := range f.Reports {
		counts = append(counts, r.Elections)
	}
	if len(counts) == 0 || slices.Min(counts) <= maxElections {
		return nil
	}
	return []wire.Problem{{
		Code:  LeaderUnstable,
		Level: wire.LevelWarning,
		Text: fmt.Sprintf("there were %d elections in %v, and writes wait for each",
			slices.Min(counts), ElectionWindow),
		Next: "check the network, the load and the disk of --dir on each voter: tarn doctor",
	}}
}
