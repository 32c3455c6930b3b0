package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/internal/tuning"
)

// SpillAfter is the default limit for Spill. It gives manifests of a few thousand entries.
var SpillAfter = 512

func init() { tuning.InTests(&SpillAfter, 8) }

// Manifests returns the manifests that have the state's older entries.
func (s *State) Manifests() manifest.Set { return s.manifests }

// spillStepBytes limits a spill while a large command is under way. It takes about a tenth of a second.
const spillStepBytes = 2 << 20

// Unspilled returns about how many tree nodes are only in memory.
func (s *State) Unspilled() int {
	nodes := s.TableStore.unspilled
	for _, tree := range s.fileMaps() {
		nodes += tree.Unspilled()
	}
	return nodes
}

// Spill returns an equal state whose trees have only their roots in memory, if Unspilled has reached limit. Otherwise
// it returns s. store gets the manifests, unless s already has a store. While a command in parts is incomplete, each
// call does only a step of that work, so that other commands pass between the steps.
//
// It is deterministic like Apply, and has the same rule for concurrent use. Replicas that call it after each command
// get equal manifests, if their builds are equal. No hashed state may depend on that.
func (s *State) Spill(store manifest.Keeper, limit int) *State {
	purged := s.purges.FirstCleanManifest()
	isBehindPurge := s.manifests.Listing().First < purged // its proposer had fewer manifests to rewrite
	if s.Unspilled() < limit && !s.cleansManifests && !isBehindPurge {
		return s
	}

	live := int64(0)
	for _, page := range s.pages() {
		live += page.Bytes()
	}
	w := s.manifests.NewWriter(store, live)
	if s.cleansManifests {
		w.Clean()
	}
	w.CleanBefore(purged)
	if s.parts.Len() > 0 && !s.cleansManifests && !isBehindPurge {
		w.StepBytes = spillStepBytes
	}
	next := *s
	next.cleansManifests = false
	next.Topology = s.Topology.Spill(w)
	collections.Edit(&next.TableStore.segments).Spill(w)
	collections.Edit(&next.TableStore.shared).Spill(w)
	next.Vaults = s.Vaults.Spill(w)
	next.TableStore.spill(w)
	next.manifests = w.Finish(next.pages()...)
	next.summarize() // it would keep the former trees in memory
	return &next
}

// fileMaps returns the trees with an entry for each file. Their order is part of the disk format.
func (s *State) fileMaps() [6]filemap.Tree {
	stripes, shards, members := s.Topology.FileMaps()
	return [...]filemap.Tree{stripes, shards, members, s.TableStore.segments, s.TableStore.shared, s.Vaults.FileMap()}
}

func (s *State) codeFileMaps(c *manifest.Codec) {
	for _, tree := range s.fileMaps() {
		tree.Code(c)
	}
}

// pages returns the references to the highest subtrees that are in manifests.
func (s *State) pages() (refs []*manifest.Ref) {
	for _, tree := range s.fileMaps() {
		refs = tree.AppendPages(refs)
	}
	for t := range s.TableStore.referrers {
		refs = t.AppendPages(refs)
	}
	return refs
}

// spill is not a change of the tables, so it bypasses the change log.
func (ts *TableStore) spill(w *manifest.Writer) {
	for _, tables := range []*collections.Map[TableID, *tableState]{&ts.tables, &ts.purging} {
		for _, t := range (*tables).Values() {
			if next := t.spilled(w); next != t {
				collections.Edit(tables).Set(t.id, next)
			}
		}
	}
	for _, t := range ts.staged.Values() {
		if next := t.spilled(w); next != t.tableState {
			collections.Edit(&ts.staged).Set(t.id, &stagedTable{next, t.staging})
		}
	}
	for _, d := range ts.dropped.Values() {
		next := *d
		next.tableState = d.spilled(w)
		if next.tableState != d.tableState {
			collections.Edit(&ts.dropped).Set(d.id, &next)
		}
	}

	ts.unspilled = 0
	for t := range ts.referrers {
		ts.unspilled += t.Unspilled()
	}
}

func (t *tableState) spilled(w *manifest.Writer) *tableState {
	spilled, isChanged := t.History.Spill(w)
	if !isChanged {
		return t
	}
	next := *t
	next.History = spilled
	return next.publish()
}
