package scan

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// groups numbers the distinct GROUP BY keys in order of first appearance. Null is an ordinary key. Without keys there is one
// group.
//
// Keys are packed into integers, unless they have too many combinations. Groups that do not come from rows, such as groups
// received from another node, store their keys as columns.
type groups struct {
	shared *keyPacker // shared by the whole query; nil without keys
	n      int

	packed eval.IntKeys  // by group
	layout *packedLayout // layout of packed; nil if no keys are packed

	columns []*eval.Vec // set by setKeys
	wide    *wideGroups // set if there are too many combinations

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
	g.packed = eval.IntKeys{Keys: g.packed.Keys[:0]}
	g.layout = nil
	g.columns = nil
	g.wide = nil
	g.n = 0
	if g.shared == nil {
		g.n = 1
	}
}

func (g *groups) size() int64 {
	n := g.packed.Bytes() + bytesOfKeys(g.columns)
	if g.wide != nil {
		n += g.wide.size()
	}
	return n
}

// number returns each row's GROUP BY group number, and adds groups for new keys. It returns nil if the key combinations are too
// many to be packed into one integer.
func (g *groups) number(keys []rowKey, n int) []int32 {
	if g.wide != nil {
		return nil
	}
	packed, layout := g.sameLayout(g.shared.pack(nil, keys, n))
	if layout == nil {
		return nil
	}
	if g.byRow {
		g.setPacked(packed, layout)
		return firstRows(n)
	}
	return g.numberPacked(make([]int32, n), packed)
}

func (g *groups) numberPacked(out []int32, packed []int64) []int32 {
	g.packed.NumberAll(out, packed)
	g.n = len(g.packed.Keys)
	return out
}

// numberColumns returns each row's group number for any GROUP BY key columns, and adds groups for new keys. Without keys it
// returns nil.
func (g *groups) numberColumns(keys []*eval.Vec, n int) []int32 {
	if len(keys) == 0 {
		return nil
	}
	if g.shared.fits() {
		if ids := g.number(eval.Convert(keys, keyOfVec), n); ids != nil {
			return ids
		}
	}
	return g.numberWide(keys, n)
}

// numberWide assigns rows to groups whose keys cannot be packed into one integer.
func (g *groups) numberWide(keys []*eval.Vec, n int) []int32 {
	if g.wide == nil {
		g.makeWide(keys)
	}
	out := g.wide.number(make([]int32, n), keys)
	g.n = g.wide.n
	return out
}

// makeWide switches GROUP BY from keys packed into one integer to a hash table per key column (wideGroups). keys supplies the
// key types.
func (g *groups) makeWide(keys []*eval.Vec) {
	wide := newWideGroups(keys)
	if g.n > 0 {
		wide.number(make([]int32, g.n), g.keyVecs())
	}
	g.wide = wide
	g.packed = eval.IntKeys{}
	g.layout = nil
}

// setPacked replaces the GROUP BY groups with one group per element of packed, a row's keys as one integer. It retains the
// slice.
func (g *groups) setPacked(packed []int64, layout *packedLayout) {
	g.packed = eval.IntKeys{Keys: packed}
	g.layout = layout
	g.n = len(packed)
}

// setKeys replaces the GROUP BY groups with n groups, given as key columns. It retains the slice. No group can be added
// afterwards.
func (g *groups) setKeys(keys []*eval.Vec, n int) {
	g.columns = keys
	g.n = n
}

// numberGroups maps each group of o to its number in g, adding new groups. The result is valid until the next call.
func (g *groups) numberGroups(o *groups) []int32 {
	if g.shared == nil || o.n == 0 {
		return nil
	}

	if g.wide == nil {
		packed, layout := o.asPacked()
		packed, layout = g.sameLayout(packed, layout)
		if layout != nil {
			g.into = resized(g.into, o.n)
			return g.numberPacked(g.into, packed)
		}
	}
	return g.numberWide(o.keyVecs(), o.n)
}

// asPacked returns each group's GROUP BY keys packed into one integer, or a nil layout if they do not fit.
func (g *groups) asPacked() ([]int64, *packedLayout) {
	if g.layout != nil || g.wide != nil || !g.shared.fits() {
		return g.packed.Keys, g.layout
	}
	return g.shared.pack(nil, eval.Convert(g.columns, keyOfVec), g.n)
}

