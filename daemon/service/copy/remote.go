package copy

import (
	"context"
	"io"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/format/files/source"
	s3 "github.com/tarnlake/tarn/tiering/vault/bucket"
)

// SetRemote handles wire.ActionSetRemote.
func (s *Service) SetRemote(ctx context.Context, r wire.Remote) (_ wire.None, err error) {
	if err := serverOf(r).Check(); err != nil {
		return wire.None{}, err
	}
	r.IsReplicated = false
	_, err = s.Engine.Catalog.Change(ctx, catalog.Command{Change: (*catalog.SetRemote)(&r)})
	return wire.None{}, err
}

// RemoveRemote handles wire.ActionRemoveRemote.
func (s *Service) RemoveRemote(ctx context.Context, r wire.RemoteName) (wire.None, error) {
	_, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: (*catalog.RemoveRemote)(&r)})
	return wire.None{}, err
}

// Remotes handles wire.ActionRemotes.
func (s *Service) Remotes(ctx context.Context, _ wire.None) (wire.RemoteList, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return wire.RemoteList{}, err
	}
	return wire.RemoteList{Remotes: view.External.WithoutSecrets().Remotes}, nil
}

func serverOf(r wire.Remote) s3.Server {
	return s3.Server{Endpoint: r.Endpoint, Region: r.Region, KeyID: r.KeyID, Secret: r.Secret}
}

// remoteBucket is a bucket of a remote. Each read and write checks the caller's roles, so that a revocation ends a
// running statement.
type remoteBucket struct {
	*s3.Remote
	catalog *replica.Catalog
	ctx     context.Context
	name    string // of the remote
}

func (s *Service) connect(ctx context.Context, at location) (*remoteBucket, error) {
	view, err := s.Engine.Catalog.Read(replica.OutsideTransaction(ctx))
	if err != nil {
		return nil, err
	}
	b := &remoteBucket{catalog: s.Engine.Catalog, ctx: ctx, name: at.remote}
	if err := b.checkRead(); err != nil && b.checkWrite() != nil {
		return nil, err
	}

	r, _ := view.External.Remote(at.remote)
	if r.KeyID != "" && r.Secret == "" {
		return nil, fault.Errorf(fault.InvalidArgument, "remote %q has lost its secret key in a recovery or a restore",
			r.Name).
			WithHint("an administrator can run: tarn remote create")
	}
	b.Remote, err = serverOf(r).Connect(ctx, at.bucket)
	return b, err
}

func (b *remoteBucket) checkRead() error {
	return b.check("read", func(r wire.Remote) []string { return r.Readers })
}

func (b *remoteBucket) checkWrite() error {
	return b.check("write", func(r wire.Remote) []string { return r.Writers })
}

func (b *remoteBucket) check(verb string, roles func(wire.Remote) []string) error {
	view := b.catalog.View()
	who := access.Caller(b.ctx, view)
	if r, exists := view.External.Remote(b.name); exists && (who.IsAdmin() || slices.ContainsFunc(roles(r), who.Is)) {
		return nil
	}
	return rights.Denied("remote %.80q does not exist, or %s may not %s it", b.name, who.User, verb).
		WithHint("an administrator can run: tarn remote list")
}

func (b *remoteBucket) list(prefix, after string) (page []object, _ error) {
	if err := b.checkRead(); err != nil {
		return nil, err
	}
	entries, err := b.List(prefix, after, pageObjects)
	for _, e := range entries {
		page = append(page, object{key: e.Key, etag: e.ETag, size: e.Size})
	}
	return page, err
}

func (b *remoteBucket) open(o object) (source.File, error) {
	return remoteFile{b.Open(s3.Entry{Key: o.key, ETag: o.etag, Size: o.size}), b}, nil
}

type remoteFile struct {
	source.File
	bucket *remoteBucket
}

func (f remoteFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.bucket.checkRead(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

func (b *remoteBucket) put(key, contentType string, body io.Reader) error {
	if err := b.checkWrite(); err != nil {
		return err
	}
	return b.Put(key, contentType, remoteBody{body, b})
}

type remoteBody struct {
	body   io.Reader
	bucket *remoteBucket
}

func (r remoteBody) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if denied := r.bucket.checkWrite(); denied != nil {
		return 0, denied
	}
	return n, err
}
