package gateway

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
)

// bucket presents the cluster's tables to one user as S3 objects:
//
//	orders/country_part=_SE/part-….parquet       as in the mount
//	orders@42/country_part=_SE/part-….parquet    version 42
//	.csv/orders/…, .ndjson/…, .arrow/…     other formats
//	.iceberg/7/…                           Iceberg's files of the table with the id 7
//
// Only the first kind is in every listing. The others are listed if the prefix names them, so that a copy of the bucket
// has each row once.
type bucket struct{ reader }

// Open implements s3.Bucket.
func (b *bucket) Open(ctx context.Context, key string) (s3.Object, error) {
	if err := b.checkScope(key); err != nil {
		return s3.Object{}, err
	}
	if table, _, is := naming.SplitIcebergKey(key); is {
		return b.openIceberg(ctx, table, key)
	}
	return b.openPart(ctx, key)
}

// List implements s3.Bucket.
func (b *bucket) List(ctx context.Context, page *s3.Page) error {
	if err := b.checkScope(page.Prefix); err != nil {
		return err
	}
	return b.listPage(ctx, page)
}

// IsUpload implements s3.Bucket.
func (b *bucket) IsUpload(key string) bool { return iceberg.IsUpload(key) && b.checkScope(key) == nil }

// checkScope rejects a key or prefix outside the table for which the user's temporary credentials were issued.
func (b *bucket) checkScope(key string) error {
	if prefix := iceberg.Prefix(b.user.Table); b.user.Table != "" && !strings.HasPrefix(key, prefix) {
		return s3.Errorf(s3.AccessDenied, "this temporary key may use only keys below %s", prefix)
	}
	return nil
}

// isNumber reports whether text is a positive integer in canonical form.
func isNumber(text string) bool {
	const mostDigits = 18
	return text != "" && text[0] != '0' && len(text) <= mostDigits && strings.Trim(text, "0123456789") == ""
}

func noSuchKey(format string, args ...any) error {
	return s3.Errorf(s3.NoSuchKey, "The specified key does not exist: %s", fmt.Sprintf(format, args...))
}

// Layout implements part.Lake.
func (r reader) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	return ask(ctx, r.user, r.lake.Layout, req)
}

// Scan implements part.Lake.
func (r reader) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return r.lake.Scan(rpc.For(ctx, r.user), q)
}

// lazyFile is a part's file that is opened only if its bytes are needed, or if its size cannot be computed from the
// catalog.
type lazyFile struct {
	files  *part.Files
	lake   part.Lake
	part   part.Part
	cache  *part.Cache
	file   *part.File
	buffer []byte // the result of bytesAt
}

func (f *lazyFile) open(ctx context.Context) (err error) {
	if f.file == nil {
		f.file, err = s3.Patiently(ctx, func() (*part.File, error) {
			return f.files.Open(ctx, f.lake, f.part, f.cache)
		})
	}
	return err
}

// size returns the file size. For archived rows, which cannot be read, it may be an estimate.
func (f *lazyFile) size(ctx context.Context) (int64, error) {
	size, known := f.files.Size(f.part.Segment)
	switch {
	case known:
		return size, nil
	case len(f.part.Segment.Archived) > 0:
		return f.part.Segment.Bytes, nil
	}
	if err := f.open(ctx); err != nil {
		return 0, err
	}
	return f.file.Size(), nil
}

func (f *lazyFile) bytesAt(ctx context.Context, off int64, most int) ([]byte, error) {
	if vaults := f.part.Segment.Archived; len(vaults) > 0 {
		return nil, s3.Errorf(s3.InvalidObjectState,
			"the rows are archived in vault %s (tarn tier restore %s --for 7d; then read the newest version)",
			strings.Join(vaults, " and "), f.part.Table)
	}
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	loan, err := s3.Patiently(ctx, func() (part.Loan, error) { return f.file.Borrow(ctx, off, most) })
	defer loan.Return()
	// so that a client that stops reading does not keep the whole piece in memory
	f.buffer = append(f.buffer[:0], loan.Bytes...)
	return f.buffer, err
}

// object returns the file as an S3 object, for use by one request at a time.
func (f *lazyFile) object(ctx context.Context, contentType string) (s3.Object, error) {
	size, err := f.size(ctx)
	info := s3.Info{
		Size:     size,
		ETag:     f.part.Key,
		Modified: f.part.Segment.Committed,
		Archived: len(f.part.Segment.Archived) > 0,
	}
	return s3.Object{Info: info, Type: contentType, BytesAt: f.bytesAt}, err
}

// inParallel calls work for 0 to n-1 with bounded concurrency, and stops at the first error.
func inParallel(ctx context.Context, n int, work func(ctx context.Context, i int) error) error {
	const atOnce = 8
	g, ctx := contain.WithContext(ctx)
	g.SetLimit(atOnce)
	for i := range n {
		g.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return work(ctx, i)
		})
	}
	return g.Wait()
}
