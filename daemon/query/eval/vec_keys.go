package eval

// VecKeys is a hash table that assigns ids, from 0, to a column's distinct values in order of first appearance. Null is an
// ordinary value. The zero value is an empty table. All input vectors must have the same type.
type VecKeys struct {
	ints  IntKeys
	texts TextKeys // numbers strings, and the sort keys of other types
	null  int32    // the number of null, plus one; 0: none yet
	n     int      // values, with null
}

// Number sets out to the id of each row's value, adding new values; v must not be a constant. It calls fresh for the first row
// with each new value, after setting that row's id.
func (t *VecKeys) Number(out []int32, v *Vec, fresh func(row int)) {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		t.ints.Reserve(v.Ints)
		numberValues(t, out, t.ints.Number, v.Ints, v.Valid, fresh)
	case PhysicalUint:
		numberValues(t, out, t.ints.Number, Convert(v.Uints, func(v uint64) int64 { return int64(v) }), v.Valid, fresh)
	case PhysicalFloat:
		numberValues(t, out, t.ints.Number, Ranks(v.Floats), v.Valid, fresh)
	case PhysicalBool:
		numberValues(t, out, t.ints.Number, Convert(BytesOf(v), func(v uint8) int64 { return int64(v) }), v.Valid, fresh)
	case PhysicalStr:
		numberValues(t, out, t.texts.Number, v.Strs, v.Valid, fresh)
	default:
		numberValues(t, out, t.texts.Number, sortKeys(v, len(out)), nil, fresh)
	}
}

// numberValues assigns ids to the values of one physical type, for VecKeys.Number. Rows not in valid are null. Consecutive
// equal values need no lookup.
func numberValues[K comparable](t *VecKeys, out []int32, number func(K) (int32, bool), values []K, valid Bits, fresh func(int)) {
	last := int32(-1)
	for i, v := range values {
		if valid != nil && !valid.Has(i) {
			if t.null == 0 {
				t.n++
				t.null = int32(t.n)
				out[i] = t.null - 1
				fresh(i)
			}
			out[i] = t.null - 1
			last = -1
			continue
		}
		if last >= 0 && v == values[i-1] {
			out[i] = last
			continue
		}
		id, isNew := number(v)
		if t.null > 0 && id >= t.null-1 { // null has a number, too
			id++
		}
		out[i] = id
		last = id
		if isNew {
			t.n++
			fresh(i)
		}
	}
}

// sortKeys encodes each of n rows as a string. Equal values have equal strings.
func sortKeys(v *Vec, n int) []string {
	var arena []byte
	ends := make([]int, n)
	for i := range n {
		arena = AppendSortKey(arena, v, i, false, false)
		ends[i] = len(arena)
	}

	text := ViewString(arena)
	start := 0
	out := make([]string, n)
	for i, end := range ends {
		out[i] = text[start:end]
		start = end
	}
	return out
}

// Text returns the string with the given id, which must not be null's id. The hash table owns its memory.
func (t *VecKeys) Text(number int32) string {
	if t.null > 0 && number >= t.null {
		number--
	}
	return t.texts.Keys[number]
}

// Bytes returns the hash table's memory use.
func (t *VecKeys) Bytes() int64 { return t.ints.Bytes() + t.texts.Bytes() }
