package s3

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

// source is an open object of any bucket.
type source struct {
	wire.ObjectResult
	pieces func(offset, length int64) iter.Seq2[[]byte, error]
	close  func()
}

// open opens a version, which may have a refusal. Without content, it need not be closed.
func (q *Request) open(bucket string, v wire.ObjectVersion, withContent bool) (*source, error) {
	if bucket == naming.TablesBucket && !q.Files.IsUpload(v.Key) {
		return q.openFile(v)
	}
	if !withContent {
		r, err := Patiently(q.ctx, func() (wire.ObjectResult, error) { return q.Lake.HeadObject(q.ctx, bucket, v) })
		return &source{ObjectResult: r, close: func() {}}, inBucket(bucket, err)
	}
	r, err := Patiently(q.ctx, func() (*rpc.ObjectReader, error) { return q.Lake.OpenObject(q.ctx, bucket, v) })
	if err != nil {
		return nil, inBucket(bucket, err)
	}
	return &source{r.ObjectResult, r.Range, r.Close}, nil
}

// openTarget opens the version that the URL names.
func (q *Request) openTarget(withContent bool) (*source, error) {
	v, err := q.version()
	if err != nil {
		return nil, err
	}
	s, err := q.open(q.bucket, v, withContent)
	if err != nil {
		return nil, err
	}
	if err := q.noteVersion(s.ObjectResult); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// getObject answers GetObject and HeadObject.
func (q *Request) getObject() error {
	part, err := q.partNumber()
	if err != nil {
		return err
	}
	if part > 0 && q.header.Get("Range") != "" {
		return Errorf(InvalidRequest, "Cannot specify both Range header and partNumber query parameter")
	}
	s, err := q.openTarget(q.http.Method == http.MethodGet)
	if err != nil {
		return err
	}
	defer s.close()

	if isDone, err := q.answerConditions(&s.Object); isDone {
		return err
	}
	bytes, err := q.selectBytes(&s.Object, part)
	if err != nil {
		return err
	}
	if q.http.Method == http.MethodHead || bytes.from == bytes.end {
		q.beginObject(&s.Object, bytes)
		return nil
	}
	return q.sendObject(s, bytes)
}

// answerConditions ends a read whose conditions do not hold.
func (q *Request) answerConditions(o *wire.Object) (isDone bool, _ error) {
	switch precondition(o, q.header, "") {
	case http.StatusPreconditionFailed:
		return true, errPrecondition
	case http.StatusNotModified:
		setValidators(q.w.Header(), o)
		q.w.WriteHeader(http.StatusNotModified)
		return true, nil
	}
	return false, nil
}

// selectBytes returns the bytes of a part, or of the header Range if part is 0.
func (q *Request) selectBytes(o *wire.Object, part int) (s span, _ error) {
	if parts := max(1, len(o.Parts)); part > parts {
		return s, errPartNumber.with("PartNumberRequested", strconv.Itoa(part), "ActualPartCount", strconv.Itoa(parts))
	}
	if part > 0 && o.Parts == nil {
		return span{0, o.Size, o.Size > 0}, nil
	}
	if part > 0 {
		for _, p := range o.Parts[:part] {
			s = span{s.end, s.end + p.Size, p.Size > 0}
		}
		q.w.Header().Set("X-Amz-Mp-Parts-Count", strconv.Itoa(len(o.Parts)))
		return s, nil
	}

	s = rangeOf(o, q.header)
	if s.isPartial && s.from >= s.end {
		q.w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", o.Size))
		return s, errRange.with(
			"RangeRequested", q.header.Get("Range"), "ActualObjectSize", strconv.FormatInt(o.Size, 10),
		)
	}
	return s, nil
}

// sendObject reads the first piece before it sends the status, so that most errors get a proper error response.
func (q *Request) sendObject(s *source, bytes span) error {
	hasBegun := false
	for piece, err := range s.pieces(bytes.from, bytes.end-bytes.from) {
		switch {
		case err != nil && hasBegun:
			return &Broken{err}
		case err != nil:
			return err
		case hasBegun:
			// test recorders have no deadlines
			_ = http.NewResponseController(q.w).SetWriteDeadline(time.Now().Add(stallTime))
		default:
			q.beginObject(&s.Object, bytes)
			hasBegun = true
		}
		if _, err := q.w.Write(piece); err != nil {
			break // a client may disconnect at any time
		}
	}
	return nil
}

// beginObject sends the status and the headers of an object.
func (q *Request) beginObject(o *wire.Object, bytes span) {
	h := q.w.Header()
	setValidators(h, o)
	setAttributes(h, o)
	h.Set("Accept-Ranges", "bytes")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "sandbox") // the console may have the same host name, and so share its cookies
	h.Set("Content-Length", strconv.FormatInt(bytes.end-bytes.from, 10))
	for _, name := range responseOverrides {
		if q.query.Has(name) {
			h.Set(strings.TrimPrefix(name, "response-"), q.query.Get(name))
		}
	}

	// An extension of MinIO, without which "mc mirror --preserve" would silently drop the tags.
	if len(o.Tags) > 0 && q.header.Get("X-Amz-Tagging-Directive") == "ACCESS" {
		h.Set("X-Amz-Tagging", tagsOf(o.Tags).header())
	}
	if bytes.end-bytes.from == o.Size && strings.EqualFold(q.header.Get("X-Amz-Checksum-Mode"), "ENABLED") {
		setChecksum(h, o.Checksum)
	}
	if bytes.isPartial {
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", bytes.from, bytes.end-1, o.Size))
		q.w.WriteHeader(http.StatusPartialContent)
	}
}

