// Package buckettest reads and writes a bucket of a test node.
package buckettest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// Bucket is a client of the bucket photos.
type Bucket struct {
	T      testing.TB
	Client *rpc.Client
	Other  string // the name of another bucket to use; "": photos
}

// Name returns the name of the bucket.
func (b Bucket) Name() string { return cmp.Or(b.Other, Name) }

// Name is the name of the bucket.
const Name = "photos"

// Create creates the bucket.
func Create(t testing.TB, c *rpc.Client, o wire.BucketOptions) Bucket {
	t.Helper()
	if err := rpc.Do(t.Context(), c, wire.ActionCreateBucket, wire.AlterBucket{Name: Name, Options: o}); err != nil {
		t.Fatal(err)
	}
	return Bucket{T: t, Client: c}
}

// StartNode starts a node that merges, and creates the bucket.
func StartNode(t *testing.T, disks int, o wire.BucketOptions) (*testnode.Node, Bucket) {
	r := testnode.StartMerging(t, disks, 256<<20)
	return r, Create(t, r.Client, o)
}

// Alter replaces the options of the bucket.
func (b Bucket) Alter(o wire.BucketOptions) error {
	return rpc.Do(b.T.Context(), b.Client, wire.ActionAlterBucket, wire.AlterBucket{Name: b.Name(), Options: o})
}

// Change returns an operation on a key.
func Change(op wire.ObjectOp, key string) wire.ObjectChange {
	return wire.ObjectChange{Op: op, Object: wire.Object{Key: key}}
}

// Rename returns the rename of a key.
func Rename(from, to string) wire.ObjectChange {
	return wire.ObjectChange{Op: wire.RenameObject, Object: wire.Object{Key: to}, From: from}
}

// Write applies a change. It may be called from any goroutine.
func (b Bucket) Write(c wire.ObjectChange, content []byte) wire.ObjectResult {
	b.T.Helper()
	c.Object.Size = int64(len(content))
	r, err := b.Client.PutObject(b.T.Context(), b.Name(), c, bytes.NewReader(content), nil)
	if err != nil {
		b.T.Errorf("%s %q: %v", c.Op, c.Object.Key, err)
	}
	return r
}

// Want applies a change, and expects a refusal or "".
func (b Bucket) Want(refusal wire.Refusal, c wire.ObjectChange, content string) wire.Object {
	b.T.Helper()
	r := b.Write(c, []byte(content))
	if r.Refusal != refusal {
		b.T.Errorf("%s %q: got the refusal %q; want %q", c.Op, c.Object.Key, r.Refusal, refusal)
	}
	return r.Object
}

// Put stores an object.
func (b Bucket) Put(key, content string) wire.Object {
	b.T.Helper()
	return b.Want("", Change(wire.PutObject, key), content)
}

// Get returns the content of a version, or the refusal or error in brackets.
func (b Bucket) Get(key string, version *int64) string {
	r, err := b.Client.OpenObject(b.T.Context(), b.Name(), wire.ObjectVersion{Key: key, Version: version})
	if err != nil {
		return fmt.Sprintf("[%s]", fault.FromError(err).Code)
	}
	defer r.Close()
	if r.Refusal != "" {
		return fmt.Sprintf("[%s]", r.Refusal)
	}
	content, err := io.ReadAll(io.NewSectionReader(r, 0, r.Object.Size))
	if err != nil {
		return fmt.Sprintf("[%s]", fault.FromError(err).Code)
	}
	return string(content)
}

// WantContent compares the current version of an object with want.
func (b Bucket) WantContent(key, want string) {
	b.T.Helper()
	if got := b.Get(key, nil); got != want {
		b.T.Errorf("object %q has %d bytes, %.60q; want %d bytes, %.60q", key, len(got), got, len(want), want)
	}
}

// List returns all pages of a listing as text: the objects of each page, then its prefixes.
func (b Bucket) List(req wire.ListObjects) (objects []wire.Object, prefixes []string) {
	b.T.Helper()
	for req.Bucket = b.Name(); ; {
		page, err := rpc.Call(b.T.Context(), b.Client, wire.ActionListObjects, req)
		if n := len(page.Objects) + len(page.Prefixes); err != nil || (page.IsTruncated && n != req.Limit) {
			b.T.Fatalf("%+v: %d entries, %v", req, n, err)
		}
		objects = append(objects, page.Objects...)
		prefixes = append(prefixes, page.Prefixes...)
		if !page.IsTruncated {
			return objects, prefixes
		}
		req.After = page.After
		req.AfterID = page.AfterID
	}
}

// WantKeys compares the keys of a listing, separated by spaces, with want.
func (b Bucket) WantKeys(of, want string) {
	b.T.Helper()
	objects, _ := b.List(wire.ListObjects{Of: of, Limit: 2})
	var keys []string
	for _, o := range objects {
		keys = append(keys, o.Key)
	}
	kit.WantEqual(b.T, "the listing "+of, strings.Join(keys, " "), want)
}

// RandomContent returns size bytes that cannot be compressed.
func RandomContent(seed byte, size int) string {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
	return string(content)
}

// PutPart uploads a part of a multipart upload.
func (b Bucket) PutPart(key string, upload int64, number int, content string) wire.ObjectPart {
	change := wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: key}, Upload: upload, Part: number}
	part := b.Want("", change, content)
	return wire.ObjectPart{Number: number, Content: part.Content}
}
