package blockcache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"
)

// The cache file has slots of equal size, each with a header and a block:
//
//	header   8 bytes  "tarncach"
//	         8        number of the file
//	         4        number of the block in it
//	         4        bytes of the block; the highest bit says that it has an index
//	         16 × 8   xxh3 of each part of 64 KiB
//	         8        xxh3 of the header up to here
//	block    1 MiB
//
// A header is written after its block. If the process ends between the two, the checksums do not match.
const (
	magic       = "tarncach"
	partBytes   = 64 << 10
	parts       = BlockBytes / partBytes
	headerBytes = 4096
	slotBytes   = headerBytes + BlockBytes
	sumsAt      = 24
	usedHeader  = sumsAt + 8*parts + 8
)

// hasIndex is the cache slot header bit for a block with a footer, zone map or index, which is retained longer.
const hasIndex = 1 << 31

// blockID names a block of a file.
type blockID struct {
	file  uint64
	block uint32
}

// slotFile is the cache file and its in-memory index, which takes about 250 bytes per slot.
type slotFile struct {
	file *os.File

	mu       sync.Mutex        // guards the fields below; a slot's bytes are read and written under a pin instead
	disabled bool              // the cache is disabled, after an error or close
	at       map[blockID]int32 // position of each cached block in blocks
	blocks   []cacheSlot
	hand     int // clock hand: the next candidate for eviction
	indexes  int // slots that hold index blocks

	// seen holds the blocks that were read once, with FIFO eviction.
	seen      map[blockID]bool
	seenOrder []blockID // a ring
	seenNext  int
}

// cacheSlot is the in-memory state of one cache entry. Its block survives a CLOCK eviction sweep if it was read since
// the previous sweep, or if it holds index data.
type cacheSlot struct {
	id    blockID
	index bool // the block holds index data
	full  bool // the slot holds a block
	read  bool // the block was read since the previous sweep
	users int  // current readers and writers
	bytes int64
	sums  [parts]uint64
}

func openSlotFile(path string, count int) (*slotFile, error) {
	if count < 1 {
		return nil, fmt.Errorf("block cache %s: a cache needs at least %d bytes", path, slotBytes)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("block cache: %w", err)
	}

	s := &slotFile{
		file:      f,
		at:        map[blockID]int32{},
		blocks:    make([]cacheSlot, count),
		seen:      map[blockID]bool{},
		seenOrder: make([]blockID, count),
	}
	if err := s.load(); err != nil {
		f.Close()
		return nil, fmt.Errorf("block cache %s: %w", path, err)
	}
	return s, nil
}

// load rebuilds the in-memory index from the cache file's slot headers. A file above the size limit is truncated
// instead.
func (s *slotFile) load() error {
	info, err := s.file.Stat()
	if err != nil {
		return err
	}
	if most := int64(len(s.blocks)) * slotBytes; info.Size() > most {
		return s.file.Truncate(most)
	}

	for i := range s.blocks {
		if int64(i)*slotBytes >= info.Size() {
			break
		}
		h, err := s.readHeader(i)
		if err != nil {
			continue // an empty slot, or one that was being written
		}
		id := h.id()
		if _, twice := s.at[id]; !twice {
			s.at[id] = int32(i)
			s.indexSlot(i, id, h)
		}
	}
	return nil
}

// slotHeader is the on-disk header of a cached block: file number, block number, length and checksums.
type slotHeader []byte

func (h slotHeader) id() blockID {
	return blockID{binary.LittleEndian.Uint64(h[8:]), binary.LittleEndian.Uint32(h[16:])}
}
func (h slotHeader) bytes() int64        { return int64(binary.LittleEndian.Uint32(h[20:]) &^ hasIndex) }
func (h slotHeader) isIndex() bool       { return binary.LittleEndian.Uint32(h[20:])&hasIndex != 0 }
func (h slotHeader) sum(part int) uint64 { return binary.LittleEndian.Uint64(h[sumsAt+8*part:]) }

