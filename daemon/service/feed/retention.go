package feed

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
)

// Expire deletes the changes of a feed that are older than its retention at a time. It marks them expired first, so
// that a reader gets an error instead of a gap. Changes under a legal hold stay in the feed's table.
func (s *Service) Expire(ctx context.Context, f *catalog.Feed, now time.Time) error {
	ctx = access.Trusted(ctx)
	expired := compareTime(expr.Lt, now.Add(-f.Retention))
	rows, err := s.Numbers(ctx, stream.Query(
		f.Table, expired, expr.New(expr.Max, offsetColumn), expr.New(expr.ArgMax, versionColumn, offsetColumn),
	))
	if err != nil || rows[0][0] == stream.None || f.IsBroken {
		return err
	}

	start := rows[0][0] + 1
	if start > f.Start {
		if err := s.Move(ctx, f.Expire(catalog.Version(rows[0][1]), start)...); err != nil {
			return err
		}
	}
	err = s.Delete(ctx, f.Table, stream.Compare(offsetColumn, expr.Lt, start), nil, nil)
	if !fault.IsCode(err, fault.Held) {
		return err
	}
	return nil
}
