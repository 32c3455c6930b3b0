package bucket

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// ListObjects handles wire.ActionListObjects. A page is one state of the bucket.
func (s *Service) ListObjects(ctx context.Context, req wire.ListObjects) (wire.ObjectList, error) {
	needed := wire.Select
	if req.Of == wire.ListUploads {
		needed |= wire.Insert
	}
	b, p, err := s.forReading(ctx, req.Bucket, needed)
	if err != nil {
		return wire.ObjectList{}, err
	}

	l := &listing{ListObjects: req, bucket: b, policy: p.Using[wire.Select], classOf: s.storageClasses(b)}
	l.Limit = min(l.Limit, wire.MaxListed)
	tables := []*catalog.Snapshot{b.objects}
	switch req.Of {
	case "":
		l.AfterID = nil
	case wire.ListVersions:
		tables = append(tables, b.versions)
	case wire.ListUploads:
		tables[0] = b.uploads
		l.policy = p.forUploads()
		l.WithMetadata = false // it needs SELECT
	default:
		return wire.ObjectList{}, fault.Errorf(fault.InvalidArgument, "cannot list %.40q; want versions or uploads",
			req.Of)
	}

	fields := listedFields
	if req.WithMetadata {
		fields = withMetadata
	}
	if l.policy != nil {
		fields = allFields
	}
	if l.Limit > 0 {
		err = l.fill(s.scan(ctx, l.keys(), fields, tables...))
	}
	return l.page, err
}

// listing builds a page.
type listing struct {
	wire.ListObjects
	bucket  *bucket
	policy  *expr.Expr
	classOf classByAge
	page    wire.ObjectList
}

// rolledUp returns the common prefix of a key, or "".
func (l *listing) rolledUp(key string) string {
	rest, hasPrefix := strings.CutPrefix(key, l.Prefix)
	i := strings.Index(rest, l.Delimiter)
	if l.Delimiter == "" || !hasPrefix || i < 0 {
		return ""
	}
	return key[:len(l.Prefix)+i+len(l.Delimiter)]
}

func (l *listing) keys() keyRange {
	keys := withPrefix(l.Prefix)
	from := only(l.After).end
	if prefix := l.rolledUp(l.After); prefix != "" {
		from = withPrefix(prefix).end
	} else if l.AfterID != nil || l.After == "" {
		from = l.After
	}
	keys.from = max(keys.from, from)
	return keys
}

// fill reads rows in batches. The batches are small after a common prefix, because most rows behind it are skipped.
func (l *listing) fill(sc *scanner) error {
	batch := l.Limit + 1
	if l.Delimiter != "" {
		batch = min(batch, 16)
	}
	for {
		rows, err := sc.read(batch)
		if err != nil || len(rows) == 0 {
			return err
		}
		l.page.Objects = slices.Grow(l.page.Objects, len(rows))
		last := rows[len(rows)-1].Key
		visible := passing(sc.ctx, l.bucket.objects, l.policy, l.ordered(rows))
		if err := sc.ctx.Err(); err != nil {
			return err
		}
		for _, r := range visible {
			if r.Key >= sc.keys.from && !l.add(r, sc) {
				return nil
			}
		}
		batch = min(4*batch, wire.MaxListed)
		if sc.keys.from > last {
			batch = 1
		}
	}
}

// ordered sorts the versions or uploads of each key, and drops those before the page.
func (l *listing) ordered(rows []*row) []*row {
	if l.Of == "" {
		return rows
	}
	direction := 1
	if l.Of == wire.ListVersions {
		direction = -1
	}
	slices.SortFunc(rows, func(a, b *row) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), direction*cmp.Compare(a.Sequence, b.Sequence))
	})
	for i, r := range rows {
		r.IsLatest = l.Of == wire.ListVersions && (i == 0 || rows[i-1].Key != r.Key)
	}
	if l.AfterID == nil || rows[0].Key != l.After {
		return rows
	}

	after := *l.AfterID
	if after == 0 && l.Of == wire.ListVersions {
		// if the null version was deleted between pages, its sort position is unknown
		after = math.MaxInt64
		if null := where(rows, func(r *row) bool { return r.Key == l.After && r.Version == 0 }); null != nil {
			after = null.Sequence
		}
	}
	return slices.DeleteFunc(rows, func(r *row) bool {
		return r.Key == l.After && direction*cmp.Compare(r.Sequence, after) <= 0
	})
}

// add adds a row or its common prefix to the page, and reports whether it had room.
func (l *listing) add(r *row, sc *scanner) bool {
	page := &l.page
	if len(page.Objects)+len(page.Prefixes) == l.Limit {
		page.IsTruncated = true
		return false
	}
	page.AfterID = nil
	if prefix := l.rolledUp(r.Key); prefix != "" {
		page.Prefixes = append(page.Prefixes, prefix)
		page.After = prefix
		sc.skipTo(withPrefix(prefix).end)
		return true
	}

	page.After = r.Key
	switch l.Of {
	case wire.ListVersions:
		page.AfterID = &r.Version
	case wire.ListUploads:
		page.AfterID = &r.Sequence
	}
	listed := wire.Object{
		Key:            r.Key,
		Size:           r.Size,
		ETag:           r.ETag,
		Modified:       r.Modified,
		Version:        r.Version,
		Sequence:       r.Sequence,
		IsDeleteMarker: r.IsDeleteMarker,
		Checksum:       wire.Checksum{Algorithm: r.Checksum.Algorithm, Type: r.Checksum.Type},
		IsLatest:       r.IsLatest,
		StorageClass:   l.classOf(r.Uploaded()),
	}
	if l.WithMetadata {
		listed.Metadata = r.Metadata
		listed.Content = r.Content
		listed.OriginallyModified = r.OriginallyModified
	}
	page.Objects = append(page.Objects, listed)
	return true
}

// partKey returns the key of a row in a bucket's parts.
func partKey(upload int64, number int) string { return fmt.Sprintf("%d/%05d", upload, number) }

func partKeys(upload int64) keyRange { return withPrefix(fmt.Sprint(upload, "/")) }

func partOf(r *row) wire.ObjectPart {
	_, text, _ := strings.Cut(r.Key, "/")
	number, _ := strconv.Atoi(text) // partKey has written it
	return wire.ObjectPart{
		Number:   number,
		Size:     r.Size,
		Content:  r.Content,
		Checksum: r.Checksum.Value,
		ETag:     r.ETag,
		Modified: r.Modified,
	}
}

// ListParts handles wire.ActionListParts.
func (s *Service) ListParts(ctx context.Context, req wire.ListParts) (list wire.PartList, _ error) {
	b, p, err := s.forReading(ctx, req.Bucket, wire.Select|wire.Insert)
	if err != nil {
		return list, err
	}
	uploads, err := s.find(ctx, req.Key, b.uploads)
	upload := withSequence(passing(ctx, b.objects, p.forUploads(), uploads), req.Upload)
	if upload == nil {
		return wire.PartList{ObjectResult: b.result(nil, wire.NoSuchUpload)}, cmp.Or(err, ctx.Err())
	}

	list.ObjectResult = b.result(upload, "")
	limit := max(0, min(req.Limit, wire.MaxParts))
	sc := s.scan(ctx, partKeys(req.Upload), allFields, b.parts)
	sc.skipTo(partKey(req.Upload, max(0, min(req.After, wire.MaxParts))+1))
	rows, err := sc.read(limit + 1)
	list.IsTruncated = len(rows) > limit
	for _, r := range rows[:min(len(rows), limit)] {
		list.Parts = append(list.Parts, partOf(r))
	}
	return list, err
}
