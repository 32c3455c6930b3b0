package purge

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
)

// After a rename, old table versions and backups have the same content under the object's earlier key. A purge erases
// these rows too. It finds them by their content, because other objects may have used that key.

// renamedIn returns Erasure.Renamed for a new purge of a bucket.
func (s *Service) renamedIn(ctx context.Context, view *catalog.State, e purges.Erasure) ([]purges.Renamed, error) {
	defer s.Engine.InUse.Keep(view)()
	f, err := newFinder(view, &e, s.tablesIn(view, &purges.Purge{Erasure: e}))
	if err != nil {
		return nil, err
	}
	if err := f.collectRenamed(ctx); err != nil {
		return nil, err
	}
	return slices.Concat(slices.Collect(maps.Values(f.renamed))...), nil
}

// collectRenamed adds the objects in f.tables that were renamed to a purged key.
func (f *finder) collectRenamed(ctx context.Context) error {
	isSearched := map[mvcc.FileHash]bool{} // backups share segments
	for _, t := range f.tables {
		if t.Match != purges.MatchColumn || t.ContentField() == 0 {
			continue
		}
		for seg, err := range t.segments {
			if err != nil {
				return err
			}
			file := mvcc.FileHash{File: seg.ID, Hash: seg.Hash}
			if isSearched[file] {
				continue
			}
			isSearched[file] = true
			if err := f.collectRenamedIn(ctx, t, seg); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *finder) collectRenamedIn(ctx context.Context, t table, seg *catalog.Segment) error {
	r, file, err := t.open(ctx, seg)
	if err != nil {
		return err
	}
	defer file.Close()

	return eachObjectRow(ctx, r, func(_ int, o objectRow) error {
		if !o.isRenamed || !f.values.has([]byte(o.key)) {
			return nil
		}
		f.addRenamed(purges.Renamed{Content: o.content, Uploaded: o.uploaded, Sequence: o.sequence})
		if o.parts == "" {
			return nil
		}
		var parts []wire.ObjectPart
		if err := json.Unmarshal([]byte(o.parts), &parts); err != nil {
			return err
		}
		for _, part := range parts {
			f.addRenamed(purges.Renamed{Content: part.Content, Uploaded: o.uploaded, Sequence: o.sequence})
		}
		return nil
	})
}

func (f *finder) addRenamed(r purges.Renamed) {
	if !slices.Contains(f.renamed[r.Content], r) {
		f.renamed[r.Content] = append(f.renamed[r.Content], r)
	}
}

// findEarlierKeys finds the rows that the objects in f.renamed had before their rename, with their multipart uploads.
func (f *finder) findEarlierKeys(ctx context.Context, t table, r *format.Reader, rows *roaring.Bitmap) error {
	if len(f.renamed) == 0 || (t.Match != purges.MatchColumn && t.Match != purges.MatchParts) {
		return nil
	}
	isMultipart := t.Kind == wire.KindBucketUploads || t.Kind == wire.KindBucketParts
	return eachObjectRow(ctx, r, func(row int, o objectRow) error {
		for _, renamed := range f.renamed[o.content] {
			isSameObject := o.uploaded == renamed.Uploaded || (isMultipart && o.uploaded < renamed.Uploaded)
			if isSameObject && o.sequence < renamed.Sequence {
				rows.AddInt(row)
			}
		}
		return nil
	})
}

// objectRow has some columns of naming.ObjectFields.
type objectRow struct {
	key, parts string
	sequence   int64
	content    int64 // of an upload: its id, which becomes the content id of its object
	uploaded   int64 // as in purges.Renamed
	isRenamed  bool
}

// eachObjectRow calls do for each row of a segment, unless the segment lacks the columns of objects.
func eachObjectRow(ctx context.Context, r *format.Reader, do func(row int, o objectRow) error) error {
	names := []string{"key", "last_modified", "sequence", "parts", "content_id", "originally_modified"}
	for _, want := range naming.ObjectFields() {
		i := r.Schema().Index(want.Name)
		isPresent := i >= 0 && arrow.TypeEqual(r.Schema().Fields[i].Type, want.Type)
		if !isPresent && slices.Contains(names, want.Name) {
			return nil
		}
	}

	return eachBlock(ctx, r, fieldsNamed(r, names...), func(first int, columns []arrow.Array) error {
		for i := range columns[0].Len() {
			if err := do(first+i, objectRowAt(columns, i)); err != nil {
				return err
			}
		}
		return nil
	})
}

func objectRowAt(columns []arrow.Array, i int) objectRow {
	o := objectRow{
		key:      columns[0].ValueStr(i),
		uploaded: int64(columns[1].(*array.Timestamp).Value(i)),
		sequence: columns[2].(*array.Int64).Value(i),
	}
	if parts := columns[3]; parts.IsValid(i) {
		o.parts = parts.ValueStr(i)
	}
	o.content = o.sequence
	if content := columns[4].(*array.Int64); content.IsValid(i) {
		o.content = content.Value(i)
	}
	if original := columns[5].(*array.Timestamp); original.IsValid(i) {
		o.uploaded = int64(original.Value(i))
		o.isRenamed = true
	}
	return o
}
