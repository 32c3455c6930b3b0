package s3

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// createUpload answers CreateMultipartUpload.
func (q *Request) createUpload() error {
	o, err := q.newObject()
	if err != nil {
		return err
	}
	o.Checksum, err = q.uploadChecksum()
	if err != nil {
		return err
	}
	r, err := q.change(wire.ObjectChange{Op: wire.CreateUpload, Object: o})
	if err := cmp.Or(err, refusedWrite(r)); err != nil {
		return err
	}

	if o.Checksum.Algorithm != "" {
		q.w.Header().Set(algorithmHeader, o.Checksum.Algorithm)
		q.w.Header().Set(typeHeader, o.Checksum.Type)
	}
	d := newDocument("InitiateMultipartUploadResult")
	d.text("Bucket", q.bucket)
	d.text("Key", q.key)
	d.number("UploadId", r.Object.Sequence)
	return d.send(q.w)
}

// uploadChecksum returns the algorithm and the type of a new upload's checksum, or none.
func (q *Request) uploadChecksum() (c wire.Checksum, _ error) {
	a, algorithmErr := q.algorithmIn(algorithmHeader)
	kind, typeErr := q.checksumType()
	switch err := cmp.Or(algorithmErr, typeErr); {
	case err != nil || (a == nil && kind == ""):
		return c, err
	case a == nil:
		return c, Errorf(InvalidRequest,
			"The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
	case (kind == fullObject && a.polynomial == 0) || (kind == composite && a == defaultAlgorithm):
		return c, Errorf(InvalidRequest, "The %s checksum type cannot be used with the %s checksum algorithm.",
			kind, strings.ToLower(a.name))
	case a == defaultAlgorithm:
		kind = fullObject
	}
	return wire.Checksum{Algorithm: a.name, Type: cmp.Or(kind, composite)}, nil
}

// partAlgorithm returns the algorithm of the checksums that are stored with an upload's parts.
func partAlgorithm(upload wire.Checksum) *checksumAlgorithm {
	return cmp.Or(algorithmNamed(upload.Algorithm), defaultAlgorithm)
}

func (q *Request) uploadID() int64 { return parseID(q.query.Get("uploadId")) }

// partNumber returns the parameter partNumber, or 0 without it.
func (q *Request) partNumber() (int, error) {
	if !q.query.Has("partNumber") {
		return 0, nil
	}
	text := q.query.Get("partNumber")
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > wire.MaxParts {
		return 0, invalidArgument("partNumber", text, "Part number must be an integer between 1 and 10000, inclusive.")
	}
	return n, nil
}

// findUpload returns the URL's upload, with up to limit of its parts.
func (q *Request) findUpload(after, limit int) (wire.PartList, error) {
	list, err := ask(q, wire.ActionListParts, wire.ListParts{
		Bucket: q.bucket,
		Key:    q.key,
		Upload: q.uploadID(),
		After:  after,
		Limit:  limit,
	})
	return list, cmp.Or(err, refused(list.ObjectResult))
}

// newPart returns the change for UploadPart or UploadPartCopy, and the checksum of the upload.
func (q *Request) newPart() (c wire.ObjectChange, upload wire.Checksum, err error) {
	c = wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: q.key}, Upload: q.uploadID()}
	c.Part, err = q.partNumber()
	if err != nil {
		return c, upload, err
	}
	list, err := q.findUpload(0, 0)
	return c, list.Object.Checksum, err
}

// uploadPart answers UploadPart.
func (q *Request) uploadPart() error {
	b, err := q.openBody()
	if err != nil {
		return err
	}
	c, upload, err := q.newPart()
	if err != nil {
		return err
	}
	given := "null"
	if b.given != nil {
		given = b.given.name
	}
	if upload.Algorithm != "" && given != upload.Algorithm && (b.given != nil || upload.Type == composite) {
		return typeMismatch(upload.Algorithm, given)
	}

	b.store(partAlgorithm(upload))
	r, err := q.write(c, b)
	if err != nil {
		return err
	}
	setETag(q.w.Header(), r.Object.ETag)
	if b.given != nil {
		q.w.Header().Set(b.given.header, b.value)
	} else if upload.Algorithm != "" {
		q.w.Header().Set(b.stored.header, r.Object.Checksum.Value)
	}
	return nil
}

func typeMismatch(expected, actual string) error {
	return Errorf(InvalidRequest,
		"Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: %s", expected, actual)
}

// abortUpload answers AbortMultipartUpload.
func (q *Request) abortUpload() error {
	conditions, err := q.writeConditions()
	if err != nil {
		return err
	}
	r, err := q.change(wire.ObjectChange{Op: wire.AbortUpload, Upload: q.uploadID(), If: conditions})
	return q.noContent(cmp.Or(err, refused(r)))
}

// partWindow parses the arguments that select a page of parts.
func partWindow(marker, maxParts string) (after, limit int, _ error) {
	after, markerErr := count("part-number-marker", cmp.Or(marker, "0"), wire.MaxParts)
	limit, limitErr := count("max-parts", maxParts, wire.MaxListed)
	return after, limit, cmp.Or(markerErr, limitErr)
}

// listParts answers ListParts.
func (q *Request) listParts() error {
	after, limit, err := partWindow(q.query.Get("part-number-marker"), q.query.Get("max-parts"))
	if err != nil {
		return err
	}
	l, err := q.newListing("ListPartsResult", "Bucket")
	if err != nil {
		return err
	}
	list, err := q.findUpload(after, limit)
	if err != nil {
		return err
	}

	l.upload(&list.Object)
	l.parts(list, list.Object.Checksum.Algorithm, after, limit)
	return l.send(q.w)
}

// parts adds a page of parts, with their checksums unless algorithm is empty.
func (d *document) parts(page wire.PartList, algorithm string, after, limit int) {
	next := after
	for _, p := range page.Parts {
		next = p.Number
		d.open("Part")
		d.number("PartNumber", int64(p.Number))
		d.number("Size", p.Size)
		if p.ETag != "" {
			d.time("LastModified", p.Modified)
			d.etag(p.ETag)
		}
		if algorithm != "" {
			d.optional("Checksum"+algorithm, p.Checksum)
		}
		d.close("Part")
	}
	d.number("PartNumberMarker", int64(after))
	d.number("NextPartNumberMarker", int64(next))
	d.number("MaxParts", int64(limit))
	d.flag("IsTruncated", page.IsTruncated)
}
