package testnode

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// AgedRows is the number of rows that Age writes.
const AgedRows = 24

// Age creates the table aged (p INT) with enough partitions for manifests, and calls CompactLog.
func (n *Node) Age() {
	n.T.Helper()
	var rows []string
	for p := range AgedRows {
		rows = append(rows, fmt.Sprintf("(%d)", p))
	}
	n.Queries("CREATE TABLE aged (p INT) PARTITION BY (p)", "INSERT INTO aged VALUES "+strings.Join(rows, ", "))
	if n.Engine.Catalog.View().Manifests().Len() == 0 {
		n.T.Fatal("the catalog has no manifests")
	}
	n.CompactLog()
}

// CompactLog commits until the present entries have left the node's Raft log. A replica that lacks them then needs a
// snapshot.
func (n *Node) CompactLog() {
	n.T.Helper()
	last := n.Engine.Catalog.View().Index()
	n.Until("a compacted log", func(*catalog.State) bool {
		for range 16 {
			n.Commit(&catalog.ExpireVersions{})
		}
		_, err := n.Engine.Catalog.Entries(last-1, last)
		return err != nil
	})
}
