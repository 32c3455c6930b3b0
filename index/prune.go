package index

import "bytes"

// Pred is a filter in the form that indexes evaluate. A leaf compares one field
// with constant keys of the field's type. A condition that no index can
// evaluate becomes an Opaque leaf. Null operands give null results, as in SQL.
type Pred struct {
	Op    PredOp
	Field int32    // the column that a leaf compares
	Keys  [][]byte // Eq…Ge and HasToken have one, Within has two, In has any number; never null
	Args  []*Pred  // And, Or: any number; Not: one
}

// PredOp is a predicate's operator.
type PredOp uint8

// Predicate operators. The numbers are never stored.
const (
	Opaque  PredOp = iota // not known; may have any result for any row
	Never                 // false for every row
	Always                // true for every row
	NullRow               // unknown (null) for every row
	Eq
	Ne
	Lt
	Le
	Gt
	Ge
	In
	IsNull
	HasToken // the key, one token, is in the text (see EachToken)
	Within   // at least the first key, less than the second
	And
	Or
	Not
)

// Verdict is the result of a filter for all rows of a zone map together.
type Verdict uint8

// Results of zone map pruning. None and All are definite; Some means that the rows must be read.
const (
	Some Verdict = iota
	None         // no row makes the predicate true
	All          // every row makes it true
)

// Prune evaluates p against the zone maps of a range of rows. The callback returns the zone map of a field, or false if
// it is unknown; for a column that the rows lack, it must return an all-null zone map. A nil p matches all rows.
func Prune(p *Pred, zone func(field int32) (Zone, bool)) Verdict {
	if p == nil {
		return All
	}
	switch got := outcomesOf(p, zone); {
	case got&canTrue == 0:
		return None
	case got == canTrue:
		return All
	}
	return Some
}

// outcomeSet is the set of a predicate's possible results (true, false, null) for some rows. It may contain results
// that do not occur, but never misses one.
type outcomeSet uint8

const (
	canTrue outcomeSet = 1 << iota
	canFalse
	canNull
	anything = canTrue | canFalse | canNull
)

func outcomesOf(p *Pred, zone func(int32) (Zone, bool)) outcomeSet {
	switch p.Op {
	case Opaque:
		return anything
	case Never:
		return canFalse
	case Always:
		return canTrue
	case NullRow:
		return canNull
	case Not:
		return negate(outcomesOf(p.Args[0], zone))
	case And:
		all := canTrue
		for _, a := range p.Args {
			all = andOutcomes(all, outcomesOf(a, zone))
		}
		return all
	case Or: // by De Morgan
		none := canTrue
		for _, a := range p.Args {
			none = andOutcomes(none, negate(outcomesOf(a, zone)))
		}
		return negate(none)
	}

	z, ok := zone(p.Field)
	switch {
	case ok:
		return leafOutcomes(p, z)
	case p.Op == In && len(p.Keys) == 0:
		return canFalse | canNull
	}

	return anything
}

func negate(o outcomeSet) outcomeSet {
	n := o & canNull
	if o&canTrue != 0 {
		n |= canFalse
	}
	if o&canFalse != 0 {
		n |= canTrue
	}
	return n
}

// andOutcomes evaluates a AND b in three-valued logic.
func andOutcomes(a, b outcomeSet) outcomeSet {
	if a == 0 || b == 0 {
		return 0 // no rows, no outcome
	}

	out := a & b & canTrue
	out |= (a | b) & canFalse

	// The result is null if one side is null and the other is not false.
	const notFalse = canNull | canTrue
	nullFromA := a&canNull != 0 && b&notFalse != 0
	nullFromB := b&canNull != 0 && a&notFalse != 0
	if nullFromA || nullFromB {
		out |= canNull
	}
	return out
}

func leafOutcomes(p *Pred, z Zone) outcomeSet {
	var out outcomeSet
	if p.Op == IsNull {
		if z.Nulls > 0 {
			out |= canTrue
		}
		if z.Nulls < z.Rows {
			out |= canFalse
		}
		return out
	}
	if z.Nulls > 0 {
		out |= canNull
	}
	if z.Nulls == z.Rows {
		return out
	}

	return out | compareZone(p, z)
}

// compareZone returns a comparison's possible results for the non-null rows of zone map z.
func compareZone(p *Pred, z Zone) outcomeSet {
	switch p.Op {
	case HasToken:
		return canTrue | canFalse
	case Within:
		lo := p.Keys[0]
		hi := p.Keys[1]
		mayBeInside := mayHaveAtLeast(z, lo) && mayHaveBelow(z, hi)
		mayBeOutside := mayHaveBelow(z, lo) || mayHaveAtLeast(z, hi)
		return newOutcomeSet(mayBeInside, mayBeOutside)
	case Eq, In:
		return inListOutcomes(p.Keys, z)
	case Ne:
		return negate(inListOutcomes(p.Keys, z))
	case Lt:
		return newOutcomeSet(mayHaveBelow(z, p.Keys[0]), mayHaveAtLeast(z, p.Keys[0]))
	case Ge:
		return newOutcomeSet(mayHaveAtLeast(z, p.Keys[0]), mayHaveBelow(z, p.Keys[0]))
	case Gt:
		return newOutcomeSet(mayHaveAbove(z, p.Keys[0]), mayHaveAtMost(z, p.Keys[0]))
	case Le:
		return newOutcomeSet(mayHaveAtMost(z, p.Keys[0]), mayHaveAbove(z, p.Keys[0]))
	}

	panic("BUG: no zone map rule for the predicate")
}

func newOutcomeSet(mayBeTrue, mayBeFalse bool) outcomeSet {
	var out outcomeSet
	if mayBeTrue {
		out |= canTrue
	}
	if mayBeFalse {
		out |= canFalse
	}
	return out
}

func inListOutcomes(keys [][]byte, z Zone) outcomeSet {
	for _, k := range keys {
		if mayContain(z, k) {
			return newOutcomeSet(true, !isConstant(z))
		}
	}
	return canFalse
}

// isConstant reports whether all non-null values of zone map z are equal.
func isConstant(z Zone) bool {
	return z.MinExact && z.MaxExact && z.Min != nil && bytes.Equal(z.Min, z.Max)
}

// mayHaveBelow reports whether zone map z may hold a value less than k.
func mayHaveBelow(z Zone, k []byte) bool { return z.Min == nil || bytes.Compare(z.Min, k) < 0 }

// mayHaveAbove reports whether zone map z may hold a value greater than k.
func mayHaveAbove(z Zone, k []byte) bool { return z.Max == nil || bytes.Compare(z.Max, k) > 0 }

func mayHaveAtLeast(z Zone, k []byte) bool { return mayHaveAbove(z, k) || mayContain(z, k) }

func mayHaveAtMost(z Zone, k []byte) bool { return mayHaveBelow(z, k) || mayContain(z, k) }

// mayContain reports whether zone map z may contain the value k. Inexact bounds count as possible values, because a
// merged zone map can mark the bound of a real value as inexact.
func mayContain(z Zone, k []byte) bool {
	if z.Min != nil && bytes.Compare(z.Min, k) > 0 {
		return false
	}
	return z.Max == nil || bytes.Compare(k, z.Max) <= 0
}
