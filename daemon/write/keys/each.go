package keys

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
)

// Nullable returns the named columns as a key that a row with a null does not have. The columns must exist.
func Nullable(t *catalog.Snapshot, names []string) *Columns {
	return newColumns(t, names, "", nullsDistinct)
}

// Each is In for columns whose values may repeat without limit. It calls visit with the live rows of one block at a
// time, and retains none of them. The search must have a Filter.
func (s *Search) Each(ctx context.Context, t *catalog.Snapshot, visit func(*catalog.Segment, []Match) error) error {
	pred := s.prepare()
	files := deletion.Files{Open: s.Open}
	for _, seg := range s.candidates(t, t.Search(s.Columns.fields[0].ID).Walk, pred) {
		in, err := s.open(ctx, t, seg, s.predFor(t, seg, pred))
		if err != nil {
			return err
		}
		for block := 0; in != nil && block < in.Blocks(); block++ {
			rows, err := s.search(ctx, in, block, block+1)
			if err != nil {
				return err
			}
			if len(rows) == 0 {
				continue
			}

			deleted, err := files.Chain(ctx, seg)
			if err != nil {
				return err
			}
			rows = slices.DeleteFunc(rows, func(m Match) bool { return deleted.Contains(m.Row) })
			if err := visit(seg, rows); err != nil {
				return err
			}
		}
	}
	return nil
}
