package replica

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxRanges is the number of key ranges of a large table.
const maxRanges = 256

// keyRanges divides a table by the first column of its key. A table without a key is one range.
type keyRanges struct {
	layout layout
	bounds []bound // ascending; range i ends before bound i
}

type bound struct {
	key  []byte // see index.AppendKey
	text string
}

// sample draws bounds from a batch of the first key column, with a probability for each row.
func (k *keyRanges) sample(column arrow.Array, probability float64) {
	text := schema.TextOf(column)
	for i := range column.Len() {
		if rand.Float64() < probability {
			k.bounds = append(k.bounds, bound{index.AppendKey(nil, column, i), fmt.Sprintf("%.60s", text(nil, i))})
		}
	}
	slices.SortFunc(k.bounds, func(a, b bound) int { return bytes.Compare(a.key, b.key) })
	k.bounds = slices.CompactFunc(k.bounds, func(a, b bound) bool { return bytes.Equal(a.key, b.key) })
}

func (k *keyRanges) rangeOf(key []byte) int {
	i, found := slices.BinarySearchFunc(k.bounds, key, func(b bound, key []byte) int {
		return bytes.Compare(b.key, key)
	})
	if found {
		return i + 1
	}
	return i
}

// text describes a range, as in "id >= 100 and id < 200".
func (k *keyRanges) text(i int) string {
	if len(k.bounds) == 0 {
		return "the whole table"
	}
	name := k.layout.keyNames()[0]
	switch i {
	case 0:
		return fmt.Sprintf("%s < %s", name, k.bounds[0].text)
	case len(k.bounds):
		return fmt.Sprintf("%s >= %s", name, k.bounds[i-1].text)
	}
	return fmt.Sprintf("%s >= %s and %[1]s < %[3]s", name, k.bounds[i-1].text, k.bounds[i].text)
}

// identities returns the hash of each row's key, or of the whole row if there is no key.
func (k *keyRanges) identities(columns []arrow.Array) []schema.RowHash {
	if len(k.layout.key) == 0 {
		return schema.HashRows(columns)
	}
	var key []arrow.Array
	for _, i := range k.layout.key {
		key = append(key, columns[i])
	}
	return schema.HashRows(key)
}

// checksum is independent of the order of the rows.
type checksum struct {
	rows int64
	sum  uint64
}

// checksums has a checksum for each key range. It is safe for concurrent use.
type checksums struct {
	*keyRanges
	skipped map[schema.RowHash]bool // identities

	mu   sync.Mutex
	sums []checksum
}

func (k *keyRanges) newChecksums(skipped map[schema.RowHash]bool) *checksums {
	return &checksums{keyRanges: k, skipped: skipped, sums: make([]checksum, len(k.bounds)+1)}
}

func (c *checksums) add(batch arrow.RecordBatch) {
	hashes := schema.HashRows(batch.Columns())
	identities := c.identities(batch.Columns())
	c.mu.Lock()
	defer c.mu.Unlock()
	var key []byte
	for i, hash := range hashes {
		if c.skipped[identities[i]] {
			continue
		}
		if len(c.bounds) > 0 {
			key = index.AppendKey(key[:0], batch.Column(c.layout.key[0]), i)
		}
		sum := &c.sums[c.rangeOf(key)]
		sum.rows++
		sum.sum += hash.Lo
	}
}
