package gateway

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"sort"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/naming"
)

// listPage fills an S3 listing page. All pages of a listing use one table version, because a merge between pages would
// otherwise duplicate or lose rows. The continuation token or marker carries the version; for clients that continue
// from the last key, the gateway remembers it.
func (r reader) listPage(ctx context.Context, page *s3.Page) (err error) {
	pinKey := func(last string) string {
		return fmt.Sprintf("%q", []string{r.user.ID, page.Prefix, page.Delimiter, last})
	}
	if page.Pin == "" {
		page.Pin, _ = r.pins.find(pinKey(page.After), lease.GracePeriod)
	}

	if table, _, is := naming.SplitIcebergKey(page.Prefix); is {
		err = r.listIceberg(ctx, table, page)
	} else {
		err = r.listParts(ctx, page)
	}
	if err == nil && page.Full {
		r.pins.put(pinKey(page.Last), page.Pin, r.cfg.now())
	}
	return err
}

// listParts adds the tables' data files to a listing page.
func (r reader) listParts(ctx context.Context, page *s3.Page) error {
	dirs, err := r.tableDirs(ctx, placeOf(page.Prefix), page.Prefix)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if !page.Enter(dir) {
			continue
		}
		if err := r.listTable(ctx, dir, page); err != nil {
			return err
		}
	}
	return nil
}

// listTable adds a table's files to a listing page, if the table exists. It fails if the table is dropped midway,
// because a short listing would look complete. A listing of several tables omits those that the user may not read.
func (r reader) listTable(ctx context.Context, dir string, page *s3.Page) error {
	const dropped = "table %q was dropped during the listing"
	v, continues, err := r.versionToList(ctx, dir, page)
	if err == nil {
		err = r.listVersion(ctx, dir, v, page)
	}
	switch {
	case fault.IsCode(err, fault.PermissionDenied) && v == nil && !continues && !strings.HasPrefix(page.Prefix, dir):
	case !fault.IsCode(err, fault.TableNotFound):
		return err
	case continues:
		return noSuchKey(dropped, placeOf(dir).table)
	case v != nil: // the client has seen none of the files, and will retry the page
		return fault.Errorf(fault.Unavailable, dropped, placeOf(dir).table)
	}
	return nil
}

// tableDirs returns the table directories that a key prefix may match, sorted and with a trailing slash.
func (r reader) tableDirs(ctx context.Context, at place, prefix string) (dirs []string, _ error) {
	if at.table != "" {
		return []string{strings.TrimSuffix(prefix, at.rest)}, nil
	}
	list, err := r.list(ctx)
	for _, info := range list.Tables {
		dirs = append(dirs, at.tree+info.Name+"/")
	}
	slices.Sort(dirs)
	return dirs, err
}

// list returns the schemas, and the tables that have data files.
func (r reader) list(ctx context.Context) (wire.TableList, error) {
	list, err := ask(
		ctx,
		r.user,
		func(ctx context.Context, _ struct{}) (wire.TableList, error) { return r.lake.List(ctx) },
		struct{}{},
	)
	list.Tables = slices.DeleteFunc(list.Tables, func(t wire.TableInfo) bool {
		return t.WithoutFiles
	})
	return list, err
}

// versionToList picks the table version for an S3 listing: the version in the directory name (orders@42/), else the
// previous page's version, else the newest. It also reports whether the previous page ended in this directory.
func (r reader) versionToList(ctx context.Context, dir string, page *s3.Page) (_ *version, continues bool, _ error) {
	at := placeOf(dir)
	which := wire.GetLedger{Name: at.table}
	table, pinned := parsePin(page.Pin)
	continues = pinned != 0 && strings.HasPrefix(page.After, dir)
	if continues {
		which = wire.GetLedger{Table: fmt.Sprint(table)}
		at.version = pinned
	}

	fetch := r.newest
	if at.version == 0 {
		fetch = r.current
	}
	t, err := fetch(ctx, which)
	if err == nil && continues && page.Pin != pinOf(t.Table, pinned, t.Restriction) {
		err = errRestriction
	}
	if err != nil {
		return nil, continues, err
	}
	if at.version == 0 {
		at.version = t.Newest()
	}
	v, err := r.version(ctx, t, at.version)
	switch {
	case err != nil:
		return nil, continues, err
	case v.incomplete != nil:
		return nil, continues, v.incomplete
	}
	if err := r.keepVersion(ctx, t.Table, at.version); err != nil {
		return nil, continues, err
	}
	return v, continues, nil
}

// pinOf returns the s3.Page.Pin of a table version. It covers the restriction, because all file names change with it.
func pinOf(table string, version int64, restriction string) string {
	return fmt.Sprint(table, "@", version, "@", crc32.ChecksumIEEE([]byte(restriction)))
}

// parsePin returns zeros for a page without a pin.
func parsePin(pin string) (table, version int64) {
	_, _ = fmt.Sscanf(pin, "%d@%d", &table, &version)
	return table, version
}

// listVersion adds a table version's files, below dir, to a listing page.
func (r reader) listVersion(ctx context.Context, dir string, v *version, page *s3.Page) error {
	format := placeOf(dir).format
	keyOf := func(p *placedPart) string { return dir + p.path + string(format) }
	from := max(page.Prefix, page.After)
	first := sort.Search(v.parts.Len(), func(i int) bool {
		_, p, _ := v.parts.GetAt(i)
		return keyOf(p) >= from
	})
	before := page.Last

	var listed []*placedPart
	for i := first; i < v.parts.Len(); i++ {
		_, p, _ := v.parts.GetAt(i)
		key := keyOf(p)
		if page.Full || !strings.HasPrefix(key, page.Prefix) {
			break
		}
		if page.Offer(key) {
			listed = append(listed, p)
		}
	}
	if page.Last != before {
		page.Pin = pinOf(v.info.ID, v.info.Version, v.info.Restriction)
	}

	infos := make([]s3.Info, len(listed))
	err := inParallel(ctx, len(listed), func(ctx context.Context, i int) error {
		o, err := r.partObject(ctx, v, listed[i], format)
		infos[i] = o.Info
		infos[i].Key = keyOf(listed[i])
		return err
	})
	if err == nil {
		page.Objects = append(page.Objects, infos...)
	}
	return err
}
