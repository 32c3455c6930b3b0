package commit

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/index"
)

func TestFrozenNodeDoesNotDelayMovedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Committer{Config: Config{Forwarder: new(owner.Forwarder)}}
		frozen := &topology.Node{ID: "frozen", State: topology.NodeUp}
		g.Moved = func(
			ctx context.Context, node string, _ catalog.TableID, _ catalog.SegmentID, _ index.RowNumbers,
		) (movedRows, error) {
			if node == "merger" {
				return movedRows{2: nil}, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}

		to := g.movedOn(t.Context(), []string{"frozen", "merger"}, 1, 1, nil)
		synctest.Wait()
		if timedOut := !g.Forwarder.IsResponsive(frozen); to == nil || timedOut {
			t.Errorf("with the merging node: positions %v, timeout %v", to, timedOut)
		}
		to = g.movedOn(t.Context(), []string{"frozen"}, 1, 1, nil)
		if timedOut := !g.Forwarder.IsResponsive(frozen); to != nil || !timedOut {
			t.Errorf("without the merging node: positions %v, timeout %v", to, timedOut)
		}
	})
}
