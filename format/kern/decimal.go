package kern

import "math"

// MaxPlaces is the exponent of the largest power of ten that a float64
// represents exactly.
const MaxPlaces = 22

var placesOf = func() (p [32]float64) {
	p[0] = 1
	for i := range MaxPlaces {
		p[i+1] = p[i] * 10
	}
	return p
}()

// ScaleDecimal replaces each signed integer by the bits of value / 10^places, a float64. It uses one division, which
// rounds once, so that every instruction set gives the same bits. No element of places may be above MaxPlaces.
func ScaleDecimal(v *[Vector]uint64, places *[Vector]uint8) {
	if decimalFast(v, places) {
		return
	}
	for i, x := range v {
		v[i] = math.Float64bits(float64(int64(x)) / placesOf[places[i]&31])
	}
}
