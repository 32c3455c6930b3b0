package fuse

import (
	"context"
	"slices"
	"syscall"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"golang.org/x/sync/singleflight"
)

// keyFolder is the directory of the keys with a prefix. The node applies the user's grants and row policies to each
// request.
type keyFolder struct {
	bucket string
	prefix string // "", or with a slash at its end
}

func (f keyFolder) path() string { return "/" + bucketsDir + f.bucket + "/" + f.prefix }

// keyEntry is a directory or a file in a keyFolder.
type keyEntry struct {
	name   string
	prefix string       // the key prefix, if it is a directory
	object *wire.Object // nil: it is a directory
}

// keyPage is a part of a keyFolder's entries. It may be empty, even if it is not the last.
type keyPage struct {
	entries []keyEntry
	after   string // where the next page begins
	isLast  bool
}

// callCluster runs calls to the cluster for a FUSE request. They continue if the calling process is killed.
func callCluster[T any](ctx context.Context, m *lakeFS, calls func(context.Context) (T, error)) (T, error) {
	return runShared(ctx, new(singleflight.Group), "", func() (T, error) {
		return callWithFailover(m.life, m.lake, calls)
	})
}

// page returns the entries after a key whose components begin with stem.
func (f keyFolder) page(ctx context.Context, c *client.Client, stem, after string) (keyPage, error) {
	list, err := client.Call(ctx, c, wire.ActionListObjects, wire.ListObjects{
		Bucket:    f.bucket,
		Prefix:    f.prefix + stem,
		Delimiter: "/",
		After:     after,
		Limit:     wire.MaxListed,
	})
	if err != nil {
		return keyPage{}, err
	}

	p := keyPage{after: list.After, isLast: !list.IsTruncated}
	for _, prefix := range list.Prefixes {
		p.entries = append(p.entries, keyEntry{
			name:   nameOf(prefix[len(f.prefix):len(prefix)-1], false),
			prefix: prefix,
		})
	}
	for _, o := range list.Objects {
		if o.Key == f.prefix && o.Size == 0 { // the marker of this directory
			continue
		}
		_, isBeside := slices.BinarySearch(list.Prefixes, o.Key+"/")
		if list.IsTruncated && o.Key+"/" > list.After { // the directory would be on a later page
			isBeside, err = f.hasKeys(ctx, c, o.Key+"/")
			if err != nil {
				return keyPage{}, err
			}
		}
		p.entries = append(p.entries, keyEntry{name: nameOf(o.Key[len(f.prefix):], isBeside), object: &o})
	}
	return p, nil
}

func (f keyFolder) hasKeys(ctx context.Context, c *client.Client, prefix string) (bool, error) {
	list, err := client.Call(ctx, c, wire.ActionListObjects, wire.ListObjects{
		Bucket: f.bucket,
		Prefix: prefix,
		Limit:  1,
	})
	return len(list.Objects) > 0, err
}

// find returns the entry with a name, or ENOENT.
func (f keyFolder) find(ctx context.Context, c *client.Client, name string) (keyEntry, error) {
	if !utf8.ValidString(name) {
		return keyEntry{}, syscall.ENOENT
	}
	if stem, isCut := stemOf(name); isCut {
		return f.search(ctx, c, stem, name)
	}
	component, isBeside, ok := componentOf(name)
	if !ok {
		return keyEntry{}, syscall.ENOENT
	}

	key := f.prefix + component
	if !isBeside {
		if found, err := f.hasKeys(ctx, c, key+"/"); found || err != nil {
			return keyEntry{name: name, prefix: key + "/"}, err
		}
	}
	r, err := c.HeadObject(ctx, f.bucket, wire.ObjectVersion{Key: key})
	if err != nil {
		return keyEntry{}, err
	}
	if r.Refusal != "" {
		return keyEntry{}, syscall.ENOENT
	}
	return keyEntry{name: name, object: &r.Object}, nil
}

// search is find for a name that was cut.
func (f keyFolder) search(ctx context.Context, c *client.Client, stem, name string) (_ keyEntry, err error) {
	for p := (keyPage{}); !p.isLast; {
		p, err = f.page(ctx, c, stem, p.after)
		if err != nil {
			return keyEntry{}, err
		}
		if i := slices.IndexFunc(p.entries, func(e keyEntry) bool { return e.name == name }); i >= 0 {
			return p.entries[i], nil
		}
	}
	return keyEntry{}, syscall.ENOENT
}
