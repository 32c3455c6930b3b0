package s3

import (
	"context"
	"iter"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Bucket lists and opens the objects of the bucket naming.TablesBucket. Its errors are *Error or *fault.Error.
type Bucket interface {
	// List fills a listing page with the bucket's keys.
	List(context.Context, *Page) error

	// Open returns the object with a key.
	Open(ctx context.Context, key string) (Object, error)

	// IsUpload reports whether the user may use a key for a file of an Iceberg commit. The cluster stores such an
	// object, and checks the user's privileges. All other keys are read-only.
	IsUpload(key string) bool
}

// Info describes an object.
type Info struct {
	Key      string
	Size     int64
	ETag     string // without quotes
	Modified time.Time
	Archived bool // it cannot be read now
}

// Object is an S3 object's metadata with a function that reads its content.
type Object struct {
	Info
	Type string // content type

	// BytesAt returns between 1 and most bytes at an offset in the object. They are valid until the next call, and must
	// not be modified.
	BytesAt func(ctx context.Context, off int64, most int) ([]byte, error)
}

// object returns a file's metadata. Its ETag has the form of a multipart upload, because clients take any other ETag
// for the MD5 of the content.
func (i *Info) object() wire.Object {
	o := wire.Object{Key: i.Key, Size: i.Size, ETag: i.ETag + "-1", Modified: i.Modified}
	if i.Archived {
		o.StorageClass = "GLACIER"
	}
	return o
}

// isUpload reports whether a key of naming.TablesBucket is an upload; see Bucket.IsUpload.
func (q *Request) isUpload(key string) bool {
	return q.bucket == naming.TablesBucket && q.Files.IsUpload(key)
}

func (q *Request) errReadOnly() error {
	if q.User.Table != "" {
		return Errorf(AccessDenied, "%s is denied: this temporary key may write only new files below %s%s/",
			q.op.name, naming.IcebergRoot, q.User.Table)
	}
	return Errorf(NotImplemented, "Tarn does not support %s on the bucket %q: "+
		"it has the files of tables, and is read-only; load rows with tarn ingest", q.op.name, q.bucket)
}

// openFile opens an object of naming.TablesBucket.
func (q *Request) openFile(v wire.ObjectVersion) (*source, error) {
	if v.Version != nil && *v.Version != 0 {
		return nil, Errorf(InvalidArgument,
			"the files of tables have no versions; older versions of a table are below TABLE@VERSION/")
	}
	file, err := q.Files.Open(q.http.Context(), v.Key)
	if fault.IsCode(err, fault.TableNotFound) {
		err = ErrorOf(err) // the key is missing, not a bucket
	}
	if err != nil {
		return nil, err
	}

	s := &source{close: func() {}}
	s.Object = file.object()
	s.Object.ContentType = file.Type
	s.pieces = func(offset, length int64) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			for end := offset + length; offset < end; {
				piece, err := file.BytesAt(q.http.Context(), offset, int(min(end-offset, wire.ChunkBytes)))
				if !yield(piece, err) || err != nil {
					return
				}
				offset += int64(len(piece))
			}
		}
	}
	return s, nil
}

// listFiles lists naming.TablesBucket. req.After is a marker of an earlier page if isMarker is set, and else a key.
func (q *Request) listFiles(req wire.ListObjects, isMarker bool) (list wire.ObjectList, err error) {
	p := &Page{Prefix: req.Prefix, Delimiter: req.Delimiter, After: req.After, Max: req.Limit}
	if isMarker {
		p.resume(req.After)
	}
	if p.Max > 0 {
		err = q.Files.List(q.http.Context(), p)
	}

	list = wire.ObjectList{Prefixes: p.prefixes, IsTruncated: p.Full, After: p.marker()}
	for _, info := range p.Objects {
		list.Objects = append(list.Objects, info.object())
	}
	return list, err
}
