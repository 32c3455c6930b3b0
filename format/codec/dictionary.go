package codec

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/seeded"
)

// Dictionary: a code for each row, and the distinct values in ascending order. The parameter is the number of values.
// Two nodes: the codes (Word8, Word16 or Word32, the narrowest that the number of values allows), then the values (of
// the node's own shape). Because the values are sorted, codes compare like values.

// planDictionary adds dictionary encoding as a candidate for an integer column. It stops as soon as there are too many
// distinct values to beat the best candidate so far.
func planDictionary[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], r planLimits) {
	limit := dictionaryLimit(plan.cost, len(v))
	if limit < 2 {
		return
	}
	addValues := func(t *wordTable) bool { return addWords(t, v) }
	if !e.words.build(len(v), limit, addValues) {
		return
	}

	codes := min(packedCodes(len(v), len(e.words.keys)), s.runs*3)
	if codes*costDictionary/100 < plan.cost {
		priceDictionary(e, plan, v, s, r)
	}
}

// priceDictionary computes the encoded size of the dictionary in the encoder's hash table: its values plus its codes.
func priceDictionary[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], r planLimits) {
	keys := e.words.keys
	order, rank := ranks(len(keys), func(a, b uint32) int {
		return cmp.Compare(keys[a]^uint64(s.flip), keys[b]^uint64(s.flip))
	})
	values := make([]T, len(keys))
	for i, k := range order {
		values[i] = T(keys[k])
	}

	codesPlan := planCodes(e, new(pastChoice), e.words.codes, rank, len(rank), r)
	valuesPlan := planInts(e, values, s.kind, r.below(Patched, Delta, Scaled, ALP, Decimal))
	plan.offer(codesPlan.cost+valuesPlan.cost+nodeSize, costDictionary, func() {
		e.node(Dictionary, shapeOf[T](), len(v), uint64(len(values)))
		codesPlan.write()
		valuesPlan.write()
	})
}

// dictionaryLimit returns the largest number of distinct values for which a dictionary with n codes can still be
// smaller than cost bytes.
func dictionaryLimit(cost, n int) int {
	limit := min(n/4, 1<<14, cost)
	for limit >= 2 && packedCodes(n, limit) > cost { // the codes alone exceed the cost
		limit /= 2
	}
	return limit
}

func packedCodes(n, distinct int) int { return n * bits.Len(uint(max(distinct, 1)-1)) / 8 }

// addWords assigns a code to each value. It tests the first slot itself, because a call for each value is slow.
func addWords[T kern.Uint](t *wordTable, v []T) bool {
	table := t.table
	codes := t.codes[:len(v)]
	for i, x := range v {
		code := table[seeded.Word(uint64(x))>>(t.shift%64)] - 1
		if int(code) >= len(t.keys) || t.keys[code] != uint64(x) {
			var ok bool
			code, ok = t.add(uint64(x))
			if !ok {
				return false
			}
		}
		codes[i] = code
	}
	return true
}

// ranks sorts the indexes 0 to n-1 by compare. It returns the sorted indexes, and each index's position among them.
func ranks(n int, compare func(a, b uint32) int) (order, rank []uint32) {
	order = make([]uint32, n)
	rank = make([]uint32, n)
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortFunc(order, compare)
	for i, k := range order {
		rank[k] = uint32(i)
	}
	return order, rank
}

// codePlan is a chosen encoding for dictionary codes of any integer width: its size and a function that writes it.
type codePlan struct {
	cost  int
	write func()
	runs  int
}

// planCodes plans the encoding of dictionary codes, remapped through rank unless rank is nil. It uses the narrowest
// integer type for the distinct count.
func planCodes(e *Encoder, c *pastChoice, codes, rank []uint32, distinct int, r planLimits) codePlan {
	r = r.below(Runs, Sparse, Patched)
	switch {
	case distinct <= 1<<8:
		return codePlan(planKnown(e, c, mapCodes[uint8](e, codes, rank), unsigned, r))
	case distinct <= 1<<16:
		return codePlan(planKnown(e, c, mapCodes[uint16](e, codes, rank), unsigned, r))
	}
	return codePlan(planKnown(e, c, mapCodes[uint32](e, codes, rank), unsigned, r))
}

func mapCodes[C kern.Uint](e *Encoder, codes, rank []uint32) []C {
	out := temporary[C](e, len(codes))
	if rank == nil {
		for i, c := range codes {
			out[i] = C(c)
		}
		return out
	}
	for i, c := range codes {
		out[i] = C(rank[c])
	}
	return out
}

// distinct validates and returns a dictionary node's value count.
func (n pageNode) distinct() (int, error) {
	if n.param == 0 || n.param > uint64(n.count) {
		return 0, fmt.Errorf("invalid dictionary of %d values for %d rows", n.param, n.count)
	}
	return int(n.param), nil
}

func getDictionaryInts[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	distinct, err := n.distinct()
	if err != nil {
		return err
	}
	if err := d.Spend(int64(distinct) * int64(wordBytes[T]())); err != nil {
		return err
	}
	switch {
	case distinct <= 1<<8:
		return lookupInts[uint8](d, dst, distinct, depth+1)
	case distinct <= 1<<16:
		return lookupInts[uint16](d, dst, distinct, depth+1)
	}
	return lookupInts[uint32](d, dst, distinct, depth+1)
}

func lookupInts[C, T kern.Uint](d *Decoder, dst []T, distinct, depth int) error {
	codes, err := getCodes[C](d, len(dst), distinct, depth)
	if err != nil {
		return err
	}
	values := make([]T, distinct)
	if err := getInts(d, values, depth); err != nil {
		return err
	}
	for i, c := range codes {
		dst[i] = values[c]
	}
	return nil
}

// getCodes reads n dictionary codes and verifies that all are below distinct, the dictionary size.
func getCodes[C kern.Uint](d *Decoder, n, distinct, depth int) ([]C, error) {
	if err := d.Spend(int64(n) * int64(wordBytes[C]())); err != nil {
		return nil, err
	}
	codes := make([]C, n)
	if err := getInts(d, codes, depth); err != nil {
		return nil, err
	}
	if top := kern.Max(codes); uint64(top) >= uint64(distinct) {
		return nil, fmt.Errorf("code %d is out of range for a dictionary of %d values", top, distinct)
	}
	return codes, nil
}
