package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
)

// Each replica hashes some of its states, and compares them with the hashes that the voters have of the same indexes.
// It takes the state after the first command of each hashInterval, by the time that the leader has put into the log,
// so busy replicas choose the same indexes. It also takes its newest state, which idle replicas share. A wrong choice
// only delays the comparison. See docs/internals/catalog.md#comparing-replicas.

const (
	hashInterval = 10 * time.Second
	hashTimeout  = 2 * time.Second // for the answers of the voters
	keptHashes   = 64              // those of at least three minutes
)

// IndexedHash is the hash of a replica's state at one log index. Nodes exchange it as JSON.
type IndexedHash struct {
	Index uint64         `json:"index"`
	Hash  statehash.Hash `json:"hash"`
}

// hashHistory has a replica's recent hashes, by ascending index. It is immutable.
type hashHistory []IndexedHash

func (all hashHistory) search(index uint64) (int, bool) {
	return slices.BinarySearchFunc(all, index, func(h IndexedHash, i uint64) int { return cmp.Compare(h.Index, i) })
}

func (all hashHistory) at(index uint64) (statehash.Hash, bool) {
	if i, found := all.search(index); found {
		return all[i].Hash, true
	}
	return 0, false
}

func (all hashHistory) with(h IndexedHash) hashHistory {
	next := slices.Clone(all)
	if i, found := all.search(h.Index); found {
		next[i] = h
	} else {
		next = slices.Insert(next, i, h)
	}
	return next[max(0, len(next)-keptHashes):]
}

// hashSampler passes the first state of each hashInterval from the state machine to the job.
type hashSampler struct {
	interval time.Time // that of the last command; only the state machine uses it
	due      atomic.Pointer[catalog.State]
	wake     job.Signal // nil: the node has no network
}

// observe is called with the state after each command.
func (s *hashSampler) observe(l *raft.Log, after *catalog.State) {
	interval := l.AppendedAt.Truncate(hashInterval)
	if s.wake == nil || interval.Equal(s.interval) {
		return
	}
	s.interval = interval
	s.due.Store(after)
	s.wake.Send()
}

// Mismatch says that a voter had another hash than this replica, at the newest index that both have hashed. Nodes
// exchange it as JSON.
type Mismatch struct {
	Node  string        `json:"node"`
	Epoch catalog.Epoch `json:"epoch"` // of Node, at the time of the comparison
	Index uint64        `json:"index"`

	// IsOutvoted means that a majority of three or more voters has the hash of this replica.
	IsOutvoted bool `json:"is_outvoted,omitempty"`
}

// hashComparison has the hashes of a replica, and those that the other voters have sent.
type hashComparison struct {
	own    hashHistory
	others map[string]hashHistory // by voter
	voters int                    // including those that have not answered
	votes  bool                   // this replica is one of the voters
}

// majorityAt returns the hash on which a majority of three or more voters agree.
func (c hashComparison) majorityAt(own IndexedHash) (_ statehash.Hash, exists bool) {
	counts := map[statehash.Hash]int{}
	if c.votes {
		counts[own.Hash]++
	}
	for _, history := range c.others {
		if h, ok := history.at(own.Index); ok {
			counts[h]++
		}
	}
	for h, count := range counts {
		if c.voters >= 3 && count > c.voters/2 {
			return h, true
		}
	}
	return 0, false
}

// outvotedAt returns the newest index with a majority, if that majority has another hash than this replica.
func (c hashComparison) outvotedAt() (index uint64, isOutvoted bool) {
	for _, own := range slices.Backward(c.own) {
		if majority, exists := c.majorityAt(own); exists {
			return own.Index, majority != own.Hash
		}
	}
	return 0, false
}

// compareWith compares the newest index that this replica and a voter have both hashed. The mismatch is nil if the
// hashes are equal, or if there is no such index.
func (c hashComparison) compareWith(voter string) (_ *Mismatch, isCompared bool) {
	for _, own := range slices.Backward(c.own) {
		other, ok := c.others[voter].at(own.Index)
		if !ok {
			continue
		}
		if other == own.Hash {
			return nil, true
		}
		majority, exists := c.majorityAt(own)
		return &Mismatch{Node: voter, Index: own.Index, IsOutvoted: exists && majority == own.Hash}, true
	}
	return nil, false
}

// newestComparedIndex returns the newest index that this replica and any voter have both hashed.
func (c hashComparison) newestComparedIndex() (index uint64, exists bool) {
	for _, own := range slices.Backward(c.own) {
		for _, history := range c.others {
			if _, ok := history.at(own.Index); ok {
				return own.Index, true
			}
		}
	}
	return 0, false
}

// hashCheck is the state of the job that compares hashes.
type hashCheck struct {
	cache statehash.Cache // only the job uses it

	mu         sync.Mutex
	own        hashHistory
	mismatches map[string]Mismatch // by node; they stay while the node does not answer

	comparedIndex uint64    // the newest that was compared with a voter
	comparedAt    time.Time // see Uncompared; zero: there is no job
}

// Uncompared returns how long this replica has gone without comparing a current hash with a voter. It does not count
// the time without a leader, which has its own alarm, or without another voter.
func (c *Catalog) Uncompared() time.Duration {
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	if c.hashes.comparedAt.IsZero() {
		return 0
	}
	return time.Since(c.hashes.comparedAt)
}

