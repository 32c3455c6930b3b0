//go:build !(goexperiment.simd && amd64 && !go1.27)

package kern

// missing is the reason why faster SIMD instruction sets are unavailable.
const missing = "SIMD kernels need a build for amd64 with Go 1.26 and GOEXPERIMENT=simd"

// available returns the instruction sets that a build without SIMD supports: only scalar.
func available() []tier { return []tier{scalar} }
