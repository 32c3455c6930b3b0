package bucket

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering/vault"
)

const (
	partBytes     = 16 << 20
	partsInFlight = 4
	maxParts      = 10_000 // S3's limit per object
	abortPatience = 10 * time.Second
)

// objectUpload writes an S3 object as a multipart upload. It has at most partsInFlight+1 parts in memory. An object of
// at most one part is sent in a single request.
type objectUpload struct {
	store *Store
	name  string
	mark  string // random value of markHeader
	id    string // multipart upload id; empty while the first part is filled
	ended bool

	contentType string // "": the default

	part  []byte      // the part that is being filled
	free  chan []byte // unused buffers; nil stands for one that is not allocated yet
	sent  []*minio.CompletePart
	group *contain.Group  // uploads the parts in flight
	ctx   context.Context // canceled when a part fails
	stop  context.CancelFunc
}

// Create implements vault.Store.
func (s *Store) Create(name string) (vault.Object, error) {
	if err := s.checkLocks(); err != nil {
		return nil, err
	}
	if err := s.checkAbsent(name); err != nil {
		return nil, err
	}
	return s.newUpload(name, partsInFlight), nil
}

// newUpload begins an object. Writes continue while up to spareParts parts are in flight.
func (s *Store) newUpload(name string, spareParts int) *objectUpload {
	u := &objectUpload{store: s, name: name, mark: rand.Text(), free: make(chan []byte, spareParts+1)}
	for range spareParts {
		u.free <- nil
	}
	ctx, stop := context.WithCancel(s.ctx)
	u.stop = stop
	u.group, u.ctx = contain.WithContext(ctx)
	return u
}

// Write implements vault.Object.
func (u *objectUpload) Write(p []byte) (n int, err error) {
	for n < len(p) {
		if len(u.part) == partBytes {
			if err := u.send(); err != nil {
				return n, u.store.explain("write", u.name, err)
			}
		}
		size := min(len(p)-n, partBytes-len(u.part))
		u.part = append(u.part, p[n:n+size]...)
		n += size
	}
	return n, nil
}

// send uploads the current part of a multipart upload in the background, and waits for an empty buffer.
func (u *objectUpload) send() error {
	if err := u.start(); err != nil {
		return err
	}
	select {
	case u.part = <-u.free:
		if u.part == nil {
			u.part = make([]byte, 0, partBytes)
		}
		return nil
	case <-u.ctx.Done():
		return context.Cause(u.ctx)
	}
}

// start begins sending the current part of a multipart upload, and creates the upload if necessary.
func (u *objectUpload) start() error {
	if u.id == "" {
		if err := u.begin(); err != nil {
			return err
		}
	}
	if len(u.sent) == maxParts {
		return fault.Errorf(fault.LimitExceeded, "%s would be larger than 160 GB", u.store.objectURL(u.name))
	}

	part := &minio.CompletePart{PartNumber: len(u.sent) + 1}
	u.sent = append(u.sent, part)
	body := u.part
	u.part = nil
	u.group.Go(func() error {
		err := u.put(part, body)
		if err == nil { // otherwise the writer must see the error
			u.free <- body[:0]
		}
		return err
	})
	return nil
}

func (u *objectUpload) begin() error {
	return u.store.retry(patience, func() (err error) {
		u.id, err = u.store.client.NewMultipartUpload(u.ctx, u.store.bucket, u.store.key(u.name), u.options())
		return err
	})
}

// put uploads one part of a multipart upload. The server verifies its hash.
func (u *objectUpload) put(part *minio.CompletePart, body []byte) error {
	options := minio.PutObjectPartOptions{Md5Base64: md5Of(body), Sha256Hex: hashOf(body), DisableContentSha256: true}
	s := u.store
	size := int64(len(body))
	return s.retryIn(u.ctx, patience, func() error {
		r := &detachableBody{rest: body}
		defer r.detach()
		done, err := s.client.PutObjectPart(u.ctx, s.bucket, s.key(u.name), u.id, part.PartNumber, r, size, options)
		part.ETag = done.ETag
		return err
	})
}

// detachableBody is an HTTP request body that can be detached from its buffer by calling detach. The HTTP transport may
// keep reading after the response, when the buffer is already reused.
type detachableBody struct {
	mu   sync.Mutex
	rest []byte
}

// Read implements io.Reader.
func (r *detachableBody) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *detachableBody) detach() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rest = nil
}

func hashOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// md5Of returns the header Content-MD5, without which a bucket with Object Lock accepts no body.
func md5Of(body []byte) string {
	sum := md5.Sum(body)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Commit implements vault.Object.
func (u *objectUpload) Commit() error {
	err := u.commit()
	if err != nil {
		return errors.Join(u.store.explain("write", u.name, err), u.Abort())
	}
	u.ended = true
	u.stop()
	return nil
}

func (u *objectUpload) commit() error {
	if err := u.store.checkLocks(); err != nil {
		return err
	}
	if err := context.Cause(u.ctx); err != nil {
		return err
	}
	if u.id == "" {
		return u.publish(u.putWhole)
	}
	if len(u.part) > 0 {
		if err := u.start(); err != nil {
			return err
		}
	}
	if err := u.group.Wait(); err != nil {
		return err
	}
	return u.publish(u.complete)
}

// Abort implements vault.Object.
func (u *objectUpload) Abort() error {
	if u.ended {
		return nil
	}
	u.ended = true
	u.stop()
	_ = u.group.Wait() // Write or Commit has already reported the error
	if u.id == "" {
		return nil
	}
	return u.store.explain("abort", u.name, u.store.abort(u.store.key(u.name), u.id))
}

// abort removes the parts of an upload, even if the store's context is canceled.
func (s *Store) abort(key, id string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), abortPatience)
	defer cancel()
	return s.retryIn(ctx, abortPatience, func() error {
		err := s.client.AbortMultipartUpload(ctx, s.bucket, key, id)
		if minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
			return nil
		}
		return err
	})
}