// Hashes returns the hashes of this replica's recent states, by ascending index. Do not change the slice.
func (c *Catalog) Hashes() []IndexedHash {
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	return c.hashes.own
}

// Mismatches returns the voters whose catalogs differ from this replica, ordered by node. It omits those that have
// started again since, because they may have been rebuilt.
func (c *Catalog) Mismatches() (all []Mismatch) {
	view := c.View()
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(c.hashes.mismatches)) {
		if m := c.hashes.mismatches[node]; view.Epochs.Of(node) <= m.Epoch {
			all = append(all, m)
		}
	}
	return all
}

// HashJob returns the job that compares this replica with the voters. Start it once, on a node with a network.
//
// If a majority of three or more voters agree on another hash, the job marks the replica, which then never opens again,
// and calls diverged once. That must stop the node, without waiting for the job.
func (c *Catalog) HashJob(diverged func(context.Context, error)) job.Job {
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	c.hashes.comparedAt = time.Now()

	hasDiverged := false
	run := func(ctx context.Context) error {
		if hasDiverged {
			return nil
		}
		index, isOutvoted := c.compareHashes(ctx)
		if !isOutvoted {
			return nil
		}
		if err := c.store.SetUint64(keyDiverged, index); err != nil {
			return fmt.Errorf("marking the catalog as diverged: %w", err)
		}
		hasDiverged = true
		diverged(ctx, c.cfg.withAdvice(DivergedError(index)))
		return nil
	}
	return job.Job{Name: "catalog-hash", Every: hashInterval, Wake: c.fsm.sampler.wake, Run: run}
}

// compareHashes is one run of the HashJob.
func (c *Catalog) compareHashes(ctx context.Context) (index uint64, isOutvoted bool) {
	sampled := c.fsm.sampler.due.Swap(nil)
	servers := c.Servers()
	if len(servers) > 1 {
		c.recordHash(sampled)
		c.recordHash(c.View())
	}

	comparison := c.askVoters(ctx, servers)
	c.recordMismatches(comparison)
	c.recordProgress(comparison)
	return comparison.outvotedAt()
}

// recordHash ignores nil.
func (c *Catalog) recordHash(s *catalog.State) {
	if s == nil {
		return
	}
	h := IndexedHash{s.Index(), s.Hash(&c.hashes.cache)}
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	c.hashes.own = c.hashes.own.with(h)
}

// askVoters collects the hashes of the other voters in parallel. A voter that does not answer has an empty history.
func (c *Catalog) askVoters(ctx context.Context, servers []Server) hashComparison {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()

	result := hashComparison{own: c.Hashes(), others: map[string]hashHistory{}}
	var mu sync.Mutex
	var asked contain.WaitGroup
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		result.voters++
		if s.Node == c.cfg.Node {
			result.votes = true
			continue
		}
		asked.Go(func() {
			history, err := c.cfg.Peers.Hashes(ctx, s.Node)
			if err != nil {
				c.cfg.Logger.Debug("cannot get the catalog hashes of a node", "node", s.Node, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			result.others[s.Node] = history
		})
	}
	asked.Wait()
	return result
}

func (c *Catalog) recordMismatches(comparison hashComparison) {
	view := c.View()
	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()

	next := map[string]Mismatch{}
	for voter := range comparison.others {
		earlier, hasDiffered := c.hashes.mismatches[voter]
		m, isCompared := comparison.compareWith(voter)
		if !isCompared && hasDiffered {
			next[voter] = earlier
		}
		if m == nil {
			continue
		}
		if !hasDiffered {
			c.cfg.Logger.Error("the catalog differs from that of another node", "node", voter, "index", m.Index)
		}
		m.Epoch = view.Epochs.Of(voter)
		next[voter] = *m
	}
	c.hashes.mismatches = next
}

// recordProgress restarts the time of Uncompared. An old index does not count again, because a voter that has stopped
// hashing still sends its old hashes.
func (c *Catalog) recordProgress(comparison hashComparison) {
	isExpected := c.Leader() != "" && len(comparison.others) > 0
	index, isCompared := comparison.newestComparedIndex()
	isCurrent := isCompared && index == comparison.own[len(comparison.own)-1].Index

	c.hashes.mu.Lock()
	defer c.hashes.mu.Unlock()
	if !isExpected || isCurrent || index > c.hashes.comparedIndex {
		c.hashes.comparedAt = time.Now()
	}
	c.hashes.comparedIndex = max(c.hashes.comparedIndex, index)
}

// keyDiverged is the stable store key with the index at which the voters have outvoted this replica. Without it, a
// restarted node would serve its wrong catalog until the next comparison. It is part of the disk format.
var keyDiverged = []byte("tarn.diverged")

// DivergedError returns the error of a replica that the voters have outvoted at a log index.
func DivergedError(index uint64) *fault.Error {
	return fault.Errorf(fault.Corrupt,
		"the catalog of this node has diverged: at log entry %d, a majority of the voters agree on another hash", index)
}

// divergedAt returns the index at which a replica was outvoted, or 0.
func divergedAt(store raft.StableStore) (uint64, error) {
	index, err := store.GetUint64(keyDiverged)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return index, err
}

// checkNotDiverged rejects the Raft store of a replica that was outvoted.
func checkNotDiverged(store raft.StableStore) error {
	index, err := divergedAt(store)
	if err != nil || index == 0 {
		return err
	}
	return DivergedError(index)
}
