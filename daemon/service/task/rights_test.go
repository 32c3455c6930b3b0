package task_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// runAsTask runs a statement in a task of the client, and returns the error of the run, or "".
func runAsTask(t *testing.T, c *rpc.Client, statement string) (failure string) {
	t.Helper()
	const finished = "SELECT state, error FROM system.task_history WHERE state IN ('succeeded', 'failed')"
	testnode.RunScript(t, c, "CREATE TASK once SCHEDULE '0 0 29 2 *' AS "+statement+"; EXECUTE TASK once")
	var run string
	kit.Await(t, "the end of the task", func() bool {
		run = kit.Must(testnode.TrySQL(t.Context(), c, finished))
		return run != ""
	})
	testnode.RunScript(t, c, "DROP TASK once")
	if strings.HasPrefix(run, "succeeded") {
		return ""
	}
	return run
}

// wantRefusedTask expects the same refusal for a client's statement and for a task with it.
func wantRefusedTask(t *testing.T, c *rpc.Client, statement, text string) {
	t.Helper()
	testnode.WantRefusal(t, c, statement, text)
	if failure := runAsTask(t, c, statement); !strings.Contains(failure, text) {
		t.Errorf("a task with %s: got the error %q; want %q", statement, failure, text)
	}
}

func wantSuccessfulTask(t *testing.T, c *rpc.Client, statement string) {
	t.Helper()
	if failure := runAsTask(t, c, statement); failure != "" {
		t.Errorf("a task with %s: %s", statement, failure)
	}
}

// uploadTo uploads a file for a table as an Iceberg writer does, which creates system.uploads.
func uploadTo(t *testing.T, c *rpc.Client, table string) {
	info := kit.Must(c.Table(t.Context(), table, expr.At{}))
	key := fmt.Sprintf("%s%s/data/1.parquet", naming.IcebergRoot, info.ID)
	put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key, Size: int64(len("secret"))}}
	kit.Must(c.PutObject(t.Context(), naming.TablesBucket, put, strings.NewReader("secret"), nil))
}

// storeAudit makes the node create the stored form of system.audit.
const storeAudit = "CREATE TABLE audited (a INT); SELECT count(*) FROM system.audit"

func TestTaskCannotChangeAuditLog(t *testing.T) {
	t.Parallel()
	secured := testnode.StartSecured(t, daemon.Config{})
	admin := secured.Dial()
	local := testnode.Start(t, daemon.Config{}).Dial()
	testnode.RunScript(t, admin, storeAudit)
	testnode.RunScript(t, local, storeAudit)

	for _, c := range []*rpc.Client{secured.DialAs("etl", "writer"), admin, local} {
		wantRefusedTask(t, c, "DELETE FROM system.audit", "reserved")
		wantRefusedTask(t, c, "DROP TABLE system.audit", "reserved")
	}
	testnode.WantSQL(t, admin, "SELECT min(number) FROM system.audit", "1")
	const refusals = "SELECT sum(events) FROM system.audit WHERE user_name = 'etl' AND action = 'refusal'"
	testnode.WantSQL(t, admin, refusals, "4")
}

func TestTaskReadsSystemTablesAsItsOwner(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	admin := n.Dial()
	testnode.RunScript(t, admin, `CREATE USER ana; CREATE USER lea IN ROLE reader; CREATE USER root IN ROLE admin;
		GRANT CREATE ON SCHEMA public TO ana, lea;`+storeAudit)
	uploadTo(t, admin, "audited")

	lea := n.DialAs("lea", "lea")
	wantRefusedTask(t, lea, "CREATE TABLE x CLONE system.audit", "needs the role admin")
	wantRefusedTask(t, lea, "CREATE TABLE x AS SELECT * FROM system.audit", "permission denied")
	wantRefusedTask(t, lea, `CREATE TABLE x AS SELECT content FROM "system.uploads.objects"`, "does not exist")

	const copyMetrics = "CREATE TABLE metrics AS SELECT * FROM system.metrics"
	wantRefusedTask(t, n.DialAs("ana", "ana"), copyMetrics, "needs the role reader")
	wantSuccessfulTask(t, lea, copyMetrics)
	wantSuccessfulTask(t, n.DialAs("root", "root"), "CREATE TABLE x CLONE system.audit")
}

func TestReadsOfJobsAreAudited(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	admin := n.Dial()
	testnode.RunScript(t, admin, `CREATE USER ana IN ROLE writer;
		CREATE TABLE p (email TEXT, phone TEXT, city TEXT); INSERT INTO p VALUES ('a', 'b', 'c');
		ALTER TABLE p ALTER email SET TAG pii; ALTER TABLE p ALTER phone SET TAG pii`)
	ana := n.DialAs("ana", "ana")
	if err := rpc.Do(t.Context(), ana, wire.ActionCreateBucket, wire.AlterBucket{Name: "exports"}); err != nil {
		t.Fatal(err)
	}

	const reads = `SELECT DISTINCT column_names FROM system.audit
		WHERE action = 'read' AND user_name = 'ana' ORDER BY 1`
	wantSuccessfulTask(t, ana, "CREATE TABLE c AS SELECT email FROM p")
	wantSuccessfulTask(t, ana, "COPY (SELECT phone FROM p) TO 's3://exports/p.csv'")
	testnode.WantSQL(t, admin, reads, "email;phone")

	// The tag is set after the view's first query, so only an automatic refresh can read the tagged column.
	testnode.RunScript(t, ana, "CREATE MATERIALIZED VIEW m REFRESH EVERY 1 SECOND AS SELECT city FROM p LIMIT 5")
	testnode.RunScript(t, admin, "ALTER TABLE p ALTER city SET TAG pii; INSERT INTO p VALUES ('d', 'e', 'f')")
	kit.Await(t, "a refresh", func() bool {
		return kit.Must(testnode.TrySQL(t.Context(), admin, "SELECT count(*) FROM m")) == "2"
	})
	testnode.WantSQL(t, admin, reads, "city;email;phone")
}

func TestIncrementalRefreshesAreAudited(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	admin := n.Dial()
	testnode.RunScript(t, admin, `CREATE USER ana IN ROLE writer;
		CREATE TABLE p (k INT, email TEXT, unread TEXT); INSERT INTO p VALUES (1, 'a', 'b'), (1, 'c', 'd');
		CREATE TABLE side (k INT, city TEXT, unread TEXT); INSERT INTO side VALUES (1, 'e', 'f')`)
	testnode.RunScript(t, n.DialAs("ana", "ana"), `CREATE MATERIALIZED VIEW added INCREMENTAL AS SELECT email FROM p;
		CREATE MATERIALIZED VIEW joined INCREMENTAL
			AS SELECT city, count(*) AS n FROM p JOIN side ON p.k = side.k GROUP BY city`)

	// The tags are set after the first queries, so only automatic refreshes can read the tagged columns.
	testnode.RunScript(t, admin, `ALTER TABLE p ALTER email SET TAG pii; ALTER TABLE p ALTER unread SET TAG pii;
		ALTER TABLE side ALTER city SET TAG pii; ALTER TABLE side ALTER unread SET TAG pii;
		INSERT INTO p VALUES (1, 'g', 'h')`)
	const reads = `SELECT DISTINCT object_name, column_names FROM system.audit
		WHERE action = 'read' AND user_name = 'ana' ORDER BY 1`
	kit.Await(t, "the entries of both refreshes", func() bool {
		return strings.Contains(kit.Must(testnode.TrySQL(t.Context(), admin, reads)), ";")
	})
	testnode.WantSQL(t, admin, reads, "p|email;side|city")
}
