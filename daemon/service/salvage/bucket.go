package salvage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/internal/naming"
)

// laterBucket identifies the bucket to which later rows belong.
type laterBucket struct {
	table string
	isNew bool // the recovered state lacks it
}

func (s *salvager) bucketOf(later catalog.LaterTable) (_ laterBucket, isBucket bool) {
	name := cmp.Or(later.Definition.Name, later.Table)
	if t := s.view.EvenDropped(later.TableID); t != nil {
		name = t.Name
	}
	kind := tablekind.Of(later.Kind)
	return laterBucket{kind.ParentName(name), later.Version == 0}, kind.LaterRows == tablekind.LoadLaterObjects
}

// tablesOf returns the later tables of a bucket. If the bucket was recreated, it returns only the newest incarnation.
func (s *salvager) tablesOf(b laterBucket) (all []catalog.LaterTable) {
	for _, t := range s.view.Recovery().Later {
		if other, isBucket := s.bucketOf(t); !isBucket || other != b {
			continue
		}
		if b.isNew && !tablekind.Of(t.Kind).IsCompanion() { // companion tables have higher ids
			all = nil
		}
		all = append(all, t)
	}
	return all
}

// checkBucket refuses a dropped bucket, and an older bucket with the same name, because their ids would collide.
func (s *salvager) checkBucket(b laterBucket, all []catalog.LaterTable) error {
	t, missing := s.view.Table(b.table)
	_, dropped := s.view.TableByID(s.later.TableID)
	isLast := slices.ContainsFunc(all, func(t catalog.LaterTable) bool { return t.ID == s.later.ID })
	switch {
	case (!b.isNew && dropped != nil) || s.view.TableStore.IsDropped(s.later.TableID):
		return fault.Errorf(fault.TableNotFound, "table %q was dropped", b.table).
			WithHint("tarn table undrop %s", fault.ShellWord(b.table))
	case !isLast || (b.isNew && missing == nil && t.Created.Before(s.view.Recovery().Time)):
		return fault.Errorf(fault.Conflict, "the later rows of table %q belong to another bucket with the name %q",
			s.later.Table, naming.BucketOf(b.table)).
			WithHint(
				"the bucket was dropped and created again; drop the recovered bucket first, or copy the rows with --as",
			)
	}
	return nil
}

// loadBucket loads the later rows of all tables of a bucket, because an object needs its chunks.
func (s *salvager) loadBucket(ctx context.Context, b laterBucket) (wire.LoadedRows, error) {
	all := s.tablesOf(b)
	if err := s.checkBucket(b, all); err != nil {
		return wire.LoadedRows{}, err
	}
	done, err := s.loadObjects(ctx, b, all)
	if err != nil {
		return done, err
	}
	for _, t := range all {
		if err := s.engine.Must(ctx, catalog.Command{Change: &catalog.MarkLaterRowsLoaded{ID: t.ID}}); err != nil {
			return done, err
		}
	}
	return done, nil
}

// loadObjects creates a missing bucket with its objects. The missing objects of an existing bucket get a separate
// bucket, because any of them may have been deleted.
func (s *salvager) loadObjects(
	ctx context.Context, b laterBucket, all []catalog.LaterTable,
) (done wire.LoadedRows, err error) {
	done = wire.LoadedRows{Table: b.table, IsBucket: true}
	origin := naming.BucketOf(b.table)
	later := s.segmentsOf(all)
	if _, missing := s.view.Table(b.table); missing == nil {
		if len(later.Versions) == 0 {
			return done, nil
		}
		done.Origin = origin
		done.Table = naming.BucketTable(separateBucket(origin, all[len(all)-1].ID))
	}

	if _, missing := s.view.Table(done.Table); missing != nil {
		create := wire.CreateTable{Name: done.Table, Options: wire.TableOptions{Bucket: &wire.BucketOptions{}}}
		if err := s.engine.Must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}}); err != nil {
			return done, err
		}
	}
	done.Rows, done.Skipped, err = s.buckets.Recover(ctx, origin, naming.BucketOf(done.Table), later)
	return done, err
}

// separateBucket returns a name such as photos-later-9f86d081. A repeated load finds it again, but no user can guess
// it and create the bucket first. It has no dots, so the grants of no existing schema apply.
func separateBucket(origin, laterID string) string {
	hash := sha256.Sum256([]byte(laterID))
	return fmt.Sprintf("%.40s-later-%x", strings.ReplaceAll(origin, ".", "-"), hash[:4])
}

// segmentsOf returns the segments of objects, versions and chunks that are not loaded yet. It omits unfinished
// multipart uploads.
func (s *salvager) segmentsOf(tables []catalog.LaterTable) (later bucket.Later) {
	var stripes []catalog.LaterStripe
	for _, t := range tables {
		stripes = append(stripes, t.Stripes...)
		kind := tablekind.Of(t.Kind)
		for _, found := range t.Segments {
			seg := &catalog.Segment{ID: found.ID, Rows: found.Rows, Deleted: found.Deleted}
			switch {
			case t.Loaded:
			case t.Kind == wire.KindBucketChunks:
				later.Chunks = append(later.Chunks, seg)
			case kind.ContentIn != "":
				later.Versions = append(later.Versions, seg)
			}
		}
	}
	slices.Reverse(later.Versions)
	later.Open = newReader(s.engine.Shards, s.view, stripes, nil).open
	return later
}
