package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
)

// buckets handles the actions on buckets.
type buckets struct {
	*bucket.Service
	tables   *ddl.Tables
	archiver *archive.Archiver
	uploads  *iceberg.Service
}

func (s *buckets) register(h action.Handlers) {
	action.HandleOutsideTransactions(h, wire.ActionCreateBucket, s.create)
	action.HandleOutsideTransactions(h, wire.ActionAlterBucket, s.alter)
	action.HandleOutsideTransactions(h, wire.ActionDropBucket, action.WithoutSession(s.drop))
	action.HandleOutsideTransactions(h, wire.ActionGetBucket, action.WithoutSession(s.Describe))
	action.HandleOutsideTransactions(h, wire.ActionListBuckets, action.WithoutSession(s.List))
	action.HandleOutsideTransactions(h, wire.ActionListObjects, action.WithoutSession(s.ListObjects))
	action.HandleOutsideTransactions(h, wire.ActionListParts, action.WithoutSession(s.listParts))
	action.HandleOutsideTransactions(h, wire.ActionRestoreObject, action.WithoutSession(s.restore))
	action.HandleOutsideTransactions(h, wire.ActionPublish, action.WithoutSession(s.publish))
	action.HandleOutsideTransactions(h, wire.ActionCORS, action.WithoutSession(s.CORS))
}

func (s *buckets) create(ctx context.Context, sess session.Session, req wire.AlterBucket) (wire.None, error) {
	options, err := s.TableOptions(ctx, req)
	if err := cmp.Or(tablekind.CheckBucketName(req.Name), err); err != nil {
		return wire.None{}, err
	}
	if options.StoragePolicy == wire.Auto {
		options.StoragePolicy = ""
	}
	_, err = s.tables.Create(ctx, sess, wire.CreateTable{Name: naming.BucketTable(req.Name), Options: options})
	return wire.None{}, err
}

func (s *buckets) alter(ctx context.Context, sess session.Session, req wire.AlterBucket) (wire.None, error) {
	if _, err := s.Describe(ctx, wire.BucketName{Name: req.Name}); err != nil {
		return wire.None{}, err
	}
	options, err := s.TableOptions(ctx, req)
	if err == nil {
		_, err = s.tables.Alter(ctx, sess, wire.AlterTable{Name: naming.BucketTable(req.Name), Options: &options})
	}
	return wire.None{}, err
}

func (s *buckets) drop(ctx context.Context, req wire.BucketName) (wire.None, error) {
	table := naming.BucketTable(req.Name)
	_, err := s.Describe(ctx, req)
	if err := cmp.Or(err, access.Authorize(ctx, table, access.Alter)); err != nil {
		return wire.None{}, err
	}
	_, err = s.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.DropTable{
		Name:          table,
		IsEmptyBucket: true,
	}})
	return wire.None{}, err
}

func (s *buckets) publish(ctx context.Context, req wire.Publish) (wire.None, error) {
	_, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: new(catalog.PublishBucket(req))})
	return wire.None{}, err
}

// maxRestoreDays limits how long restored content stays on the disks.
const maxRestoreDays = 3650

func (s *buckets) restore(ctx context.Context, req wire.RestoreObject) (wire.ObjectResult, error) {
	if req.Days < 1 || req.Days > maxRestoreDays {
		return wire.ObjectResult{}, fault.Errorf(fault.InvalidArgument,
			"an object is restored for 1 to %d days, not %d", maxRestoreDays, req.Days)
	}
	if err := auth.CheckRole(ctx, auth.Writer, "restoring archived objects"); err != nil {
		return wire.ObjectResult{}, err
	}
	o, err := s.Open(ctx, req.Bucket, req.ObjectVersion)
	if err != nil {
		return wire.ObjectResult{}, err
	}
	defer o.Close()
	if o.Refusal == "" && len(o.Archived) == 0 {
		o.Refusal = wire.NotArchived
	}
	if o.Refusal == "" {
		_, err = s.archiver.RestoreSegments(ctx, o.Archived, time.Duration(req.Days)*24*time.Hour, false, nil)
	}
	return o.ObjectResult, err
}

func (s *buckets) listParts(ctx context.Context, req wire.ListParts) (_ wire.PartList, err error) {
	if req.Bucket == naming.TablesBucket {
		req.Bucket = naming.UploadsBucket
		ctx, err = s.uploads.Redirect(ctx, false, &req.Key)
	}
	if err != nil {
		return wire.PartList{}, err
	}
	return s.ListParts(ctx, req)
}
