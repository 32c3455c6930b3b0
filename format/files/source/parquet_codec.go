package source

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/parquet/compress"
)

// Two kinds of compressed Parquet pages that arrow-go has no codec for.
func init() {
	snappy, _ := compress.GetCodec(compress.Codecs.Snappy)
	compress.RegisterCodec(compress.Codecs.Snappy, emptyPages{snappy, snappy.(compress.StreamingCodec)})
	raw, _ := compress.GetCodec(compress.Codecs.Lz4Raw)
	compress.RegisterCodec(compress.Codecs.Lz4, hadoopLZ4{raw})
}

// emptyPages is a codec that accepts zero-length Parquet pages, which Spark writes for all-null columns although they
// are not valid Snappy.
type emptyPages struct {
	compress.Codec
	compress.StreamingCodec
}

func (c emptyPages) DecodeWithError(dst, src []byte) ([]byte, error) {
	if len(src) == 0 {
		return dst[:0], nil
	}
	return compress.Decode(c.Codec, dst, src)
}

// hadoopLZ4 decodes Parquet's deprecated LZ4 codec in both its forms: Hadoop's framing, and the plain block later named
// LZ4_RAW.
type hadoopLZ4 struct{ compress.Codec }

func (c hadoopLZ4) DecodeWithError(dst, src []byte) ([]byte, error) {
	if out, ok := c.frames(dst, src); ok {
		return out, nil
	}
	return compress.Decode(c.Codec, dst, src)
}

// frames decodes Hadoop's LZ4 framing, in which each block follows its decoded and compressed sizes, in big-endian
// order.
func (c hadoopLZ4) frames(dst, src []byte) ([]byte, bool) {
	n := 0
	for len(src) >= 8 {
		size := uint64(binary.BigEndian.Uint32(src))
		packed := uint64(binary.BigEndian.Uint32(src[4:]))
		src = src[8:]
		if packed > uint64(len(src)) || size > uint64(len(dst)-n) {
			return nil, false
		}
		block, err := compress.Decode(c.Codec, dst[n:n+int(size)], src[:packed])
		if err != nil || len(block) != int(size) {
			return nil, false
		}
		n += int(size)
		src = src[packed:]
	}
	return dst[:n], len(src) == 0
}
