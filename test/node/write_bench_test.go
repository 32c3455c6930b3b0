package node_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

func upsert(t testing.TB, c *rpc.Client, table string, rows arrow.RecordBatch) {
	if _, err := c.Upsert(t.Context(), table, rows); err != nil {
		t.Error(err)
	}
}

func newQuietCluster(t testing.TB, nodes int) *testnode.Cluster {
	c := &testnode.Cluster{T: t}
	c.Form(nodes)
	return c
}

// measureWrites shares b.N calls among concurrent clients, and reports their rate and the CPU time of the process.
func measureWrites(b *testing.B, clients int, write func(client, call int)) {
	var calls atomic.Int64
	var wg sync.WaitGroup
	before := processCPU()
	b.ResetTimer()
	for c := range clients {
		wg.Go(func() {
			for call := int(calls.Add(1)); call <= b.N; call = int(calls.Add(1)) {
				write(c, call)
			}
		})
	}
	wg.Wait()

	b.StopTimer()
	b.ReportMetric(milliseconds(processCPU()-before)/float64(b.N), "cpu-ms/op")
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
}

// BenchmarkWriteUpdates updates different rows in a table of a million. The clients are spread over the first "through"
// nodes.
func BenchmarkWriteUpdates(b *testing.B) {
	for _, with := range []struct{ nodes, through, clients int }{
		{1, 1, 1}, {1, 1, 32}, {3, 1, 32}, {3, 3, 32}, {3, 3, 1},
	} {
		b.Run(fmt.Sprintf("nodes=%d/through=%d/clients=%d", with.nodes, with.through, with.clients),
			func(b *testing.B) {
				daemon.LimitMemory(int64(with.nodes) * daemon.DefaultMemoryLimit)
				defer daemon.LimitMemory(daemon.DefaultMemoryLimit)
				cluster := newQuietCluster(b, with.nodes)
				var clients []*rpc.Client
				for i := range with.clients {
					clients = append(clients, cluster.Dial(i%with.through))
				}
				testnode.CreateAccounts(b, clients[0], "t", kit.Size(10_000, 1_000_000))
				measureWrites(b, with.clients, func(c, call int) {
					testnode.Execute(b, clients[c], "UPDATE t SET n = n + 1 WHERE id = %d", call*7919%1e6)
				})
			})
	}
}

// BenchmarkWriteMerge changes 100,000 rows of a million, alone and beside upserts of other rows. Its CPU time includes
// the upserts, whose client never pauses, and excludes tarn-sqld.
func BenchmarkWriteMerge(b *testing.B) {
	for _, upserts := range []bool{false, true} {
		b.Run(fmt.Sprint("upserts=", upserts), func(b *testing.B) {
			cluster := &testnode.Cluster{T: b, Config: daemon.Config{SQLD: testproc.SQLD}}
			cluster.Form(1)
			c := cluster.Dial(0)
			testnode.CreateAccounts(b, c, "t", kit.Size(10_000, 1_000_000))
			testnode.CreateAccounts(b, c, "source", kit.Size(1000, 100_000))
			testnode.Execute(b, c, "SELECT row_number() OVER ()") // starts tarn-sqld
			var done atomic.Bool
			calls := 0
			var wg sync.WaitGroup
			wg.Go(func() {
				for ; upserts && !done.Load(); calls++ {
					upsert(b, c, "t", testnode.Accounts(10, func(int) int { return 10*rand.N(100_000) + 9 }))
				}
			})
			measureWrites(b, 1, func(_, call int) {
				testnode.Execute(b, c,
					"MERGE INTO t USING source s ON t.id = 10 * s.id + %d WHEN MATCHED THEN UPDATE SET n = s.n", call%9)
			})
			done.Store(true)
			wg.Wait()
			b.ReportMetric(float64(calls)/float64(b.N), "upserts/op")
		})
	}
}

