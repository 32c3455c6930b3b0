package copy

import (
	"bytes"
	"context"
	"io"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/source"
)

// Files reads objects of one of the cluster's buckets by key, with query memory for decoding them. It is not safe for
// concurrent use.
type Files struct {
	transfer *transfer
	bucket   *ownBucket
}

// OpenBucket returns the files of a bucket. The caller must close them.
func (s *Service) OpenBucket(ctx context.Context, sess session.Session, name string) (*Files, error) {
	n, err := s.reserve(ctx, sess, location{bucket: name})
	if err != nil {
		return nil, err
	}
	return &Files{n, n.store.(*ownBucket)}, nil
}

// Close releases the memory.
func (f *Files) Close() { f.transfer.close() }

// Memory returns the memory for decoding one file at a time.
func (f *Files) Memory() source.Reservation { return source.Reservation(f.transfer.bytes) }

// Explain replaces hints of the file readers that name flags of tarn ingest. It returns the reason if the node has
// ended the reading.
func (f *Files) Explain(err error) error {
	return f.transfer.explain(err, "correct the file, or alter the table")
}

// Open opens the current version of an object. name appears in the error for a missing object, which is fault.BadInput.
func (f *Files) Open(key, name string) (source.File, error) {
	o, err := f.bucket.buckets.Open(f.bucket.ctx, f.bucket.name, wire.ObjectVersion{Key: key})
	if err != nil && !fault.IsCode(err, fault.TableNotFound) {
		return nil, err
	}
	if err != nil || o.Refusal != "" {
		if o != nil {
			o.Close()
		}
		return nil, fault.Errorf(fault.BadInput, "%s: the file does not exist", name)
	}

	file := ownFile{f.bucket.ctx, o}
	if file.Size() > smallBytes {
		return file, nil
	}
	defer file.Close()
	content := make([]byte, file.Size())
	_, err = io.ReadFull(io.NewSectionReader(file, 0, file.Size()), content)
	return fetchedFile{bytes.NewReader(content)}, err
}
