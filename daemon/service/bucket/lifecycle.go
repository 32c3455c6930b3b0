package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/tuning"
)

// abandonedDays is the age at which a multipart upload is aborted, unless a lifecycle rule says otherwise.
const abandonedDays = 7

// Expire applies the lifecycle rules of all buckets as of a time, aborts abandoned uploads, and drops archived content
// that no object needs. Locked versions stay. Any node may call it; ctx must not belong to a client.
func (s *Service) Expire(ctx context.Context, now time.Time) (failures error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil || view.Following() != nil {
		return err
	}
	for _, t := range view.Tables() {
		if t.Kind != wire.KindBucket {
			continue
		}
		err := s.expire(auth.AsNode(ctx), naming.BucketOf(t.Name), now)
		if err != nil && !fault.IsCode(err, fault.TableNotFound) && !fault.IsCode(err, fault.Held) {
			failures = errors.Join(failures, fmt.Errorf("bucket %q: %w", naming.BucketOf(t.Name), err))
		}
	}
	return failures
}

func (s *Service) expire(ctx context.Context, name string, now time.Time) error {
	b, _, err := s.newest(ctx, name)
	if err != nil {
		return err
	}
	defer s.Engine.InUse.Keep(b.view)()
	l := lifecycle{
		now:   now,
		rules: slices.DeleteFunc(slices.Clone(b.Lifecycle), func(r wire.LifecycleRule) bool { return r.Disabled }),
	}
	err = s.sweep(ctx, b, "", l.expiredUploads, b.uploads)
	if prefix, some := l.expiringPrefix(); some {
		err = errors.Join(err, s.sweep(ctx, b, prefix, l.expiredVersions, b.objects, b.versions))
	}
	return errors.Join(err, s.sweepArchived(ctx, b))
}

// sweep commits the changes that decide returns for the rows of each key, which it gets with the newest first.
func (s *Service) sweep(
	ctx context.Context, b *bucket, prefix string, decide func([]*row) []wire.ObjectChange, tables ...*catalog.Snapshot,
) error {
	all := &permit{Privileges: wire.PolicyCommands}
	sc := s.scan(ctx, withPrefix(prefix), allFields, tables...)
	for {
		rows, err := sc.read(wire.MaxObjectChanges)
		if err != nil || len(rows) == 0 {
			return err
		}
		slices.SortFunc(rows, func(a, b *row) int {
			return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(b.Sequence, a.Sequence))
		})
		var changes []wire.ObjectChange
		for len(rows) > 0 {
			n := 1
			for n < len(rows) && rows[n].Key == rows[0].Key {
				n++
			}
			changes = append(changes, decide(rows[:n])...)
			rows = rows[n:]
		}
		for some := range slices.Chunk(changes, wire.MaxObjectChanges) {
			if _, err := s.submit(ctx, &request{Table: b.objects.ID, Changes: some, Permit: all}); err != nil {
				return err
			}
		}
	}
}

// lifecycle decides what the enabled rules of a bucket remove.
type lifecycle struct {
	rules []wire.LifecycleRule
	now   time.Time
}

// hasPassed reports whether some days, unless 0, have passed since a time. Like S3, it counts from the next midnight in
// UTC.
func (l lifecycle) hasPassed(days int, since time.Time) bool {
	day := tuning.Period(24 * time.Hour)
	return days > 0 && !l.now.Before(since.Add(day-1).Truncate(day).Add(time.Duration(days)*day))
}

