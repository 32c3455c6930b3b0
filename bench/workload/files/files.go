// Package files measures the mount beside local Parquet files with the same rows and partitions, and the gateway beside
// plain file and S3 servers.
package files

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// Mount has the workloads of the FUSE mount.
var Mount = []harness.Workload{
	{
		Name:  "mount-warm",
		Title: "Repeated queries by DuckDB",
		Run:   withTables((*fixture).warm, lines, parts, orderLines, shopLines),
	},
	{
		Name:  "mount-first",
		Title: "The first and second query on a new mount",
		Run:   withTables((*fixture).firstTouch, lines, parts, orderLines, shopLines),
	},
	{
		Name:  "mount-list",
		Title: "ls -lR of 5,000 partitions",
		Run:   withTables((*fixture).list, many),
	},
	{
		Name:  "mount-row",
		Title: "The first row of a large file, on a new mount",
		Run:   withTables((*fixture).firstRow, large),
	},
	{
		Name:  "mount-stream",
		Title: "Sequential reads in each format",
		Run:   withTables((*fixture).stream, lines),
	},
	{
		Name:  "mount-cache",
		Title: "A query of all columns with memory for a tenth of the table",
		Run:   withTables((*fixture).smallCache, lines),
	},
}

// Gateway has the workloads that read tables through S3.
var Gateway = []harness.Workload{
	{
		Name:  "gateway-serve",
		Title: "Downloads beside http.FileServer",
		Run:   withTables((*fixture).serve, lines),
	},
	{
		Name:  "gateway-engines",
		Title: "DuckDB and Spark, beside a plain S3 server",
		Needs: []string{"engines", "spark", "versitygw"},
		Run:   withTables((*fixture).engines, lines, parts),
	},
}

// fixture is a node, and a DuckDB that reads its tables or their local copies.
type fixture struct {
	*harness.Bench
	localDir string // outlasts the run
	lakeDir  string
	node     *engine.Node
	duck     *engine.Duck
}

// withTables returns a workload that loads tables, and then measures.
func withTables(measure func(*fixture, context.Context) error, tables ...table) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) (err error) {
		name := fmt.Sprint("files-", b.Rows)
		f := &fixture{Bench: b, localDir: filepath.Join(b.Cache, name, "local"), lakeDir: b.ReusableDir(name + "-lake")}
		f.node, err = b.StartNode(ctx, f.lakeDir)
		if err != nil {
			return err
		}
		defer f.node.Close()
		f.duck, err = engine.OpenDuckDB("", b.Threads)
		if err != nil {
			return err
		}
		defer f.duck.Close()
		b.Origin.Versions["duckdb"] = f.duck.Version()

		// DuckDB's file cache would avoid reading the mount again.
		if err := f.duck.Exec("SET enable_external_file_cache = false"); err != nil {
			return err
		}
		for _, t := range tables {
			if err := f.prepare(ctx, t); err != nil {
				return fmt.Errorf("table %s: %w", t.name, err)
			}
		}
		return measure(f, ctx)
	}
}

func (b *fixture) recordBesideLocal(name string, ours, local harness.Timings) {
	b.Record(name, "ms", result.Tarn, ours...)
	b.Record(name, "ms", "local-files", local...)
}
