package codec

import "github.com/tarnlake/tarn/format/kern"

// Access to single rows. A lookup needs one value out of 65,536. If the
// encoding allows it, the value is read without decoding its vector.

// fewRows is the largest number of values that are read one by one from a
// vector. For more, decoding the vector is faster.
const fewRows = 8

// Gather sets dst[i] to the value of row rows[i], which must exist. It is
// fastest for ascending rows.
func (x *Ints) Gather(dst []int64, rows []int32) {
	for len(rows) > 0 {
		k := rows[0] / kern.Vector
		n := 1
		for n < len(rows) && rows[n]/kern.Vector == k {
			n++
		}
		if one, ok := x.v.(rowView); ok && n <= fewRows {
			for i, row := range rows[:n] {
				dst[i] = one.row(int(row))
			}
		} else {
			vec := takeVector()
			x.v.vector(vec, int(k))
			for i, row := range rows[:n] {
				dst[i] = vec[row%kern.Vector]
			}
			vectorPool.Put(vec)
		}
		dst = dst[n:]
		rows = rows[n:]
	}
}

// rowView is an integer view that can decode a single value without its whole vector.
type rowView interface{ row(i int) int64 }

func (c constantView) row(int) int64 { return int64(c) }

func (p *packedView[T]) row(i int) int64 {
	k := i / kern.Vector
	return widened(p.bases[k]+packedAt(p.packed[p.starts[k]:], int(p.widths[k]), i%kern.Vector), p.signed)
}

func (v *patchedView[T]) row(i int) int64 {
	places, values := v.patchesOf(i / kern.Vector)
	for p, at := range places {
		if int(at) == i%kern.Vector {
			return values[p]
		}
	}
	return v.packedView.row(i)
}

func (w *wordsView[T]) row(i int) int64 { return widened(w.words[i], w.signed) }

func (c *codedView) row(i int) int64 { return c.values[c.codes.row(i)] }

func (v *scaledView[T]) row(i int) int64 {
	return widened(v.base+T(v.x.row(i))*v.unit, v.signed)
}

func (v *sparseView) row(i int) int64 {
	k := i / kern.Vector
	if v.marks[k][i%kern.Vector/64]>>(i%64)&1 == 0 {
		return v.top
	}
	return v.rest.row(int(v.before[k]) + CountOnes(bytesOf(v.marks[k][:]), i%kern.Vector))
}

// row returns the value of row i by scanning run lengths from the start of its vector.
func (v *runsView) row(i int) int64 {
	lengths := takeVector()
	defer vectorPool.Put(lengths)
	start := v.starts[i/kern.Vector]
	run := int(start.run)
	left := int64(start.past) + int64(i%kern.Vector)
	for read := -1; ; run++ {
		if read != run/kern.Vector {
			read = run / kern.Vector
			v.lengths.v.vector(lengths, read)
		}
		length := lengths[run%kern.Vector]
		if left < length {
			return v.values.row(run)
		}
		left -= length
	}
}

// row returns the value of a row of any view. It may have to decode the whole
// vector.
func (x *Ints) row(i int) int64 {
	if one, ok := x.v.(rowView); ok {
		return one.row(i)
	}
	vec := takeVector()
	defer vectorPool.Put(vec)
	x.v.vector(vec, i/kern.Vector)
	return vec[i%kern.Vector]
}
