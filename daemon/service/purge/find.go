package purge

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/service/topic/registry"
	"github.com/tarnlake/tarn/daemon/service/topic/typed"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// table is a target of a purge in the catalog or in a backup.
type table struct {
	purges.Target
	*catalog.Snapshot
	segments iter.Seq2[*catalog.Segment, error]
	open     opener
	root     catalog.TableID // the parent of a companion, or else the table itself
}

// withoutErrors adapts the segments of a catalog state, which can always be listed, to table.segments.
func withoutErrors(segments iter.Seq[*catalog.Segment]) iter.Seq2[*catalog.Segment, error] {
	return func(yield func(*catalog.Segment, error) bool) {
		segments(func(seg *catalog.Segment) bool { return yield(seg, nil) })
	}
}

// opener opens a segment. The caller must close the file.
type opener func(context.Context, *catalog.Segment) (r *format.Reader, file io.Closer, err error)

// finder finds the rows of a purge in segments. It is not safe for concurrent use.
type finder struct {
	*purges.Erasure
	values  *valueSet
	keys    keySet
	typ     arrow.DataType
	view    *catalog.State // for the schema registry
	tables  []table
	used    map[usedKey]*roaring64.Bitmap // see finder.usedBy
	renamed map[int64][]purges.Renamed    // by content id
}

func newFinder(view *catalog.State, e *purges.Erasure, tables []table) (*finder, error) {
	typ, err := schema.ParseArrowText(e.Type)
	f := &finder{
		Erasure: e,
		values:  newValueSet(e),
		keys:    newKeySet(e.Keys),
		typ:     typ,
		view:    view,
		tables:  tables,
		used:    map[usedKey]*roaring64.Bitmap{},
		renamed: map[int64][]purges.Renamed{},
	}
	for _, r := range e.Renamed {
		f.addRenamed(r)
	}
	return f, err
}

// rowsOf returns the row numbers of a segment that the purge erases, including deleted rows.
func (f *finder) rowsOf(ctx context.Context, t table, seg *catalog.Segment) (*roaring.Bitmap, error) {
	r, file, err := t.open(ctx, seg)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return f.erasedRowsIn(ctx, t, r, seg.Added)
}

// erasedRowsIn returns the rows of a segment that have a purged value, and those that are erased by their keys. The
// latter depend on the table version that has added the segment.
func (f *finder) erasedRowsIn(
	ctx context.Context, t table, r *format.Reader, added catalog.Version,
) (*roaring.Bitmap, error) {
	rows, err := f.rowsIn(ctx, t, r)
	if err != nil {
		return nil, err
	}
	return rows, f.findEarlierRows(ctx, t, r, added, rows)
}

func (f *finder) rowsIn(ctx context.Context, t table, r *format.Reader) (rows *roaring.Bitmap, err error) {
	rows = roaring.New()
	switch t.Match {
	case purges.MatchRecords:
		err = f.findRecords(ctx, t, r, rows)
	case purges.MatchUploads:
		if f.DiscardUploads {
			err = f.findUploads(ctx, r, rows)
		}
	case purges.MatchParts, purges.MatchChunks:
		err = f.findOrphans(ctx, t, r, rows)
	default:
		for _, field := range t.Fields {
			if err == nil && r.Has(field) {
				err = f.findValues(ctx, t, r, field, rows)
			}
		}
	}
	if err != nil {
		return rows, err
	}
	return rows, f.findEarlierKeys(ctx, t, r, rows)
}

