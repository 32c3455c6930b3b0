package avrocheck

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/avro/ocf"
)

// NewReader is like ocf.NewReader, but first checks the schema in the file's header. It keeps the header in memory, so
// the caller must limit its size.
func NewReader(in io.Reader, opts ...ocf.ReaderOpt) (*ocf.Reader, error) {
	var header bytes.Buffer
	err := checkHeader(bufio.NewReader(io.TeeReader(in, &header)))
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("reading the Avro header: %w", err)
	}
	return ocf.NewReader(io.MultiReader(&header, in), opts...)
}

// checkHeader reads the magic bytes and the map of metadata.
func checkHeader(r *bufio.Reader) error {
	var magic [4]byte
	if _, err := io.ReadFull(r, magic[:]); err != nil {
		return err
	}
	if string(magic[:]) != "Obj\x01" {
		return fmt.Errorf("invalid magic %x", magic)
	}

	for {
		count, err := binary.ReadVarint(r)
		if err != nil || count == 0 {
			return err
		}
		if count < 0 { // the size of the block follows
			count = -count
			if _, err := binary.ReadVarint(r); err != nil {
				return err
			}
		}
		for range count {
			if err := checkEntry(r); err != nil {
				return err
			}
		}
	}
}

func checkEntry(r *bufio.Reader) error {
	key, err := readText(r)
	if err != nil {
		return err
	}
	value, err := readText(r)
	if err != nil || key != "avro.schema" {
		return err
	}
	return Schemas(value)
}

func readText(r *bufio.Reader) (string, error) {
	const maxBytes = 64 << 20
	length, err := binary.ReadVarint(r)
	if err != nil {
		return "", err
	}
	if length < 0 || length > maxBytes {
		return "", fmt.Errorf("the length %d is out of range", length)
	}
	var text strings.Builder
	_, err = io.CopyN(&text, r, length)
	return text.String(), err
}
