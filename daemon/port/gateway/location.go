package gateway

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/client/lease"
)

// A copy of a table's location is an Iceberg table only if all its files belong to one version. But a copy takes
// several requests, between which the table changes:
//
//	list .iceberg/7/            data/ and metadata/
//	list .iceberg/7/data/       in pages
//	list .iceberg/7/metadata/
//	get  version-hint.text      possibly hours later
//
// So a listing of the whole location promises its version to the next use of each of these names by the same user and
// program. Engines list only metadata/, and always get the newest version.

// promiseKey returns the key in Gateway.pins of the promise for an S3 key or prefix.
func (r reader) promiseKey(name string) string {
	return fmt.Sprintf("%q", []string{r.user.ID, r.program, name})
}

// extendCopy renews the promise of the version hint, and its lease, while the program reads data files.
func (r reader) extendCopy(t *iceberg.Table) {
	key := r.promiseKey(t.Dir() + "/" + iceberg.HintName)
	if pin, found := r.pins.find(key, lease.GracePeriod); found {
		_, version := parsePin(pin)
		r.pins.put(key, pin, r.cfg.now())
		r.lease.Extend(t.Table, version, version)
	}
}

// openHint returns the version hint, which has the key. Reading it uses up its promise.
func (r reader) openHint(t *iceberg.Table, key string) s3.Object {
	pin, _ := r.pins.find(r.promiseKey(key), lease.GracePeriod)
	_, version := parsePin(pin)
	if version == 0 || version > t.Newest() {
		return hintObject(t, t.Newest())
	}
	o := hintObject(t, version)
	bytesAt := o.BytesAt
	o.BytesAt = func(ctx context.Context, off int64, most int) ([]byte, error) {
		r.pins.entries.Remove(r.promiseKey(key))
		return bytesAt(ctx, off, most)
	}
	return o
}

// listIceberg lists and leases the files of a table's current snapshot.
func (r reader) listIceberg(ctx context.Context, table string, page *s3.Page) error {
	t, err := r.newest(ctx, wire.GetLedger{Table: table})
	if fault.IsCode(err, fault.TableNotFound) && page.Pin == "" {
		return nil
	}
	if err != nil {
		return err
	}
	version, err := r.pinLocation(t, page)
	if err != nil {
		return err
	}
	l, err := r.keepSnapshot(ctx, t, version)
	if err != nil {
		return err
	}
	keys, err := keysOf(t, version, l, page)
	if err != nil {
		return err
	}

	page.Objects = make([]s3.Info, len(keys))
	return inParallel(ctx, len(keys), func(ctx context.Context, i int) (err error) {
		o := hintObject(t, version)
		if !strings.HasSuffix(keys[i], iceberg.HintName) {
			o, err = r.icebergObject(ctx, t, keys[i])
		}
		page.Objects[i] = o.Info
		page.Objects[i].Key = keys[i]
		return err
	})
}

// pinLocation returns the version to list, and sets the page's pin.
func (r reader) pinLocation(t *iceberg.Table, page *s3.Page) (version int64, _ error) {
	if page.Pin == "" {
		page.Pin, _ = r.pins.find(r.promiseKey(page.Prefix), lease.GracePeriod)
		r.pins.entries.Remove(r.promiseKey(page.Prefix))
	}
	if page.Pin != "" {
		_, version = parsePin(page.Pin)
		if page.Pin != pinOf(t.Table, version, t.Restriction) {
			return 0, errRestriction
		}
		return version, nil
	}

	page.Pin = pinOf(t.Table, t.Newest(), t.Restriction)
	if root := t.Dir() + "/"; strings.HasPrefix(root, page.Prefix) {
		promised := []string{iceberg.HintName}
		if page.Delimiter != "" {
			promised = append(promised, "data/", "metadata/")
		}
		for _, name := range promised {
			r.pins.put(r.promiseKey(root+name), page.Pin, r.cfg.now())
		}
	}
	return t.Newest(), nil
}

// keysOf offers the files of a version with the list l to a page, and returns the keys that it takes.
func keysOf(t *iceberg.Table, version int64, l iceberg.List, page *s3.Page) (keys []string, _ error) {
	root := t.Dir() + "/"
	offer := func(names []string) {
		for _, name := range names {
			if page.Offer(root + name) {
				keys = append(keys, root+name)
			}
		}
	}
	if page.Enter(root + "data/") {
		offer(t.FileNames(l))
	}

	manifests, err := t.Manifests(l)
	if err != nil {
		return nil, err
	}
	names := []string{t.ListName(l), iceberg.HintedName(version), iceberg.HintName}
	for _, m := range manifests {
		names = append(names, t.ManifestName(m))
	}
	slices.Sort(names)
	offer(names)
	return keys, nil
}
