package s3

import (
	"cmp"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
)

// copySource is the header X-Amz-Copy-Source.
type copySource struct {
	bucket string
	wire.ObjectVersion
}

func (q *Request) copySource() (s copySource, _ error) {
	header := q.header.Get(copyHeader)
	escaped, version, _ := strings.Cut(strings.TrimPrefix(header, "/"), "?versionId=")
	path, err := url.QueryUnescape(escaped)
	if err != nil || !utf8.ValidString(path) {
		return s, invalidArgument(copyHeader, header, "Invalid copy source encoding")
	}

	s.bucket, s.Key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if s.Key == "" {
		return s, invalidArgument(copyHeader, header, "Invalid copy source object key")
	}
	s.Version, err = parseVersion(version)
	return s, cmp.Or(err, checkKey(s.Key))
}

// openCopySource opens the source of a copy, and checks its conditions. The caller must close it.
func (q *Request) openCopySource(from copySource) (*source, error) {
	s, err := q.open(from.bucket, from.ObjectVersion, true)
	if err != nil {
		return nil, err
	}

	err = refused(s.ObjectResult)
	if s.Refusal == wire.IsDeleteMarker {
		err = Errorf(InvalidRequest,
			"The source of a copy request may not specifically refer to a delete marker by version id.")
	} else if err == nil && precondition(&s.Object, q.header, copyHeader+"-") != http.StatusOK {
		err = errPrecondition
	}
	if err != nil {
		s.close()
		return nil, err
	}
	if s.IsVersioned {
		q.w.Header().Set("X-Amz-Copy-Source-Version-Id", versionID(s.Object.Version))
	}
	return s, nil
}

// copyBytes writes bytes of a source as an object or a part, with a checksum. Objects share no content, so all bytes
// pass through the gateway.
func (q *Request) copyBytes(
	c wire.ObjectChange, s *source, bytes span, a *checksumAlgorithm,
) (wire.ObjectResult, error) {
	size := bytes.end - bytes.from
	if size > wire.MaxPutBytes {
		return wire.ObjectResult{}, Errorf(InvalidRequest,
			"The specified copy source is larger than the maximum allowable size for a copy source: %d",
			int64(wire.MaxPutBytes))
	}
	next, stop := iter.Pull2(s.pieces(bytes.from, size))
	defer stop()
	return q.write(c, &body{in: &pieceReader{next: next}, size: size, stored: a.start()})
}

// pieceReader is an io.Reader of a source's pieces.
type pieceReader struct {
	next  func() ([]byte, error, bool)
	piece []byte
}

// Read implements io.Reader.
func (r *pieceReader) Read(p []byte) (int, error) {
	if len(r.piece) == 0 {
		piece, err, ok := r.next()
		if err != nil || !ok {
			return 0, cmp.Or(err, io.EOF)
		}
		r.piece = piece
	}
	n := copy(p, r.piece)
	r.piece = r.piece[n:]
	return n, nil
}

// replaces reports whether the directive for "metadata" or "tagging" is REPLACE.
func (q *Request) replaces(what string) (bool, error) {
	header := "x-amz-" + what + "-directive"
	directive := q.header.Get(header)
	if directive != "" && directive != "COPY" && directive != "REPLACE" {
		return false, invalidArgument(header, directive, "Unknown "+what+" directive.")
	}
	return directive == "REPLACE", nil
}

// copyObject answers CopyObject.
func (q *Request) copyObject() error {
	from, sourceErr := q.copySource()
	c, putErr := q.newPut()
	hasMetadata, metadataErr := q.replaces("metadata")
	hasTags, tagsErr := q.replaces("tagging")
	named, algorithmErr := q.algorithmIn(algorithmHeader)
	if err := cmp.Or(sourceErr, putErr, metadataErr, tagsErr, algorithmErr); err != nil {
		return err
	}
	if from.bucket == q.bucket && from.Key == q.key && from.Version == nil && !hasMetadata && !hasTags && named == nil {
		return Errorf(InvalidRequest, "This copy request is illegal because it is trying to copy an object to itself "+
			"without changing the object's metadata, "+
			"storage class, website redirect location or encryption attributes.")
	}
	s, err := q.openCopySource(from)
	if err != nil {
		return err
	}
	defer s.close()

	if !hasMetadata {
		copyMetadata(&c.Object, &s.Object)
	}
	if !hasTags {
		c.Object.Tags = s.Object.Tags
	}
	r, err := q.copyBytes(
		c, s, span{end: s.Object.Size}, cmp.Or(named, algorithmNamed(s.Object.Checksum.Algorithm), defaultAlgorithm),
	)
	if err != nil {
		return err
	}
	q.noteNewVersion(r)
	return q.sendCopyResult("CopyObjectResult", &r.Object)
}

// copyMetadata copies all but the website redirect location, as S3 does.
func copyMetadata(to, from *wire.Object) {
	redirect := to.Headers[redirectHeader]
	to.ContentType = from.ContentType
	to.Metadata = from.Metadata
	to.Headers = maps.Clone(from.Headers)
	delete(to.Headers, redirectHeader)
	if redirect != "" {
		put(&to.Headers, redirectHeader, redirect)
	}
}

func (q *Request) sendCopyResult(root string, o *wire.Object) error {
	d := newDocument(root)
	d.time("LastModified", o.Modified)
	d.etag(o.ETag)
	d.checksum(o.Checksum)
	return d.send(q.w)
}

// copyPart answers UploadPartCopy.
func (q *Request) copyPart() error {
	from, err := q.copySource()
	if err != nil {
		return err
	}
	c, upload, err := q.newPart()
	if err != nil {
		return err
	}
	s, err := q.openCopySource(from)
	if err != nil {
		return err
	}
	defer s.close()
	bytes, err := q.copyRange(s.Object.Size)
	if err != nil {
		return err
	}

	r, err := q.copyBytes(c, s, bytes, partAlgorithm(upload))
	if err != nil {
		return err
	}
	r.Object.Checksum = wire.Checksum{Algorithm: upload.Algorithm, Value: r.Object.Checksum.Value}
	if upload.Algorithm == "" {
		r.Object.Checksum = wire.Checksum{}
	}
	return q.sendCopyResult("CopyPartResult", &r.Object)
}

func (q *Request) copyRange(size int64) (span, error) {
	const header = "X-Amz-Copy-Source-Range"
	text := q.header.Get(header)
	spec, isBytes := strings.CutPrefix(text, "bytes=")
	a, b, _ := strings.Cut(spec, "-")
	first, hasFirst := offset(a)
	last, hasLast := offset(b)
	switch {
	case text == "":
		return span{end: size}, nil
	case !isBytes || !hasFirst || !hasLast || first > last:
		return span{}, invalidArgument(header, text, "The x-amz-copy-source-range value must be of the form "+
			"bytes=first-last where first and last are the "+
			"zero-based offsets of the first and last bytes to copy")
	case last >= size:
		return span{}, invalidArgument(header, text,
			"Range specified is not valid for source object of size: "+strconv.FormatInt(size, 10))
	}
	return span{first, last + 1, true}, nil
}
