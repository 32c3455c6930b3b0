//go:build !(goexperiment.simd && amd64)

package kern

// missing is the reason why faster SIMD instruction sets are unavailable.
const missing = "built without GOEXPERIMENT=simd"

// available returns the instruction sets that a build without SIMD supports: only scalar.
func available() []tier { return []tier{scalar} }