// BenchmarkWriteUpsertBytes writes 100 new or random keys to a table of 10 million rows, of which a tenth is deleted.
func BenchmarkWriteUpsertBytes(b *testing.B) {
	r := testnode.StartWithDisks(b, 1)
	rows := kit.Size(10_000, 10_000_000)
	last := rows
	testnode.CreateAccounts(b, r.Client, "t", last)
	testnode.Execute(b, r.Client, "DELETE FROM t WHERE noise %% 10 = 0")
	run := func(name string, id func(int) int) {
		b.Run(name, func(b *testing.B) {
			before := bytesBelow(r.Config.Disks[0].Path)
			measureWrites(b, 1, func(int, int) { upsert(b, r.Client, "t", testnode.Accounts(100, id)) })
			b.ReportMetric(float64(bytesBelow(r.Config.Disks[0].Path)-before)/float64(b.N), "file-B/op")
		})
	}
	run("append", func(int) int { last++; return last })
	run("upsert", func(int) int { return rand.N(rows) })
}

// bytesBelow returns the size of all files on a disk, including its trash.
func bytesBelow(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, f fs.FileInfo, err error) error {
		if err == nil && !f.IsDir() {
			bytes += f.Size()
		}
		return nil
	})
	return bytes
}

const clickColumns = `(id BIGINT, "at" TIMESTAMPTZ, "user" VARCHAR, country VARCHAR, page VARCHAR, agent VARCHAR, ` +
	`amount DOUBLE)`

// clicks returns rows with clickColumns: the events of the stream benchmarks, which have 167 bytes as JSON.
func clicks(rows int) arrow.RecordBatch {
	text := arrow.BinaryTypes.String
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "at", Type: arrow.FixedWidthTypes.Timestamp_us},
		{Name: "user", Type: text},
		{Name: "country", Type: text},
		{Name: "page", Type: text},
		{Name: "agent", Type: text},
		{Name: "amount", Type: arrow.PrimitiveTypes.Float64},
	}, nil))
	for row := range int64(rows) {
		b.Field(0).(*array.Int64Builder).Append(1e9 + row)
		b.Field(1).(*array.TimestampBuilder).Append(arrow.Timestamp(18e14 + 1000*row))
		country := []string{"DE", "FR", "US", "JP"}[rand.N(4)]
		for i, value := range []string{
			fmt.Sprint("user-", rand.N(1_000_000)), country, fmt.Sprint("/products/", rand.N(10_000)),
			"Mozilla/5.0 (X11; Linux x86_64)",
		} {
			b.Field(2 + i).(*array.StringBuilder).Append(value)
		}
		b.Field(6).(*array.Float64Builder).Append(float64(rand.N(50_000)) / 100)
	}
	return b.NewRecordBatch()
}

// BenchmarkWriteTables appends 100 rows at a time from 32 clients: events, and rows of three integers, for which a
// file's fixed cost dominates.
func BenchmarkWriteTables(b *testing.B) {
	for _, tables := range []int{1, 32} {
		b.Run(fmt.Sprint("events/tables=", tables), func(b *testing.B) {
			appendToTables(b, tables, clickColumns, clicks(100_000))
		})
	}
	for _, tables := range []int{1, 32} {
		b.Run(fmt.Sprint("integers/tables=", tables), func(b *testing.B) {
			appendToTables(b, tables, "(id BIGINT, n BIGINT, noise BIGINT)",
				testnode.Accounts(100_000, func(row int) int { return row }))
		})
	}
}

func appendToTables(b *testing.B, tables int, columns string, rows arrow.RecordBatch) {
	cluster := newQuietCluster(b, 1)
	var clients []*rpc.Client
	for i := range 32 {
		clients = append(clients, cluster.Dial(0))
		testnode.Execute(b, clients[i], "CREATE TABLE t%d %s", i, columns)
	}
	replica := cluster.Nodes[0].Engine.Catalog
	before := replica.View().Index()
	measureWrites(b, len(clients), func(c, call int) {
		first := int64(100*call) % rows.NumRows()
		_, err := clients[c].Append(b.Context(), fmt.Sprint("t", c%tables), rows.NewSlice(first, first+100))
		if err != nil {
			b.Error(err)
		}
	})
	b.ReportMetric(float64(replica.View().Index()-before)/float64(b.N), "entries/op")
}
