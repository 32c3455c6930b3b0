//go:build goexperiment.simd && amd64 && !go1.27

package kern

import "simd/archsimd"

// missing is the reason why faster SIMD instruction sets are unavailable.
const missing = "the CPU lacks the required instructions"

// available returns the SIMD instruction sets that the CPU supports, slowest first.
func available() []tier {
	tiers := []tier{scalar}
	cpu := archsimd.X86
	if cpu.AVX2() {
		tiers = append(tiers, avx2)
	}
	if cpu.AVX512() && cpu.AVX512VBMI() && cpu.AVX512VBMI2() && cpu.AVX512VPOPCNTDQ() && cpu.AVX512BITALG() {
		tiers = append(tiers, avx512)
	}
	return tiers
}
