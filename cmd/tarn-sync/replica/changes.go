package replica

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// changes is the net effect of a sequence of events on one table. It does no I/O.
type changes struct {
	identity []int // the cells that identify a row: the key, or all stored cells
	stored   []int // the cells that the lake stores
	hasKey   bool

	isTruncated bool // before the entries
	entries     []entry
	byIdentity  map[string]int
	scratch     []byte
}

// entry is the last version of a row.
type entry struct {
	row cdc.Row
	// with a key, 1 for an upsert and -1 for a delete; otherwise the number of added copies, which may be negative
	count int

	// origin is set if row has unchanged cells. It has the key of the lake's row with their values.
	origin cdc.Row
}

func newChanges(l layout) *changes {
	return &changes{identity: l.identity().cells, stored: l.cells, hasKey: len(l.key) > 0, byIdentity: map[string]int{}}
}

func (c *changes) isEmpty() bool { return !c.isTruncated && len(c.entries) == 0 }

func (c *changes) reset() {
	c.isTruncated = false
	c.entries = nil
	c.byIdentity = map[string]int{}
}

func (c *changes) truncate() {
	c.reset()
	c.isTruncated = true
}

var errNoValue = errors.New("the log omits an unchanged value, and the lake lacks the row with that value")

// add applies an insert (old is nil), a delete (row is nil) or an update. It reports whether a value must be read from
// the lake.
func (c *changes) add(old, row cdc.Row) (needsLake bool, err error) {
	var origin cdc.Row
	if row != nil && hasUnchanged(row, c.stored) {
		origin, err = c.complete(old, row)
	}
	switch {
	case err != nil:
		return false, err
	case !c.hasKey:
		c.count(old, -1)
		c.count(row, 1)
		return false, nil
	case old != nil:
		*c.entry(old) = entry{row: old, count: -1}
	}
	if row != nil {
		*c.entry(row) = entry{row, 1, origin}
	}
	return origin != nil, nil
}

func (c *changes) count(row cdc.Row, n int) {
	if row != nil {
		e := c.entry(row)
		e.row = row
		e.count += n
	}
}

// complete replaces the unchanged cells of an updated row by values of the old row or of an earlier entry, and returns
// the origin of the remaining cells.
func (c *changes) complete(old, row cdc.Row) (origin cdc.Row, _ error) {
	if old != nil {
		fillUnchanged(row, old)
	} else {
		old = row
	}
	switch {
	case hasUnchanged(row, c.identity):
		return nil, errNoValue
	case !hasUnchanged(row, c.stored):
		return nil, nil
	}

	i, found := c.byIdentity[string(c.identityOf(old))]
	switch {
	case !found && !c.isTruncated:
		return old, nil
	case !found || c.entries[i].count < 0:
		return nil, errNoValue
	}
	fillUnchanged(row, c.entries[i].row)
	if !hasUnchanged(row, c.stored) {
		return nil, nil
	}
	if c.entries[i].origin == nil { // the earlier row has a null, which is never omitted
		return nil, errNoValue
	}
	return c.entries[i].origin, nil
}

func fillUnchanged(row, from cdc.Row) {
	for i, cell := range row {
		if cdc.IsUnchanged(cell) && from[i] != nil {
			row[i] = from[i]
		}
	}
}

func hasUnchanged(row cdc.Row, cells []int) bool {
	return slices.ContainsFunc(cells, func(i int) bool { return cdc.IsUnchanged(row[i]) })
}

// entry returns the entry for a row's identity, which is zero if it is new.
func (c *changes) entry(row cdc.Row) *entry {
	id := c.identityOf(row)
	i, found := c.byIdentity[string(id)]
	if !found {
		i = len(c.entries)
		c.byIdentity[string(id)] = i
		c.entries = append(c.entries, entry{})
	}
	return &c.entries[i]
}

// identityOf returns bytes that are valid until the next call.
func (c *changes) identityOf(row cdc.Row) []byte {
	id := c.scratch[:0]
	for _, i := range c.identity {
		if row[i] == nil {
			id = append(id, 0)
		} else {
			id = append(binary.AppendUvarint(id, uint64(len(row[i]))+1), row[i]...)
		}
	}
	c.scratch = id
	return id
}

// split returns the rows to delete, and the rows to add with their origins, which are nil for complete rows.
func (c *changes) split() (deleted, added, origins []cdc.Row) {
	for _, e := range c.entries {
		for range -e.count {
			deleted = append(deleted, e.row)
		}
		for range e.count {
			added = append(added, e.row)
			origins = append(origins, e.origin)
		}
	}
	return deleted, added, origins
}
