package s3

import (
	"cmp"
	"strconv"

	"github.com/tarnlake/tarn/api/wire"
)

// putObject answers PutObject.
func (q *Request) putObject() error {
	_, err := q.storeObject(q.openBody)
	return err
}

// storeObject writes a body as the request's object, and sets the headers of the response.
func (q *Request) storeObject(open func() (*body, error)) (etag string, _ error) {
	c, err := q.newPut()
	if err != nil {
		return "", err
	}
	b, err := open()
	if err != nil {
		return "", err
	}
	named, err := q.algorithmIn(algorithmHeader)
	if err != nil {
		return "", err
	}
	if b.given != nil {
		named = b.given.checksumAlgorithm
	}
	b.store(cmp.Or(named, defaultAlgorithm))

	r, err := q.write(c, b)
	if err != nil {
		return "", err
	}
	h := q.w.Header()
	setETag(h, r.Object.ETag)
	setChecksum(h, r.Object.Checksum)
	h.Set("X-Amz-Object-Size", strconv.FormatInt(r.Object.Size, 10))
	q.noteNewVersion(r)
	return r.Object.ETag, nil
}

// newPut returns the change for PutObject or CopyObject.
func (q *Request) newPut() (c wire.ObjectChange, err error) {
	c.Op = wire.PutObject
	c.Object, err = q.newObject()
	if err == nil {
		c.If, err = q.writeConditions()
	}
	return c, err
}

// write streams an object or a part to the cluster. It is committed only if all of b arrives and is verified.
func (q *Request) write(c wire.ObjectChange, b *body) (wire.ObjectResult, error) {
	c.Object.Size = max(b.size, 0)
	r, err := q.Lake.PutObject(q.ctx, q.bucket, c, b, b.complete)
	if err != nil {
		return r, err
	}
	return r, refusedWrite(r)
}

// refusedWrite is refused for a new object or upload, for which S3 has another message about object lock.
func refusedWrite(r wire.ObjectResult) error {
	if r.Refusal == wire.NoObjectLock {
		return Errorf(InvalidRequest, "Bucket is missing ObjectLockConfiguration")
	}
	return refused(r)
}

// noteNewVersion names the version that a request has written, unless it is the null version.
func (q *Request) noteNewVersion(r wire.ObjectResult) {
	if r.Object.Version != 0 {
		q.w.Header().Set("X-Amz-Version-Id", versionID(r.Object.Version))
	}
}
