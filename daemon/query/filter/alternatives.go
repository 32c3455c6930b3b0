package filter

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/kern"
)

// alternativesOf splits an OR. It returns nil if a condition below it needs more than one column.
func alternativesOf(n eval.Node) (alternatives [][]*conjunct) {
	needsRows := func(c *conjunct) bool { return len(c.slots) != 1 && c.alternatives == nil }
	for _, operand := range eval.Alternatives(n) {
		all := conjuncts(operand)
		if slices.ContainsFunc(all, needsRows) {
			return nil
		}
		alternatives = append(alternatives, all)
	}
	return alternatives
}

// tryAlternatives evaluates a tree of ANDs and ORs as masks, and reports whether each leaf worked on its stored column.
// If not, masks is unchanged. Such a leaf cannot fail, and null counts as false, because no NOT is above it.
func (c *conjunct) tryAlternatives(b *eval.Batch, masks []kern.Mask) bool {
	failing := slices.Clone(masks)
	passing := make([]kern.Mask, len(masks))
	for _, all := range c.alternatives {
		copy(passing, failing)
		for _, part := range all {
			if b.Ctx.Err() != nil {
				return false
			}
			if !slices.ContainsFunc(passing, hasRows) {
				break
			}
			if !part.tryStored(b, passing) && !part.tryTable(b, passing) {
				return false
			}
		}
		subtract(failing, passing)
	}
	subtract(masks, failing)
	return true
}

func hasRows(m kern.Mask) bool { return m.Any() }

func subtract(masks, other []kern.Mask) {
	for k := range masks {
		masks[k].AndNot(&other[k])
	}
}