func setValidators(h http.Header, o *wire.Object) {
	setETag(h, o.ETag)
	h.Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
}

func setETag(h http.Header, etag string) { h["ETag"] = []string{quoted(etag)} } // as S3 spells it

func storageClass(o *wire.Object) string { return cmp.Or(o.StorageClass, "STANDARD") }

// getAttributes answers GetObjectAttributes.
func (q *Request) getAttributes() error {
	const header = "X-Amz-Object-Attributes"
	names := strings.FieldsFunc(strings.Join(q.header[header], ","), func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 {
		return Errorf(InvalidRequest,
			"The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	for _, name := range names {
		if !slices.Contains([]string{"ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"}, name) {
			return invalidArgument(header, name, "Invalid attribute name specified.")
		}
	}
	after, limit, err := partWindow(q.header.Get("X-Amz-Part-Number-Marker"), q.header.Get("X-Amz-Max-Parts"))
	if err != nil {
		return err
	}
	r, err := q.head()
	if err != nil {
		return err
	}
	o := &r.Object
	if isDone, err := q.answerConditions(o); isDone {
		return err
	}

	q.w.Header().Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
	d := newDocument("GetObjectAttributesResponse")
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		d.attribute(name, o, after, limit)
	}
	return d.send(q.w)
}

// attribute adds an element of GetObjectAttributes. after and limit select parts.
func (d *document) attribute(name string, o *wire.Object, after, limit int) {
	switch {
	case name == "ETag":
		d.text(name, o.ETag)
	case name == "StorageClass":
		d.text(name, storageClass(o))
	case name == "ObjectSize":
		d.number(name, o.Size)
	case name == "Checksum" && o.Checksum.Value != "":
		c := o.Checksum
		c.Value, _, _ = strings.Cut(c.Value, "-") // S3 omits the number of parts here
		d.open(name)
		d.checksum(c)
		d.close(name)
	case name == "ObjectParts" && o.Parts != nil:
		rest := slices.DeleteFunc(slices.Clone(o.Parts), func(p wire.ObjectPart) bool { return p.Number <= after })
		d.open(name)
		d.number("PartsCount", int64(len(o.Parts)))
		d.parts(
			wire.PartList{Parts: rest[:min(len(rest), limit)], IsTruncated: len(rest) > limit},
			o.Checksum.Algorithm,
			after,
			limit,
		)
		d.close(name)
	}
}
