package source

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/parquet/compress"
)

// Two kinds of compressed Parquet pages that arrow-go does not read by itself.
func init() {
	snappy, _ := compress.GetCodec(compress.Codecs.Snappy)
	compress.RegisterCodec(compress.Codecs.Snappy, emptyPages{snappy, snappy.(compress.StreamingCodec)})
	raw, _ := compress.GetCodec(compress.Codecs.Lz4Raw)
	compress.RegisterCodec(compress.Codecs.Lz4, hadoopLZ4{raw})
}

// emptyPages reads pages without bytes, which Spark writes for columns that are always null. A valid block of
// Snappy has at least its length.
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

// hadoopLZ4 reads the deprecated LZ4 of Parquet. It has two forms: that of Hadoop, and the plain block that
// was later named LZ4_RAW.
type hadoopLZ4 struct{ compress.Codec }

func (c hadoopLZ4) DecodeWithError(dst, src []byte) ([]byte, error) {
	if out, ok := c.frames(dst, src); ok {
		return out, nil
	}
	return compress.Decode(c.Codec, dst, src)
}

// frames reads the form of Hadoop: before each block are its two sizes, the decoded one first, in big-endian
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
