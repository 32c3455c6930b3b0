package kern

//go:generate go run ./gen

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// A tier is a set of CPU features for which the kernels are compiled.
type tier int

const (
	scalar tier = iota // plain Go: the reference, and the only tier of a plain build
	avx2               // AVX2 and FMA-era CPUs, from 2013 on
	avx512             // AVX-512 with VBMI and VBMI2: Ice Lake, Zen 4 and later
)

var tierNames = [...]string{scalar: "scalar", avx2: "avx2", avx512: "avx512"}

// activeTier is the active SIMD instruction set. Only init and SetTier modify it.
var activeTier tier

// errTier is the reason why the instruction set named in the environment variable TARN_KERN is not used.
var errTier error

func init() {
	activeTier = fastestTier()
	if name := os.Getenv("TARN_KERN"); name != "" {
		errTier = SetTier(name)
		if errTier != nil {
			errTier = fmt.Errorf("TARN_KERN: %w", errTier)
		}
	}
}

func fastestTier() tier { return slices.Max(available()) }

// Tier returns the name of the active SIMD instruction set: scalar, avx2 or avx512.
func Tier() string { return tierNames[activeTier] }

// Tiers returns the names of the SIMD instruction sets that this build and this CPU support, slowest first. The first
// is always scalar.
func Tiers() []string {
	var names []string
	for _, t := range available() {
		names = append(names, tierNames[t])
	}
	return names
}

// TierError returns an error if the environment variable TARN_KERN, which is read once at start, names a SIMD
// instruction set that cannot be used. The best available one is then used instead; a program that prefers to stop can
// check this error.
func TierError() error { return errTier }

// SetTier selects the SIMD instruction set for all kernels. It must not be called while kernels run; it is for the
// start of a program and for tests. For an unknown or unsupported name it returns an error and changes nothing.
func SetTier(name string) error {
	t := slices.Index(tierNames[:], name)
	if t < 0 {
		return fmt.Errorf("unknown kernel tier %q; use one of %s", name, strings.Join(tierNames[:], ", "))
	}
	if !slices.Contains(available(), tier(t)) {
		return fmt.Errorf("kernel tier %q is not available here (%s); use one of %s",
			name, missing, strings.Join(Tiers(), ", "))
	}
	activeTier = tier(t)
	return nil
}
