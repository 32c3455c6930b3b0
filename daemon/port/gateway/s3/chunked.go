package s3

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"strconv"
	"strings"
)

const (
	minChunkBytes   = 8192 // of each chunk but the last
	maxLineBytes    = 1024 // of a chunk's header, and of the whole trailer
	signatureLength = 2 * sha256.Size
)

// chunkReader decodes the content encoding aws-chunked:
//
//	5;chunk-signature=ad80…\r\n         only the signed forms have signatures;
//	                                    each signs its chunk and the previous signature
//	hello\r\n
//	0;chunk-signature=b6c6…\r\n
//	x-amz-checksum-crc32:NhCmhg==\r\n   only the forms with -TRAILER have a trailer
//	x-amz-trailer-signature:63bd…\r\n
//	\r\n
//
// It buffers no chunk, so it returns bytes before their signature is verified. They are authentic only after io.EOF.
type chunkReader struct {
	in         *bufio.Reader
	isSigned   bool
	hasTrailer bool
	signer     *Signature // nil: the signatures cannot be verified, because the cluster has no keys

	trailer string // NAME:VALUE, after io.EOF

	left      int64 // bytes of the current chunk
	isShort   bool  // the current chunk must be the last
	hash      hash.Hash
	signature string // of the current chunk
	previous  string
	err       error
}

// newChunkReader returns a decoder for one of the streaming values of X-Amz-Content-Sha256.
func newChunkReader(r io.Reader, payload string, signer *Signature) *chunkReader {
	c := &chunkReader{
		in:         bufio.NewReaderSize(r, maxLineBytes),
		isSigned:   payload != unsignedChunks,
		hasTrailer: payload != signedChunks,
	}
	if c.isSigned && signer != nil {
		c.signer = signer
		c.previous = signer.value
		c.hash = sha256.New()
	}
	return c
}

// Read implements io.Reader.
func (c *chunkReader) Read(p []byte) (n int, err error) {
	if c.err == nil && c.left == 0 {
		c.err = c.beginChunk()
	}
	if c.err != nil {
		return 0, c.err
	}

	n, err = c.in.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	if c.signer != nil {
		c.hash.Write(p[:n])
	}
	if err != nil {
		c.err = cutOff(err)
	} else if c.left == 0 {
		c.err = c.endChunk()
	}
	return n, c.err
}

// cutOff returns the error for a failed read in the middle of a body.
func cutOff(err error) error {
	if e, is := errors.AsType[*Error](err); is {
		return e
	}
	return errCutOff
}

func (c *chunkReader) line() (string, error) {
	bytes, err := c.in.ReadSlice('\n')
	line, isComplete := strings.CutSuffix(string(bytes), "\r\n")
	if err != nil || !isComplete {
		return "", cutOff(err)
	}
	return line, nil
}

// beginChunk reads the header of a chunk. After the last chunk it also reads the trailer, and returns io.EOF.
func (c *chunkReader) beginChunk() error {
	digits, err := c.line()
	if err != nil {
		return err
	}
	if c.isSigned {
		digits, c.signature, _ = strings.Cut(digits, ";chunk-signature=")
	}

	switch size, err := strconv.ParseUint(digits, 16, 63); {
	case err != nil || (c.isSigned && len(c.signature) != signatureLength):
		return errCutOff.hint("the header of a chunk is malformed")
	case size == 0:
		return c.finish()
	case c.isShort:
		return errChunkSize
	default:
		c.left = int64(size)
		c.isShort = size < minChunkBytes
		return nil
	}
}

func (c *chunkReader) endChunk() error {
	if rest, err := c.line(); err != nil || rest != "" {
		return cutOff(err)
	}
	return c.verifyChunk()
}

func (c *chunkReader) verifyChunk() error { return c.verify("-PAYLOAD", emptyHash+"\n") }

// verify checks that c.signature signs the bytes in c.hash.
func (c *chunkReader) verify(kind, lines string) error {
	if c.signer == nil {
		return nil
	}
	if !c.signer.signs(c.signature, algorithm+kind, c.previous+"\n"+lines, c.hash.Sum(nil)) {
		return errSignature.with("AWSAccessKeyId", c.signer.KeyID).
			hint("the signature of a chunk or of the trailer does not match")
	}
	c.previous = c.signature
	c.hash.Reset()
	return nil
}

// finish reads all that follows the header of the last chunk. Clients differ in the empty lines between the fields of a
// trailer.
func (c *chunkReader) finish() error {
	rest, err := io.ReadAll(io.LimitReader(c.in, maxLineBytes))
	if err != nil || len(rest) == maxLineBytes || !strings.HasSuffix("\r\n"+string(rest), "\r\n\r\n") {
		return cutOff(err)
	}
	if err := c.verifyChunk(); err != nil {
		return err
	}

	var lines []string
	for field := range strings.SplitSeq(string(rest), "\n") {
		if line := strings.TrimSuffix(field, "\r"); line != "" {
			lines = append(lines, line)
		}
	}
	return c.readTrailer(lines)
}

func (c *chunkReader) readTrailer(lines []string) error {
	if c.isSigned && c.hasTrailer {
		isSignature := false
		if last := len(lines) - 1; last >= 0 {
			c.signature, isSignature = strings.CutPrefix(lines[last], "x-amz-trailer-signature:")
			lines = lines[:last]
		}
		if !isSignature || len(c.signature) != signatureLength {
			return errCutOff.hint("the trailer has no signature")
		}
		if len(lines) == 0 {
			return errTrailer
		}
	}
	if len(lines) > 1 || (len(lines) > 0 && !c.hasTrailer) {
		return errTrailer
	}

	for _, line := range lines {
		c.trailer = line
		if c.signer != nil {
			c.hash.Write([]byte(line + "\n"))
		}
	}
	if c.hasTrailer {
		if err := c.verify("-TRAILER", ""); err != nil {
			return err
		}
	}
	return io.EOF
}
