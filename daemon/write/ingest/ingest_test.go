package ingest

import (
	"testing"

	"github.com/tarnlake/tarn/test/kit/testwrite"
)

// newLoneIngester returns an Ingester of a node with one disk and the table t.
func newLoneIngester(t *testing.T) (*Ingester, *testwrite.Node) {
	t.Helper()
	n := testwrite.Start(t)
	g := New(Config{Catalog: n.Catalog, Shards: n.Shards, Epoch: n.Epoch, Cluster: "c", Logger: n.Logger, Open: n.Open})
	t.Cleanup(g.Close)
	return g, n
}
