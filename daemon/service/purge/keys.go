package purge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A row may get the purged value only by an update. The primary key then links it to its earlier forms:
//
//	version   id   name   cust
//	2         1    Ana           erased: before the column
//	4         1    Anna   NULL   erased
//	5         1    Anna   77     matches; the key 1 is stored with version 5
//	8         1    Ben    NULL   stays: it is later
//
// Versions can be compared only within the purged table, its change feed and their backups. Such a row in another
// target is not erased, and keeps the purge open; see unlinked.go.

// keySet has the versions of purges.PurgedKeys, by hash.
type keySet map[valueHash]catalog.Version

func newKeySet(keys *purges.PurgedKeys) keySet {
	set := keySet{}
	if keys == nil {
		return set
	}
	for i := range min(len(keys.Versions), len(keys.Hashes)/purges.HashBytes) {
		set[valueHash(keys.Hashes[i*purges.HashBytes:])] = keys.Versions[i]
	}
	return set
}

// mayLackValue reports whether a table has a primary key, and may have rows without a value in a column.
func mayLackValue(t *catalog.Snapshot, column schema.Field) bool {
	key := t.Options.PrimaryKey
	if len(key) == 0 || slices.Contains(key, column.Name) {
		return false
	}
	for _, s := range t.Schemas {
		if i := s.ByID(column.ID); i < 0 || s.Fields[i].Nullable {
			return true
		}
	}
	return false
}

// addKeys sets Erasure.Keys for a new purge of table t. It sets nothing if the matching rows have more keys than a
// purge may have values, or may be archived.
func (s *Service) addKeys(ctx context.Context, view *catalog.State, t *catalog.Snapshot, e *purges.Erasure) error {
	for seg := range view.AllSegments(t.ID) {
		if seg.IsArchived() {
			return nil
		}
	}
	keys := &purges.PurgedKeys{}
	for _, name := range t.Options.PrimaryKey {
		f := t.Schema.Fields[t.Schema.Index(name)]
		keys.Columns = append(keys.Columns, schema.Field{ID: f.Identity(), Name: f.Name, Type: f.Type, Nullable: true})
	}
	keyed := *e
	keyed.Keys = keys
	keyed.Targets = []purges.Target{{Table: t.ID, ErasesByKey: true}}

	defer s.Engine.InUse.Keep(view)()
	f, err := newFinder(view, &keyed, s.tablesIn(view, &purges.Purge{Erasure: keyed}))
	if err != nil {
		return err
	}
	if err := f.collectKeys(ctx); err != nil {
		return err
	}
	if len(f.keys) > wire.MaxPurgeValues {
		return nil
	}
	if err := s.spareLiveRows(ctx, f, f.tables[0]); err != nil {
		return err
	}

	keys.IsPartial = len(f.values.matched) < len(f.values.hashes)
	byBytes := func(a, b valueHash) int { return bytes.Compare(a[:], b[:]) }
	for _, h := range slices.SortedFunc(maps.Keys(f.keys), byBytes) {
		keys.Hashes = append(keys.Hashes, h[:]...)
		keys.Versions = append(keys.Versions, f.keys[h])
	}
	*e = keyed
	return nil
}

