package tiering

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"github.com/zeebo/xxh3"
)

// blockSize is the number of bytes per checksum, and therefore the minimum read from a shard for decoding.
const blockSize = 256 << 10

// Size limits of parity shard trailers, which bound a reader's allocations.
const (
	maxShardSize = 1 << 40
	maxTrailer   = 64 << 20
)

// Shard describes a data shard of a stripe.
type Shard struct {
	Name string // file name, which equals the segment's name
	Size int64  // bytes
	Hash string // xxh3-128 of the whole file, hexadecimal, as in a Receipt
}

// Stripe describes the shards of a stripe and has a checksum for each of their blocks, as
// stored in the trailer of each parity shard. Slots 0 to Data-1 are the data shards, the
// slots from Data on are parity. A Stripe is immutable and safe for concurrent use.
//
// A stripe of copies has no trailer and no checksums of blocks. Its copies are verified
// by their hash, and ranges by the reader of the file format.
type Stripe struct {
	ID     string
	Scheme Scheme
	Data   []Shard

	sums [][]uint64 // xxh3 of every block, by slot; nil before encoding
}

// NewStripe describes a stripe that is to be encoded. data must have as many shards as
// the scheme has data shards, with unique names.
func NewStripe(id string, scheme Scheme, data []Shard) (*Stripe, error) {
	s := &Stripe{ID: id, Scheme: scheme, Data: data}
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("stripe %.80q: %w", id, err)
	}
	return s, nil
}

func (s *Stripe) check() error {
	if err := errors.Join(s.Scheme.Check(), checkName(s.ID)); err != nil {
		return err
	}
	if len(s.Data) != s.Scheme.Data {
		return fmt.Errorf("the stripe has %d data shards, but scheme %v needs %d", len(s.Data), s.Scheme, s.Scheme.Data)
	}

	seen := map[string]bool{}
	for slot := s.Scheme.Data; slot < s.Scheme.Width() && !s.Scheme.Copies(); slot++ {
		name := s.Name(slot)
		if err := checkName(name); err != nil {
			return err
		}
		seen[name] = true
	}

	for i, m := range s.Data {
		if err := m.check(); err != nil {
			return fmt.Errorf("slot %d: %w", i, err)
		}
		if seen[m.Name] {
			return fmt.Errorf("duplicate shard %s", m.Name)
		}
		seen[m.Name] = true
	}
	if n := s.trailerSize(); n > maxTrailer {
		return fmt.Errorf("shards are too large: %d bytes of checksums; the limit is %d", n, maxTrailer)
	}

	return nil
}

func (s Shard) check() error {
	if err := checkName(s.Name); err != nil {
		return err
	}
	if s.Size < 0 || s.Size > maxShardSize {
		return fmt.Errorf("shard %s of %d bytes: the size must be between 0 and 2^40", s.Name, s.Size)
	}
	b, err := hex.DecodeString(s.Hash)
	if err != nil || len(b) != 16 || hex.EncodeToString(b) != s.Hash {
		return fmt.Errorf("shard %s: hash %.40q: expected 32 hexadecimal digits", s.Name, s.Hash)
	}
	return nil
}

// Name returns the file name of the shard at position slot in the stripe.
func (s *Stripe) Name(slot int) string {
	switch {
	case s.Scheme.Copies():
		return s.Data[0].Name
	case slot < s.Scheme.Data:
		return s.Data[slot].Name
	}
	return parityName(s.ID, slot-s.Scheme.Data)
}

func parityName(stripe string, n int) string { return stripe + ".p" + strconv.Itoa(n) }

// Size returns the file size in bytes of the shard at position slot in the stripe.
func (s *Stripe) Size(slot int) int64 {
	switch {
	case s.Scheme.Copies():
		return s.Data[0].Size
	case slot < s.Scheme.Data:
		return s.Data[slot].Size
	}
	return s.tailAt() + tailSize
}

// payloadSize returns a shard's erasure-coded byte count: the whole file for a data shard, and the longest data shard's
// size for parity.
func (s *Stripe) payloadSize(slot int) int64 {
	if slot < s.Scheme.Data {
		return s.Data[slot].Size
	}
	longest := int64(0)
	for _, m := range s.Data {
		longest = max(longest, m.Size)
	}
	return longest
}

// codedSize returns the parity bytes in each parity shard, which equals the longest data shard's size.
func (s *Stripe) codedSize() int64 { return s.payloadSize(s.Scheme.Data) }

func blocksOf(size int64) int64 { return (size + blockSize - 1) / blockSize }

// blockLen returns the size of a shard's nth checksummed block; 0 past the shard's end.
func (s *Stripe) blockLen(slot int, n int64) int {
	return int(min(max(s.payloadSize(slot)-n*blockSize, 0), blockSize))
}

// blockAt returns the file offset of a shard's nth checksummed block.
func (s *Stripe) blockAt(slot int, n int64) int64 {
	if slot < s.Scheme.Data {
		return n * blockSize
	}
	return headSize + n*blockSize
}

// checkBlock verifies a shard's nth block against the checksum in the stripe trailer.
func (s *Stripe) checkBlock(slot int, n int64, block []byte) error {
	got := xxh3.Hash(block)
	want := s.sums[slot][n]
	if got != want {
		return fmt.Errorf("%w: block %d: checksum %016x, expected %016x", ErrCorrupt, n, got, want)
	}
	return nil
}
