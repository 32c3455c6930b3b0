package s3

import (
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// payloadHeader has the SHA-256 of the body, or one of the following values.
const (
	payloadHeader = "X-Amz-Content-Sha256"

	unsignedPayload = "UNSIGNED-PAYLOAD"
	unsignedChunks  = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	signedChunks    = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	signedTrailer   = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
)

func isChunked(payload string) bool {
	return payload == unsignedChunks || payload == signedChunks || payload == signedTrailer
}

func checkPayload(payload string) error {
	if payload == "" || payload == unsignedPayload || isChunked(payload) {
		return nil
	}
	if strings.HasPrefix(payload, "STREAMING-AWS4-ECDSA-") {
		return unsupported("Signature Version 4A", "")
	}
	if sum, err := hex.DecodeString(payload); err == nil && len(sum) == sha256.Size {
		return nil
	}
	return invalidArgument(payloadHeader, payload, "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, "+
		"STREAMING-UNSIGNED-PAYLOAD-TRAILER, "+
		"STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, "+
		"STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, "+
		"STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.")
}

// A client must send or accept each wire.ChunkBytes within stallTime, because they stay in memory until then.
const stallTime = 5 * time.Minute

// connection reads a request's body, and extends the connection's deadlines while it makes progress.
type connection struct {
	body    io.Reader
	control *http.ResponseController
	unpaced int // bytes since the deadlines were extended
}

// Read implements io.Reader.
func (c *connection) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	c.unpaced += n
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, errTimeout
	case err != nil && err != io.EOF:
		return n, errCutOff
	case err == nil && c.unpaced >= wire.ChunkBytes/16:
		c.unpaced = 0
		_ = c.control.SetReadDeadline(time.Now().Add(stallTime / 5)) // test recorders have no deadlines
		_ = c.control.SetWriteDeadline(time.Now().Add(stallTime))
	}
	return n, err
}

// body is the decoded body of a request. Nothing of it may be committed before verify has succeeded.
type body struct {
	in     io.Reader
	chunks *chunkReader // nil: not aws-chunked
	size   int64        // -1: unknown
	read   int64

	payload string    // the SHA-256 that the client has signed, in hex
	sha256  hash.Hash // nil: none
	md5     string    // Content-MD5 in hex, or ""

	given     *digest // for the client's checksum; nil: none
	value     string  // that checksum, unless it is in the trailer
	isTrailer bool
	stored    *digest // for the checksum that is stored; it may be given, or nil
}

// openBody validates the headers that describe the body.
func (q *Request) openBody() (*body, error) {
	b, err := q.openPlainBody()
	if err != nil {
		return nil, err
	}
	return b, b.expectChecksum(q)
}

// verifyNoBody verifies the checksum of a request that needs no body, because the SDK for Java sends one even with a
// GET.
func (q *Request) verifyNoBody() error {
	if a, _, err := q.givenChecksum(); a == nil {
		return err
	}
	if err := q.readXML(new(strict)); err != errEmptyBody {
		return cmp.Or(err, Errorf(InvalidRequest, "%s has no body", q.op.name))
	}
	return nil
}

// openPlainBody is openBody for a request whose x-amz-checksum- headers are not about its body.
func (q *Request) openPlainBody() (*body, error) {
	b := &body{size: q.http.ContentLength, payload: q.header.Get(payloadHeader)}
	b.in = &connection{body: q.http.Body, control: http.NewResponseController(q.w)}
	if q.Signature != nil && q.Signature.payload != unsignedPayload {
		b.payload = q.Signature.payload
	}
	if err := cmp.Or(checkPayload(b.payload), b.expectMD5(q.header["Content-Md5"])); err != nil {
		return nil, err
	}

	switch {
	case isChunked(b.payload):
		size, err := strconv.ParseUint(q.header.Get("X-Amz-Decoded-Content-Length"), 10, 63)
		if err != nil {
			return nil, errNoLength.hint("aws-chunked needs the header x-amz-decoded-content-length")
		}
		b.size = int64(size)
		b.chunks = newChunkReader(b.in, b.payload, q.Signature)
		b.in = b.chunks
	case strings.Contains(strings.Join(q.header["Content-Encoding"], ","), "aws-chunked"):
		return nil, Errorf(InvalidRequest, "aws-chunked needs one of the STREAMING- values in x-amz-content-sha256")
	case b.payload != "" && b.payload != unsignedPayload:
		b.sha256 = sha256.New()
	}
	if b.size > wire.MaxPutBytes {
		return nil, tooLarge(b.size)
	}
	return b, nil
}

