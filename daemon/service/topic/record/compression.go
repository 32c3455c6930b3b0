package record

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
)

const (
	// MaxRecordBytes limits the records of a batch after decompression.
	MaxRecordBytes = 16 << 20

	// DecompressionBytes is the most memory that Parse needs for a compressed batch.
	DecompressionBytes = 3 * MaxRecordBytes
)

// Compression types in a batch's attributes.
const (
	uncompressed = iota
	withGzip
	withSnappy
	withLZ4
	withZstd
)

var errTooLarge = code.Errorf(code.MessageTooLarge, "the record batch has more than %d MiB after decompression",
	MaxRecordBytes>>20)

func decompress(compression uint16, src []byte) (out []byte, err error) {
	switch compression {
	case uncompressed:
		return src, nil
	case withGzip:
		var r *gzip.Reader
		r, err = gzip.NewReader(bytes.NewReader(src))
		if err == nil {
			out, err = readLimited(r)
		}
	case withSnappy:
		out, err = decodeSnappy(src)
	case withLZ4:
		out, err = readLimited(lz4.NewReader(bytes.NewReader(src)))
	case withZstd:
		out, err = zstdDecoder().DecodeAll(src, nil)
	default:
		return nil, code.Errorf(code.UnsupportedCompressionType, "compression type %d is unknown", compression)
	}

	switch {
	case err == errTooLarge || errors.Is(err, zstd.ErrDecoderSizeExceeded) || len(out) > MaxRecordBytes:
		return nil, errTooLarge
	case err != nil:
		return nil, code.Errorf(code.InvalidRecord, "the record batch cannot be decompressed: %v", err)
	}
	return out, nil
}

func readLimited(r io.Reader) ([]byte, error) { return io.ReadAll(io.LimitReader(r, MaxRecordBytes+1)) }

var zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(MaxRecordBytes)) // the option is valid
	return d
})

// xerialMagic begins the framing of Java's snappy library. Two version numbers follow, and then blocks with their
// lengths.
const (
	xerialMagic       = "\x82SNAPPY\x00"
	xerialHeaderBytes = 16
)

func decodeSnappy(src []byte) (out []byte, err error) {
	if len(src) < xerialHeaderBytes || !bytes.HasPrefix(src, []byte(xerialMagic)) {
		return appendSnappyBlock(nil, src)
	}
	for src = src[xerialHeaderBytes:]; len(src) > 0 && err == nil; {
		if len(src) < 4 || int64(order.Uint32(src)) > int64(len(src)-4) {
			return nil, io.ErrUnexpectedEOF
		}
		end := 4 + order.Uint32(src)
		out, err = appendSnappyBlock(out, src[4:end])
		src = src[end:]
	}
	return out, err
}

// appendSnappyBlock is strict, because consumers get the producer's bytes, and do not know the extensions of S2.
func appendSnappyBlock(dst, block []byte) ([]byte, error) {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return nil, err
	}
	if n > MaxRecordBytes-len(dst) {
		return nil, errTooLarge
	}
	dst = append(dst, make([]byte, n)...)
	_, err = snappy.DecodeStrict(dst[len(dst)-n:], block)
	return dst, err
}
