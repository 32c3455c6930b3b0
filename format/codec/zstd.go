package codec

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/format/kern"
)

// Zstd: the Raw bytes of words or a blob, compressed as one frame (RFC 8878). There is no parameter, because the count
// gives the size.

// minZstd is the minimum input size in bytes for trying zstd.
const minZstd = 256

// savesEnough reports whether a zstd frame of n bytes is at least a sixth smaller than the raw size, which justifies
// the cost of decompression.
func savesEnough(n, raw int) bool { return n <= raw-raw/6 }

// Encoders and decoders are reused, because each takes megabytes to create.
// They use one goroutine each, because pages are processed in parallel.
var (
	fastEncoders    = sync.Pool{New: func() any { return newZstd(zstd.SpeedFastest) }}
	compactEncoders = sync.Pool{New: func() any { return newZstd(zstd.SpeedBetterCompression) }}
	decoders        = sync.Pool{New: func() any { return newUnzstd() }}
)

func newZstd(level zstd.EncoderLevel) *zstd.Encoder {
	w, err := zstd.NewWriter(nil,
		zstd.WithEncoderLevel(level),
		zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderCRC(false),
		zstd.WithAllLitEntropyCompression(true),
		zstd.WithWindowSize(1<<20),
		zstd.WithZeroFrames(true),
	)
	if err != nil {
		panic(fmt.Sprintf("BUG: zstd encoder: %v", err))
	}
	return w
}

// newUnzstd returns a zstd decoder that never writes beyond its output buffer's capacity.
func newUnzstd() *zstd.Decoder {
	r, err := zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecodeAllCapLimit(true),
		zstd.WithDecoderMaxMemory(MaxPageValues),
	)
	if err != nil {
		panic(fmt.Sprintf("BUG: zstd decoder: %v", err))
	}
	return r
}

// compress compresses b into one zstd frame.
func (e *Encoder) compress(b []byte) []byte { return compress(b, e.profile) }

// Compress returns b as a new zstd frame, or nil if that saves too little. It is safe for concurrent use.
func Compress(b []byte, p Profile) []byte {
	if len(b) < minZstd {
		return nil
	}
	if frame := compress(b, p); savesEnough(len(frame), len(b)) {
		return frame
	}
	return nil
}

func compress(b []byte, p Profile) []byte {
	pool := &fastEncoders
	if p == Compact {
		pool = &compactEncoders
	}
	w := pool.Get().(*zstd.Encoder)
	defer pool.Put(w)
	return w.EncodeAll(b, make([]byte, 0, len(b)/2+64))
}

// planZstd compresses integers v with zstd, and adds the result as a candidate encoding if it is a sixth smaller than
// the best so far.
func planZstd[T kern.Uint](e *Encoder, plan *intPlan[T], v []T) {
	frame := e.compress(bytesOf(v))
	if !savesEnough(len(frame), plan.cost) {
		return
	}
	plan.offer(len(frame), costZstdSmall, func() {
		e.node(Zstd, shapeOf[T](), len(v), 0)
		e.buffer(frame)
	})
}

// getZstd decompresses the zstd frame in the page's next buffer into dst.
func getZstd(d *Decoder, n pageNode, dst []byte) error {
	if err := n.checkNoParam(); err != nil {
		return err
	}

	frame, err := d.anyBuffer()
	if err != nil {
		return err
	}
	return Decompress(dst, frame)
}

// Decompress decodes a zstd frame, which need not be trusted, into exactly the bytes of dst. It is safe for concurrent
// use.
func Decompress(dst, frame []byte) error {
	r := decoders.Get().(*zstd.Decoder)
	defer decoders.Put(r)
	out, err := r.DecodeAll(frame, dst[:0:len(dst)])
	switch {
	case err != nil:
		return fmt.Errorf("zstd: %w", err)
	case len(out) != len(dst):
		return fmt.Errorf("zstd frame decompresses to %d bytes, expected %d", len(out), len(dst))
	case len(dst) > 0 && &out[0] != &dst[0]:
		panic("BUG: zstd decoded into a newly allocated buffer")
	}

	return nil
}