func tooLarge(size int64) error {
	return errTooLarge.with(
		"ProposedSize", strconv.FormatInt(size, 10), "MaxSizeAllowed", strconv.FormatInt(wire.MaxPutBytes, 10),
	).hint("use a multipart upload")
}

func (b *body) expectMD5(values []string) error {
	if values == nil {
		return nil
	}
	sum, err := base64.StdEncoding.DecodeString(values[0])
	if err != nil || len(sum) != md5.Size {
		return errInvalidDigest.with("Content-MD5", values[0])
	}
	b.md5 = hex.EncodeToString(sum)
	return nil
}

// expectChecksum finds the client's checksum, which is in a header or announced for the trailer.
func (b *body) expectChecksum(q *Request) error {
	a, value, err := q.givenChecksum()
	trailer := q.header.Get("X-Amz-Trailer")
	switch {
	case err != nil:
		return err
	case a != nil && trailer != "":
		return errTwoChecksums
	case a != nil && !a.isValid(value):
		return invalidHeader(a.header)
	case trailer != "":
		a = algorithmNamed(trailer)
		if a == nil || b.chunks == nil {
			return Errorf(InvalidRequest, "The value specified in the x-amz-trailer header is not supported")
		}
	}

	switch named, err := q.algorithmIn(sdkAlgorithmHeader); {
	case err != nil:
		return err
	case named != nil && a == nil:
		return Errorf(InvalidRequest, "x-amz-sdk-checksum-algorithm specified, "+
			"but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.")
	case named != nil && named != a:
		return invalidHeader(sdkAlgorithmHeader)
	case a != nil:
		b.given = a.start()
		b.value = value
		b.isTrailer = trailer != ""
	}
	return nil
}

// store selects the checksum that complete adds to the object.
func (b *body) store(a *checksumAlgorithm) {
	b.stored = b.given
	if b.given == nil || b.given.checksumAlgorithm != a {
		b.stored = a.start()
	}
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	b.read += int64(n)
	if b.sha256 != nil {
		b.sha256.Write(p[:n])
	}
	if b.given != nil {
		b.given.Write(p[:n])
	}
	if b.stored != nil && b.stored != b.given {
		b.stored.Write(p[:n])
	}

	switch {
	case err != nil && err != io.EOF:
	case b.size >= 0 && (b.read > b.size || (err == io.EOF && b.read < b.size)):
		err = errLength
	case b.read > wire.MaxPutBytes:
		err = tooLarge(b.read)
	}
	return n, err
}

// verify compares the whole body with all digests that the client has sent. etag is its MD5 in hex.
func (b *body) verify(etag string) error {
	if b.sha256 != nil {
		if sum := hex.EncodeToString(b.sha256.Sum(nil)); !strings.EqualFold(sum, b.payload) {
			return errSHA256.with("ClientComputedContentSHA256", b.payload, "S3ComputedContentSHA256", sum)
		}
	}
	if b.md5 != "" && b.md5 != etag {
		sum, _ := hex.DecodeString(etag)
		return errMD5.with("ExpectedDigest", b.md5, "CalculatedDigest", base64.StdEncoding.EncodeToString(sum))
	}
	if err := b.takeTrailer(); err != nil {
		return err
	}
	if b.given != nil && b.given.checksum().Value != b.value {
		return b.given.mismatch()
	}
	return nil
}

func (b *body) takeTrailer() error {
	if b.chunks == nil || (!b.isTrailer && b.chunks.trailer == "") {
		return nil
	}
	name, value, _ := strings.Cut(b.chunks.trailer, ":")
	if !b.isTrailer || !strings.EqualFold(name, b.given.header) {
		return errTrailer
	}
	b.value = strings.TrimSpace(value)
	if !b.given.isValid(b.value) {
		return Errorf(InvalidRequest, "Value for %s trailing header is invalid.", strings.ToLower(name))
	}
	return nil
}

// complete verifies the content of an object or part, and adds its checksum.
func (b *body) complete(o *wire.Object) error {
	o.Checksum = b.stored.checksum()
	return b.verify(o.ETag)
}