// eachBlock calls do with some columns of each block, and the number of its first row.
func eachBlock(
	ctx context.Context, r *format.Reader, fields []int32, do func(first int, columns []arrow.Array) error,
) error {
	for block := range r.Blocks() {
		columns, err := r.ReadBlock(ctx, memory.DefaultAllocator, block, fields)
		if err == nil {
			err = do(block*format.BlockRows, columns)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fieldsNamed returns the ids of columns that the segment has.
func fieldsNamed(r *format.Reader, names ...string) (ids []int32) {
	for _, name := range names {
		ids = append(ids, r.Schema().Fields[r.Schema().Index(name)].ID)
	}
	return ids
}

// findValues compares a column as it is stored, in its newest type, and in the type that it had at the purge. After a
// conversion from text to a number, the value 7 thus also finds "007".
func (f *finder) findValues(ctx context.Context, t table, r *format.Reader, field int32, rows *roaring.Bitmap) error {
	return eachBlock(ctx, r, []int32{field}, func(first int, columns []arrow.Array) error {
		values := columns[0]
		add := func(i int) { rows.AddInt(first + i) }
		f.values.each(values, add)
		for _, to := range append(t.TypesSince(r.Schema().ID, field), f.typ) {
			if arrow.TypeEqual(values.DataType(), to) || schema.Evolves(values.DataType(), to) == schema.NoValues {
				continue
			}
			if converted, err := convert.Through(memory.DefaultAllocator, values, []arrow.DataType{to}); err == nil {
				// otherwise no version has shown them so
				values = converted
				f.values.each(values, add)
			}
		}
		return nil
	})
}

// eachRecordBlock is eachBlock for the log or the rejected records of a topic.
func eachRecordBlock(ctx context.Context, r *format.Reader, do func(first int, records []decode.Record) error) error {
	fields := fieldsNamed(r, "partition", "offset", "timestamp", "key", "value", "headers")
	columns := arrow.NewSchema(r.Schema().Arrow().Fields()[:len(fields)], nil)
	return eachBlock(ctx, r, fields, func(first int, arrays []arrow.Array) error {
		return do(first, typed.RecordsOf(array.NewRecordBatch(columns, arrays, int64(arrays[0].Len()))))
	})
}

// findRecords decodes the column from a topic's records. A record without that field matches if it has a value in a
// part that belongs to no other column.
func (f *finder) findRecords(ctx context.Context, t table, r *format.Reader, rows *roaring.Bitmap) error {
	decoder, err := decode.New(f.decoderConfig(t))
	if err != nil {
		return err
	}
	return eachRecordBlock(ctx, r, func(first int, records []decode.Record) error {
		values, of, err := decoder.Mentions(records, t.Others, func(record int, data []byte) {
			if f.values.occursIn(data, separators, t.Names) {
				rows.AddInt(first + record)
			}
		})
		if values != nil {
			f.values.each(values, func(i int) { rows.AddInt(first + int(of[i])) })
		}
		return err
	})
}

func (f *finder) decoderConfig(t table) decode.Config {
	topic := t.Traits().ParentName(t.Name)
	c := decode.Config{
		Format:       cmp.Or(t.Format, decode.JSON),
		Table:        &schema.Schema{Fields: []schema.Field{{ID: 1, Name: f.Column, Type: f.typ, Nullable: true}}},
		IgnoreFields: true,
		EpochUnit:    t.EpochUnit,
		FormerNames:  map[string]string{},
		Schemas:      registry.Schemas(f.view, topic),
	}
	for _, name := range t.Names {
		c.FormerNames[ident.Fold(name)] = f.Column
	}
	if t.IsKey {
		c.PrimaryKey = []string{f.Column}
	}
	return c
}

// findUploads finds the files that Iceberg writers have uploaded before the purge, for one of f.tables or for a table
// that the catalog does not have. Their keys have the form TABLE/USER/PATH.
func (f *finder) findUploads(ctx context.Context, r *format.Reader, rows *roaring.Bitmap) error {
	if r.Schema().Index("last_modified") < 0 { // the file has only the keys of rows to delete
		return nil
	}
	return eachBlock(ctx, r, fieldsNamed(r, "key", "last_modified"), func(first int, columns []arrow.Array) error {
		for i := range columns[0].Len() {
			folder, rest, _ := strings.Cut(columns[0].ValueStr(i), "/")
			number, _ := strconv.ParseInt(folder, 10, 64) // no table has id 0
			id := catalog.TableID(number)
			isRelated := slices.ContainsFunc(f.tables, func(t table) bool { return t.ID == id }) ||
				f.view.TableStore.EvenDropped(id) == nil
			isEarlier := int64(columns[1].(*array.Timestamp).Value(i)) <= f.Time.UnixMicro()
			if isRelated && isEarlier && strings.Contains(rest, "/") {
				rows.AddInt(first + i)
			}
		}
		return nil
	})
}

// findOrphans finds the parts or chunks of a bucket to which no remaining row refers. They do not have the key of their
// object, and the row of a deleted object may be gone long before its chunks.
func (f *finder) findOrphans(ctx context.Context, t table, r *format.Reader, rows *roaring.Bitmap) error {
	used, err := f.usedBy(ctx, t)
	if err != nil {
		return err
	}
	return eachBlock(ctx, r, []int32{r.Schema().Fields[0].ID}, func(first int, columns []arrow.Array) error {
		for i := range columns[0].Len() {
			// a content id, or the key of a part, such as 17/00003
			owner, _, _ := strings.Cut(columns[0].ValueStr(i), "/")
			id, err := strconv.ParseUint(owner, 10, 64)
			if err != nil {
				return err
			}
			if !used.Contains(id) {
				rows.AddInt(first + i)
			}
		}
		return nil
	})
}

type usedKey struct {
	bucket catalog.TableID
	match  purges.Match
}

// usedBy returns the ids of the uploads, for a table of parts, or else the content ids, that the remaining rows of the
// bucket have.
func (f *finder) usedBy(ctx context.Context, of table) (*roaring64.Bitmap, error) {
	key := usedKey{of.root, of.Match}
	if used := f.used[key]; used != nil {
		return used, nil
	}
	used := roaring64.New()
	for _, t := range f.tables {
		isOwner := t.Kind == wire.KindBucketUploads
		if of.Match == purges.MatchChunks {
			isOwner = t.Kind != wire.KindFeed && t.Match != purges.MatchChunks && t.Match != purges.MatchNone
		}
		if t.root != of.root || !isOwner {
			continue
		}
		for seg, err := range t.segments {
			if err != nil {
				return nil, err
			}
			if err := f.addUsed(ctx, t, seg, of.Match, used); err != nil {
				return nil, err
			}
		}
	}
	f.used[key] = used
	return used, nil
}

func (f *finder) addUsed(
	ctx context.Context, t table, seg *catalog.Segment, match purges.Match, used *roaring64.Bitmap,
) error {
	r, file, err := t.open(ctx, seg)
	if err != nil {
		return err
	}
	defer file.Close()
	purged, err := f.rowsIn(ctx, t, r)
	if err != nil {
		return err
	}

	id := "content_id"
	if match == purges.MatchParts {
		id = "sequence"
	}
	return eachBlock(ctx, r, fieldsNamed(r, id, "parts"), func(first int, columns []arrow.Array) error {
		for i := range columns[0].Len() {
			if purged.ContainsInt(first + i) {
				continue
			}
			if columns[0].IsValid(i) {
				used.Add(uint64(columns[0].(*array.Int64).Value(i)))
			}
			var parts []wire.ObjectPart
			if columns[1].IsValid(i) {
				if err := json.Unmarshal([]byte(columns[1].ValueStr(i)), &parts); err != nil {
					return err
				}
			}
			for _, part := range parts {
				used.Add(uint64(part.Content))
			}
		}
		return nil
	})
}
