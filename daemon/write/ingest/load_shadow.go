package ingest

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// NewShadowLoad begins a load into a shadow table, which has no name to resolve. Its errors name the parent.
func (g *Ingester) NewShadowLoad(ctx context.Context, shadow *catalog.Snapshot) (*Load, error) {
	named := *shadow
	named.Name = shadow.ReportedName()
	return g.begin(ctx, &named, "", access.Write)
}

// MarkCopy notes in the load's segments that they have all rows of other segments, so that a recovery does not find
// these rows twice. Call it before the first Write.
func (l *Load) MarkCopy(ctx context.Context, sources []*catalog.Segment) error {
	l.keepLoadIDs()

	var inputs []mvcc.Input
	var rows int64
	for _, seg := range sources {
		file, err := l.g.Commits.Open(ctx, seg)
		if err != nil {
			return err
		}
		origin, err := mvcc.ParseOrigin(file.Info().Properties[mvcc.OriginProperty])
		if err != nil {
			return fault.Errorf(fault.Corrupt, "segment %s: %w", seg.ID, err)
		}
		inputs = append(inputs, mvcc.Input{ID: seg.ID, Merged: origin.Merged})
		rows += seg.LiveRows()
	}

	part, err := l.g.Segments.NewID()
	if err != nil {
		return err
	}
	l.writer.Merged, err = mvcc.NewMerged(part, rows, inputs)
	return err
}
