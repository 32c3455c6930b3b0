package scan

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// groups numbers the distinct GROUP BY keys in order of first appearance. Null is an ordinary key. Without keys there
// is one group.
//
// Keys are packed into integers. Groups that do not come from rows, such as groups received from another node, store
// their keys as columns.
type groups struct {
	shared *keyPacker // shared by the whole query; nil without keys
	n      int

	packed eval.TupleKeys // by group
	layout *packedLayout  // layout of packed; nil if no keys are packed

	columns []*eval.Vec // set by setKeys

	byRow bool    // each row of a block is a separate group, so keys may repeat
	into  []int32 // memory for the result of numberGroups
}

func newGroups(p *Plan) *groups {
	g := &groups{shared: p.keyPacker}
	g.empty()
	return g
}

// empty removes all GROUP BY groups, but keeps their key buffer for reuse.
func (g *groups) empty() {
	g.setPacked(g.packed.Keys[:0], nil, 0)
	g.columns = nil
	g.byRow = false
	if g.shared == nil {
		g.n = 1
	}
}

func (g *groups) size() int64 { return g.packed.Bytes() + bytesOfKeys(g.columns) }

// number returns each row's GROUP BY group number, and adds groups for new keys. The result may be allocated from mem.
func (g *groups) number(keys []rowKey, n int, mem *eval.Arena) []int32 {
	layout := g.shared.fit(keys)
	if g.byRow {
		g.setPacked(layout.pack(g.packed.Keys, keys, n), layout, n)
		return firstRows(n)
	}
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
	g.columns = keys
	g.n = n
}

// numberGroups maps each group of o to its number in g, adding new groups. The result is valid until the next call.
func (g *groups) numberGroups(o *groups) []int32 {
	if g.shared == nil || o.n == 0 {
		return nil
	}

	packed := o.packed.Keys
	layout := o.layout
	if layout == nil {
		packed, layout = g.shared.pack(nil, eval.Convert(o.columns, keyOfVec), o.n)
	}
	g.into = resized(g.into, o.n)
	return g.numberPacked(g.into, g.inSameLayout(packed, layout))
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

// keyVecs returns the GROUP BY keys of all groups, one vector per key column.
func (g *groups) keyVecs() []*eval.Vec { return g.keysAt(nil) }

// keysAt returns the GROUP BY keys of the given groups, or of all groups for nil.
func (g *groups) keysAt(rows []int32) []*eval.Vec {
	if g.shared == nil {
		return nil
	}
	keys := make([]*eval.Vec, len(g.shared.keys))
	for i := range keys {
		keys[i] = g.keyAt(i, rows)
	}
	return keys
}

// keyAt is like keysAt, for key column i.
func (g *groups) keyAt(i int, rows []int32) *eval.Vec {
	switch {
	case g.layout != nil:
		return g.shared.values(i, g.layout.unpack(i, g.packed.Keys, rows))
	case g.n == 0:
		return &eval.Vec{Typ: g.shared.keys[i].column.V.Typ}
	}
	return picked(g.columns[i], rows)
}

// bytesOfKeys returns the approximate memory use of GROUP BY key columns.
func bytesOfKeys(keys []*eval.Vec) (n int64) {
	for _, k := range keys {
		n += int64(16 * k.N)
		for _, s := range k.Strs {
			n += int64(len(s))
		}
	}
	return n
}
