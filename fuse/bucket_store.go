package fuse

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"maps"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
)

// runChange locks some files, and runs a change to a bucket for a FUSE request. If the caller is interrupted, the
// change continues, because it may have been sent already. Signals are ignored at first, so that a program with a
// signal handler learns the outcome from a healthy cluster.
func (m *lakeFS) runChange(
	ctx context.Context, op, path string, change func() error, files ...*objectNode,
) syscall.Errno {
	unlock := func(files []*objectNode) {
		for _, n := range files {
			n.unlock()
		}
	}
	for i, n := range files {
		if err := n.lock(ctx); err != nil {
			unlock(files[:i])
			return errnoOf(err)
		}
	}

	var no syscall.Errno
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer unlock(files)
		no = m.failKey(op, path, contain.Call("a change to a bucket", change))
	}()
	begun := time.Now()
	for wait := patience; ; wait = signalPoll {
		select {
		case <-done:
			return no
		case <-time.After(wait):
		}
		if err := interruptError(ctx, begun); err != nil {
			return errnoOf(err)
		}
	}
}

// failKey is like failFile, but a plain errno is an ordinary result, and is not logged.
func (m *lakeFS) failKey(op, path string, err error) syscall.Errno {
	no, isPlain := err.(syscall.Errno)
	if !isPlain {
		no = m.failFile(op, path, err)
	}
	if no == syscall.ESTALE {
		m.inodes.noteStale()
		m.newest.catalog.expire() // the whole bucket may have been replaced
	}
	return no
}

// objectStore changes the objects of a bucket. Its methods wait through outages; those without a context do so until
// the mount ends. Each change is conditional on the version that the mount has seen, so it can be sent again after a
// lost response, and takes effect at most once.
type objectStore struct {
	m     *lakeFS
	table *wire.TableInfo
}

var errChangedElsewhere = fault.Errorf(fault.VersionNotFound,
	"another client has created, changed or deleted the object in the meantime")

// head returns the current version of a key. If there is none, only Key is set.
func (s objectStore) head(ctx context.Context, key string) (wire.Object, error) {
	r, err := callCluster(ctx, s.m, func(ctx context.Context) (wire.ObjectResult, error) {
		return s.m.opts.Buckets.HeadObject(ctx, naming.BucketOf(s.table.Name), wire.ObjectVersion{Key: key})
	})
	if err != nil || r.Refusal != "" {
		return wire.Object{Key: key}, err
	}
	return r.Object, nil
}

// checkPut checks the privileges and policies for an upload, so that open fails instead of close, whose error many
// programs ignore. A node checks them before the precondition, which is never true here.
func (s objectStore) checkPut(ctx context.Context, o wire.Object) error {
	const impossibleSequence = -1
	change := wire.ObjectChange{Op: wire.PutObject, Object: o, If: wire.Conditions{Sequence: impossibleSequence}}
	_, err := callCluster(ctx, s.m, func(ctx context.Context) (wire.Object, error) { return s.send(ctx, change, nil) })
	if err == errChangedElsewhere {
		return nil
	}
	return err
}

// put replaces the version old, which is a result of head.
func (s objectStore) put(o wire.Object, content io.ReaderAt, old wire.Object) (wire.Object, error) {
	change := wire.ObjectChange{Op: wire.PutObject, Object: o, If: ifSameMetadata(old)}
	return s.commit(change, content, func(current wire.Object) bool {
		return current.Size == o.Size && maps.Equal(current.Metadata, o.Metadata) && matchesETag(current, content)
	})
}

func ifUnchanged(o wire.Object) wire.Conditions {
	return wire.Conditions{Sequence: o.Sequence, Absent: o.Sequence == 0}
}

// ifSameMetadata is the condition of a change that copies the tags or metadata of o, which is a result of head.
func ifSameMetadata(o wire.Object) wire.Conditions {
	c := ifUnchanged(o)
	if o.Content != 0 { // after a redirect, the metadata is not that of the replaced version
		c.MetadataHash = o.MetadataHash()
	}
	return c
}

// maxMetadataAttempts limits how often a file is uploaded while another client keeps changing its tags or metadata.
const maxMetadataAttempts = 10

// withCurrentMetadata calls change with the current tags and metadata of a version, and again if they have changed
// before its commit. change must use the condition ifSameMetadata.
func (s objectStore) withCurrentMetadata(
	o wire.Object, change func(current wire.Object) (wire.Object, error),
) (wire.Object, error) {
	if o.Content == 0 { // a new or redirected file
		return change(o)
	}
	for range maxMetadataAttempts {
		current, err := s.head(s.m.life, o.Key)
		if err != nil {
			return wire.Object{}, err
		}
		if !isSameVersion(&current, &o) {
			break
		}
		if next, err := change(current); err != errChangedElsewhere {
			return next, err
		}
	}
	return wire.Object{}, errChangedElsewhere
}

