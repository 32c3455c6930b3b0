package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// IsAdditiveView reports whether a name belongs to an additive materialized view.
func IsAdditiveView(s *State, name string) bool {
	t, exists := s.findTable(name)
	return exists && t.options.View.IsAdditive()
}

// setRefreshInterval changes t, an unpublished copy.
func (t *tableState) setRefreshInterval(a wire.AlterTable) error {
	if *a.RefreshEvery < 0 {
		return fault.Errorf(fault.InvalidArgument, "REFRESH EVERY needs a positive interval")
	}
	t.options.View = new(*t.options.View)
	t.options.View.Every = *a.RefreshEvery
	return nil
}
