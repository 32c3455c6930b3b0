package feed

import (
	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// diff turns the rows that a commit has removed and added into net changes. With the key id:
//
//	removed    added      changes
//	(1, 'a')   (1, 'a')   none: a rollback or an upsert has written the row again
//	(2, 'b')   (2, 'x')   offset 7: update_preimage, update_postimage
//	(3, 'c')              offset 8: delete
//	           (4, 'd')   offset 9: insert
//
// It reads the removed rows once, because they are scattered over large segments, and keeps only hashes of the added
// rows. Inserts come last, so that an update of a table without a key is a delete and then an insert.
type diff struct {
	added, removed batches
	key            []int // columns; nil: the table has no key
	next           int64 // offset
	emit           func(arrow.RecordBatch, []change) error
}

// change is a row of a batch that goes into the feed.
type change struct {
	row    int32
	kind   string
	offset int64
}

func (d *diff) nextChange(row int, kind string) change {
	d.next++
	return change{int32(row), kind, d.next - 1}
}

// withoutPairs emits all rows, for a commit that has only added rows or only removed rows.
func (d *diff) withoutPairs() error {
	all := func(uint64) bool { return true }
	if err := d.emitWhere(d.removed, wire.ChangeDelete, all); err != nil {
		return err
	}
	return d.emitWhere(d.added, wire.ChangeInsert, all)
}

// emitWhere emits the rows whose positions in the scan match.
func (d *diff) emitWhere(rows batches, kind string, matches func(position uint64) bool) error {
	first := uint64(0)
	for batch, err := range rows {
		if err != nil {
			return err
		}
		var changes []change
		for row := range int(batch.NumRows()) {
			if matches(first + uint64(row)) {
				changes = append(changes, d.nextChange(row, kind))
			}
		}
		first += uint64(batch.NumRows())
		if err := d.emit(batch, changes); err != nil {
			return err
		}
	}
	return nil
}

// bytesPerAddedRow is a pass's memory use per added row.
const bytesPerAddedRow = 96

// withPairs emits the net changes. It divides the rows by hash into a number of passes, to limit its memory.
func (d *diff) withPairs(passes uint64) error {
	inserts := roaring64.New()
	for number := range passes {
		p := &pass{
			diff:    d,
			number:  number,
			of:      passes,
			rows:    map[schema.RowHash]int32{},
			keys:    map[schema.RowHash]keyState{},
			inserts: inserts,
		}
		for _, step := range []struct {
			rows  batches
			visit func(candidate) (change, bool)
		}{{d.added, p.count}, {d.removed, p.classifyRemoved}, {d.added, p.classifyAdded}} {
			if err := p.each(step.rows, step.visit); err != nil {
				return err
			}
		}
	}
	if inserts.IsEmpty() {
		return nil
	}
	return d.emitWhere(d.added, wire.ChangeInsert, inserts.Contains)
}

// pass compares the rows in one hash partition of the keys.
type pass struct {
	*diff
	number, of uint64
	rows       map[schema.RowHash]int32 // added rows that no removed row has canceled
	keys       map[schema.RowHash]keyState
	inserts    *roaring64.Bitmap // positions among the added rows
}

// keyState is what a pass knows about an added key. A key may have had duplicates before it became the primary key.
type keyState struct {
	added    int32
	isPaired bool
	offset   int64 // of the preimage
}

type candidate struct {
	row       int
	position  uint64
	hash, key schema.RowHash
}

// each calls visit for the rows of the pass, and emits the changes that it returns.
func (p *pass) each(rows batches, visit func(candidate) (change, bool)) error {
	first := uint64(0)
	for batch, err := range rows {
		if err != nil {
			return err
		}
		hashes := schema.HashRows(batch.Columns())
		keys := p.hashKeys(batch, hashes)
		var changes []change
		for row, key := range keys {
			if key.Hi%p.of != p.number {
				continue
			}
			if c, isChange := visit(candidate{row, first + uint64(row), hashes[row], key}); isChange {
				changes = append(changes, c)
			}
		}
		first += uint64(len(keys))
		if err := p.emit(batch, changes); err != nil {
			return err
		}
	}
	return nil
}

func (d *diff) hashKeys(batch arrow.RecordBatch, rows []schema.RowHash) []schema.RowHash {
	if d.key == nil {
		return rows
	}
	var columns []arrow.Array
	for _, i := range d.key {
		columns = append(columns, batch.Column(i))
	}
	return schema.HashRows(columns)
}

func (p *pass) count(c candidate) (_ change, isChange bool) {
	p.rows[c.hash]++
	if p.key != nil {
		p.keys[c.key] = keyState{added: p.keys[c.key].added + 1}
	}
	return change{}, false
}

func (p *pass) classifyRemoved(c candidate) (_ change, isChange bool) {
	key, wasAdded := p.keys[c.key]
	switch {
	case p.rows[c.hash] > 0:
		p.rows[c.hash]--
		if wasAdded {
			key.added--
			p.keys[c.key] = key
		}
		return change{}, false
	case key.added > 0 && !key.isPaired:
		p.keys[c.key] = keyState{key.added, true, p.next}
		return p.nextChange(c.row, wire.ChangePreimage), true
	}
	return p.nextChange(c.row, wire.ChangeDelete), true
}

func (p *pass) classifyAdded(c candidate) (_ change, isChange bool) {
	if p.rows[c.hash] == 0 {
		return change{}, false
	}
	p.rows[c.hash]--
	if key := p.keys[c.key]; key.isPaired {
		delete(p.keys, c.key)
		return change{int32(c.row), wire.ChangePostimage, key.offset}, true
	}
	p.inserts.Add(c.position)
	return change{}, false
}
