package cluster

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// Limits of BenchmarkSteady.
const (
	maxSpace    = 10.0 // disk space of the cluster, in merged copies of the rows
	maxIdle     = 0.02 // cores that an idle node uses
	idleFor     = time.Minute
	steadyEvery = 100 * time.Millisecond
	steadyRows  = 1000 // of each append
)

// BenchmarkSteady appends 1,000 rows ten times a second to a cluster of three nodes. Old versions and the
// trash must not take much more space than the rows, and the nodes must be idle afterwards. It appends for an hour, or
// for TARN_BENCH_FOR.
func BenchmarkSteady(b *testing.B) {
	duration := kit.Must(time.ParseDuration(cmp.Or(os.Getenv("TARN_BENCH_FOR"), kit.Size("2s", "1h"))))
	c := &cluster{t: b, disks: 1, production: true}
	c.form(3)
	cl := c.dial()
	_, err := cl.CreateTable(b.Context(), wire.CreateTable{Name: "steady", Fields: []schema.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "value", Type: arrow.PrimitiveTypes.Float64},
		{Name: "name", Type: arrow.BinaryTypes.String},
	}})
	if err != nil {
		b.Fatal(err)
	}

	most := 0.0
	end := time.Now().Add(duration)
	tick := time.NewTicker(steadyEvery)
	defer tick.Stop()
	var appends sync.WaitGroup
	for n := int64(0); time.Now().Before(end); n++ {
		<-tick.C
		appends.Go(func() {
			if _, err := cl.Append(b.Context(), "steady", steadyBatch(n)); err != nil {
				b.Errorf("append %d: %v", n, err)
			}
		})
		if n%600 == 599 {
			times := c.space(cl, "steady")
			b.Logf("after %d minutes: %.1f times the space of one merged copy", (n+1)/600, times)
			if n > 600 { // after a minute there are few rows, and most of them are not merged yet
				most = max(most, times)
			}
		}
	}
	appends.Wait()
	last := c.space(cl, "steady")
	b.ReportMetric(max(last, most), "copies")
	if testing.Short() { // the limits assume that merges have run
		return
	}
	if max(last, most) > maxSpace {
		b.Errorf("the disks hold up to %.1f times the space of one merged copy, and %.1f at the end; want at most %.0f",
			most, last, maxSpace)
	}

	time.Sleep(2 * time.Minute) // merges end
	for _, n := range c.Running() {
		before := n.CPU()
		time.Sleep(idleFor)
		cores := (n.CPU() - before).Seconds() / idleFor.Seconds()
		b.ReportMetric(cores, n.Name+"-idle-cores")
		if cores > maxIdle {
			b.Errorf("%s uses %.3f cores when it is idle; want at most %.2f", n.Name, cores, maxIdle)
		}
	}
}

// steadyBatch has values that do not compress well, and names that do.
func steadyBatch(n int64) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "value", Type: arrow.PrimitiveTypes.Float64},
		{Name: "name", Type: arrow.BinaryTypes.String},
	}, nil))
	random := rand.New(rand.NewPCG(1, uint64(n)))
	for i := range int64(steadyRows) {
		b.Field(0).(*array.Int64Builder).Append(n*steadyRows + i)
		b.Field(1).(*array.Float64Builder).Append(random.NormFloat64())
		b.Field(2).(*array.StringBuilder).Append(fmt.Sprint("customer ", random.IntN(5000)))
	}
	return b.NewRecordBatch()
}

// space returns the disk space of the cluster in sizes of the table's newest version.
func (c *cluster) space(cl *rpc.Client, table string) float64 {
	c.t.Helper()
	list, err := cl.Segments(c.t.Context(), table, expr.At{})
	if err != nil {
		c.t.Fatal(err)
	}
	rows := int64(0)
	for _, s := range list.Segments {
		rows += s.Bytes
	}
	used := int64(0)
	for _, n := range c.Nodes {
		for _, disk := range n.Disks {
			for _, folder := range []string{"data", "packs", "trash"} {
				used += blocksIn(filepath.Join(disk, folder))
			}
		}
	}
	return float64(used) / float64(rows)
}

// blocksIn returns the space of all files below a directory, in bytes.
func blocksIn(dir string) (total int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // files may go meanwhile
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			total += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return total
}
