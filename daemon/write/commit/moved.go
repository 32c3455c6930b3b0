package commit

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
)

// movedTimeout is short, because the caller holds a table's commit lock. A missing answer only causes a write conflict.
const movedTimeout = 2 * time.Second

type movedRows = map[catalog.SegmentID]index.RowNumbers

// movedAnywhere returns the positions of a segment's rows after a merge on any responsive node, or nil if they are
// unknown.
func (c *Committer) movedAnywhere(
	ctx context.Context, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (movedRows, error) {
	if to, err := c.Moved(ctx, c.Node, table, id, rows); to != nil || err != nil {
		return to, err
	}
	peers := slices.DeleteFunc(c.Catalog.View().Topology.Nodes(), func(n *topology.Node) bool {
		return n.ID == c.Node || !c.Forwarder.IsResponsive(n)
	})
	return c.movedOn(ctx, topology.NodeIDs(peers), table, id, rows), nil
}

// movedOn queries nodes concurrently, and returns the first positions that arrive.
func (c *Committer) movedOn(
	ctx context.Context, nodes []string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) movedRows {
	ctx, cancel := context.WithTimeout(ctx, movedTimeout)
	defer cancel()
	answers := make(chan movedRows, len(nodes))
	for _, node := range nodes {
		go func() {
			var to movedRows
			err := contain.Call("a search for moved rows", func() (err error) {
				to, err = c.Moved(ctx, node, table, id, rows)
				return err
			})
			if err != nil && ctx.Err() == context.DeadlineExceeded {
				c.Forwarder.NoteSilence(node)
			}
			answers <- to
		}()
	}

	for range nodes {
		if to := <-answers; to != nil {
			return to
		}
	}
	return nil
}
