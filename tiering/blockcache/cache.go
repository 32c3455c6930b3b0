// Package blockcache caches blocks of files from slow disks in one file on a fast disk:
//
//	cache, err := blockcache.Open("/mnt/nvme/cache", 64<<30)
//	r := cache.File(segment, onHardDisk, size)   // an io.ReaderAt with the same bytes
//
// A block is admitted on its second read, so a full table scan does not evict frequently read blocks. Index blocks,
// read with ReadIndexAt, are admitted on the first read and retained longer, because they save reads of other blocks.
// Cached data has checksums; a damaged block is read from the slow disk again. The cache persists across restarts.
//
//	slots.go  the cache file and its slot index
package blockcache

import (
	"io"
	"sync/atomic"
)

// BlockBytes is the size of a block. It is large because one seek on a hard disk takes as long as reading a megabyte.
const BlockBytes = 1 << 20

// Cache is a persistent block cache. Its methods are safe for concurrent use.
type Cache struct {
	slots        *slotFile
	hits, misses atomic.Int64
}

// Stats counts cache hits and misses, in blocks.
type Stats struct{ Hits, Misses int64 }

// Open opens or creates a cache file with the given maximum size in bytes.
func Open(path string, bytes int64) (*Cache, error) {
	s, err := openSlotFile(path, int(bytes/slotBytes))
	if err != nil {
		return nil, err
	}
	return &Cache{slots: s}, nil
}

// Close closes the cache file. Later reads bypass the cache.
func (c *Cache) Close() error { return c.slots.close() }

// Drop evicts all blocks of deleted files. Each call visits the whole cache, so callers batch them.
func (c *Cache) Drop(numbers ...uint64) { c.slots.drop(numbers) }

// Stats returns the counters since Open.
func (c *Cache) Stats() Stats { return Stats{c.hits.Load(), c.misses.Load()} }

// File wraps r, a file of the given size, with the cache. The file must be immutable, and its number must never be
// reused.
func (c *Cache) File(number uint64, r io.ReaderAt, size int64) *File {
	return &File{c, number, r, size}
}

// File reads a file through the cache. It is safe for concurrent use.
type File struct {
	cache  *Cache
	number uint64
	source io.ReaderAt
	size   int64
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (int, error) { return f.read(p, off, false) }

// ReadIndexAt reads footers, zone maps and indexes through the cache. Their blocks are cached on the first read and
// retained longer.
func (f *File) ReadIndexAt(p []byte, off int64) (int, error) { return f.read(p, off, true) }

// WaitsFor returns no disk if the n bytes at off are cached. Otherwise it asks the slow file, if that has this method.
func (f *File) WaitsFor(off, n int64) (disk string, scratch int64) {
	source, ok := f.source.(interface {
		WaitsFor(off, n int64) (string, int64)
	})
	for block := off / BlockBytes; ok && block*BlockBytes < off+n; block++ {
		if !f.cache.slots.has(blockID{f.number, uint32(block)}) {
			return source.WaitsFor(off, n)
		}
	}
	return "", 0
}

func (f *File) read(p []byte, off int64, index bool) (int, error) {
	if off < 0 || off >= f.size {
		return f.source.ReadAt(p, off)
	}

	done := 0
	for done < len(p) && off < f.size {
		block := off / BlockBytes
		end := min((block+1)*BlockBytes, f.size)
		part := p[done:min(int64(len(p)), int64(done)+end-off)]
		if err := f.readBlock(block, part, off-block*BlockBytes, index); err != nil {
			return done, err
		}
		done += len(part)
		off += int64(len(part))
	}
	if done < len(p) {
		return done, io.EOF
	}
	return done, nil
}

// readBlock reads part of a file block from the cache, or on a miss from the slow disk. from is the offset within the
// block.
func (f *File) readBlock(block int64, p []byte, from int64, index bool) error {
	at := blockID{f.number, uint32(block)}
	if f.cache.slots.read(at, p, from) {
		f.cache.hits.Add(1)
		return nil
	}
	f.cache.misses.Add(1)
	start := block * BlockBytes
	if !f.cache.slots.shouldAdmit(at) && !index {
		return readFull(f.source, p, start+from)
	}

	whole := make([]byte, min(BlockBytes, f.size-start))
	if err := readFull(f.source, whole, start); err != nil {
		return err
	}
	copy(p, whole[from:])
	f.cache.slots.write(at, whole, index)
	return nil
}

// readFull fills p. An io.EOF directly after the last byte is not an error.
func readFull(r io.ReaderAt, p []byte, off int64) error {
	n, err := r.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// Clear evicts all blocks, and removes their bytes from the cache file.
func (c *Cache) Clear() error { return c.slots.clear() }
