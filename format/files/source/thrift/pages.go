// Package thrift reads parts of Parquet files that arrow-go does not check: the checksums of
// pages, and logical types in the footer that are newer than it. Both are Thrift structs in
// the compact protocol.
package thrift

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/thrift/lib/go/thrift"
)

// ChunkRange returns where the pages of a column chunk are in the file.
func ChunkRange(c *metadata.ColumnChunkMetaData) (start, length int64) {
	start = c.DataPageOffset()
	if dict := c.DictionaryPageOffset(); c.HasDictionaryPage() && dict > 0 && dict < start {
		start = dict
	}
	return start, c.TotalCompressedSize()
}

// VerifyPages compares the pages of a column chunk with their CRC-32, until the first one
// without a checksum: writers put one on every page or on none.
func VerifyPages(at io.ReaderAt, c *metadata.ColumnChunkMetaData) error {
	start, length := ChunkRange(c)
	section := io.NewSectionReader(at, start, length)
	r := bufio.NewReaderSize(section, int(min(length, 64<<10)))
	for n := 0; ; n++ {
		if _, err := r.Peek(1); errors.Is(err, io.EOF) {
			return nil
		}
		h, err := readPageHeader(r)
		if err != nil {
			return fmt.Errorf("header of page %d: %w", n, err)
		}
		if !h.hasCRC {
			return nil
		}
		sum := crc32.NewIEEE()
		if _, err := io.CopyN(sum, r, h.size); err != nil {
			return fmt.Errorf("page %d: %w", n, err)
		}
		if sum.Sum32() != h.crc {
			return fmt.Errorf("page %d: checksum is %08x; the file says %08x", n, sum.Sum32(), h.crc)
		}
	}
}

// A pageHeader is the subset of Parquet's PageHeader that VerifyPages needs.
type pageHeader struct {
	size   int64 // field 3: bytes of the page as stored
	crc    uint32
	hasCRC bool // field 4
}

func readPageHeader(r io.Reader) (h pageHeader, _ error) {
	t := newCompactReader(&thrift.StreamTransport{Reader: io.LimitReader(r, 16<<20)})
	for id, kind := range t.fields() {
		switch {
		case id == 3 && kind == thrift.I32:
			h.size = int64(t.i32())
			if h.size < 0 {
				return h, fmt.Errorf("size %d", h.size)
			}
		case id == 4 && kind == thrift.I32:
			h.crc = uint32(t.i32())
			h.hasCRC = true
		default:
			t.skip(kind)
		}
	}
	return h, t.err
}