// matchesETag reports whether an object may have a content of the same size.
func matchesETag(o wire.Object, content io.ReaderAt) bool {
	if len(o.Parts) > 0 { // the ETag is not a hash of the content
		return true
	}
	hash := md5.New()
	_, err := io.Copy(hash, io.NewSectionReader(content, 0, o.Size))
	return err == nil && hex.EncodeToString(hash.Sum(nil)) == o.ETag
}

func (s objectStore) delete(o wire.Object) error {
	if o.Sequence == 0 {
		return nil
	}
	change := wire.ObjectChange{Op: wire.DeleteObject, Object: wire.Object{Key: o.Key}, If: ifUnchanged(o)}
	_, err := s.commit(change, nil, func(current wire.Object) bool { return current.Sequence != o.Sequence })
	return err
}

func (s objectStore) setAttributes(o wire.Object, a keyAttributes) (wire.Object, error) {
	change := wire.ObjectChange{
		Op:     wire.SetMetadata,
		Object: wire.Object{Key: o.Key, Metadata: a.addTo(o.Metadata)},
		If:     ifSameMetadata(o),
	}
	return s.commit(change, nil, func(current wire.Object) bool {
		return current.Sequence == o.Sequence && maps.Equal(current.Metadata, change.Object.Metadata)
	})
}

// rename moves a version to another key. It stores the modification time, which would otherwise be that of the rename.
func (s objectStore) rename(o wire.Object, to string, noReplace bool) (wire.Object, error) {
	change := wire.ObjectChange{
		Op:     wire.RenameObject,
		Object: wire.Object{Key: to},
		From:   o.Key,
		IfFrom: ifUnchanged(o),
		If:     wire.Conditions{Absent: noReplace},
	}
	isApplied := func(current wire.Object) bool { return current.Content == o.Content }
	if o.Metadata[mtimeKey] != "" {
		return s.commit(change, nil, isApplied)
	}
	return s.withCurrentMetadata(o, func(current wire.Object) (wire.Object, error) {
		change.IfFrom = ifSameMetadata(current)
		change.Object.Metadata = attributesOf(&current, syscall.S_IFREG|fileMode).addTo(current.Metadata)
		return s.commit(change, nil, isApplied)
	})
}

// commit applies a change, and returns the resulting version. If a repetition fails, isApplied decides from the key's
// current version whether an earlier attempt has succeeded.
func (s objectStore) commit(
	change wire.ObjectChange, content io.ReaderAt, isApplied func(current wire.Object) bool,
) (wire.Object, error) {
	attempts := 0
	o, err := callWithFailover(s.m.life, s.m.lake, func(ctx context.Context) (wire.Object, error) {
		attempts++
		return s.send(ctx, change, content)
	})
	if err == nil || attempts <= 1 || fault.IsCode(err, fault.Unavailable) {
		return o, err
	}

	current, headErr := s.head(s.m.life, change.Object.Key)
	if headErr != nil {
		return wire.Object{}, headErr
	}
	if isApplied(current) {
		return current, nil
	}
	return wire.Object{}, err
}

// send makes one attempt. It reports an unknown outcome as fault.Unavailable, so that it is repeated.
func (s objectStore) send(ctx context.Context, change wire.ObjectChange, content io.ReaderAt) (wire.Object, error) {
	change.TableID = s.table.ID
	r, err := s.call(ctx, change, content)
	if fault.IsCode(err, fault.OutcomeUnknown) {
		return wire.Object{}, fault.Errorf(fault.Unavailable, "%v", err)
	}
	if err != nil {
		return wire.Object{}, err
	}
	return r.Object, refusalError(r.Refusal)
}

func (s objectStore) call(
	ctx context.Context, change wire.ObjectChange, content io.ReaderAt,
) (wire.ObjectResult, error) {
	bucket := naming.BucketOf(s.table.Name)
	if content != nil {
		return s.m.opts.Buckets.UploadObject(ctx, bucket, change, content)
	}
	results, err := s.m.opts.Buckets.ChangeObjects(ctx, bucket, change)
	if err != nil {
		return wire.ObjectResult{}, err
	}
	return results[0], nil
}

func refusalError(r wire.Refusal) error {
	switch r {
	case "":
		return nil
	case wire.NoSuchKey, wire.PreconditionFailed:
		return errChangedElsewhere
	case wire.AccessDenied:
		return fault.Errorf(fault.PermissionDenied, "%s", r)
	case wire.ObjectLocked:
		return fault.Errorf(fault.Held,
			"%s, so it cannot be renamed, replaced by a rename, or get another mode or time", r).
			WithHint("a default retention protects a file from its close; write it under its final name, as cp does")
	}
	return fault.Errorf(fault.Internal, "the node has refused the change: %s", r)
}
