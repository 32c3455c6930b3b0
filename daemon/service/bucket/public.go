package bucket

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
)

// This file has all that a client without credentials can learn about a bucket.

func isPublicReader(ctx context.Context) bool {
	caller, _ := auth.PrincipalOf(ctx)
	return caller.IsPublicReader()
}

// unchecked returns a bucket regardless of any caller's privileges, or nil.
func unchecked(view *catalog.State, name string) *bucket {
	t, err := view.Table(naming.BucketTable(name))
	if err != nil {
		return nil
	}
	b, _ := bucketOf(view, t) // nil for another kind of table
	return b
}

func isPublic(t *catalog.Snapshot, key string) bool {
	return tablekind.MayBePublic(naming.BucketOf(t.Name)) && rights.PublicPrefixes(t.Rules).Covers(key)
}

// openPublic is OpenAt for a public reader. A private key and a missing bucket get the same refusal. It is no error,
// so that crawlers do not fill the audit log.
func (s *Service) openPublic(
	ctx context.Context, name string, v wire.ObjectVersion, at transport.BucketSnapshot,
) (*Object, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	b := unchecked(view, name)
	isCurrent := v.Version == nil && at == transport.BucketSnapshot{}
	if b == nil || !isCurrent || !isPublic(b.objects, v.Key) {
		return &Object{ObjectResult: wire.ObjectResult{Refusal: wire.AccessDenied}, unpin: func(bool) {}}, nil
	}

	o, err := s.openIn(ctx, b, &permit{Privileges: wire.Select}, v)
	if err != nil {
		return nil, err
	}
	if o.Refusal != "" { // a delete marker would reveal that the key has existed
		o.ObjectResult = wire.ObjectResult{Refusal: o.Refusal}
	}
	// In S3, these need permissions of their own.
	o.Object.Tags = nil
	o.Object.Retention = wire.Retention{}
	o.Object.LegalHold = ""
	return o, nil
}

func (o *Object) recheckPublic(view *catalog.State) error {
	t, err := view.TableByID(o.bucket.objects.ID)
	if err != nil || !isPublic(t, o.Object.Key) {
		return fault.Errorf(fault.PermissionDenied, "the object is no longer public")
	}
	return nil
}

// CORS handles wire.ActionCORS.
func (s *Service) CORS(ctx context.Context, req wire.BucketName) (wire.CORSRules, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return wire.CORSRules{}, err
	}
	if b := unchecked(view, req.Name); b != nil {
		return wire.CORSRules{Rules: b.CORS}, nil
	}
	return wire.CORSRules{}, nil
}
