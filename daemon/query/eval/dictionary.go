package eval

import "slices"

// PerDictionaryValue evaluates n once for each dictionary value of the string column that it reads. Row i of b has the result
// values[codes[i]]; values may have duplicates and nulls. values is nil if n reads other columns or fails for a value, or if the
// dictionary is not much smaller than the batch.
func PerDictionaryValue(n Node, b *Batch) (values *Vec, codes []int32) {
	slots := SlotsOf(n)
	if len(slots) != 1 {
		return nil, nil
	}
	c := &b.Cols[slots[0]]
	if c.Enc == nil || c.Enc.Text() == nil || CodesOf(c) == nil || 2*c.Distinct > b.N {
		return nil, nil
	}

	dictionary, stored := DictionaryOf(c)
	codes = Convert(ReadInts(stored, b.Rows), func(code int64) int32 { return int32(code) })
	if valid := ValidRows(c.Enc, b.Rows); valid != nil {
		for row := range codes {
			if !valid.Has(row) {
				codes[row] = int32(dictionary.N)
			}
		}
		dictionary = WithNull(dictionary)
	}

	distinct := &Batch{N: dictionary.N, Cols: make([]Column, len(b.Cols))}
	distinct.Cols[slots[0]].Vec = dictionary
	values, err := n.Eval(distinct, nil)
	if err != nil { // perhaps for a value that no live row has
		return nil, nil
	}
	return values.Expand(), codes
}

// WithNull returns the strings of v, which has no nulls, followed by a null.
func WithNull(v *Vec) *Vec {
	return &Vec{Typ: v.Typ, N: v.N + 1, Strs: append(slices.Clone(v.Strs), ""), Valid: Fill(v.N+1, func(i int) bool { return i < v.N })}
}
