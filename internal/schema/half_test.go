package schema

import (
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/float16"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// TestHalf converts every float16 to a float and back, and the numbers halfway to the next one.
func TestHalf(t *testing.T) {
	last := math.Inf(-1)
	for i := range 0x7c01 { // from 0 to infinity
		n := float16.FromBits(uint16(i))
		v := HalfFloat(n)
		if v <= last {
			t.Fatalf("float16 %#04x is %g; the one below it is %g", i, v, last)
		}
		if back, fits := ToHalf(v); back != n || !fits {
			t.Fatalf("float16 %#04x is %g, and that is %#04x, %v", i, v, back.Uint16(), fits)
		}
		if back, _ := ToHalf(-v); back != n.Negate() || HalfFloat(back) != -v {
			t.Fatalf("%g is %#04x", -v, back.Uint16())
		}
		if middle := (v + last) / 2; i > 0 && i < 0x7c00 {
			even := float16.FromBits(uint16(i &^ 1)) // of i-1 and i
			if got, _ := ToHalf(middle); got != even {
				t.Fatalf("%g is %#04x; want the even %#04x", middle, got.Uint16(), even.Uint16())
			}
		}
		last = v
	}
	for v, want := range map[float64]float64{
		0x1p-24: 5.960464477539063e-08,
		0x1p-14: 6.103515625e-05,
		65504:   65504,
		65519.9: 65504,
	} {
		if n, fits := ToHalf(v); !fits || HalfFloat(n) != want {
			t.Errorf("%g becomes %g, %v; want %g", v, HalfFloat(n), fits, want)
		}
	}
	b := array.NewFloat16Builder(memory.DefaultAllocator)
	b.Append(float16.FromBits(1))
	wide, err := WidenArray(memory.DefaultAllocator, b.NewArray(), arrow.PrimitiveTypes.Float32)
	if err != nil || wide.(*array.Float32).Value(0) != 0x1p-24 {
		t.Errorf("the smallest float16 becomes %v, %v; want 2^-24", wide, err)
	}
	if n, fits := ToHalf(65520); fits || !math.IsInf(HalfFloat(n), 1) {
		t.Errorf("65520 is in range as %g", HalfFloat(n))
	}
	if n, fits := ToHalf(math.NaN()); !fits || !math.IsNaN(HalfFloat(n)) {
		t.Errorf("NaN becomes %g, %v", HalfFloat(n), fits)
	}
}