var errNoHeader = errors.New("the cache slot has no valid header")

func (s *slotFile) readHeader(i int) (slotHeader, error) {
	h := make(slotHeader, usedHeader)
	if err := readFull(s.file, h, int64(i)*slotBytes); err != nil {
		return nil, err
	}
	checksum := binary.LittleEndian.Uint64(h[usedHeader-8:])
	isIntact := string(h[:8]) == magic && checksum == xxh3.Hash(h[:usedHeader-8])
	if !isIntact || h.bytes() > BlockBytes {
		return nil, errNoHeader
	}
	return h, nil
}

// read reads part of a block if the block is cached and intact.
func (s *slotFile) read(id blockID, p []byte, from int64) bool {
	i, b, ok := s.pin(id)
	if !ok {
		return false
	}
	intact := s.readSlot(i, b, p, from) == nil

	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks[i].users--
	if !intact {
		s.forget(i)
	}
	return intact
}

func (s *slotFile) has(id blockID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.at[id]
	return ok && !s.disabled
}

// pin finds a block in the cache and pins it against eviction.
func (s *slotFile) pin(id blockID) (i int, b cacheSlot, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.at[id]
	if !ok || s.disabled {
		return 0, b, false
	}
	s.blocks[at].users++
	s.blocks[at].read = true
	return int(at), s.blocks[at], true
}

// readSlot reads and verifies a byte range of a cached block. The 64 KiB checksum units at both ends of the range are
// read in full.
func (s *slotFile) readSlot(i int, b cacheSlot, p []byte, from int64) error {
	to := from + int64(len(p))
	if to > b.bytes {
		return errDamaged
	}

	room := edges.Get().(*[2 * partBytes]byte)
	defer edges.Put(room)
	start := from / partBytes * partBytes
	end := min((to+partBytes-1)/partBytes*partBytes, b.bytes)
	before := room[:from-start]
	after := room[partBytes:][:end-to]
	if err := s.readInto(int64(i)*slotBytes+headerBytes+start, before, p, after); err != nil {
		return err
	}

	var sum xxh3.Hasher
	for at := start; at < end; at += partBytes {
		sum.Reset()
		partEnd := min(at+partBytes, end)
		if at < from {
			_, _ = sum.Write(before)
		}
		_, _ = sum.Write(p[max(at, from)-from : min(partEnd, to)-from])
		if partEnd > to {
			_, _ = sum.Write(after)
		}
		if sum.Sum64() != b.sums[at/partBytes] {
			return errDamaged
		}
	}
	return nil
}

var errDamaged = errors.New("the cached block is damaged")

// edges holds buffers for the bytes between a requested range and its checksum boundaries.
var edges = sync.Pool{New: func() any { return new([2 * partBytes]byte) }}

// readInto fills buffers with successive bytes of the cache file.
func (s *slotFile) readInto(off int64, buffers ...[]byte) error {
	n, err := unix.Preadv(int(s.file.Fd()), buffers, off)
	if err != nil {
		return err
	}
	for _, b := range buffers { // a signal can cut a read short
		have := min(n, len(b))
		n -= have
		off += int64(len(b))
		if have < len(b) {
			if err := readFull(s.file, b[have:], off-int64(len(b)-have)); err != nil {
				return err
			}
		}
	}
	return nil
}

// shouldAdmit reports whether an uncached block should be admitted, because it was read before.
func (s *slotFile) shouldAdmit(id blockID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.disabled {
		return false
	}
	if s.seen[id] {
		return true
	}

	delete(s.seen, s.seenOrder[s.seenNext])
	s.seenOrder[s.seenNext] = id
	s.seenNext = (s.seenNext + 1) % len(s.seenOrder)
	s.seen[id] = true
	return false
}

