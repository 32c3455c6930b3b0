package purge

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
)

// orphansTimeout limits how long the count of its orphans delays a purge.
const orphansTimeout = 10 * time.Second

// orphans counts the rows whose parents a purge erases, for each enforced foreign key that has any. It never fails,
// because no constraint may hold up a purge. known may have the result of an earlier search.
func (s *Service) orphans(ctx context.Context, view *catalog.State, p *purges.Purge, known found) []wire.PurgeOrphans {
	ctx, cancel := context.WithTimeout(ctx, orphansTimeout)
	defer cancel()
	defer s.Engine.InUse.Keep(view)()

	var all []wire.PurgeOrphans
	for _, target := range p.TargetsIn(catalog.Relatives(view)) {
		parent, err := view.TableByID(target.Table)
		if err != nil {
			continue // it was dropped
		}
		for child, k := range view.TableStore.ForeignKeysTo(parent.Name) {
			if k.EnforcedSince == 0 {
				continue
			}
			var rows int64
			erased, err := s.erasedRows(ctx, view, p, known, parent)
			if err == nil {
				rows, err = s.Engine.Ingester().ForeignKeys.CountChildren(ctx, erased, child, k)
			}
			if err != nil {
				rows = -1
			}
			if rows != 0 {
				all = append(all, wire.PurgeOrphans{Table: child.Name, Constraint: k.Name, Rows: rows})
			}
		}
	}
	return all
}

// erasedRows returns the live rows of t that a purge erases.
func (s *Service) erasedRows(
	ctx context.Context, view *catalog.State, p *purges.Purge, known found, t *catalog.Snapshot,
) (foreignkey.Rows, error) {
	d, err := s.search(ctx, view, p, known)
	if err != nil {
		return foreignkey.Rows{}, err
	}
	erased := foreignkey.Rows{Table: t}
	places := s.Engine.Committer().NewPlaces(ctx, t)
	for id, rows := range d.rows {
		seg := t.Segment(id)
		if seg == nil {
			continue
		}
		live, err := places.Live(seg)
		if err != nil {
			return foreignkey.Rows{}, err
		}
		live.And(rows)
		erased.Parts = append(erased.Parts, foreignkey.Part{Segment: seg, Rows: live})
	}
	return erased, nil
}
