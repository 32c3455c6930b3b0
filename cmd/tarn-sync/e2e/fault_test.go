package e2e

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/pgserver"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

func (p *postgres) pgbench(args ...string) *exec.Cmd {
	return exec.Command(kit.Must(pgserver.Program("pgbench")), append(args, p.ConnString())...)
}

// initPgbench creates pgbench's tables, with 100,000 accounts for each unit of scale.
func (p *postgres) initPgbench(scale int) {
	if out, err := p.pgbench("-i", "-q", "-s", strconv.Itoa(scale)).CombinedOutput(); err != nil {
		p.t.Fatalf("pgbench: %v: %s", err, out)
	}
	kit.Must(0, p.try("ALTER TABLE pgbench_history REPLICA IDENTITY FULL"))
}

// balances has the column of each pgbench table whose sum is the same in all tables.
var balances = map[string]string{
	"pgbench_accounts": "abalance",
	"pgbench_tellers":  "tbalance",
	"pgbench_branches": "bbalance",
	"pgbench_history":  "delta",
}

// The program, the nodes and the source are killed while pgbench runs. Every version of the lake must be a state of the
// source.
func TestPostgresKills(t *testing.T) {
	t.Parallel()
	kills := kit.Size(3, 50)
	nodes := kit.Size(1, 3)
	db := startPostgres(t)
	db.initPgbench(1)
	p := newPair(t, db, nodes, "SELECT 1")
	clients := testproc.New(t)
	load := func() { clients.Start(db.pgbench("-n", "-c", "2", "-R", kit.Size("30", "200"), "-T", "3600")) }
	load()
	p.follow("--chunk-size", "1MiB")
	for table := range balances {
		kit.Must(p.AlterTable(t.Context(), wire.AlterTable{
			Name:    "shop." + table,
			Options: &wire.TableOptions{RetainVersions: 100_000},
		}))
	}
	since := kit.Must(p.Table(t.Context(), "shop.pgbench_branches", noVersion)).Committed
	for table := range balances {
		if at := kit.Must(p.Table(t.Context(), "shop."+table, noVersion)).Committed; at.After(since) {
			since = at
		}
	}

	r := rand.New(rand.NewPCG(kit.Must(strconv.ParseUint(cmp.Or(os.Getenv("TARN_SYNC_SEED"), "1"), 10, 64)), 0))
	for kill := range kills {
		p.awaitProgress()
		time.Sleep(time.Duration(r.IntN(300)) * time.Millisecond) // at any point of a commit
		switch kill % 3 {
		case 0:
			p.follow() // tarn sync retries only after it has reached the lake
		case 1:
			pick(r, p.nodes).Restart()
		case 2:
			kit.Must(0, db.Restart())
			load()
		}
	}
	p.awaitProgress()
	if out := p.cli.Tarn(p.args("verify")...); strings.Count(out, "matches, with") != len(balances) {
		t.Errorf("verify beside pgbench: %s", out)
	}
	clients.Kill()
	db.await("NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'pgbench')")
	for table := range balances {
		p.awaitEqual(table)
	}
	if log := p.program.Log(); strings.Contains(log, "new copy") {
		t.Errorf("a kill has caused a new copy: %s", log)
	}
	t.Logf("%d kills; the sums agree in %d snapshots", kills, p.checkSnapshots(since))
}

// awaitProgress waits until the lake has new rows of pgbench.
func (p *pair) awaitProgress() {
	p.t.Helper()
	before := ""
	kit.Until(p.t, func() error {
		rows, err := p.query("SELECT count(*) FROM shop.pgbench_history")
		before = cmp.Or(before, rows)
		if err == nil && rows == before {
			return fmt.Errorf("the lake stays at %s transactions", rows)
		}
		return err
	})
}