// expiringPrefix returns the common prefix of the rules that expire objects or versions, if there are any.
func (l lifecycle) expiringPrefix() (prefix string, some bool) {
	for _, r := range l.rules {
		if r.ExpireDays+r.NoncurrentDays == 0 && r.ExpireDate.IsZero() && !r.ExpireDeleteMarkers {
			continue
		}
		if !some {
			prefix = r.Prefix
		}
		for !strings.HasPrefix(r.Prefix, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
		some = true
	}
	return prefix, some
}

// any reports whether a rule whose filter matches a row satisfies a condition.
func (l lifecycle) any(o *row, isDue func(wire.LifecycleRule) bool) bool {
	return slices.ContainsFunc(l.rules, func(r wire.LifecycleRule) bool {
		for key, value := range r.Tags {
			if has, ok := o.Tags[key]; !ok || has != value {
				return false
			}
		}
		inSize := (r.LargerThan == nil || o.Size > *r.LargerThan) && (r.SmallerThan == nil || o.Size < *r.SmallerThan)
		return inSize && strings.HasPrefix(o.Key, r.Prefix) && isDue(r)
	})
}

func (l lifecycle) expiredUploads(uploads []*row) (changes []wire.ObjectChange) {
	for _, u := range uploads {
		hasRule := l.any(u, func(r wire.LifecycleRule) bool { return r.AbortUploadDays > 0 })
		if (!hasRule && l.hasPassed(abandonedDays, u.Modified)) ||
			l.any(u, func(r wire.LifecycleRule) bool { return l.hasPassed(r.AbortUploadDays, u.Modified) }) {
			changes = append(changes, wire.ObjectChange{
				Op:     wire.AbortUpload,
				Object: wire.Object{Key: u.Key},
				Upload: u.Sequence,
			})
		}
	}
	return changes
}

// expiredVersions returns the deletes for one key. Each names the sequence number that it has seen, so a concurrent PUT
// is never deleted.
func (l lifecycle) expiredVersions(versions []*row) (changes []wire.ObjectChange) {
	remove := func(r *row, version *int64) {
		changes = append(changes, wire.ObjectChange{
			Op:      wire.DeleteObject,
			Object:  wire.Object{Key: r.Key},
			Version: version,
			If:      wire.Conditions{Sequence: r.Sequence},
		})
	}
	for newer, old := range versions[1:] {
		since := versions[newer].Modified
		if l.any(old, func(r wire.LifecycleRule) bool {
			return newer >= r.NewerNoncurrent && l.hasPassed(r.NoncurrentDays, since)
		}) {
			remove(old, &old.Version)
			changes[len(changes)-1].If.Noncurrent = true
		}
	}

	top := versions[0]
	isExpired := func(r wire.LifecycleRule) bool {
		return l.hasPassed(r.ExpireDays, top.Uploaded()) || (!r.ExpireDate.IsZero() && !l.now.Before(r.ExpireDate)) ||
			(top.IsDeleteMarker && r.ExpireDeleteMarkers)
	}
	switch {
	case !l.any(top, isExpired):
	case !top.IsDeleteMarker:
		remove(top, nil)
	case len(versions) == 1:
		remove(top, &top.Version)
	}
	return changes
}

// sweepArchived removes the archived segments of chunks that no row can refer to, because deletes cannot change a
// segment in a vault. All content ids of a row lie between its content_id and its sequence, and no later row gets an id
// of a committed chunk.
func (s *Service) sweepArchived(ctx context.Context, b *bucket) error {
	d := s.Engine.Committer().NewDraft(b.chunks, catalog.OperationObjects)
	d.Expired = true
	d.Detail = "archived content of deleted objects"
	for seg := range b.chunks.InVaults() {
		if !seg.IsArchived() || len(d.Remove) == wire.MaxObjectChanges {
			continue
		}
		isNeeded, err := s.isReferenced(ctx, b, seg)
		if err != nil {
			return err
		}
		if !isNeeded {
			d.RemoveIntact(seg.ID)
		}
	}
	if d.Remove == nil {
		return nil
	}
	_, err := s.Engine.Committer().Propose(ctx, d.Command())
	return err
}

func (s *Service) isReferenced(ctx context.Context, b *bucket, seg *catalog.Segment) (bool, error) {
	zone, _ := seg.Zones.Of(contentField)
	least, hasLeast := eval.PrefixOfKey(arrow.PrimitiveTypes.Int64, zone.Min)
	greatest, hasGreatest := eval.PrefixOfKey(arrow.PrimitiveTypes.Int64, zone.Max)
	if !hasLeast || !hasGreatest {
		return true, nil
	}
	where := expr.AllOf([]*expr.Expr{
		stream.Compare(expr.Col("content_id"), expr.Le, greatest), stream.Compare(expr.Col("sequence"), expr.Ge, least),
	})
	for _, t := range []*catalog.Snapshot{b.objects, b.versions, b.parts} {
		q := stream.Query(t, where, expr.Col("sequence"))
		q.Limit = new(int64(1))
		if found, err := s.Numbers(access.Trusted(ctx), q); len(found) > 0 || err != nil {
			return true, err
		}
	}
	return false, nil
}