// write stores a block, unless it is already cached or all slots are pinned. An error disables the cache, because the
// disk may be full or broken.
func (s *slotFile) write(id blockID, block []byte, index bool) {
	i, ok := s.claimSlot(id)
	if !ok {
		return
	}

	h := newSlotHeader(id, block, index)
	err := s.writeSlot(i, h, block)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks[i].users--
	if err != nil {
		_ = s.disable()
		return
	}
	s.indexSlot(i, id, h)
}

func newSlotHeader(id blockID, block []byte, index bool) slotHeader {
	h := make(slotHeader, usedHeader)
	copy(h, magic)
	binary.LittleEndian.PutUint64(h[8:], id.file)
	binary.LittleEndian.PutUint32(h[16:], id.block)
	length := uint32(len(block))
	if index {
		length |= hasIndex
	}
	binary.LittleEndian.PutUint32(h[20:], length)
	for n := 0; n*partBytes < len(block); n++ {
		part := block[n*partBytes : min((n+1)*partBytes, len(block))]
		binary.LittleEndian.PutUint64(h[sumsAt+8*n:], xxh3.Hash(part))
	}
	binary.LittleEndian.PutUint64(h[usedHeader-8:], xxh3.Hash(h[:usedHeader-8]))
	return h
}

// writeSlot writes a block and then its header to slot i, which the caller has pinned.
func (s *slotFile) writeSlot(i int, h slotHeader, block []byte) error {
	start := int64(i) * slotBytes
	if _, err := s.file.WriteAt(block, start+headerBytes); err != nil {
		return err
	}
	_, err := s.file.WriteAt(h, start)
	return err
}

// indexSlot records in the in-memory index that cache slot i holds the given block.
func (s *slotFile) indexSlot(i int, id blockID, h slotHeader) {
	s.at[id] = int32(i)
	b := cacheSlot{id: id, full: true, index: h.isIndex(), bytes: h.bytes()}
	for part := range b.sums {
		b.sums[part] = h.sum(part)
	}
	s.blocks[i] = b
	if b.index {
		s.indexes++
	}
}

// claimSlot chooses a cache slot for a new block by CLOCK eviction. Blocks with index data are evicted only once they
// occupy half of the cache.
func (s *slotFile) claimSlot(id blockID) (i int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, there := s.at[id]; there || s.disabled {
		return 0, false
	}

	for range 2 * len(s.blocks) {
		i = s.hand
		s.hand = (s.hand + 1) % len(s.blocks)
		b := &s.blocks[i]
		isProtectedIndex := b.full && b.index && s.indexes <= len(s.blocks)/2
		switch {
		case b.users > 0 || isProtectedIndex:
		case b.full && b.read:
			b.read = false
		default:
			s.forget(i)
			b.users++
			return i, true
		}
	}
	return 0, false
}

// drop evicts the blocks of files, in memory and on disk.
func (s *slotFile) drop(files []uint64) {
	if len(files) == 0 {
		return
	}
	files = slices.Sorted(slices.Values(files))

	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.blocks {
		b := s.blocks[i]
		if _, isDropped := slices.BinarySearch(files, b.id.file); !isDropped || !b.full || s.disabled {
			continue
		}
		s.forget(i)
		if _, err := s.file.WriteAt(make([]byte, usedHeader), int64(i)*slotBytes); err != nil {
			_ = s.disable()
		}
	}
}

// forget removes the block in cache slot i from the in-memory index.
func (s *slotFile) forget(i int) {
	if b := &s.blocks[i]; b.full {
		delete(s.at, b.id)
		b.full = false
		if b.index {
			s.indexes--
		}
	}
}

// disable disables the cache file. Pending reads fail, and fall back to the slow disk.
func (s *slotFile) disable() error {
	if s.disabled {
		return nil
	}
	s.disabled = true
	return s.file.Close()
}

func (s *slotFile) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disable()
}

// clear truncates the file by its path, which also works after an error has disabled the cache.
func (s *slotFile) clear() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.blocks {
		s.forget(i)
	}
	f, err := os.OpenFile(s.file.Name(), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
