package iceberg

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/naming"
)

// Uploads are isolated per user, so that no user can read or replace another user's uncommitted rows. In
// naming.UploadsBucket:
//
//	7/ana/data/00000.parquet   ana's upload to s3://lake/.iceberg/7/data/00000.parquet
//	7/ana                      ana has staged the table with the id 7

// uploadDays is the age at which an upload without a commit expires. A streaming job may be restored from a savepoint
// of that age.
const uploadDays = 7

func tableID(text string) catalog.TableID {
	id, _ := strconv.ParseInt(text, 10, 64) // no table has id 0
	return catalog.TableID(id)
}

// folder returns the key below which the caller has its uploads for a table.
func folder(ctx context.Context, table string) string {
	caller, _ := auth.PrincipalOf(ctx)
	return table + "/" + url.PathEscape(caller.Name)
}

// inUploads returns the context for a use of naming.UploadsBucket.
func inUploads(ctx context.Context) context.Context {
	return access.Trusted(replica.OutsideTransaction(ctx))
}

// Redirect turns keys of naming.TablesBucket into the keys of the caller's uploads, and returns the context for their
// use in naming.UploadsBucket. With writes, it checks that the caller may insert into or delete from their tables.
func (s *Service) Redirect(ctx context.Context, writes bool, keys ...*string) (context.Context, error) {
	checked := ""
	for _, key := range keys {
		table, rest, ok := naming.SplitIcebergKey(*key)
		if !ok {
			return nil, fault.Errorf(fault.PermissionDenied, "key %.200q is not in the location of an Iceberg table",
				*key)
		}
		if writes && table != checked {
			if err := s.checkWriter(ctx, table); err != nil {
				return nil, err
			}
			checked = table
		}
		*key = folder(ctx, table) + "/" + rest
	}
	if writes {
		return inUploads(ctx), s.createBucket(ctx)
	}
	return inUploads(ctx), nil
}

func (s *Service) checkWriter(ctx context.Context, table string) error {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	_, err = resolveForWrite(ctx, view, "", table)
	if fault.IsCode(err, fault.TableNotFound) {
		return s.checkStaged(ctx, table)
	}
	return err
}

// resolveForWrite returns a table into which the caller may insert, or from which it may delete.
func resolveForWrite(ctx context.Context, view *catalog.State, name, id string) (*catalog.Snapshot, error) {
	if t, err := access.Resolve(ctx, view, name, expr.At{Table: id}, deleting); err == nil {
		return t, nil
	}
	return access.Resolve(ctx, view, name, expr.At{Table: id}, access.Changing(wire.Insert).WithPolicies())
}

// createBucket creates naming.UploadsBucket, unless it exists.
func (s *Service) createBucket(ctx context.Context) error {
	name := naming.BucketTable(naming.UploadsBucket)
	view := s.Engine.Catalog.View()
	if view.Following() != nil {
		return fault.Errorf(fault.Unsupported, "the cluster is a read-only standby")
	}
	if _, err := view.Table(name); err == nil {
		return nil
	}
	options := wire.TableOptions{
		RetainFor: time.Minute,
		Bucket:    &wire.BucketOptions{Lifecycle: []wire.LifecycleRule{{ExpireDays: uploadDays}}},
	}
	create := &catalog.CreateTable{CreateTable: wire.CreateTable{Name: name, IfNotExists: true, Options: options}}
	_, err := s.Engine.Catalog.Change(audit.AsNode(inUploads(ctx)), catalog.Command{Change: create})
	return err
}

func (s *Service) markStaged(ctx context.Context, table string) error {
	if err := s.createBucket(ctx); err != nil {
		return err
	}
	_, err := s.Buckets.Change(
		inUploads(ctx),
		naming.UploadsBucket,
		[]wire.ObjectChange{{Op: wire.PutObject, Object: wire.Object{Key: folder(ctx, table)}}},
		nil,
	)
	return err
}

// checkStaged rejects a table id that the caller has not staged.
func (s *Service) checkStaged(ctx context.Context, table string) error {
	o, err := s.Buckets.Open(inUploads(ctx), naming.UploadsBucket, wire.ObjectVersion{Key: folder(ctx, table)})
	if err == nil {
		defer o.Close()
	}
	if fault.IsCode(err, fault.TableNotFound) || (err == nil && o.Refusal != "") {
		return fault.Errorf(fault.PermissionDenied, "table id %s does not exist, or you have no privilege on it",
			table).
			WithHint("a staged table must be committed within %d days", uploadDays)
	}
	return err
}

// uploadKey returns the key in naming.UploadsBucket of a file in a table's location.
func uploadKey(ctx context.Context, table, address string) (string, error) {
	id, rest, ok := naming.SplitIcebergURL(address)
	if !ok || id != table {
		return "", fault.Errorf(fault.BadInput, "%.500s: the file is outside the table's location, s3://%s/%s%s",
			address, naming.TablesBucket, naming.IcebergRoot, table).
			WithHint("to load existing files: COPY t FROM 's3://…', or tarn ingest")
	}
	return folder(ctx, table) + "/" + rest, nil
}

// deleteUploads removes the data files, delete files and staging marks of a commit that has ended for good. All other
// uploads expire.
func (s *Service) deleteUploads(ctx context.Context, req wire.IcebergCommit) {
	var changes []wire.ObjectChange
	remove := func(key string) {
		changes = append(changes, wire.ObjectChange{Op: wire.DeleteObject, Object: wire.Object{Key: key}})
	}
	for _, c := range req.Tables {
		if c.Create != nil && c.Table != "" {
			remove(folder(ctx, c.Table))
		}
		for _, w := range c.Writes {
			for _, f := range w.Files {
				if key, err := uploadKey(ctx, c.Table, f.URL); err == nil {
					remove(key)
				}
			}
		}
	}
	for some := range slices.Chunk(changes, wire.MaxObjectChanges) {
		if _, err := s.Buckets.Change(inUploads(ctx), naming.UploadsBucket, some, nil); err != nil {
			return
		}
	}
}
