package s3

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// minPartBytes is the least size of each part but the last.
const minPartBytes = 5 << 20

// listedPart is an entry of CompleteMultipartUpload.
type listedPart struct {
	PartNumber *int
	ETag       *string
	Checksum   listedChecksum `xml:",any"`
}

// listedChecksum is an element such as ChecksumCRC32. The algorithm is nil if the part has none.
type listedChecksum struct {
	algorithm *checksumAlgorithm
	value     string
}

// UnmarshalXML implements xml.Unmarshaler.
func (c *listedChecksum) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	var value string
	a := algorithmNamed(strings.TrimPrefix(start.Name.Local, "Checksum"))
	switch err := d.DecodeElement(&value, &start); {
	case err != nil || value == "":
		return err
	case a == nil:
		return unsupported("the XML element "+shorten(start.Name.Local), "")
	case c.algorithm != nil || !a.isValid(value):
		return invalidArgument("Checksum", shorten(value), "Invalid Base64 or multiple checksums present in request")
	}
	*c = listedChecksum{a, value}
	return nil
}

// completion is a validated CompleteMultipartUpload.
type completion struct {
	parts    []listedPart
	etag     string
	checksum listedChecksum // of the object
	kind     string         // of that checksum, or ""
	size     *int64
}

// completeUpload answers CompleteMultipartUpload.
func (q *Request) completeUpload() error {
	c, err := q.readCompletion()
	if err != nil {
		return err
	}
	r, err := q.complete(c)
	if err == errNoSuchUpload {
		r, err = q.findCompleted(c)
	}
	if err != nil {
		return err
	}

	q.noteNewVersion(r)
	d := newDocument("CompleteMultipartUploadResult")
	d.text("Location", q.location())
	d.text("Bucket", q.bucket)
	d.text("Key", q.key)
	d.etag(r.Object.ETag)
	d.checksum(r.Object.Checksum)
	return d.send(q.w)
}

func (q *Request) complete(c *completion) (r wire.ObjectResult, _ error) {
	conditions, err := q.writeConditions()
	if err != nil {
		return r, err
	}
	stored, err := q.findUpload(0, wire.MaxParts)
	if err != nil {
		return r, err
	}
	o, err := c.object(stored)
	if err != nil {
		return r, err
	}
	r, err = q.change(wire.ObjectChange{Op: wire.CompleteUpload, Object: o, Upload: q.uploadID(), If: conditions})
	return r, cmp.Or(err, refusedWrite(r))
}

// findCompleted returns the object that the upload has already become, because clients repeat a completion whose answer
// was lost.
func (q *Request) findCompleted(c *completion) (wire.ObjectResult, error) {
	s, err := q.open(q.bucket, wire.ObjectVersion{Key: q.key}, false)
	if err != nil && ErrorOf(err).Code != AccessDenied {
		return wire.ObjectResult{}, err
	}
	if err != nil || s.Refusal != "" || s.Object.Content != q.uploadID() || s.Object.ETag != c.etag {
		return wire.ObjectResult{}, errNoSuchUpload
	}
	return s.ObjectResult, nil
}

func (q *Request) readCompletion() (*completion, error) {
	c := new(completion)
	if err := c.readHeaders(q); err != nil {
		return nil, err
	}
	var req struct {
		strict
		Parts repeated[listedPart] `xml:"Part"`
	}
	b, err := q.openPlainBody()
	if err == nil {
		err = b.decode(&req)
	}
	if err != nil && err != errEmptyBody {
		return nil, err
	}
	c.parts = req.Parts
	return c, c.checkList()
}

func (c *completion) readHeaders(q *Request) (err error) {
	c.kind, err = q.checksumType()
	if err != nil {
		return err
	}
	c.checksum.algorithm, c.checksum.value, err = q.givenChecksum()
	if err != nil {
		return err
	}
	if a := c.checksum.algorithm; a != nil {
		sum, parts, isComposite := strings.Cut(c.checksum.value, "-")
		if _, isNumber := offset(parts); !a.isValid(sum) || (isComposite && !isNumber) {
			return invalidHeader(a.header)
		}
	}

	text := q.header.Get("X-Amz-Mp-Object-Size")
	switch size, err := strconv.ParseInt(text, 10, 64); {
	case text == "":
	case err != nil:
		return Errorf(InvalidRequest, "Value for x-amz-mp-object-size header is invalid: '%s'", shorten(text))
	case size < 0:
		return Errorf(InvalidRequest, "Value for x-amz-mp-object-size header is less than zero: '%d'", size)
	default:
		c.size = &size
	}
	return nil
}

