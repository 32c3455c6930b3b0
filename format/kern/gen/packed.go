package main

import (
	"fmt"
	"strings"
)

// A row of packed data is 128 bytes: two ZMM or four YMM registers. Kernels are straight-line code with constant
// shifts, which makes them two to three times as fast as a loop over rows with variable shifts. To keep that code small
// it is one period long, and for AVX2 one half of the lanes wide, inside loops. The loops advance pointers, because the
// compiler would compute and spill every address derived from an index.
const rowBytes = 128
const halfBytes = 64

// packedKernel describes the generated function for one packed bit width and word type.
type packedKernel struct {
	tier
	Bits, Width int
}

// Period returns how many 128-byte rows a kernel's loop body unrolls: the bit shifts repeat after that many. It is at
// least 8, to make the loop cheap.
func (k packedKernel) Period() int {
	p := k.Bits
	if k.Funnel { // the kernels are bound by vector ports, so every loop has a cost
		return p
	}
	for p > 8 && p%2 == 0 && p/2*k.Width%k.Bits == 0 {
		p /= 2
	}
	return p
}

// Repeat returns how often the kernel's unrolled loop body runs per vector.
func (k packedKernel) Repeat() int { return k.Bits / k.Period() }

// Halves returns the number of passes, each over a subset of the SIMD lanes, that a generated kernel makes: 1 for
// AVX-512, 2 for AVX2.
func (k packedKernel) Halves() int { return rowBytes / k.span() }

func (k packedKernel) span() int {
	if k.Funnel {
		return rowBytes
	}
	return halfBytes
}

// Source returns how many bit-packed bytes one loop iteration of a generated kernel reads.
func (k packedKernel) Source() int { return k.Period() * k.Width / k.Bits * rowBytes }

// Dest returns how many unpacked bytes one loop iteration of a generated kernel writes.
func (k packedKernel) Dest() int { return k.Period() * rowBytes }

// MaskStep returns how many result bitmap bytes one loop iteration of a generated filter kernel writes.
func (k packedKernel) MaskStep() int { return k.Period() * k.MaskBytes() }

// MaskHalf returns how many result bitmap bytes a filter kernel writes for 64 bytes of unpacked values.
func (k packedKernel) MaskHalf() int { return k.MaskBytes() / 2 }

// MaskBytes returns how many result bitmap bytes a filter kernel writes for 128 bytes of unpacked values.
func (k packedKernel) MaskBytes() int { return rowBytes * 8 / k.Bits / 8 }

// bitField locates one bit-packed value within its SIMD lane: from bit From of word Lo to bit To (exclusive) of word
// Hi.
type bitField struct{ Lo, Hi, From, To int }

func (k packedKernel) field(row int) bitField {
	start := row * k.Width
	end := (row + 1) * k.Width
	return bitField{
		Lo:   start / k.Bits,
		Hi:   (end - 1) / k.Bits,
		From: start % k.Bits,
		To:   (end-1)%k.Bits + 1,
	}
}

func (k packedKernel) load(word, part int) string {
	bits := max(k.Bits, 16) // bytes are shifted as pairs
	return fmt.Sprintf("load%d%s(s, %d)", bits, k.Suffix, word*rowBytes+part)
}

// Unpack generates the unpacking loop body, with one line of Go per SIMD register.
func (k packedKernel) Unpack() string {
	var b strings.Builder
	for row := range k.Period() {
		for part := 0; part < k.span(); part += k.Bytes {
			fmt.Fprintf(&b, "%s.Add(b).Store((*[%d]uint%d)(unsafe.Add(d, %d)))\n",
				k.value(k.field(row), part), k.Bytes*8/k.Bits, k.Bits, row*rowBytes+part)
		}
	}
	return b.String()
}

// value generates a Go expression that extracts one register of bit-packed values into the low bits of its lanes.
func (k packedKernel) value(f bitField, part int) string {
	lo := k.load(f.Lo, part)
	hi := k.load(f.Hi, part)
	ones := uint64(1)<<k.Width - 1
	switch {
	case k.Bits == 8 && f.Lo == f.Hi:
		return and(k.right(lo, f.From), bytesMask(0xff>>f.From&ones)) + k.asBytes()
	case k.Bits == 8:
		up := 8 - f.From
		lowPart := and(k.right(lo, f.From), bytesMask(0xff>>f.From&ones))
		highPart := and(left(hi, up), bytesMask(0xff<<up&ones))
		return lowPart + ".Or(" + highPart + ")" + k.asBytes()
	case k.Width == k.Bits:
		return lo
	case f.Lo == f.Hi:
		return and(k.right(lo, f.From), "m")
	case k.Funnel:
		return fmt.Sprintf("%s.ShiftAllRightConcat(%d, %s).And(m)", lo, f.From, hi)
	}
	return fmt.Sprintf("%s.Or(%s).And(m)", k.right(lo, f.From), left(hi, k.Bits-f.From))
}

