package aggregate

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// groups numbers distinct GROUP BY keys, which it packs into integers. Null is an ordinary key. Without keys there is
// one group.
type groups struct {
	shared    *keyPacker // shared by the whole query, or by its partitions; nil without keys
	partition uint8      // see keySplit
	n         int

	packed eval.TupleKeys // by group
	layout *packedLayout  // layout of packed; nil if no keys are packed

	into []int32 // memory for the result of numberGroups
}

func newGroups(p *Plan) *groups {
	g := &groups{shared: p.keyPacker}
	g.empty()
	return g
}

// empty removes all GROUP BY groups, but keeps their key buffer for reuse.
func (g *groups) empty() {
	g.setPacked(g.packed.Keys[:0], nil, 0)
	if g.shared == nil {
		g.n = 1
	}
}

func (g *groups) size() int64 { return g.packed.Bytes() }

// number returns each row's GROUP BY group number, and adds groups for new keys. The result may be allocated from mem.
func (g *groups) number(keys []rowKey, n int, mem *eval.Arena) []int32 {
	g.shared.number(keys, mem)
	layout := g.shared.fit(keys)
	packed := layout.pack(eval.Allocate[int64](mem, n*layout.width), keys, n)
	return g.numberPacked(eval.Allocate[int32](mem, n), g.inSameLayout(packed, layout))
}

func (g *groups) numberPacked(out []int32, packed []int64) []int32 {
	g.packed.NumberAll(out, packed)
	g.n = len(g.packed.Keys) / g.layout.width
	return out
}

// numberColumns is like number, for key columns. Without keys it returns nil.
func (g *groups) numberColumns(keys []*eval.Vec, n int) []int32 {
	if len(keys) == 0 {
		return nil
	}
	return g.number(eval.Convert(keys, keyOfVec), n, nil)
}

// setPacked replaces the GROUP BY groups with n groups, given as packed keys. It retains the slice. No group can be
// added afterwards, unless n is 0.
func (g *groups) setPacked(packed []int64, layout *packedLayout, n int) {
	g.packed = eval.TupleKeys{}
	g.packed.Keys = packed
	g.layout = layout
	g.n = n
}

// setKeys is like setPacked, for key columns.
func (g *groups) setKeys(keys []*eval.Vec, n int) {
	packed, layout := g.shared.pack(nil, eval.Convert(keys, keyOfVec), n)
	g.setPacked(packed, layout, n)
}

// numberGroups maps each group of o to its number in g, adding new groups. The result is valid until the next call.
func (g *groups) numberGroups(o *groups) []int32 {
	g.into = eval.Resized(g.into, o.n)
	if g.shared == nil || o.n == 0 {
		return g.into
	}
	return g.numberPacked(g.into, g.inSameLayout(o.packed.Keys, o.layout))
}

// inSameLayout converts the packed keys and the stored group keys to a common layout, and returns the converted keys.
func (g *groups) inSameLayout(packed []int64, layout *packedLayout) []int64 {
	if g.n == 0 {
		g.layout = layout
	}

	for !layout.isCompatible(g.layout) {
		if layout.nth < g.layout.nth {
			packed, layout = g.shared.repack(packed, layout)
			continue
		}
		ids := make([]int32, g.n)
		own, newest := g.shared.repack(g.packed.Keys, g.layout)
		g.setPacked(nil, newest, 0)
		g.numberPacked(ids, own)
	}

	if layout.nth > g.layout.nth {
		g.layout = layout
	}
	return packed
}

// unpack returns the numbered keys of some groups, of which there must be at least one.
func (g *groups) unpack(rows []int32) []rowKey {
	if g.shared == nil {
		return nil
	}
	keys := make([]rowKey, len(g.shared.keys))
	for i := range keys {
		keys[i] = g.layout.unpack(i, g.packed.Keys, rows)
	}
	if g.shared.split > 0 {
		g.shared.split.undo(g.partition, keys, len(rows))
	}
	return keys
}

// keysAt is like unpack, but returns a vector of values for each key.
func (g *groups) keysAt(rows []int32) (columns []*eval.Vec) {
	for i, k := range g.unpack(rows) {
		columns = append(columns, g.shared.values(i, k))
	}
	return columns
}
