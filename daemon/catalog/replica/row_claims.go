package replica

import (
	"cmp"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// rowClaims are the rows that open transactions of this node have deleted. They reveal a write conflict immediately,
// instead of at commit.
type rowClaims struct {
	mu        sync.Mutex
	bySegment map[catalog.SegmentID]map[*Transaction]*roaring.Bitmap
}

// rowClaim has the rows that one call of Claim has added.
type rowClaim struct {
	segment catalog.SegmentID
	rows    *roaring.Bitmap
}

// Claim records that the transaction deletes rows of a segment. It returns false if another open transaction of this
// node has deleted any of them.
func (t *Transaction) Claim(id catalog.SegmentID, rows *roaring.Bitmap) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := &t.catalog.claims
	all.mu.Lock()
	defer all.mu.Unlock()

	for other, theirs := range all.bySegment[id] {
		if other != t && theirs.Intersects(rows) {
			return false
		}
	}

	if all.bySegment == nil {
		all.bySegment = map[catalog.SegmentID]map[*Transaction]*roaring.Bitmap{}
	}
	if all.bySegment[id] == nil {
		all.bySegment[id] = map[*Transaction]*roaring.Bitmap{}
	}
	before := cmp.Or(all.bySegment[id][t], roaring.New())
	t.claimed = append(t.claimed, rowClaim{id, roaring.AndNot(rows, before)})
	all.bySegment[id][t] = roaring.Or(before, rows)
	return true
}

// undo forgets some claims of a transaction.
func (c *rowClaims) undo(t *Transaction, undone []rowClaim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, claim := range undone {
		if rows := c.bySegment[claim.segment][t]; rows != nil {
			rows.AndNot(claim.rows)
		}
	}
}

// release forgets which rows a transaction has deleted.
func (c *rowClaims) release(t *Transaction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, of := range c.bySegment {
		delete(of, t)
		if len(of) == 0 {
			delete(c.bySegment, id)
		}
	}
}