// collectKeys adds the keys of the matching rows to f.keys, until there are too many.
func (f *finder) collectKeys(ctx context.Context) error {
	for _, t := range f.tables {
		if !t.ErasesByKey {
			continue
		}
		for seg, err := range t.segments {
			if err != nil || len(f.keys) > wire.MaxPurgeValues {
				return err
			}
			if err := f.collectKeysIn(ctx, t, seg); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *finder) collectKeysIn(ctx context.Context, t table, seg *catalog.Segment) error {
	r, file, err := t.open(ctx, seg)
	if err != nil {
		return err
	}
	defer file.Close()

	matching, err := f.rowsIn(ctx, t, r)
	if err != nil {
		return err
	}
	return f.eachKey(ctx, t, r, seg.Added, matching, func(row keyedRow) {
		f.keys[row.key] = max(f.keys[row.key], row.version)
	})
}

// spareLiveRows lowers the versions in f.keys so that no row of the newest version is erased by its key. A rollback may
// have brought such a row back, and a merge may have copied a matching row while an update replaced it.
func (s *Service) spareLiveRows(ctx context.Context, f *finder, t table) error {
	if len(f.keys) == 0 {
		return nil
	}
	for seg := range t.All() {
		r, err := s.Engine.Readers.OpenSegment(ctx, seg)
		if err != nil {
			return err
		}
		deleted, err := s.deletedRows(ctx, seg)
		if err != nil {
			return err
		}
		err = f.eachRowWithoutValue(ctx, t, r, seg.Added, func(row keyedRow) {
			if !deleted.ContainsInt(row.number) {
				f.keys[row.key] = min(f.keys[row.key], row.version-1)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// findEarlierRows finds the rows that are erased by their keys, in a segment that a table version has added.
func (f *finder) findEarlierRows(
	ctx context.Context, t table, r *format.Reader, added catalog.Version, rows *roaring.Bitmap,
) error {
	if !t.ErasesByKey {
		return nil
	}
	return f.eachRowWithoutValue(ctx, t, r, added, func(row keyedRow) {
		if row.version <= f.keys[row.key] {
			rows.AddInt(row.number)
		}
	})
}

// keyedRow is a row of a segment.
type keyedRow struct {
	number  int
	key     valueHash
	version catalog.Version // a version of the table that has had the row
}

// eachRowWithoutValue calls do for the rows of a segment that have one of f.keys, and no value in the purged column.
func (f *finder) eachRowWithoutValue(
	ctx context.Context, t table, r *format.Reader, added catalog.Version, do func(keyedRow),
) error {
	if len(f.keys) == 0 {
		return nil
	}
	rows := roaring.New()
	rows.AddRange(0, uint64(r.Rows()))
	for _, field := range t.WithoutConverted(f.view).Fields {
		if !r.Has(field) {
			continue
		}
		err := eachBlock(ctx, r, []int32{field}, func(first int, columns []arrow.Array) error {
			if columns[0].NullN() == 0 {
				rows.RemoveRange(uint64(first), uint64(first+columns[0].Len()))
				return nil
			}
			for i := range columns[0].Len() {
				if columns[0].IsValid(i) {
					rows.Remove(uint32(first + i))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return f.eachKey(ctx, t, r, added, rows, func(row keyedRow) {
		if _, isPurged := f.keys[row.key]; isPurged {
			do(row)
		}
	})
}

// eachKey calls do for some rows of a segment, unless the segment lacks a column of the key.
func (f *finder) eachKey(
	ctx context.Context, t table, r *format.Reader, added catalog.Version, rows *roaring.Bitmap, do func(keyedRow),
) error {
	fields := f.keyFields(t, r)
	if fields == nil || rows.IsEmpty() {
		return nil
	}
	parts := len(fields)
	if t.Kind == wire.KindFeed {
		fields = append(fields, fieldsNamed(r, naming.ChangeTypeColumn, naming.CommitVersionColumn)...)
	}

	return eachBlock(ctx, r, fields, func(first int, columns []arrow.Array) error {
		var texts []schema.AppendText
		for _, column := range columns[:parts] {
			texts = append(texts, hashedForm(column))
		}
		key := make([][]byte, parts)
		for i := range columns[0].Len() {
			if !rows.ContainsInt(first + i) {
				continue
			}
			for part, text := range texts {
				key[part] = text(key[part][:0], i)
			}
			row := keyedRow{number: first + i, key: f.hashKey(key), version: added}
			if t.Kind == wire.KindFeed {
				row.version = versionOfChange(columns[parts].ValueStr(i), columns[parts+1].(*array.Int64).Value(i))
			}
			do(row)
		}
		return nil
	})
}

// versionOfChange returns a table version that has the row of a change.
func versionOfChange(changeType string, committed int64) catalog.Version {
	if changeType == wire.ChangeDelete || changeType == wire.ChangePreimage {
		return catalog.Version(committed - 1)
	}
	return catalog.Version(committed)
}

// keyFields returns the ids of the key's columns in a segment, or nil if it lacks one. Another target than the purged
// table may have only their names in common with it.
func (f *finder) keyFields(t table, r *format.Reader) (ids []int32) {
	written := cmp.Or(t.Schemas[r.Schema().ID], r.Schema())
	for _, column := range f.Keys.Columns {
		identity := column.Identity()
		if i := t.Schema.Index(column.Name); i >= 0 && !t.ErasesByKey {
			identity = t.Schema.Fields[i].Identity()
		}
		i := written.ByIdentity(identity)
		if i < 0 || !r.Has(written.Fields[i].ID) {
			return nil
		}
		ids = append(ids, written.Fields[i].ID)
	}
	return ids
}

// hashKey returns the hash of a key, given the hashed forms of its parts.
func (f *finder) hashKey(parts [][]byte) valueHash {
	var text []byte
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	return f.values.hash(text)
}
