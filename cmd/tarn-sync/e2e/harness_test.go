// Package e2e tests the programs tarn and tarn-sync with real database servers. "make integration SUITE=sync" sets
// these variables:
//
//	TARN_PG_BIN     the directory of PostgreSQL's programs; default: the installed server
//	TARN_MYSQL      the directory of mysqld; without it, the tests of MySQL are skipped
//	TARN_MYSQL8     the same for MySQL 8.4
//	TARN_WAGTAIL    a Python with Wagtail; without it, the test of its migrations is skipped
//	TARN_SYNC_SEED  the first seed of the random tests
package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// lake is a node without logins, or a cluster.
type lake struct {
	*rpc.Client
	t     testing.TB
	cli   *testproc.Lake
	nodes []*testproc.Node
}

// startLake passes flags only to a single node.
func startLake(t testing.TB, nodes int, flags ...string) *lake {
	if nodes == 1 {
		n := testproc.Start(t, flags...)
		return &lake{n.Dial(), t, n.Lake, []*testproc.Node{n}}
	}
	c := testproc.StartCluster(t, nodes)
	kit.Await(t, "redundancy", func() bool { return strings.Contains(c.Try("status").Stdout, "1 node") })
	return &lake{c.Dial(), t, c.Lake, c.Nodes}
}

// try returns all output of a tarn command, and its exit code.
func (l *lake) try(args ...string) (string, int) {
	r := l.cli.Try(args...)
	return r.Stdout + r.Stderr, r.Status
}

// refuse wants a tarn command to fail, and to print some texts.
func (l *lake) refuse(args []string, want ...string) {
	l.t.Helper()
	out, status := l.try(args...)
	for _, text := range want {
		if status == 0 || !strings.Contains(out, text) {
			l.t.Errorf("tarn %s: status %d; want a failure with %q:\n%s", args, status, text, out)
		}
	}
}

// query returns a result as in "1,a 2,NULL".
func (l *lake) query(statement string) (string, error) {
	result, err := l.SQL(l.t.Context(), statement)
	if err != nil {
		return "", err
	}
	var rows []string
	for batch, err := range result.Batches() {
		if err != nil {
			return "", err
		}
		for i := range int(batch.NumRows()) {
			var cells []string
			for _, column := range batch.Columns() {
				cell := "NULL"
				if column.IsValid(i) {
					cell = string(schema.TextOf(column)(nil, i))
				}
				cells = append(cells, cell)
			}
			rows = append(rows, strings.Join(cells, ","))
		}
	}
	return strings.Join(rows, " "), nil
}

// await waits until a query has a result.
func (l *lake) await(statement, want string) {
	l.t.Helper()
	kit.Until(l.t, func() error {
		if got, err := l.query(statement); err != nil || got != want {
			return fmt.Errorf("%s: got %q, %v; want %q", statement, got, err, want)
		}
		return nil
	})
}
