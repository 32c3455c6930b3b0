package bucket

import (
	"container/heap"
	"context"
	"slices"
	"sort"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// keyRange has the keys from from up to, but not including, end. The end "" is unbounded.
type keyRange struct{ from, end string }

func only(key string) keyRange { return keyRange{key, key + "\x00"} }

// withPrefix returns the keys with a prefix, which is valid UTF-8 and so has no byte 0xff.
func withPrefix(prefix string) keyRange {
	end := []byte(prefix)
	if len(end) > 0 {
		end[len(end)-1]++
	}
	return keyRange{prefix, string(end)}
}

func (r keyRange) isOneKey() bool { return len(r.end) == len(r.from)+1 && r == only(r.from) }

func (r keyRange) endsBefore(key string) bool { return r.end != "" && key >= r.end }

func (r keyRange) overlaps(z index.Zone) bool {
	return (z.Max == nil || string(z.Max) >= r.from) && (z.Min == nil || !r.endsBefore(string(z.Min)))
}

// scanner reads the live rows of some tables in key order, by a k-way merge of their sorted segments. It opens a
// segment only when the merge reaches the segment's zone map, and skips keys by binary search. It is not safe for
// concurrent use.
type scanner struct {
	ctx     context.Context
	deleted deletion.Files
	keys    keyRange // that remain
	fields  []int32
	cursors cursors
}

// cursor is a position in a segment.
type cursor struct {
	table   *catalog.Snapshot
	segment *catalog.Segment
	key     string
	isAtKey bool // otherwise key is a lower bound

	reader     *format.Reader // nil before the first seek
	deleted    deletion.Chain // nil before the first candidate row
	block, row int
	keys       *array.String // of the block; nil: not read yet
}

func (s *Service) scan(ctx context.Context, keys keyRange, fields []int32, tables ...*catalog.Snapshot) *scanner {
	sc := &scanner{ctx: ctx, deleted: deletion.Files{Open: s.Engine.Readers.OpenSegment}, keys: keys, fields: fields}
	overlaps := func(seg *catalog.Segment) bool {
		zone, _ := seg.Zones.Of(keyField)
		return keys.overlaps(zone)
	}
	for _, t := range tables {
		for seg := range t.Search(keyField).Walk(func(sub *mvcc.Tree) bool {
			return slices.ContainsFunc(sub.Bounds(), overlaps)
		}) {
			if zone, _ := seg.Zones.Of(keyField); keys.overlaps(zone) {
				sc.cursors = append(sc.cursors, &cursor{table: t, segment: seg, key: max(keys.from, string(zone.Min))})
			}
		}
	}
	heap.Init(&sc.cursors)
	return sc
}

// find returns all rows with a key.
func (s *Service) find(ctx context.Context, key string, tables ...*catalog.Snapshot) ([]*row, error) {
	return s.scan(ctx, only(key), allFields, tables...).read(1)
}

// skipTo skips the keys below key.
func (s *scanner) skipTo(key string) { s.keys.from = max(s.keys.from, key) }

// read returns the next n rows, and all further rows with the last row's key. It returns no row at the end.
func (s *scanner) read(n int) (rows []*row, _ error) {
	type block struct {
		reader *format.Reader
		number int
	}
	byBlock := map[block][]*row{}
	for {
		c, err := s.peek()
		if err != nil {
			return nil, err
		}
		if c == nil || (len(rows) >= n && c.key != rows[len(rows)-1].Key) {
			break
		}
		next := &row{table: c.table, place: place{c.segment, uint32(c.block*format.BlockRows + c.row)}}
		next.Key = c.key
		rows = append(rows, next)
		byBlock[block{c.reader, c.block}] = append(byBlock[block{c.reader, c.block}], next)
		c.row++
		c.isAtKey = false
	}

	for in, some := range byBlock {
		if err := readFields(s.ctx, in.reader, s.fields, some); err != nil {
			return nil, err
		}
	}
	return rows, s.ctx.Err()
}

// peek returns the cursor at the next row, or nil.
func (s *scanner) peek() (*cursor, error) {
	for len(s.cursors) > 0 {
		c := s.cursors[0]
		if c.isAtKey && c.key >= s.keys.from {
			return c, nil
		}
		found, err := s.seek(c)
		if err != nil {
			return nil, err
		}
		if found {
			heap.Fix(&s.cursors, 0)
		} else {
			heap.Pop(&s.cursors)
		}
	}
	return nil, nil
}

// seek advances a cursor to its first live row within the remaining keys, and reports whether there is such a row.
func (s *scanner) seek(c *cursor) (found bool, err error) {
	if c.reader == nil {
		c.reader, err = s.deleted.Open(s.ctx, c.segment)
		if err != nil {
			return false, err
		}
	}
	for ; c.block < c.reader.Blocks(); c.block++ {
		if c.keys == nil {
			c.keys, err = s.readKeys(c)
		}
		if c.keys != nil {
			found, err = s.seekInBlock(c)
		}
		if found || err != nil {
			return found && !s.keys.endsBefore(c.key), err
		}
		c.keys = nil
		c.row = 0
	}
	return false, nil
}

func (s *scanner) seekInBlock(c *cursor) (found bool, err error) {
	if n := c.keys.Len(); c.row < n && c.keys.Value(c.row) < s.keys.from {
		c.row = sort.Search(n, func(row int) bool { return c.keys.Value(row) >= s.keys.from })
	}
	for ; c.row < c.keys.Len(); c.row++ {
		c.key = c.keys.Value(c.row)
		c.isAtKey = true
		if s.keys.endsBefore(c.key) || c.segment.Deleted == nil {
			return true, nil
		}
		if c.deleted == nil {
			c.deleted, err = s.deleted.Chain(s.ctx, c.segment)
		}
		if err != nil || !c.deleted.Contains(uint32(c.block*format.BlockRows+c.row)) {
			return err == nil, err
		}
	}
	return false, nil
}

// readKeys returns the keys of a cursor's block, or nil if the block has none of the remaining keys. They are cached in
// decoded form.
func (s *scanner) readKeys(c *cursor) (*array.String, error) {
	if may, err := s.mayHaveKeys(c); !may || err != nil {
		return nil, err
	}
	return format.Derived(c.reader, uint64(c.block), func() (*array.String, int, error) {
		read, err := c.reader.ReadBlock(s.ctx, memory.DefaultAllocator, c.block, []int32{keyField})
		if err != nil {
			return nil, 0, err
		}
		return read[0].(*array.String), int(read[0].Data().SizeInBytes()), nil
	})
}

// mayHaveKeys checks a block's zone map and, for a single key in a large segment, its Bloom filter.
func (s *scanner) mayHaveKeys(c *cursor) (bool, error) {
	zone, err := c.reader.Zone(keyField, c.block)
	if err != nil || !s.keys.overlaps(zone) {
		return false, err
	}
	if c.reader.Blocks() == 1 || !s.keys.isOneKey() {
		return true, nil
	}
	candidates, err := c.reader.FindRows(s.ctx, &index.Pred{
		Op:    index.Eq,
		Field: keyField,
		Keys:  [][]byte{[]byte(s.keys.from)},
	})
	if err != nil {
		return false, err
	}
	match, err := candidates.Block(c.block, new(index.Mask))
	return match != index.NoRow, err
}

// cursors is a min-heap by key.
type cursors []*cursor

func (h cursors) Len() int           { return len(h) }
func (h cursors) Less(i, j int) bool { return h[i].key < h[j].key }
func (h cursors) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(c any)        { *h = append(*h, c.(*cursor)) }

func (h *cursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
