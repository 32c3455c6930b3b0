package salvage

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/loads"
)

// laterRecords returns the later records of the table's load history.
func (s *salvager) laterRecords(ctx context.Context) (records []loads.Record, _ error) {
	all := s.view.Recovery().Later
	i := slices.IndexFunc(all, func(t catalog.LaterTable) bool { return t.ID == s.later.HistoryID() })
	if i < 0 {
		return nil, nil
	}

	r := s.readerOf(all[i])
	for _, seg := range all[i].Segments {
		err := r.each(ctx, seg, func(int64) bool { return true }, func(batch arrow.RecordBatch) error {
			records = append(records, loads.Decode(batch)...)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return records, nil
}

// restorableRecords returns the later records of the rows that createTable writes. If it skips the rows of corrections,
// their files still count as changed.
func (s *salvager) restorableRecords(ctx context.Context) ([]loads.Record, error) {
	records, err := s.laterRecords(ctx)
	if slices.ContainsFunc(s.later.Segments, s.skipsUpdates) {
		records = slices.DeleteFunc(records, func(r loads.Record) bool { return r.Mode == wire.LoadCorrection })
	}
	return records, err
}

// restoreHistory completes a createTable that has failed after its commit.
func (s *salvager) restoreHistory(ctx context.Context) error {
	records, err := s.restorableRecords(ctx)
	if err != nil {
		return err
	}
	return s.histories.Restore(ctx, s.later.TableID, records)
}

// idsOf returns the load ids of records. It is never nil.
func idsOf(records []loads.Record) map[int64]bool {
	ids := map[int64]bool{}
	for _, r := range records {
		if r.ID != 0 {
			ids[r.ID] = true
		}
	}
	return ids
}