// ALP generates the ALP decoding loop body, with one line of Go per register: it shifts each packed value to the top,
// then down into the mantissa of 2^52.
func (k packedKernel) ALP() string {
	var b strings.Builder
	for row := range k.Bits {
		for part := 0; part < rowBytes; part += k.Bytes {
			mantissa := fmt.Sprintf("%s.ShiftAllRightConcat(%d, e)", k.top(k.field(row), part), k.Bits-k.Width)
			fmt.Fprintf(&b, "%s.AsFloat64x8().Sub(c).Mul(x).Mul(y).Store((*[8]float64)(unsafe.Add(d, %d)))\n",
				mantissa, row*rowBytes+part)
		}
	}
	return b.String()
}

// Within generates the range filter's loop body, with one line of Go per half row. Values and bounds are shifted to the
// top bits, so that the lower bits need no masking.
func (k packedKernel) Within() string {
	var b strings.Builder
	for row := range k.Period() {
		for half := 0; half < k.span(); half += halfBytes {
			var parts []string
			for part := half; part < half+halfBytes; part += k.Bytes {
				parts = append(parts, k.top(k.field(row), part))
			}
			at := row*k.MaskBytes() + half*8/k.Bits/8
			fmt.Fprintf(&b, "*(*uint%d)(unsafe.Add(d, %d)) = %s\n", halfBytes*8/k.Bits, at, k.compare(parts))
		}
	}
	return b.String()
}

func (k packedKernel) compare(parts []string) string {
	if k.Funnel {
		return parts[0] + ".Sub(lo).LessEqual(span).ToBits()"
	}
	signed := fmt.Sprintf(".Sub(lo).AsInt%dx%d()", k.Bits, k.Bytes*8/k.Bits)
	return fmt.Sprintf("Bits%d(over.Greater(%s%s), over.Greater(%s%s))", k.Bits, parts[0], signed, parts[1], signed)
}

// top generates a Go expression that shifts one register of bit-packed values into the high bits of its lanes.
func (k packedKernel) top(f bitField, part int) string {
	lo := k.load(f.Lo, part)
	hi := k.load(f.Hi, part)
	up := k.Bits - f.To
	switch {
	case k.Bits == 8 && f.Lo == f.Hi:
		return left(hi, up) + k.asBytes()
	case k.Bits == 8:
		highPart := and(left(hi, up), bytesMask(0xff<<up))
		lowPart := and(k.right(lo, f.To), bytesMask(1<<up-1))
		return highPart + ".Or(" + lowPart + ")" + k.asBytes()
	case f.Lo == f.Hi:
		return left(hi, up)
	case k.Funnel:
		return fmt.Sprintf("%s.ShiftAllLeftConcat(%d, %s)", hi, up, lo)
	}
	return fmt.Sprintf("%s.Or(%s)", left(hi, up), k.right(lo, f.To))
}

func (k packedKernel) asBytes() string { return fmt.Sprintf(".AsUint8x%d()", k.Bytes) }

// Loops wraps a kernel's unrolled body in the loops that cover a whole vector. dest is the destination stride per
// iteration, and half the stride per half of the lanes.
func (k packedKernel) Loops(code string, dest, half int) string {
	if n := k.Repeat(); n > 1 {
		code = fmt.Sprintf("for i := range %d {\nif i > 0 {\nd, s = unsafe.Add(d, %d), unsafe.Add(s, %d)\n}\n%s}\n",
			n, dest, k.Source(), code)
	}
	if n := k.Halves(); n > 1 {
		back := k.Repeat() - 1
		code = fmt.Sprintf(
			"for half := range %d {\nif half > 0 {\nd, s = unsafe.Add(d, %d), unsafe.Add(s, %d)\n}\n%s}\n",
			n, half-back*dest, halfBytes-back*k.Source(), code)
	}
	return code
}

// Masks returns Go declarations for the byte masks that the generated code of an 8-bit kernel uses.
func (k packedKernel) Masks(code string) string {
	var b strings.Builder
	for m := range 256 {
		if strings.Contains(code, bytesMask(uint64(m))+")") {
			fmt.Fprintf(&b, "%s := archsimd.BroadcastUint16x%d(%#x)\n", bytesMask(uint64(m)), k.Bytes/2, m*0x101)
		}
	}
	return b.String()
}

func bytesMask(m uint64) string { return fmt.Sprintf("m%02x", m&0xff) }

func and(x, mask string) string { return x + ".And(" + mask + ")" }

func left(x string, by int) string {
	if by == 0 {
		return x
	}
	return fmt.Sprintf("%s.ShiftAllLeft(%d)", x, by)
}

// right returns an expression that shifts x right; bits that a funnel shift brings in must be masked. The compiler has
// no immediate form of ShiftAllRight for unsigned registers, and emits a MOVQ that stalls on the AVX-SSE transition.
// AVX2 therefore uses variable shifts, or a multiplication for 16-bit words, which have no variable shift.
func (k packedKernel) right(x string, by int) string {
	bits := max(k.Bits, 16)
	switch {
	case by == 0:
		return x
	case k.Funnel:
		return fmt.Sprintf("%s.ShiftAllRightConcat(%d, %s)", x, by, x)
	case bits == 16:
		return fmt.Sprintf("%s.MulHigh(archsimd.LoadUint16x16(&Right16[%d]))", x, by)
	}
	return fmt.Sprintf("%s.ShiftRight(archsimd.LoadUint%dx%d(&right%d[%d]))", x, bits, k.Lanes(bits), bits, by)
}
