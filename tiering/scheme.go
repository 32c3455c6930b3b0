package tiering

import (
	"fmt"
	"strconv"
	"strings"
)

// Scheme is the erasure code of a stripe, written as "4+2": Data shards hold segments, and Parity is the number of
// parity shards, which equals the number of shards that may be lost. With Data = 1 all shards are copies of one
// segment: "1+2" is three copies.
//
// The zero Scheme is not valid. Schemes can be compared with ==.
type Scheme struct {
	Data, Parity int
}

// maxWidth limits the shards of a stripe, which bounds a reader's allocations.
const maxWidth = 64

// ParseScheme parses an erasure coding scheme, such as "4+2": two numbers without leading zeros or blanks. The scheme
// must pass Check.
func ParseScheme(text string) (Scheme, error) {
	data, parity, ok := strings.Cut(text, "+")
	s := Scheme{parseShardCount(data), parseShardCount(parity)}
	if !ok || s.Data < 0 || s.Parity < 0 {
		return Scheme{}, fmt.Errorf("scheme %.40q: expected data+parity, as in 4+2", text)
	}
	return s, s.Check()
}

// parseShardCount parses a decimal number without leading zeros, or returns -1.
func parseShardCount(text string) int {
	n, err := strconv.ParseUint(text, 10, 8)
	if err != nil || strconv.FormatUint(n, 10) != text {
		return -1
	}
	return int(n)
}

// Check rejects invalid schemes and schemes with a single parity shard for several data shards: a bad sector found
// while a lost disk is rebuilt would lose rows.
func (s Scheme) Check() error {
	switch {
	case s.Data < 1 || s.Parity < 0:
		return fmt.Errorf("scheme %v: a stripe needs at least one data shard", s)
	case s.Data > 1 && s.Parity == 0:
		return fmt.Errorf("scheme %v has no redundancy; for a single copy, use 1+0", s)
	case s.Data > 1 && s.Parity == 1:
		return fmt.Errorf("scheme %v: one parity shard is not enough, "+
			"because one bad sector during a rebuild would lose rows; use %d+2", s, s.Data)
	case s.Width() > maxWidth:
		return fmt.Errorf("scheme %v: a stripe has at most %d shards", s, maxWidth)
	}
	return nil
}

// String formats the scheme as data+parity, such as "4+2".
func (s Scheme) String() string { return fmt.Sprintf("%d+%d", s.Data, s.Parity) }

// Width returns the number of shards of a stripe.
func (s Scheme) Width() int { return s.Data + s.Parity }

// Copies reports whether all shards are copies of one segment.
func (s Scheme) Copies() bool { return s.Data == 1 }

// Overhead returns the scheme's stored bytes per data byte, such as 1.5 for 4+2, assuming shards of equal length.
func (s Scheme) Overhead() float64 { return float64(s.Width()) / float64(s.Data) }
