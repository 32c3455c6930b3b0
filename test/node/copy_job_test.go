package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// wantWatched lets a few intervals of virtual time pass. It then compares the table t, and the objects that the status
// names.
func wantWatched(r *testnode.Node, rows, reported string) {
	r.T.Helper()
	time.Sleep(5 * time.Second)
	kit.WantEqual(r.T, "the rows", strings.Join(r.Query("SELECT * FROM t ORDER BY id"), " "), rows)

	var text string
	for _, p := range kit.Must(r.Client.Status(r.T.Context())).Health.Problems {
		if p.Code == health.JobFailing {
			text += strings.TrimPrefix(p.Text, "a copy job (t) has not loaded all objects: ")
		}
	}
	kit.WantEqual(r.T, "the status", strings.NewReplacer(`"`, "", "s3://photos/", "").Replace(text), reported)
}

func TestCopyJobSkipsTemporaryNames(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		b.Put("a.csv.part", "id\n1\n")
		r.RunAll("CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/*' (WATCH '1s', HIVE false)")
		for _, key := range strings.Fields(".a.csv.Xy12 tmp_a.csv a.csv~ a.CSV.TMP a.tmp.csv d.tmp/a.csv k=1.csv.tmp") {
			b.Put(key, "id\n2\n")
		}
		b.Put("extension=.tmp/a.part.csv", "id\n3\n")
		wantWatched(r, "3", "")

		b.Want("", buckettest.Rename("a.csv.part", "a.csv"), "")
		r.RunAll("COPY t FROM 's3://photos/tmp_*' (WATCH '1s')")
		wantWatched(r, "1 2 3", "")
	})
}

func TestCopyJobContinuesAfterBadObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		r.RunAll("CREATE TABLE t (id BIGINT PRIMARY KEY CHECK (id < 100)); COPY t FROM 's3://photos/*' (WATCH '1s')")
		b.Put("a.csv", "id\n1\n")
		b.Put("b type.csv", "id\n2\nsecret\n")
		b.Put("c.csv", "id\n1\n")
		b.Put("d.csv", "id\n100\n")
		b.Put("e.parquet", "PAR1 truncated")
		b.Put("f.csv", "id\n6\n")
		const bad = "b type.csv cannot be loaded; c.csv cannot be loaded; d.csv cannot be loaded; " +
			"e.parquet cannot be loaded"
		wantWatched(r, "1 6", bad)
		r.Want("SELECT state FROM system.copy_jobs WHERE error LIKE '%b type.csv: line 3%' "+
			"AND error NOT LIKE '%secret%'", "retrying")

		time.Sleep(70 * time.Second) // the backoff of the bad objects must not delay others
		b.Put("g.csv", "id\n7\n")
		wantWatched(r, "1 6 7", bad)

		b.Put("b type.csv", "id\n2\n")
		b.Want("", buckettest.Change(wire.DeleteObject, "c.csv"), "")
		b.Want("", buckettest.Rename("e.parquet", "e.parquet.bak"), "")
		wantWatched(r, "1 2 6 7", "d.csv cannot be loaded")

		r.RunAll("ALTER TABLE t DROP CONSTRAINT t_id_check")
		time.Sleep(3 * time.Minute)
		wantWatched(r, "1 2 6 7 100", "")
	})
}

func TestCopyJobCountsFurtherBadObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		r.RunAll("CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/*' (WATCH '1s')")
		for i := range 7 {
			b.Put(fmt.Sprint(i, ".csv"), "id,other\n1,2\n")
		}
		b.Put("good.csv", "id\n1\n")
		wantWatched(r, "1", "0.csv cannot be loaded; 1.csv cannot be loaded; 2.csv cannot be loaded; "+
			"3.csv cannot be loaded; 4.csv cannot be loaded; and 2 more")
	})
}

func TestCopyJobReportsChangedObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		b.Put("a.csv", "id\n1\n")
		r.RunAll("CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/*' (WATCH '1s')")
		b.Want("", buckettest.Change(wire.SetMetadata, "a.csv"), "")
		wantWatched(r, "1", "")

		b.Put("a.csv", "id\n1\n2\n")
		b.Put("b.csv", "id\n3\n")
		wantWatched(r, "1 3", "a.csv was overwritten after its load")
		r.Stop()
		r.Start()
		b.Client = r.Client
		wantWatched(r, "1 3", "a.csv was overwritten after its load")
		r.RunAll("DELETE FROM t WHERE id = 1; DELETE FROM t$files WHERE url LIKE '%a.csv'")
		wantWatched(r, "1 2 3", "")

		b.Put("b.csv", "id\n4\n")
		wantWatched(r, "1 2 3", "b.csv was overwritten after its load")
		r.RunAll("COPY t FROM 's3://photos/b.csv' (ON_CHANGE load)")
		wantWatched(r, "1 2 3 4", "")
	})
}

func TestCopyJobFollowsRenames(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		rename := func(from, to string) { b.Want("", buckettest.Rename(from, to), "") }
		b.Put("a.csv", "id\n1\n")
		b.Put("b.csv", "id\n2\n")
		r.RunAll("CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/*' (WATCH '1s')")
		rename("a.csv", "swap.tmp")
		rename("b.csv", "a.csv")
		rename("swap.tmp", "b.csv")
		wantWatched(r, "1 2", "")
		rename("b.csv", "done/b.csv")
		wantWatched(r, "1 2", "")

		b.Put("a.csv", "id\n2\n") // the same bytes under the same name
		wantWatched(r, "1 2", "")
		rename("a.csv", "done/a.csv")
		r.RunAll("COPY t FROM 's3://photos/done/'")
		wantWatched(r, "1 2", "")

		b.Put("c.tmp", "id\n2\n") // the same bytes in another file
		rename("c.tmp", "c.csv")
		wantWatched(r, "1 2 2", "")
		r.Want("SELECT sum(row_count) FROM t$files", "3")

		id := r.Query("SELECT object_id FROM t$files WHERE url LIKE '%done/b.csv'")[0]
		r.RunAll("DELETE FROM t$files WHERE object_id = '" + id + "'")
		wantWatched(r, "1 1 2 2", "")
		b.Put("done/a.csv", "id\n2\n3\n")
		wantWatched(r, "1 1 2 2", "done/a.csv was overwritten after its load")
	})
}

func TestCopyJobKeepsTheOrderOfUpserts(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		const wait = "; later objects wait, because MODE upsert loads them in order"
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		r.RunAll("CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT); " +
			"COPY t FROM 's3://photos/*' (WATCH '1s', MODE upsert)")
		b.Put("1.csv", "id,n\n1,1\n")
		b.Put("2.csv", "id,n\n1,two\n")
		b.Put("3.csv", "id,n\n1,3\n")
		wantWatched(r, "1|1", "2.csv cannot be loaded"+wait)
		b.Put("2.csv", "id,n\n1,2\n2,2\n")
		wantWatched(r, "1|3 2|2", "")

		b.Put("3.csv", "id,n\n1,30\n")
		b.Put("4.csv", "id,n\n1,4\n")
		wantWatched(r, "1|3 2|2", "3.csv was overwritten after its load"+wait)
	})
}

// pandas writes the index of a filtered DataFrame as a column.
func TestCopySkipsRowNumbersOfPandas(t *testing.T) {
	t.Parallel()
	r, _ := buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll(`CREATE TABLE frame (id BIGINT, __index_level_0__ BIGINT); INSERT INTO frame VALUES (1, 7);
		COPY frame TO 's3://photos/in/a.parquet'; COPY frame TO 's3://photos/in/a.arrow';
		COPY (SELECT id, 'label' AS __index_level_0__ FROM frame) TO 's3://photos/labels.parquet';
		CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/in/*'; COPY frame FROM 's3://photos/in/*'`)
	testnode.WantSQL(t, r.Client, "SELECT * FROM t", "1;1")
	testnode.WantSQL(t, r.Client, "SELECT * FROM frame", "1|7;1|7;1|7")
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://photos/labels.parquet'", "__index_level_0__")
}
