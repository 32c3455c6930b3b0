package bucket

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
)

// Config has the dependencies of a Service. All fields are required.
type Config struct {
	*stream.Lake

	// Now returns the time. With an error, the clock may be wrong: then no lock ends, and no object expires.
	Now func() (time.Time, error)

	// RecordRead adds a read of a table's tagged columns to the audit log.
	RecordRead func(context.Context, *catalog.State, *catalog.Snapshot) error
}

// Service reads and writes the objects of all buckets, with the rights of the caller in the context. It is safe for
// concurrent use.
type Service struct {
	Config
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	commits *pipeline.Pipeline[*pending]

	idleProducers sync.Pool // the *wire.BatchID of their last forwarded request
}

// New returns a Service, which also commits the writes that other nodes forward. Close it after the engine's ingester.
func New(cfg Config) *Service {
	s := &Service{Config: cfg}
	s.ctx, s.cancel = context.WithCancel(auth.AsNode(context.Background()))
	s.commits = pipeline.New(s.ctx, s.pipelineConfig())
	cfg.Engine.HandleForwarded(forwardTag, s.receive)
	return s
}

// Close fails the waiting writes, and returns when the current commits have ended.
func (s *Service) Close() {
	s.cancel()
	s.commits.Close()
}

// bucket is a bucket in one catalog state. It is immutable.
type bucket struct {
	wire.BucketOptions
	view                                      *catalog.State
	objects, versions, uploads, parts, chunks *catalog.Snapshot
}

func bucketOf(view *catalog.State, t *catalog.Snapshot) (*bucket, error) {
	if t.Kind != wire.KindBucket {
		return nil, noSuchBucket(naming.BucketOf(t.Name))
	}
	b := &bucket{
		BucketOptions: *t.Options.Bucket,
		view:          view,
		objects:       t,
		versions:      view.TableStore.Companion(t.ID, wire.KindBucketVersions),
		uploads:       view.TableStore.Companion(t.ID, wire.KindBucketUploads),
		parts:         view.TableStore.Companion(t.ID, wire.KindBucketParts),
		chunks:        view.TableStore.Companion(t.ID, wire.KindBucketChunks),
	}
	if b.chunks == nil { // the transaction that creates the bucket has not committed
		return nil, noSuchBucket(naming.BucketOf(t.Name))
	}
	return b, nil
}

func noSuchBucket(name string) error {
	return fault.Errorf(fault.TableNotFound, "bucket %.80q does not exist, or you have no privilege on it", name).
		WithHint("tarn bucket list")
}

// resolve returns a bucket that the caller can see.
func resolve(ctx context.Context, view *catalog.State, name string) (*bucket, rights.Access, error) {
	t, err := access.Resolve(ctx, view, naming.BucketTable(name), expr.At{}, access.Describe)
	if fault.IsCode(err, fault.TableNotFound) || fault.IsCode(err, fault.Unsupported) {
		err = noSuchBucket(name)
	}
	if err != nil {
		return nil, rights.Access{}, err
	}
	b, err := bucketOf(view, t)
	return b, access.Of(ctx, view, t), err
}

// newest is resolve after a linearizable read.
func (s *Service) newest(ctx context.Context, name string) (*bucket, rights.Access, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, rights.Access{}, err
	}
	return resolve(ctx, view, name)
}

func (b *bucket) snapshot() transport.BucketSnapshot {
	identify := func(t *catalog.Snapshot) wire.TableVersion {
		return wire.TableVersion{Table: strconv.FormatInt(int64(t.ID), 10), Version: int64(t.Version)}
	}
	return transport.BucketSnapshot{Objects: identify(b.objects), Chunks: identify(b.chunks)}
}

// asOf returns the bucket with the objects and chunks of an earlier state.
func (b *bucket) asOf(ctx context.Context, at transport.BucketSnapshot) (_ *bucket, err error) {
	if now := b.snapshot(); at.Objects.Table != now.Objects.Table || at.Chunks.Table != now.Chunks.Table {
		return nil, fault.Errorf(fault.VersionNotFound, "the snapshot does not belong to bucket %q",
			naming.BucketOf(b.objects.Name))
	}

	earlier := *b
	earlier.objects, err = access.Resolve(
		ctx, b.view, b.objects.Name, expr.At{Version: at.Objects.Version}, access.Select,
	)
	if err != nil {
		return nil, err
	}
	earlier.chunks, err = b.view.Snapshot(b.chunks.Name, expr.At{Version: at.Chunks.Version})
	if err != nil {
		return nil, err
	}
	return &earlier, nil
}

// result returns a result with the bucket's properties. o may be nil.
func (b *bucket) result(o *row, refusal wire.Refusal) wire.ObjectResult {
	r := wire.ObjectResult{Refusal: refusal, IsVersioned: b.Versioning != "", HasLock: b.ObjectLock != nil}
	if o != nil {
		r.Object = o.Object
	}
	return r
}

// Describe handles wire.ActionGetBucket.
func (s *Service) Describe(ctx context.Context, req wire.BucketName) (wire.Bucket, error) {
	b, a, err := s.newest(ctx, req.Name)
	if err != nil {
		return wire.Bucket{}, err
	}
	info := b.describe(a)
	if req.CountDeleted && !info.Restricted {
		old := b.view.OldVersions(b.chunks.ID)
		info.DeletedBytes = old.Bytes + old.DeletedBytes
	}
	return info, nil
}

// List handles wire.ActionListBuckets.
func (s *Service) List(ctx context.Context, _ wire.None) (list wire.BucketList, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	for _, t := range access.Tables(ctx, view, access.Describe) {
		if t.Kind != wire.KindBucket {
			continue
		}
		if b, err := bucketOf(view, t); err == nil {
			list.Buckets = append(list.Buckets, b.describe(access.Of(ctx, view, t)))
		}
	}
	slices.SortFunc(list.Buckets, func(a, b wire.Bucket) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

func (b *bucket) describe(a rights.Access) wire.Bucket {
	info := wire.Bucket{
		Name:    naming.BucketOf(b.objects.Name),
		Created: b.objects.Created,
		Options: b.BucketOptions,
		IsOwn:   a.Manages(),
		Public:  rights.PublicPrefixes(b.objects.Rules),
	}
	info.Restricted = !a.ReadsAll()
	if !info.Restricted {
		info.Objects = b.objects.Commit.TotalRows
		info.Bytes = b.chunks.Bytes()
	}
	return info
}
