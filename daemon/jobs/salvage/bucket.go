package salvage

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/bucket"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// bucketOf returns the table of the bucket to which later rows belong. A bucket that was dropped and created again keeps its name.
func (s *salvager) bucketOf(later catalog.LaterTable) (table string, isBucket bool) {
	name := cmp.Or(later.Definition.Name, later.Table)
	if t := s.view.EvenDropped(later.TableID); t != nil {
		later.Definition.Options = t.Options
	}
	return wire.BucketParent(name), wire.IsOfBucket(name, later.Definition.Options)
}

// loadBucket loads the later rows of all tables of a bucket, because an object needs its chunks.
func (s *salvager) loadBucket(ctx context.Context, table string) (done wire.LoadedRows, err error) {
	all := slices.DeleteFunc(slices.Clone(s.view.Recovery().Later), func(t catalog.LaterTable) bool {
		name, isBucket := s.bucketOf(t)
		return !isBucket || name != table
	})
	if _, missing := s.view.Table(table); missing != nil && s.later.Version != 0 {
		return done, errDropped(table)
	} else if missing != nil {
		create := wire.CreateTable{Name: table, Options: wire.TableOptions{Bucket: &wire.BucketOptions{}}}
		err = s.engine.Must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}})
	}

	done = wire.LoadedRows{Table: table, IsBucket: true}
	if err == nil {
		done.Rows, done.Skipped, err = s.buckets.Recover(ctx, wire.BucketOf(table), s.segmentsOf(all))
	}
	for _, t := range all {
		if err == nil {
			err = s.engine.Must(ctx, catalog.Command{Change: &catalog.MarkLaterRowsLoaded{ID: t.ID}})
		}
	}
	return done, err
}

// segmentsOf omits unfinished multipart uploads.
func (s *salvager) segmentsOf(tables []catalog.LaterTable) (later bucket.Later) {
	var stripes []catalog.LaterStripe
	for _, t := range tables {
		stripes = append(stripes, t.Stripes...)
		_, suffix := wire.SplitCompanion(t.Definition.Name)
		for _, found := range t.Segments {
			seg := &catalog.Segment{ID: found.ID, Rows: found.Rows, Deleted: found.Deleted}
			switch {
			case t.Loaded:
			case suffix == wire.ChunksSuffix:
				later.Chunks = append(later.Chunks, seg)
			case suffix == "" || suffix == wire.VersionsSuffix:
				later.Versions = append(later.Versions, seg)
			}
		}
	}
	slices.Reverse(later.Versions)
	later.Open = newReader(s.engine.Shards, s.view, stripes, nil).open
	return later
}