// sameLayout re-encodes the given packed GROUP BY keys, or those of g, until both use the same packing and can be compared. It
// returns a nil layout if the keys no longer fit into one integer.
func (g *groups) sameLayout(packed []int64, layout *packedLayout) ([]int64, *packedLayout) {
	if g.n == 0 {
		g.layout = layout
	}

	for layout != nil && layout != g.layout {
		if layout.nth < g.layout.nth && g.layout.extends(layout) {
			return packed, g.layout
		}
		if layout.nth < g.layout.nth {
			packed, layout = g.shared.repack(packed, layout)
			continue
		}
		if layout.extends(g.layout) {
			g.layout = layout
			break
		}
		own, newest := g.shared.repack(g.packed.Keys, g.layout)
		if newest == nil {
			return nil, nil
		}
		g.packed = eval.IntKeys{}
		g.layout = newest
		g.numberPacked(make([]int32, len(own)), own)
	}

	return packed, layout
}

// keyVecs returns the GROUP BY keys of all groups, one vector per key column.
func (g *groups) keyVecs() []*eval.Vec {
	switch {
	case g.layout != nil:
		return g.shared.values(g.packed.Keys, g.layout)
	case g.wide != nil:
		return g.wide.keyVecs()
	case g.n == 0 && g.shared != nil:
		return g.shared.noKeys()
	}
	return g.columns
}

// keysAt returns the GROUP BY keys of the given groups.
func (g *groups) keysAt(rows []int32) []*eval.Vec {
	if g.layout != nil {
		return g.shared.values(eval.Gather(g.packed.Keys, rows), g.layout)
	}
	keys := g.keyVecs()
	for i, k := range keys {
		keys[i] = k.Pick(rows)
	}
	return keys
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

// wideGroups assigns group numbers if the GROUP BY keys cannot be packed into one integer. It gives each column's values ids,
// and then combines the ids pairwise through hash tables.
type wideGroups struct {
	keys []*eval.ColumnBuilder
	n    int

	values []eval.VecKeys // by key: numbers of its values
	pairs  []eval.IntKeys // by key, from the second on: numbers of its combinations with the keys before
	own    [][]int32      // by key: value numbers of the current rows
}

func newWideGroups(keys []*eval.Vec) *wideGroups {
	g := &wideGroups{values: make([]eval.VecKeys, len(keys)), pairs: make([]eval.IntKeys, len(keys)), own: make([][]int32, len(keys))}
	for _, k := range keys {
		g.keys = append(g.keys, eval.NewColumnBuilder(k.Typ))
	}
	return g
}

func (g *wideGroups) size() (n int64) {
	for i, k := range g.keys {
		n += k.Bytes + g.values[i].Bytes() + g.pairs[i].Bytes() + 4*int64(len(g.own[i]))
	}
	return n
}

// number sets out to the group of each row, and adds groups for new keys.
func (g *wideGroups) number(out []int32, keys []*eval.Vec) []int32 {
	for i, k := range keys {
		keys[i] = k.Expand()
		g.own[i] = resized(g.own[i], len(out))
		g.values[i].Number(g.own[i], keys[i], func(int) {})
	}

	copy(out, g.own[0])
	for i := range keys[1:] {
		numberPairs(&g.pairs[i+1], out, g.own[i+1])
	}

	for row, id := range out {
		if int(id) == g.n {
			g.add(keys, row)
		}
	}
	return out
}

// numberPairs combines two GROUP BY columns: it replaces a[i] with the hash table's id for the pair (a[i], b[i]).
func numberPairs(pairs *eval.IntKeys, a, b []int32) {
	last := int64(-1)
	id := int32(0)
	for row, first := range a {
		pair := int64(first)<<32 | int64(b[row])
		if pair != last {
			id, _ = pairs.Number(pair)
			last = pair
		}
		a[row] = id
	}
}

// add adds a group with a row's GROUP BY keys. Strings share the hash tables' memory.
func (g *wideGroups) add(keys []*eval.Vec, row int) {
	for i, k := range keys {
		if eval.PhysicalOf(k.Typ) == eval.PhysicalStr && !k.Null(row) {
			g.keys[i].AppendText(g.values[i].Text(g.own[i][row]))
		} else {
			g.keys[i].AppendAt(k, row)
		}
	}
	g.n++
}

func (g *wideGroups) keyVecs() []*eval.Vec {
	out := make([]*eval.Vec, len(g.keys))
	for i, k := range g.keys {
		out[i] = k.Vec()
	}
	return out
}
