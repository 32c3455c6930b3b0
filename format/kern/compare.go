package kern

import "unsafe"

// Number is the type constraint for the integers and floats that the kernels compare and aggregate.
type Number interface {
	Uint | int8 | int16 | int32 | int64 | Float
}

// Float is the set of floating-point types.
type Float interface{ float32 | float64 }

// Op is a comparison operator, such as = or <.
type Op int

// The comparisons. Floats are compared according to IEEE 754: if either side is
// NaN, only Ne is true, and 0 equals -0. For SQL, where NaN has a place in the
// order, the caller corrects the result with IsNaN.
const (
	Eq Op = iota
	Ne
	Lt
	Le
	Gt
	Ge
)

// Compare sets bit i of m to whether a[i] op b[i].
func Compare[T Number](m *Mask, op Op, a, b *[Vector]T) {
	compare(m, op, operand{unsafe.Pointer(a), 64}, operand{unsafe.Pointer(b), 64}, kindOf[T]())
}

// CompareTo sets bit i of m to whether a[i] op c.
func CompareTo[T Number](m *Mask, op Op, a *[Vector]T, c T) {
	var same [64]T // enough for the widest register
	for i := range 64 / unsafe.Sizeof(c) {
		same[i] = c
	}
	compare(m, op, operand{unsafe.Pointer(a), 64}, operand{unsafe.Pointer(&same), 0}, kindOf[T]())
}

// IsNaN sets bit i of m to whether v[i] is NaN.
func IsNaN[T Float](m *Mask, v *[Vector]T) { Compare(m, Ne, v, v) }

// operand is one side of a comparison: a vector that is read in steps of 64
// bytes, or, with step 0, one value repeated in 64 bytes.
type operand struct {
	at   unsafe.Pointer
	step uintptr
}

// kind identifies a number type at run time: one of these constants, plus the
// logarithm of its size in bytes in the low two bits.
type kind int

const (
	unsigned kind = iota << 2
	signed
	floating
)

func kindOf[T Number]() kind {
	var v T
	size := kind(0)
	for 1<<size < unsafe.Sizeof(v) {
		size++
	}
	v--
	switch {
	case T(1)/2 != 0:
		return floating | size
	case v < 0:
		return signed | size
	}
	return unsigned | size
}

// compare implements all six comparison operators with the kernels for Eq, Lt and Le.
func compare(m *Mask, op Op, a, b operand, k kind) {
	switch op {
	case Eq, Lt, Le:
	case Ne:
		op = Eq
		defer m.Not()
	case Gt:
		op = Lt
		a, b = b, a
	case Ge:
		op = Le
		a, b = b, a
	default:
		panic("BUG: kern: unknown comparison")
	}
	if !compareFast(m, op, a, b, k) {
		compareScalar(m, op, a, b, k)
	}
}

func compareScalar(m *Mask, op Op, a, b operand, k kind) {
	switch k {
	case unsigned:
		compareAs[uint8](m, op, a, b)
	case unsigned | 1:
		compareAs[uint16](m, op, a, b)
	case unsigned | 2:
		compareAs[uint32](m, op, a, b)
	case unsigned | 3:
		compareAs[uint64](m, op, a, b)
	case signed:
		compareAs[int8](m, op, a, b)
	case signed | 1:
		compareAs[int16](m, op, a, b)
	case signed | 2:
		compareAs[int32](m, op, a, b)
	case signed | 3:
		compareAs[int64](m, op, a, b)
	case floating | 2:
		compareAs[float32](m, op, a, b)
	case floating | 3:
		compareAs[float64](m, op, a, b)
	}
}

func compareAs[T Number](m *Mask, op Op, a, b operand) {
	var zero T
	size := unsafe.Sizeof(zero)
	for k := range m {
		word := uint64(0)
		for i := range 64 {
			// The mask -(step/64) keeps the offset for a vector, and makes it 0 for a repeated value.
			at := uintptr(k*64+i) * size
			x := *(*T)(unsafe.Add(a.at, at&-(a.step/64)))
			y := *(*T)(unsafe.Add(b.at, at&-(b.step/64)))
			switch op {
			case Eq:
				word |= bit(x == y) << i
			case Lt:
				word |= bit(x < y) << i
			case Le:
				word |= bit(x <= y) << i
			}
		}
		m[k] = word
	}
}
