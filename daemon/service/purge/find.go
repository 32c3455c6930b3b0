package purge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/service/topic/registry"
	"github.com/tarnlake/tarn/daemon/service/topic/typed"
	"github.com/tarnlake/tarn/daemon/sql/assign"
	"github.com/tarnlake/tarn/format"
)

// table is a target of a purge in the catalog or in a backup.
type table struct {
	catalog.Target
	*catalog.Snapshot
	segments iter.Seq[*catalog.Segment]
	open     opener
	parent   catalog.TableID // see catalog.State.ParentOf
}

// opener opens a segment. The caller must close the file.
type opener func(context.Context, *catalog.Segment) (r *format.Reader, file io.Closer, err error)

// finder finds the rows of a purge in segments. It is not safe for concurrent use.
type finder struct {
	*catalog.Erasure
	values *valueSet
	typ    arrow.DataType
	view   *catalog.State // for the schema registry
	tables []table
	used   map[usedKey]*roaring64.Bitmap // see finder.usedBy
}

func newFinder(view *catalog.State, e *catalog.Erasure, tables []table) (*finder, error) {
	typ, err := schema.ParseArrowText(e.Type)
	return &finder{e, newValueSet(e), typ, view, tables, map[usedKey]*roaring64.Bitmap{}}, err
}

// rowsOf returns the row numbers of a segment that the purge erases, including deleted rows.
func (f *finder) rowsOf(ctx context.Context, t table, seg *catalog.Segment) (*roaring.Bitmap, error) {
	r, file, err := t.open(ctx, seg)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return f.rowsIn(ctx, t, r)
}

func (f *finder) rowsIn(ctx context.Context, t table, r *format.Reader) (rows *roaring.Bitmap, err error) {
	rows = roaring.New()
	switch t.Match {
	case catalog.MatchRecords:
		err = f.findRecords(ctx, t, r, rows)
	case catalog.MatchParts, catalog.MatchChunks:
		err = f.findOrphans(ctx, t, r, rows)
	default:
		for _, field := range t.Fields {
			if err == nil && r.Has(field) {
				err = f.findValues(ctx, t, r, field, rows)
			}
		}
	}
	return rows, err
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
			if arrow.TypeEqual(values.DataType(), to) || schema.Converts(values.DataType(), to) == schema.NoValues {
				continue
			}
			if converted, err := schema.Convert(memory.DefaultAllocator, values, to); err == nil {
				// otherwise no version has shown them so
				values = converted
				f.values.each(values, add)
			}
		}
		return nil
	})
}

// findRecords decodes the column from a topic's records. In a record that cannot be decoded, each word is compared.
func (f *finder) findRecords(ctx context.Context, t table, r *format.Reader, rows *roaring.Bitmap) error {
	decoder, err := decode.New(f.decoderConfig(t))
	if err != nil {
		return err
	}
	fields := fieldsNamed(r, "partition", "offset", "timestamp", "key", "value", "headers")
	columns := arrow.NewSchema(r.Schema().Arrow().Fields()[:len(fields)], nil)
	return eachBlock(ctx, r, fields, func(first int, arrays []arrow.Array) error {
		records := typed.RecordsOf(array.NewRecordBatch(columns, arrays, int64(arrays[0].Len())))
		values, of, undecoded, err := decoder.Mentions(records)
		if values != nil {
			f.values.each(values, func(i int) { rows.AddInt(first + int(of[i])) })
		}
		for _, i := range undecoded {
			if f.hasWord(records[i].Key, t.Names) || f.hasWord(records[i].Value, t.Names) {
				rows.AddInt(first + int(i))
			}
		}
		return err
	})
}

func (f *finder) decoderConfig(t table) decode.Config {
	topic, _ := wire.SplitCompanion(t.Name)
	c := decode.Config{
		Format:       cmp.Or(t.Format, decode.JSON),
		Table:        &schema.Schema{Fields: []schema.Field{{ID: 1, Name: f.Column, Type: f.typ, Nullable: true}}},
		IgnoreFields: true,
		FormerNames:  map[string]string{},
		Schemas:      registry.Schemas(f.view, topic),
	}
	for _, name := range t.Names {
		c.FormerNames[strings.ToLower(name)] = f.Column
	}
	if t.IsKey {
		c.PrimaryKey = []string{f.Column}
	}
	return c
}

// hasWord reports whether a value of the purge stands between quotes, separators or spaces. A number must follow a name
// of the column.
func (f *finder) hasWord(text []byte, names []string) bool {
	isQuote := func(r rune) bool { return r == '"' || r == '\'' }
	isSeparator := func(r rune) bool {
		return isQuote(r) || unicode.IsSpace(r) || unicode.IsControl(r) || strings.ContainsRune(`,;:=|{}[]()<>\`, r)
	}
	words := bytes.FieldsFunc(text, isSeparator)
	if !assign.IsNumber(f.typ) {
		return slices.ContainsFunc(append(bytes.FieldsFunc(text, isQuote), words...), f.values.has)
	}
	for i := 1; i < len(words); i++ {
		if slices.Contains(names, string(words[i-1])) && f.values.has(words[i]) {
			return true
		}
	}
	return false
}

// findOrphans finds the parts or chunks of a bucket to which no remaining row refers. They do not have the key of their
// object, and the row of a deleted object may be gone long before its chunks.
func (f *finder) findOrphans(ctx context.Context, t table, r *format.Reader, rows *roaring.Bitmap) error {
	if t.parent == 0 {
		return fault.Errorf(fault.Internal, "the bucket of table %q is unknown", t.Name)
	}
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
	match  catalog.Match
}

// usedBy returns the ids of the uploads, for a table of parts, or else the content ids, that the remaining rows of the
// bucket have.
func (f *finder) usedBy(ctx context.Context, of table) (*roaring64.Bitmap, error) {
	key := usedKey{of.parent, of.Match}
	if used := f.used[key]; used != nil {
		return used, nil
	}
	used := roaring64.New()
	for _, t := range f.tables {
		isOwner := strings.HasSuffix(t.Name, wire.UploadsSuffix) ||
			(of.Match == catalog.MatchChunks && t.Match != catalog.MatchChunks)
		if t.parent != of.parent || !isOwner || !wire.IsOfBucket(t.Name, t.Options) {
			continue
		}
		for seg := range t.segments {
			if err := f.addUsed(ctx, t, seg, of.Match, used); err != nil {
				return nil, err
			}
		}
	}
	f.used[key] = used
	return used, nil
}

func (f *finder) addUsed(
	ctx context.Context, t table, seg *catalog.Segment, match catalog.Match, used *roaring64.Bitmap,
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
	if match == catalog.MatchParts {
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
