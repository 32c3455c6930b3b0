package catalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// Recovery records that the catalog was restored from one node's files, because the majority of the Raft voters was
// lost. Commits that only other nodes knew are missing. Nodes with the catalog from before the recovery are locked out:
// see SameLineage.
type Recovery struct {
	Number  uint64       `json:"number"` // recoveries are numbered from 1
	ID      string       `json:"id"`     // distinguishes recoveries with the same number on different nodes
	Node    string       `json:"node"`   // whose files were used
	Time    time.Time    `json:"time"`
	InDoubt []EpochRange `json:"in_doubt"`        // epochs with possibly lost commits, from this and earlier recoveries
	Later   []LaterTable `json:"later,omitempty"` // the rows that were found in their files
	Gaps    []TimeRange  `json:"gaps,omitempty"`  // times with possibly lost commits, likewise
}

// TimeRange is the time between the last command that a catalog recovery found and the recovery. It excludes both.
type TimeRange struct {
	After  time.Time `json:"after"`
	Before time.Time `json:"before"`
}

// EpochRange is an inclusive range of epochs (node incarnations) whose files may belong to commits that a catalog
// recovery lost.
type EpochRange struct {
	First Epoch `json:"first"`
	Last  Epoch `json:"last"`
}

// reservedTables is the number of table ids that a catalog recovery skips, because the lost catalog may have used them.
const reservedTables = 1000

// Recovered returns the state with which the catalog starts after a recovery from quorum loss. Only the given node is
// up. All epochs (node incarnations) are closed, but their uncommitted files are kept: see Verdict. seen is the newest
// epoch of a file on any disk, or 0. It is not a command, because a recovery bypasses the Raft log.
func (s *State) Recovered(node, id string, at time.Time, seen Epoch) *State {
	next := *s
	next.index++
	next.barrier = next.index
	next.forgetProposals()
	at = at.UTC().Round(0)
	if at.After(s.time) {
		next.noteLeap(at)
		next.time = at
	}

	var first Epoch
	next.Epochs, first = s.Epochs.Recovered(seen)
	next.TableStore.lastID += reservedTables
	next.Registry = s.Registry.SkipIDs()
	next.TableStore.changes.index = next.index
	next.by = nil
	next.Leases = nil // they may lack updates, so their clients must send all versions again
	skipReservedVersions(&next)
	next.skipLostSequenceValues()
	next.editTables(func(t *tableState) { t.skipOffsets(&next) })
	next.recovery = Recovery{
		Number:  s.recovery.Number + 1,
		ID:      id,
		Node:    node,
		Time:    next.time,
		InDoubt: append(slices.Clone(s.recovery.InDoubt), EpochRange{first, next.Epochs.Last()}),
		Later:   s.recovery.Later,
		Gaps:    append(slices.Clone(s.recovery.Gaps), TimeRange{s.time, next.time}),
	}

	next.Topology = next.Topology.RecoveredBy(node, next.time)

	return &next
}

// AfterRecovery returns s with its count of catalog recoveries raised to the number that other nodes know, so that the
// next recovery gets a higher number. Call it before Recovered.
func (s *State) AfterRecovery(number uint64) *State {
	if s.recovery.Number >= number {
		return s
	}
	next := *s
	next.recovery.Number = number
	return &next
}

// Recovery returns the catalog's most recent recovery from quorum loss. Its Number is 0 if there was none.
func (s *State) Recovery() Recovery { return s.recovery }

// isRecent reports whether a catalog recovery is so recent that some nodes may not have compared their disks with the
// new catalog.
func (r Recovery) isRecent(now time.Time) bool {
	const comparedWithin = 24 * time.Hour
	return r.Number > 0 && now.Sub(r.Time) < comparedWithin
}

// inDoubt reports whether files from an epoch (node incarnation) may belong to a commit that a catalog recovery lost.
func (r Recovery) inDoubt(e Epoch) bool {
	return slices.ContainsFunc(r.InDoubt, func(x EpochRange) bool { return x.First <= e && e <= x.Last })
}

// InDoubt reports whether a file that the catalog does not know may belong to a commit that was lost when the catalog
// was recovered.
func (s *State) InDoubt(f topology.ShardFile) bool {
	return !s.Topology.HasFile(f.ID) && s.recovery.inDoubt(f.ID.Epoch())
}

// Lineage identifies the catalog's history: the number and id of its newest recovery from quorum loss, or "0". See
// SameLineage.
func (s *State) Lineage() string {
	if s.recovery.Number == 0 {
		return "0"
	}
	return fmt.Sprintf("%d-%s", s.recovery.Number, s.recovery.ID)
}

// SameLineage reports whether two nodes' catalogs stem from the same recovery (see State.Lineage), so that they may
// exchange catalog messages. An empty replica ("") matches all.
func SameLineage(a, b string) bool { return a == b || a == "" || b == "" }

// NewerLineage reports whether the catalog history a stems from a later recovery than b (see State.Lineage).
func NewerLineage(a, b string) bool { return recoveryNumber(a) > recoveryNumber(b) }

func recoveryNumber(lineage string) uint64 {
	number, _, _ := strings.Cut(lineage, "-")
	n, _ := strconv.ParseUint(number, 10, 64) // 0 if it is not a number
	return n
}
