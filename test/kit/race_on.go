//go:build race

package kit

// RaceEnabled reports whether the race detector is on. It makes a sync.Pool drop items at random, so code that uses one
// allocates.
const RaceEnabled = true
