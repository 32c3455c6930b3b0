package fuse

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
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
	marker *wire.Object // of a directory that find returns; may be nil
}

// keyPage is a part of a keyFolder's entries. It may be empty, even if it is not the last.
type keyPage struct {
	entries []keyEntry
	after   string // where the next page begins
	isLast  bool
}

// page returns the entries after a key whose components begin with stem.
func (f keyFolder) page(ctx context.Context, c *rpc.Client, stem, after string) (keyPage, error) {
	list, err := rpc.Call(ctx, c, wire.ActionListObjects, wire.ListObjects{
		Bucket:       f.bucket,
		Prefix:       f.prefix + stem,
		Delimiter:    "/",
		After:        after,
		Limit:        wire.MaxListed,
		WithMetadata: true,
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
		if isMarker(&o, f.prefix) {
			continue
		}
		_, isBeside := slices.BinarySearch(list.Prefixes, o.Key+"/")
		if list.IsTruncated && o.Key+"/" > list.After { // the directory would be on a later page
			below, err := f.firstTwo(ctx, c, o.Key+"/")
			if err != nil {
				return keyPage{}, err
			}
			isBeside = len(below) > 0
		}
		p.entries = append(p.entries, keyEntry{name: nameOf(o.Key[len(f.prefix):], isBeside), object: &o})
	}
	return p, nil
}

// isMarker reports whether an object only represents the directory with a prefix.
func isMarker(o *wire.Object, prefix string) bool { return o.Key == prefix && o.Size == 0 }

// firstTwo returns the first two objects with a prefix.
func (f keyFolder) firstTwo(ctx context.Context, c *rpc.Client, prefix string) ([]wire.Object, error) {
	list, err := rpc.Call(ctx, c, wire.ActionListObjects, wire.ListObjects{
		Bucket:       f.bucket,
		Prefix:       prefix,
		Limit:        2,
		WithMetadata: true,
	})
	return list.Objects, err
}

// find returns the entry with a name, or ENOENT.
func (f keyFolder) find(ctx context.Context, c *rpc.Client, name string) (keyEntry, error) {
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
	return f.findKey(ctx, c, name, f.prefix+component, isBeside)
}

// findKey returns the directory below a key or, if there is none or onlyFile is set, the object with the key. One
// request usually decides both, because only keys such as "a.csv" sort between "a" and "a/".
func (f keyFolder) findKey(ctx context.Context, c *rpc.Client, name, key string, onlyFile bool) (keyEntry, error) {
	prefix := key + "/"
	objects, err := f.firstTwo(ctx, c, key)
	if err != nil {
		return keyEntry{}, err
	}
	if len(objects) == 2 && objects[1].Key < prefix {
		below, err := f.firstTwo(ctx, c, prefix)
		if err != nil {
			return keyEntry{}, err
		}
		objects = append(objects, below...)
	}

	for _, o := range objects {
		if !onlyFile && strings.HasPrefix(o.Key, prefix) {
			e := keyEntry{name: name, prefix: prefix}
			if o.Key == prefix {
				e.marker = &o
			}
			return e, nil
		}
	}
	if len(objects) == 0 || objects[0].Key != key || isMarker(&objects[0], f.prefix) {
		return keyEntry{}, syscall.ENOENT
	}
	return keyEntry{name: name, object: &objects[0]}, nil
}

// search is find for a name that was cut.
func (f keyFolder) search(ctx context.Context, c *rpc.Client, stem, name string) (_ keyEntry, err error) {
	for p := (keyPage{}); !p.isLast; {
		p, err = f.page(ctx, c, stem, p.after)
		if err != nil {
			return keyEntry{}, err
		}
		if i := slices.IndexFunc(p.entries, func(e keyEntry) bool { return e.name == name }); i >= 0 {
			if e := p.entries[i]; e.object == nil {
				return f.findKey(ctx, c, name, strings.TrimSuffix(e.prefix, "/"), false) // with its marker
			}
			return p.entries[i], nil
		}
	}
	return keyEntry{}, syscall.ENOENT
}
