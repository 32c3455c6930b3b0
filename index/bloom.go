package index

import (
	"fmt"
	"math"
	"slices"
)

// Bloom is a Bloom filter over the keys of a segment. It proves that a key is absent, with a false positive rate of
// about 1 %. It is the split-block filter of Parquet over HashKey, divided into pages of 4 KiB: the concatenated pages
// are the bitset of a Parquet filter. It is safe for concurrent use.
//
// Header fields: blocks u32, zero u32.
type Bloom struct {
	pages  *pagesReader
	blocks uint64
}

const (
	bloomWords      = 8 // 32-bit words per block
	bloomBlockBytes = 4 * bloomWords
	bloomPageBlocks = 4096 / bloomBlockBytes
	bloomMiss       = 0.01 // rate of false positives
)

// bloomSalt holds the multipliers of Parquet's split-block Bloom filter, one for each word of a filter block.
var bloomSalt = [bloomWords]uint32{
	0x47b6137b, 0x44974d91, 0x8824ad5b, 0xa2b7289d, 0x705495c7, 0x2df1424b, 0x9efc4947, 0x5c6bfb31,
}

// bloomBlocks returns how many 32-byte Bloom filter blocks n keys need for a false positive rate of 1 %.
func bloomBlocks(n int) uint64 {
	bits := -8 * float64(n) / math.Log(1-math.Pow(bloomMiss, 1.0/8))
	return max(1, uint64(math.Ceil(bits/(8*bloomBlockBytes))))
}

// bloomBlock maps the high half of a hash to one of the filter's blocks, without a division.
func bloomBlock(hash, blocks uint64) uint64 { return ((hash >> 32) * blocks) >> 32 }

// bloomBit returns the bit that a hash sets in word i of its Bloom filter block.
func bloomBit(hash uint64, i int) uint32 { return 1 << (uint32(hash) * bloomSalt[i] >> 27) }

// bloomFilter is a split-block Bloom filter under construction.
type bloomFilter struct {
	blocks uint64
	bits   []byte
}

// newBloomFilter returns an empty Bloom filter sized for the given number of distinct keys.
func newBloomFilter(distinct int) *bloomFilter {
	blocks := bloomBlocks(distinct)
	return &bloomFilter{blocks, make([]byte, blocks*bloomBlockBytes)}
}

// add inserts keys into the Bloom filter by their hashes, in any order. Repeated keys are allowed.
func (f *bloomFilter) add(hashes []uint64) {
	last := uint64(0)
	for i, h := range hashes {
		if i > 0 && h == last {
			continue // equal keys are often adjacent
		}
		last = h
		at := (*[bloomBlockBytes]byte)(f.bits[bloomBlock(h, f.blocks)*bloomBlockBytes:])
		for i := range bloomWords {
			le.PutUint32(at[4*i:], le.Uint32(at[4*i:])|bloomBit(h, i))
		}
	}
}

// section returns the serialized Bloom filter, for storage in a segment file.
func (f *bloomFilter) section() []byte {
	fields := le.AppendUint32(nil, uint32(f.blocks))
	fields = le.AppendUint32(fields, 0)
	return pagesOf(fields, slices.Collect(slices.Chunk(f.bits, bloomPageBlocks*bloomBlockBytes)))
}

// OpenBloom opens the Bloom filter in a segment file section of size bytes. It returns nil for an unknown version.
func OpenBloom(read ReadFunc, size uint64) (*Bloom, error) {
	p, c, err := openPages(read, size)
	if p == nil || err != nil {
		return nil, err
	}

	f := &Bloom{p, uint64(c.u32())}
	c.zero(4)
	if err := c.done(); err != nil {
		return nil, err
	}

	wantPages := int((f.blocks + bloomPageBlocks - 1) / bloomPageBlocks)
	wantBytes := f.blocks * bloomBlockBytes
	if f.blocks == 0 || p.n != wantPages || p.end(p.n-1) != wantBytes {
		return nil, fmt.Errorf("invalid Bloom filter: %d blocks in %d pages", f.blocks, p.n)
	}
	return f, nil
}

// Held returns the Bloom filter's memory use in bytes, excluding cached pages.
func (f *Bloom) Held() int {
	if f == nil {
		return 0
	}
	return f.pages.held()
}

// MayHold reports whether the segment may contain a key with the given hash. There are no false negatives.
func (f *Bloom) MayHold(hash uint64) (bool, error) {
	block := bloomBlock(hash, f.blocks)
	page, err := f.pages.page(int(block / bloomPageBlocks))
	if err != nil {
		return false, err
	}

	at := block % bloomPageBlocks * bloomBlockBytes
	if at+bloomBlockBytes > uint64(len(page)) {
		return false, fmt.Errorf("block %d of the Bloom filter is beyond the end of its page", block)
	}
	for i := range bloomWords {
		if bit := bloomBit(hash, i); le.Uint32(page[at+uint64(4*i):])&bit == 0 {
			return false, nil
		}
	}
	return true, nil
}

// Check reads every page of the Bloom filter and verifies its checksum.
func (f *Bloom) Check() error { return f.pages.checkAll() }

func (p *pagesReader) checkAll() error {
	for i := range p.n {
		if _, err := p.page(i); err != nil {
			return err
		}
	}
	return nil
}
