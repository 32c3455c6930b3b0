package daemon

import (
	"testing"

	"github.com/tarnlake/tarn/client/wire"
)

func TestEmptyReplaceOfNewTableKeepsConcurrentRows(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT)")
	load, _, err := r.node.engine.Ingester().NewChange(t.Context(), wire.Put{Table: "t", Mode: wire.ModeReplace})
	if err != nil {
		t.Fatal(err)
	}
	r.query("INSERT INTO t VALUES (1)")
	orPanic(load.Commit())
	r.want("SELECT id FROM t", "1")
}