// checkList validates the listed parts, and computes the ETag: the MD5 of their MD5s, and their number.
func (c *completion) checkList() error {
	if len(c.parts) == 0 {
		return errMalformedXML.hint("an upload needs at least one part")
	}
	all := md5.New()
	for i, p := range c.parts {
		switch {
		case p.PartNumber == nil || p.ETag == nil:
			return errMalformedXML.hint("each part needs a PartNumber and an ETag")
		case *p.PartNumber < 1:
			return invalidArgument("PartNumber", strconv.Itoa(*p.PartNumber), "PartNumber must be >= 1")
		case i > 0 && *p.PartNumber <= *c.parts[i-1].PartNumber:
			return errPartOrder
		}
		sum, _ := hex.DecodeString(unquoted(*p.ETag)) // a malformed ETag matches no part
		all.Write(sum)
	}
	c.etag = fmt.Sprintf("%x-%d", all.Sum(nil), len(c.parts))
	return nil
}

// object validates the listed parts against the stored parts, and returns the assembled object.
func (c *completion) object(stored wire.PartList) (o wire.Object, _ error) {
	upload := stored.Object.Checksum
	kind := cmp.Or(upload.Type, fullObject)
	if c.kind != "" && c.kind != kind {
		return o, Errorf(InvalidRequest,
			"The upload was created using the %s checksum mode. The complete request must use the same checksum mode.",
			kind)
	}

	var parts []wire.ObjectPart
	for i, listed := range c.parts {
		part, err := listed.among(stored.Parts, upload)
		if err != nil {
			return o, err
		}
		if part.Size < minPartBytes && i < len(c.parts)-1 {
			return o, errPartTooSmall.with("ProposedSize", fmt.Sprint(part.Size), "MinSizeAllowed",
				fmt.Sprint(minPartBytes), "PartNumber", fmt.Sprint(part.Number))
		}
		parts = append(parts, part)
		o.Parts = append(o.Parts, wire.ObjectPart{Number: part.Number, Content: part.Content})
		o.Size += part.Size
	}
	o.ETag = c.etag
	o.Checksum = partAlgorithm(upload).ofParts(kind, parts)
	return o, c.checkObject(&o)
}

// checkObject compares an object with the size and the checksum that the client expects.
func (c *completion) checkObject(o *wire.Object) error {
	given := c.checksum
	sum, _, _ := strings.Cut(o.Checksum.Value, "-")
	switch {
	case c.size != nil && *c.size != o.Size:
		return Errorf(InvalidRequest,
			"The provided 'x-amz-mp-object-size' header value %d does not match what was computed: %d", *c.size, o.Size)
	case given.algorithm == nil:
		return nil
	case given.algorithm.name != o.Checksum.Algorithm:
		return typeMismatch(o.Checksum.Algorithm, given.algorithm.name)
	case given.value != o.Checksum.Value && given.value != sum:
		return given.algorithm.mismatch()
	}
	return nil
}

// among returns the stored part for a listed one. In an upload without an algorithm the ETag alone identifies it,
// because a checksum that the client has added is verified with the part but not stored.
func (p listedPart) among(stored []wire.ObjectPart, upload wire.Checksum) (part wire.ObjectPart, _ error) {
	invalid := func() error {
		return errInvalidPart.with("PartNumber", strconv.Itoa(*p.PartNumber), "ETag", shorten(*p.ETag))
	}
	i, found := slices.BinarySearchFunc(stored, *p.PartNumber, func(part wire.ObjectPart, number int) int {
		return cmp.Compare(part.Number, number)
	})
	if !found || stored[i].ETag != unquoted(*p.ETag) {
		return part, invalid()
	}

	switch a := p.Checksum.algorithm; {
	case a == nil && upload.Type == composite:
		return part, Errorf(InvalidRequest, "The upload was created using a %s checksum. "+
			"The complete request must include the checksum for each part. "+
			"It was missing for part %d in the request.", strings.ToLower(upload.Algorithm), *p.PartNumber)
	case a == partAlgorithm(upload) && p.Checksum.value != stored[i].Checksum:
		return part, invalid()
	case a != nil && upload.Algorithm != "" && a.name != upload.Algorithm:
		return part, Errorf(BadDigest, "The %s you specified for part %d did not match what we received.",
			strings.ToLower(a.name), *p.PartNumber)
	}
	return stored[i], nil
}