// checkSnapshots compares the sums at the time of each commit of any table, and returns the number of these times.
func (p *pair) checkSnapshots(since time.Time) int {
	var times []time.Time
	for table := range balances {
		for _, c := range kit.Must(p.History(p.t.Context(), "shop."+table)) {
			if !c.Time.Before(since) {
				times = append(times, c.Time)
			}
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	times = slices.CompactFunc(times, time.Time.Equal)
	for _, at := range times {
		sums := map[string]bool{}
		for table, column := range balances {
			q := &expr.Query{
				Table:  "shop." + table,
				At:     expr.At{Time: at},
				Select: []expr.Item{{Expr: expr.New(expr.Sum, expr.Col(column))}},
			}
			for batch, err := range p.Scan(p.t.Context(), q) {
				sums[strings.Replace(kit.Must(batch, err).Column(0).ValueStr(0), array.NullValueStr, "0", 1)] = true
			}
		}
		if len(sums) != 1 {
			p.t.Errorf("at %s the sums differ: %v", at, sums)
		}
	}
	return len(times)
}

// A copy is interrupted while rows change. It continues, stays hidden, and does not hold up the table that is
// following.
func TestPostgresInterruptedCopy(t *testing.T) {
	p, db := postgresPair(t, `CREATE TABLE small (id int PRIMARY KEY); CREATE TABLE big (id int PRIMARY KEY, n int);
		INSERT INTO big SELECT i, 0 FROM generate_series(1, 5000) i`)
	p.follow("--tables", "small")

	// The proxy stops passing the copy's queries after some chunks.
	proxy := db.startProxy("WHERE ctid >=", 5)
	p.program.Start(p.cli.Command("sync", proxy, "--into", "shop", "--jobs", "1", "--chunk-size", "8KiB"))
	p.await("SELECT count(*) > 1000 FROM "+naming.SyncCopyName("shop.big"), "true")
	p.exec("INSERT INTO small VALUES (1); UPDATE big SET n = 1 WHERE id % 3 = 0; DELETE FROM big WHERE id % 7 = 0; " +
		"UPDATE big SET id = -id WHERE id % 5 = 0")
	p.awaitEqual("small")
	if tables := p.cli.Tarn("table", "list"); strings.Contains(tables, "big") {
		t.Errorf("the table is visible during its copy:\n%s", tables)
	}

	p.start()
	p.program.Await("shop.big: resuming")
	p.awaitEqual("big")
	p.awaitFollowed("UPDATE big SET n = 2 WHERE id < 100", "big")
}

// startProxy returns the URL of a proxy that passes only the first n messages with a text.
func (p *postgres) startProxy(text string, n int32) string {
	listener := kit.Must(net.Listen("tcp", "127.0.0.1:0"))
	p.t.Cleanup(func() { listener.Close() })
	socket := kit.Must(pgconn.ParseConfig(p.ConnString())).Host + "/.s.PGSQL.5432"
	var seen atomic.Int32
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("unix", socket)
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		for buffer := make([]byte, 1<<16); err == nil; {
			size := 0
			size, err = client.Read(buffer)
			if !bytes.Contains(buffer[:size], []byte(text)) || seen.Add(1) <= n {
				_, _ = server.Write(buffer[:size]) // the client notices a failure
			}
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
	return "postgres://ana@" + listener.Addr().String() + "/postgres?sslmode=disable"
}

// A transaction that is written to the lake in parts is still one commit.
func TestPostgresLargeTransaction(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t,
		"CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (n int); ALTER TABLE u REPLICA IDENTITY FULL")
	p.follow()
	p.awaitFollowed(`INSERT INTO u SELECT i % 100 FROM generate_series(1, 1000) i;
		INSERT INTO t SELECT i, 0 FROM generate_series(1, 500000) i;
		UPDATE t SET n = 1 WHERE id % 2 = 0; DELETE FROM t WHERE id % 10 = 0; DELETE FROM u WHERE n < 10`, "t", "u")
	for _, c := range kit.Must(p.History(t.Context(), "shop.t")) {
		if c.TotalRows != 0 && c.TotalRows != 450000 {
			t.Errorf("version %d has %d rows", c.Version, c.TotalRows)
		}
	}
}
