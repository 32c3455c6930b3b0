package staging

import (
	"encoding/binary"
	"io"
	"os"
	"sync"
)

const (
	blockBytes = 64 << 10
	slotBytes  = blockBytes + 16 // a block on disk, with its authentication tag
)

var slots = sync.Pool{New: func() any { return new([slotBytes]byte) }}

// File is a staged file. It is safe for concurrent use. Its errors are fault.DiskFull at the limit of the area or the
// disk, and os.ErrClosed after Close. After a failed change its content is undefined.
type File struct {
	area *Area

	mu       sync.Mutex
	isClosed bool
	size     int64    // all bytes beyond it are zero
	disk     *os.File // nil until a block leaves memory
	nonces   []uint64 // of each block on disk; 0: a hole

	buffered int64  // number of the block in memory
	buffer   []byte // the start of that block; its other bytes are zero
	isDirty  bool   // the buffer differs from the disk
}

// WriteAt implements io.WriterAt.
func (f *File) WriteAt(p []byte, offset int64) (written int, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.resize(max(f.size, offset+int64(len(p)))); err != nil {
		return 0, err
	}
	return eachBlock(p, offset, f.writeBlock)
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isClosed {
		return 0, os.ErrClosed
	}
	available := max(0, min(int64(len(p)), f.size-offset))
	n, err := eachBlock(p[:available], offset, f.readBlock)
	if err == nil && n < len(p) {
		return n, io.EOF
	}
	return n, err
}

// Truncate sets the size. New bytes are zero.
func (f *File) Truncate(size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if size >= f.size {
		return f.resize(size)
	}

	last := size / blockBytes
	if err := f.moveBuffer(last); err != nil {
		return err
	}
	f.buffer = f.buffer[:min(len(f.buffer), int(size%blockBytes))]
	f.isDirty = true
	if f.disk != nil {
		if err := f.disk.Truncate(last * slotBytes); err != nil {
			return f.area.diskError(err)
		}
	}
	return f.resize(size)
}

// Close discards the content, and returns its space to the area. It may be called repeatedly.
func (f *File) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.resize(0) // fails only if the file is closed
	f.isClosed = true
	if f.disk != nil {
		f.disk.Close()
	}
}

// eachBlock splits a range at the boundaries of blocks, and returns the number of bytes that were visited.
func eachBlock(p []byte, offset int64, visit func(piece []byte, block int64, start int) error) (done int, _ error) {
	for done < len(p) {
		at := offset + int64(done)
		start := int(at % blockBytes)
		length := min(len(p)-done, blockBytes-start)
		if err := visit(p[done:done+length], at/blockBytes, start); err != nil {
			return done, err
		}
		done += length
	}
	return done, nil
}

func (f *File) resize(size int64) error {
	if f.isClosed {
		return os.ErrClosed
	}
	if err := f.area.reserve(size - f.size); err != nil {
		return err
	}
	f.size = size
	blocks := int(size/blockBytes) + 1
	f.nonces = padded(f.nonces, blocks)[:blocks]
	return nil
}

// padded appends zeros to a slice that is shorter than length.
func padded[T any](s []T, length int) []T { return append(s, make([]T, max(0, length-len(s)))...) }

func (f *File) writeBlock(piece []byte, block int64, start int) error {
	if len(piece) == blockBytes && block != f.buffered {
		return f.store(piece, block)
	}
	if err := f.moveBuffer(block); err != nil {
		return err
	}
	f.buffer = padded(f.buffer, start+len(piece))
	copy(f.buffer[start:], piece)
	f.isDirty = true
	return nil
}

func (f *File) readBlock(piece []byte, block int64, start int) error {
	if len(piece) == blockBytes && block != f.buffered {
		return f.load(piece, block)
	}
	if err := f.moveBuffer(block); err != nil {
		return err
	}
	f.buffer = padded(f.buffer, start+len(piece))
	copy(piece, f.buffer[start:])
	return nil
}

// moveBuffer replaces the block in memory. After a failure the content is unchanged.
func (f *File) moveBuffer(block int64) error {
	if block == f.buffered {
		return nil
	}
	f.buffer = padded(f.buffer, blockBytes)
	if f.isDirty {
		if err := f.store(f.buffer, f.buffered); err != nil {
			return err
		}
		f.isDirty = false
	}

	f.buffered = -1
	if err := f.load(f.buffer, block); err != nil {
		return err
	}
	f.buffered = block
	return nil
}

// store writes a whole block to the disk, with a nonce that the area has never used.
func (f *File) store(content []byte, block int64) (err error) {
	if f.disk == nil {
		f.disk, err = f.area.createUnlinked()
		if err != nil {
			return f.area.diskError(err)
		}
	}
	slot := slots.Get().(*[slotBytes]byte)
	defer slots.Put(slot)

	f.nonces[block] = f.area.lastNonce.Add(1)
	f.area.cipher.Seal(slot[:0], f.nonceOf(block), content, nil)
	if _, err := f.disk.WriteAt(slot[:], block*slotBytes); err != nil {
		return f.area.diskError(err)
	}
	return nil
}

// load reads and authenticates a whole block.
func (f *File) load(content []byte, block int64) error {
	if f.nonces[block] == 0 {
		clear(content)
		return nil
	}
	slot := slots.Get().(*[slotBytes]byte)
	defer slots.Put(slot)

	if _, err := f.disk.ReadAt(slot[:], block*slotBytes); err != nil {
		return f.area.diskError(err)
	}
	if _, err := f.area.cipher.Open(content[:0], f.nonceOf(block), slot[:], nil); err != nil {
		return f.area.diskError(err)
	}
	return nil
}

func (f *File) nonceOf(block int64) []byte {
	nonce := make([]byte, f.area.cipher.NonceSize())
	binary.LittleEndian.PutUint64(nonce, f.nonces[block])
	return nonce
}
