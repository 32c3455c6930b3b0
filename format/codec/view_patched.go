package codec

import (
	"fmt"

	"github.com/tarnlake/tarn/format/kern"
)

// patchedView is a view of integers in patched frame-of-reference (PFOR) encoding. Kernels process the packed words as
// if there were no exceptions, which are few and corrected afterwards.
type patchedView[T kern.Uint] struct {
	packedView[T]
	first  []int32  // index of each vector's first patch, plus an end entry
	places []uint16 // position within the vector
	values []int64
}

func viewPatched[T kern.Uint](d *Decoder, n pageNode, signed bool) (intView, error) {
	if err := n.checkNoParam(); err != nil {
		return nil, err
	}

	widths, bases, err := getWidthsAndBases[T](d, n.count)
	if err != nil {
		return nil, err
	}

	patches, err := words[uint16](d, len(widths))
	if err != nil {
		return nil, err
	}

	packed, err := packedVectors[T](d, widths)
	if err != nil {
		return nil, err
	}

	places, extras, err := patchBuffers[T](d, patches)
	if err != nil {
		return nil, err
	}

	v := &patchedView[T]{packedView: packedViewOf(widths, bases, packed, signed)}
	if err := d.Spend(int64(len(places)) * 10); err != nil {
		return nil, err
	}

	v.first = make([]int32, 1, len(widths)+1)
	v.places = make([]uint16, 0, len(places))
	v.values = make([]int64, 0, len(places))
	for k, p := range patches {
		count := int(p & 0xfff)
		extra := int(p >> 12)
		rows := min(kern.Vector, n.count-k*kern.Vector)
		if err := v.addPatches(k, rows, places[:count], extras[:count*extra], extra); err != nil {
			return nil, err
		}
		places = places[count:]
		extras = extras[count*extra:]
	}

	return v, nil
}

// addPatches computes the full values of the bit-packing exceptions (patches) in vector k, which has n rows.
func (v *patchedView[T]) addPatches(k, n int, places []uint16, extras []byte, extra int) error {
	width := int(v.widths[k])
	for i, place := range places {
		at := int(place & 1023)
		if at >= n {
			return fmt.Errorf("bit-packing exception at position %d is outside a vector of %d values", at, n)
		}

		// The patch is applied to a vector of one value, so its position becomes 0.
		one := [1]T{v.bases[k] + packedAt(v.packed[v.starts[k]:], width, at)}
		atStart := []uint16{place &^ 1023}
		if err := applyPatches(one[:], uint(width), atStart, extras[i*extra:][:extra], extra); err != nil {
			return err
		}
		value := widened(one[0], v.signed)
		v.places = append(v.places, uint16(at))
		v.values = append(v.values, value)
		v.lo = min(v.lo, value)
		v.hi = max(v.hi, value)
	}

	v.first = append(v.first, int32(len(v.places)))
	return nil
}

// packedAt returns the i-th value of a bit-packed vector, without adding the frame-of-reference base.
func packedAt[T kern.Uint](src []T, width, i int) T {
	if width == 0 {
		return 0
	}
	bits := kern.Bits[T]()
	lanes := kern.Vector / bits
	lane := i % lanes
	bit := i / lanes * width
	word := bit / bits
	shift := bit % bits
	v := src[word*lanes+lane] >> shift
	if shift+width > bits {
		v |= src[(word+1)*lanes+lane] << (bits - shift)
	}
	return v & (^T(0) >> (bits - width))
}

// patchesOf returns the positions and values of vector k's bit-packing exceptions.
func (v *patchedView[T]) patchesOf(k int) (places []uint16, values []int64) {
	from := v.first[k]
	to := v.first[k+1]
	return v.places[from:to], v.values[from:to]
}

func (v *patchedView[T]) bounds() (lo, hi int64) { return v.lo, v.hi }

func (v *patchedView[T]) within(masks []kern.Mask, lo, hi int64) {
	for k := range masks {
		if !masks[k].Any() {
			continue
		}
		places, values := v.patchesOf(k)
		before := masks[k]
		v.withinVector(&masks[k], k, lo, hi)
		for i, at := range places {
			bit := uint64(1) << (at % 64)
			if lo <= values[i] && values[i] <= hi {
				masks[k][at/64] |= before[at/64] & bit
			} else {
				masks[k][at/64] &^= bit
			}
		}
	}
}

func (v *patchedView[T]) in(masks []kern.Mask, set []uint64) {
	vec := takeVector()
	defer vectorPool.Put(vec)
	for k := range masks {
		places, _ := v.patchesOf(k)
		if len(places) == 0 {
			kern.InAnd(&masks[k], v.packed[v.starts[k]:], int(v.widths[k]), v.bases[k], set)
			continue
		}
		v.vector(vec, k) // without patches, a packed word may be outside the set
		for i, x := range vec {
			if set[x>>6]>>(x&63)&1 == 0 {
				masks[k][i/64] &^= 1 << (i % 64)
			}
		}
	}
}

func (v *patchedView[T]) vector(dst *[kern.Vector]int64, k int) {
	v.packedView.vector(dst, k)
	places, values := v.patchesOf(k)
	for i, at := range places {
		dst[at] = values[i]
	}
}

// codes decodes vector k as 16-bit codes relative to base, with the bit-packing exceptions applied.
func (v *patchedView[T]) codes(dst *[kern.Vector]uint16, k int, base int64) {
	v.packedView.codes(dst, k, base)
	places, values := v.patchesOf(k)
	for i, at := range places {
		dst[at] = uint16(values[i] - base)
	}
}
