package source

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/format/files/avrocheck"
	"github.com/twmb/avro/ocf"
)

// avroBlocks reads the blocks of an Avro object container file. The library's reader is not used, because it does not
// return the encoded rows.
type avroBlocks struct {
	avrocheck.Header
	in       *bufio.Reader
	codec    ocf.Codec // nil: the blocks are not compressed
	maxBytes int
	stored   bytes.Buffer

	headerBytes int64 // the offset of the first block
}

const (
	// maxAvroBlock is the largest size of a block, stored and decompressed. A whole block is in memory; usual blocks
	// have about 64 KiB.
	maxAvroBlock = 64 << 20

	// maxEmptyAvroRows limits the rows of a block that take no bytes.
	maxEmptyAvroRows = 4 << 10
)

// openAvroBlocks reads the header of a file. The caller must close the result.
func openAvroBlocks(in io.Reader, memory Reservation) (_ *avroBlocks, err error) {
	limit := memory.limit(math.MaxInt, perHeaderByte)
	limited := &io.LimitedReader{R: in, N: int64(limit)}
	b := &avroBlocks{in: bufio.NewReader(limited), maxBytes: memory.limit(maxAvroBlock, perRowByte)}
	b.Header, err = avrocheck.ReadHeader(b.in)
	if limited.N == 0 {
		return nil, errExceeds("the Avro header", limit)
	}
	if err != nil {
		return nil, cutOff("Avro", err)
	}
	b.headerBytes = int64(limit) - limited.N - int64(b.in.Buffered())
	limited.N = math.MaxInt64

	switch b.Codec {
	case "null":
	case "deflate":
		b.codec = ocf.DeflateCodec(0)
	case "snappy":
		b.codec = ocf.SnappyCodec()
	case "zstandard":
		b.codec, err = ocf.ZstdCodec(nil, nil)
	default:
		err = fmt.Errorf("the Avro codec is %.40q; want null, deflate, snappy or zstandard", b.Codec)
	}
	return b, err
}

// readingFrom returns a reader with b's header and codec for the blocks in another stream.
func (b *avroBlocks) readingFrom(blocks io.Reader) *avroBlocks {
	return &avroBlocks{Header: b.Header, in: bufio.NewReader(blocks), codec: b.codec, maxBytes: b.maxBytes}
}

func (b *avroBlocks) close() error {
	if b.codec == nil {
		return nil
	}
	return b.codec.Close()
}

// next returns the next block that has rows, which is valid until the next call, or io.EOF.
func (b *avroBlocks) next() (data []byte, rows int64, err error) {
	for rows == 0 {
		rows, err = binary.ReadVarint(b.in)
		if err == io.EOF {
			return nil, 0, err
		}
		if err == nil {
			err = b.readStored()
		}
		if err != nil {
			return nil, 0, cutOff("Avro", err)
		}
	}

	data, err = b.decompress()
	if err != nil {
		return nil, 0, err
	}
	if rows < 0 || rows > int64(len(data))+maxEmptyAvroRows {
		return nil, 0, fmt.Errorf("an Avro block of %d bytes claims to have %d rows", len(data), rows)
	}
	return data, rows, nil
}

// readStored reads the size, the bytes and the sync marker of a block.
func (b *avroBlocks) readStored() error {
	size, err := binary.ReadVarint(b.in)
	switch {
	case err != nil:
		return err
	case size < 0:
		return fmt.Errorf("an Avro block claims to have %d bytes", size)
	case size > int64(b.maxBytes):
		return errExceeds("the Avro block", b.maxBytes)
	}

	b.stored.Reset()
	if _, err := io.CopyN(&b.stored, b.in, size); err != nil {
		return err
	}
	var sync [16]byte
	if _, err := io.ReadFull(b.in, sync[:]); err != nil {
		return err
	}
	if sync != b.Sync {
		return errors.New("an Avro block does not end with the file's sync marker")
	}
	return nil
}

func (b *avroBlocks) decompress() ([]byte, error) {
	if b.codec == nil {
		return b.stored.Bytes(), nil
	}
	data, err := b.codec.(ocf.BoundedDecompressor).DecompressBounded(b.stored.Bytes(), int64(b.maxBytes))
	if err == nil {
		return data, nil
	}
	// Package ocf has no error type for its limit.
	if strings.Contains(err.Error(), "(raise WithMax") || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return nil, errExceeds("the Avro block", b.maxBytes)
	}
	return nil, fmt.Errorf("decompressing an Avro block: %w", err)
}
