package vaultcopy

import (
	"context"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/bucket"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

// Roots lists the locations at or below which a node opens vaults:
//
//	/mnt                                         a directory
//	s3://lake/tarn?endpoint=https://minio:9000   a folder of a bucket, with exactly these options
//	s3://                                        any bucket
type Roots []string

// DefaultRoots returns the roots for a node in dir that has none configured. A node without logins serves only the
// owner of its files. The administrators of a cluster get the usual mount points, and the directories beside dir.
func DefaultRoots(dir string, hasLogins bool) Roots {
	if !hasLogins {
		return Roots{"/", bucketPrefix}
	}
	roots := Roots{"/mnt", "/media", "/run/media", "/srv", bucketPrefix}
	if at, err := filepath.Abs(dir); err == nil && filepath.Dir(at) != "/" {
		roots = append(roots, filepath.Dir(at))
	}
	return roots
}

// Check rejects a root that is neither an absolute path nor a bucket.
func (roots Roots) Check() error {
	if i := slices.IndexFunc(roots, func(root string) bool { return !isPlace(root) }); i >= 0 {
		return invalidPlace(roots[i])
	}
	return nil
}

// Store returns the directory or the bucket of a vault. It implements Places.
func (roots Roots) Store(ctx context.Context, v vaults.Vault) (store vault.Store, err error) {
	switch {
	case IsBucket(v):
		store, err = roots.bucket(ctx, v.Place)
	case filepath.IsAbs(v.Place):
		store, err = roots.directory(v.Place)
	default:
		err = invalidPlace(v.Place)
	}
	if err != nil || v.Key == "" {
		return store, err
	}
	return encrypted.New(store, v.Key)
}

func (roots Roots) bucket(ctx context.Context, place string) (vault.Store, error) {
	at, err := url.Parse(place)
	allows := func(root string) bool {
		top, err := url.Parse(root)
		return root == bucketPrefix ||
			(err == nil && top.Scheme == at.Scheme && top.Host == at.Host &&
				top.Query().Encode() == at.Query().Encode() && isBelow(at.Path, top.Path))
	}
	if err == nil && !slices.ContainsFunc(roots, allows) { // bucket.Open rejects a malformed address
		return nil, roots.refusal(bucketPrefix + at.Host + at.Path)
	}
	return bucket.Open(ctx, place)
}

// directory resolves the symbolic links in place first, so that the checks apply to the directory that is then used.
func (roots Roots) directory(place string) (vault.Store, error) {
	dir := resolved(place)
	if !slices.ContainsFunc(roots, func(root string) bool {
		return filepath.IsAbs(root) && isBelow(dir, resolved(root))
	}) {
		return nil, roots.refusal(place)
	}
	if owner := nodedir.Enclosing(dir); owner != "" {
		return nil, fault.Errorf(fault.InvalidArgument,
			"%s cannot be a vault, because it is inside the node directory or disk %s", place, owner).
			WithHint("choose a directory on other media, such as /mnt/shelf")
	}
	return vault.Dir(dir), nil
}

// resolved returns a path without symbolic links. A missing path stays as it is, and vault.Dir reports the error.
func resolved(dir string) string {
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		return target
	}
	return filepath.Clean(dir)
}

// isBelow reports whether a path is root or lies below root.
func isBelow(at, root string) bool {
	return strings.HasPrefix(path.Clean("/"+at)+"/", strings.TrimSuffix(path.Clean("/"+root), "/")+"/")
}

func (roots Roots) refusal(place string) error {
	return fault.Errorf(fault.PermissionDenied, "the node does not allow a vault at %s; the allowed locations are %s",
		place, strings.Join(roots, ", ")).
		WithHint("start the node with --vault-roots DIR,s3://BUCKET")
}

const placeHint = "a directory of the node by its absolute path, such as /mnt/shelf, or a bucket: s3://BUCKET/FOLDER"

func invalidPlace(place string) error {
	return fault.Errorf(fault.InvalidArgument, "%q is not a valid vault location", place).WithHint("name %s", placeHint)
}
