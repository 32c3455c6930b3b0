package lifecycle

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering/policy"
)

// Reads counts partition reads, for tables whose storage policy depends on them. The count decays exponentially:
//
//	count = sum of exp(-age / week) over all reads
//
// So a partition that is always read n times a week has a count of about n. The node that plans a query counts it, and
// nodes exchange their counts. It is safe for concurrent use.
type Reads struct {
	Now func() time.Time

	mu     sync.Mutex
	own    map[readKey]readCount // reads that this node has planned
	others map[readKey]float64   // sum of the other nodes' counts; see SetOthers
}

// readKey identifies a table partition for read counting; see groupKey.
type readKey struct {
	table     catalog.TableID
	partition string
}

// readCount is a decaying read count, with the time of its last update.
type readCount struct {
	count     float64
	updatedAt time.Time
}

func (c readCount) valueAt(now time.Time) float64 {
	return c.count * math.Exp(-float64(now.Sub(c.updatedAt))/float64(policy.Week))
}

// PartitionReads is a partition's read count, as it is saved and sent to other nodes.
type PartitionReads struct {
	Table     catalog.TableID `json:"table"`
	Partition string          `json:"partition"`
	Count     float64         `json:"count"`
}

const (
	maxReads = 10_000 // only the most read partitions keep a count
	minReads = 0.1    // a lower count is forgotten
)

// Count records a query's read for each partition that its segments belong to.
func (r *Reads) Count(t *catalog.Snapshot, segments iter.Seq[*catalog.Segment]) {
	by := tablerules.PolicyOf(t.Options)
	if by == nil || len(by.Keep) == 0 || len(t.PartitionBy) == 0 {
		return
	}

	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.own == nil {
		r.own = map[readKey]readCount{}
	}

	seen := map[string]bool{}
	for seg := range segments {
		key := groupKey(seg)
		if seen[key] {
			continue
		}
		seen[key] = true
		at := readKey{t.ID, key}
		if before, known := r.own[at]; known || len(r.own) < maxReads {
			r.own[at] = readCount{before.valueAt(now) + 1, now}
		}
	}
}

// weeklyReads estimates how often all nodes have read a partition in the last week.
func (r *Reads) weeklyReads(table catalog.TableID, group string) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := readKey{table, group}
	return r.own[at].valueAt(r.Now()) + r.others[at]
}

// Own returns this node's read counts, the highest first. It drops negligible counts.
func (r *Reads) Own() (all []PartitionReads) {
	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for at, c := range r.own {
		count := c.valueAt(now)
		if count < minReads {
			delete(r.own, at)
			continue
		}
		all = append(all, PartitionReads{at.table, at.partition, count})
	}
	slices.SortFunc(all, func(a, b PartitionReads) int {
		return cmp.Or(
			cmp.Compare(b.Count, a.Count),
			cmp.Compare(a.Table, b.Table),
			cmp.Compare(a.Partition, b.Partition),
		)
	})
	return all
}

// SetOthers replaces the read counts of the other nodes.
func (r *Reads) SetOthers(nodes [][]PartitionReads) {
	others := map[readKey]float64{}
	for _, counts := range nodes {
		for _, c := range counts[:min(len(counts), maxReads)] {
			others[readKey{c.Table, c.Partition}] += c.Count
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.others = others
}

// Forget drops this node's read counts of a table.
func (r *Reads) Forget(table catalog.TableID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.own, func(at readKey, _ readCount) bool { return at.table == table })
}

// Save writes this node's read counts to a file, encrypted unless keys is nil, because partition names are values of
// rows.
func (r *Reads) Save(keys *crypt.Keyring, file string) error {
	text, err := json.Marshal(r.Own())
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", keys.Encrypt(text, 0), 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// Load reads the counts that Save wrote. A missing or damaged file gives no counts.
func (r *Reads) Load(keys *crypt.Keyring, file string) error {
	text, err := nodedir.ReadFile(keys, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var all []PartitionReads
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}

	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.own = map[readKey]readCount{}
	for _, c := range all[:min(len(all), maxReads)] {
		r.own[readKey{c.Table, c.Partition}] = readCount{c.Count, now}
	}
	return nil
}

// groupKey returns the key of a segment's partition, or of the segment itself in an unpartitioned table; see Group.
func groupKey(seg *catalog.Segment) string {
	if len(seg.Partition) == 0 {
		return seg.ID.String()
	}
	return schema.PartitionKey(seg.Partition)
}
