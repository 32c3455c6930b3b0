package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// transfer runs pgbench's transaction until the returned function is called. It survives restarts of the server.
func (m *mysql) transfer() (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var clients sync.WaitGroup
	for range 2 {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				// The server may be down.
				_ = m.try(fmt.Sprintf(`BEGIN; UPDATE pgbench_accounts SET abalance = abalance + %d WHERE id = %d;
					UPDATE pgbench_tellers SET tbalance = tbalance + %[1]d;
					UPDATE pgbench_branches SET bbalance = bbalance + %[1]d;
					INSERT INTO pgbench_history VALUES (%[1]d); COMMIT`, rand.N(100)-50, 1+rand.N(5000)))
			}
		})
	}
	stop = func() {
		cancel()
		clients.Wait()
	}
	m.t.Cleanup(stop)
	return stop
}

// The program, the node and the source are killed during transfers. Every version of the lake must be a state of the
// source.
func TestMySQLKills(t *testing.T) {
	kills := 24
	if testing.Short() {
		kills = 6
	}
	p, db := mysqlPair(t, `CREATE TABLE pgbench_accounts (id int PRIMARY KEY, abalance int) SELECT i AS id, `+
		`0 AS abalance FROM `+series(5000)+`; ANALYZE TABLE pgbench_accounts;
		CREATE TABLE pgbench_tellers (id int PRIMARY KEY, tbalance int);
		CREATE TABLE pgbench_branches (id int PRIMARY KEY, bbalance int); CREATE TABLE pgbench_history (delta int);
		INSERT INTO pgbench_tellers VALUES (1, 0); INSERT INTO pgbench_branches VALUES (1, 0)`)
	stop := db.transfer()
	p.follow("--chunk-size", "32KiB")
	var since time.Time
	for table := range balances {
		kit.Must(p.AlterTable(t.Context(), wire.AlterTable{
			Name:    "shop." + table,
			Options: &wire.TableOptions{RetainVersions: 100_000},
		}))
		if at := kit.Must(p.Table(t.Context(), "shop."+table, noVersion)).Committed; at.After(since) {
			since = at
		}
	}

	for kill := range kills {
		p.awaitProgress()
		time.Sleep(rand.N(300 * time.Millisecond)) // at any point of a commit
		switch kill % 3 {
		case 0:
			p.follow() // tarn sync retries only after it has reached the lake
		case 1:
			p.nodes[0].Restart()
		case 2:
			db.restart()
		}
	}
	p.awaitProgress()
	if out := p.cli.Tarn(p.args("verify")...); strings.Count(out, "matches, with") != len(balances) {
		t.Errorf("verify beside transfers: %s", out)
	}
	stop()
	for table := range balances {
		p.awaitEqual(table)
	}
	if log := p.program.Log(); strings.Contains(log, "new copy") {
		t.Errorf("a kill has caused a new copy: %s", log)
	}
	t.Logf("%d kills; the sums agree in %d snapshots", kills, p.checkSnapshots(since))
}

// A copy is interrupted while rows change. It continues, whatever the type of its key.
func TestMySQLInterruptedCopy(t *testing.T) {
	p, db := mysqlPair(t, "SELECT 1")
	keys := map[string]string{
		"bigint":                     "i - 2000",
		"varchar(20) charset latin1": "CONCAT(ELT(1 + i % 3, 'é', 'E', 'z'), i)",
		"datetime":                   "'2024-01-01' + INTERVAL i HOUR",
	}
	for typ, key := range keys {
		name := "t_" + typ[:3]
		p.exec(fmt.Sprintf("CREATE TABLE %s (id %s PRIMARY KEY, n int); INSERT INTO %[1]s SELECT %[3]s, i FROM %s; "+
			"ANALYZE TABLE %[1]s", name, typ, key, series(5000)))
		proxy, awaitHeld, _ := db.startProxy("WHERE TRUE", 3)
		p.program.Start(p.cli.Command("sync", proxy, "--into", "shop", "--jobs", "1", "--chunk-size", "16KiB"))
		awaitHeld()
		p.exec(fmt.Sprintf("UPDATE %s SET n = -n WHERE n %% 3 = 0; DELETE FROM %[1]s WHERE n %% 7 = 0", name))
		p.start()
		p.program.Await("shop." + name + ": resuming")
		p.awaitEqual(name)
	}
}

// Between two chunks, a copy has no lock that DDL would wait for. The copy notices the DDL, although its query still
// succeeds.
func TestMySQLAlteredDuringCopy(t *testing.T) {
	kit.Long(t)
	p, db := mysqlPair(t, "CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t SELECT i, 1, 2 FROM "+
		series(5000)+"; ANALYZE TABLE t")
	proxy, awaitHeld, release := db.startProxy("WHERE TRUE", 1)
	p.program.Start(p.cli.Command("sync", proxy, "--into", "shop", "--jobs", "1", "--chunk-size", "16KiB"))
	awaitHeld()
	p.exec("SET lock_wait_timeout = 60; ALTER TABLE t RENAME COLUMN a TO b, RENAME COLUMN b TO a")
	release()
	p.program.Await("altered or truncated during the copy")
	p.awaitEqual("t")
}

// startProxy returns the URL of a proxy that holds back the messages with a text after the first n, until release.
func (m *mysql) startProxy(text string, n int32) (url string, awaitHeld, release func()) {
	listener := kit.Must(net.Listen("tcp", "127.0.0.1:0"))
	m.t.Cleanup(func() { listener.Close() })
	released, release := context.WithCancel(m.t.Context())
	var seen atomic.Int32
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", m.IP+":13306")
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		for buffer := make([]byte, 1<<16); err == nil; {
			size := 0
			size, err = client.Read(buffer)
			if bytes.Contains(buffer[:size], []byte(text)) && seen.Add(1) > n {
				<-released.Done()
			}
			_, _ = server.Write(buffer[:size]) // the client notices a failure
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
	awaitHeld = func() {
		kit.Until(m.t, func() error {
			if seen.Load() <= n {
				return fmt.Errorf("the proxy has seen only %d messages with %q", seen.Load(), text)
			}
			return nil
		})
	}
	return "mysql://root@" + listener.Addr().String() + "/shop?ssl-mode=DISABLED", awaitHeld, release
}
