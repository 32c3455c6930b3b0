package tables

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"golang.org/x/sys/unix"
)

// database is a set of tables that all engines load from the same Parquet files, with the same partitions and sort
// keys.
type database struct {
	name   string
	tables []table
	// DuckDB statements that define the tables; dir is for their inputs
	script     func(b *harness.Bench, dir string) ([]string, error)
	presorted  bool // write the files in key order, because a node sorts only within a segment
	clickhouse bool // ClickHouse is a peer
	withCosts  bool // a suite also reports the CPU time of the load, and the stored bytes
}

type table struct {
	name       string
	monthOf    string // partition column; "": no partitions. DuckDB has none
	sortBy     string // comma-separated columns
	primaryKey string // only in Tarn
	clickhouse string // column definitions

	tarn   []string // further flags of tarn ingest
	duckdb []string // statements that follow the load

	inBucket bool // Tarn also has the Parquet file, as s3://files/NAME.parquet
}

func (t table) orderBy() string {
	if t.sortBy == "" {
		return ""
	}
	return " ORDER BY " + t.sortBy
}

// loadedDatabase is a database in the storage of each engine.
type loadedDatabase struct {
	*database
	dir   string
	rows  int64         // of all tables
	kinds []engine.Kind // Tarn first
	place engine.Place
}

func (db *loadedDatabase) file(t table) string { return filepath.Join(db.dir, t.name+".parquet") }

// loadedDatabases lets the workloads of a run share their tables.
var loadedDatabases = map[*database]*loadedDatabase{}

// locate returns the places of a database in the cache.
func (d *database) locate(b *harness.Bench) *loadedDatabase {
	dir := filepath.Join(b.Cache, fmt.Sprintf("%s-%d", d.name, b.Rows))
	db := &loadedDatabase{
		database: d,
		dir:      dir,
		kinds:    []engine.Kind{engine.TarnFlight, engine.DuckDB},
		place: engine.Place{
			Lake:    filepath.Join(dir, "lake"),
			Duck:    filepath.Join(dir, "duck.db"),
			Home:    filepath.Join(dir, "clickhouse"),
			Threads: b.Threads,
			TarnBin: b.Tarn,
			Flags:   b.PprofFlags(),
		},
	}
	if d.clickhouse {
		db.kinds = append(db.kinds, engine.MergeTree)
	}
	return db
}

// ownLake loads a database into a lake in b's directory, unless it is there already. Each of two builds has its own.
func ownLake(ctx context.Context, b *harness.Bench, d *database) (engine.Place, error) {
	db := d.locate(b)
	db.place.Lake = filepath.Join(b.Dir, d.name)
	if harness.Exists(db.place.Lake) {
		return db.place, nil
	}
	return db.place, db.fill(ctx, b)
}

// prepareDatabase loads a database into each engine, once per run.
func prepareDatabase(ctx context.Context, b *harness.Bench, d *database) (*loadedDatabase, error) {
	if db := loadedDatabases[d]; db != nil {
		return db, nil
	}
	db := d.locate(b)
	if !b.Reuse || !harness.Exists(db.place.Lake) {
		if err := db.fill(ctx, b); err != nil {
			return nil, fmt.Errorf("%s: %w", d.name, err)
		}
	}
	if err := db.count(); err != nil {
		return nil, err
	}
	loadedDatabases[d] = db
	return db, nil
}

// fill loads Tarn's lake anew. The Parquet files and the peers' storage are kept from the last run if their script is
// unchanged.
func (db *loadedDatabase) fill(ctx context.Context, b *harness.Bench) error {
	script, err := db.script(b, db.dir)
	if err != nil {
		return err
	}
	stamp := filepath.Join(db.dir, "definition")
	definition := fmt.Sprintln(duckVersion(), db.kinds, db.tables, script)
	if cached, _ := os.ReadFile(stamp); string(cached) != definition {
		log.Printf("%s: tables into Parquet and the peers", db.name)
		if err := removeAll(stamp, db.place.Lake); err != nil {
			return err
		}
		if err := db.fillPeers(ctx, script); err != nil {
			return err
		}
		if err := os.WriteFile(stamp, []byte(definition), 0o644); err != nil {
			return err
		}
	}

	log.Printf("%s: tables into Tarn", db.name)
	return db.loadTarn(ctx, b, db.place.Lake)
}

func (db *loadedDatabase) fillPeers(ctx context.Context, script []string) error {
	if err := os.MkdirAll(db.dir, 0o755); err != nil {
		return err
	}
	for _, t := range db.tables {
		from := "FROM " + t.name
		if db.presorted {
			from += t.orderBy()
		}
		script = append(script, fmt.Sprintf("COPY (%s) TO '%s'", from, db.file(t)))
	}
	if err := runDuck("", db.place.Threads, script); err != nil {
		return err
	}

	if err := db.loadDuck(db.place.Duck); err != nil || !slices.Contains(db.kinds, engine.MergeTree) {
		return err
	}
	return db.loadMergeTree(ctx)
}

// loadTarn loads the files into a new lake with tarn ingest.
func (db *loadedDatabase) loadTarn(ctx context.Context, b *harness.Bench, lake string) error {
	if err := os.RemoveAll(lake); err != nil {
		return err
	}
	n, err := b.StartNode(ctx, lake)
	if err != nil {
		return err
	}
	defer n.Close()

	for _, t := range db.tables {
		if err := db.ingest(ctx, n, t); err != nil {
			return err
		}
		if t.inBucket {
			if err := putInBucket(ctx, n, db.file(t)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (db *loadedDatabase) ingest(ctx context.Context, n *engine.Node, t table, flags ...string) error {
	args := []string{"ingest", t.name, db.file(t), "--create"}
	if t.monthOf != "" {
		args = append(args, "--partition-by", "month("+t.monthOf+")")
	}
	if t.sortBy != "" {
		args = append(args, "--sort-by", t.sortBy)
	}
	if t.primaryKey != "" {
		args = append(args, "--primary-key", t.primaryKey)
	}
	_, err := n.Run(ctx, slices.Concat(args, t.tarn, flags)...)
	return err
}

// loadDuck loads the files into a new DuckDB database, in the order of their sort keys.
func (db *loadedDatabase) loadDuck(path string) error {
	var statements []string
	for _, t := range db.tables {
		statements = append(statements, fmt.Sprintf("CREATE TABLE %s AS FROM '%s'%s", t.name, db.file(t), t.orderBy()))
		statements = append(statements, t.duckdb...)
	}
	if err := removeAll(path, path+".wal"); err != nil {
		return err
	}
	return runDuck(path, db.place.Threads, append(statements, "CHECKPOINT"))
}

// loadMergeTree loads the files into new ClickHouse tables, and merges each partition into one part.
func (db *loadedDatabase) loadMergeTree(ctx context.Context) error {
	if err := os.RemoveAll(db.place.Home); err != nil {
		return err
	}
	e, err := engine.Start(ctx, engine.MergeTree, db.place)
	if err != nil {
		return err
	}
	defer e.Stop()

	for _, t := range db.tables {
		keys := "ORDER BY (" + t.sortBy + ")"
		if t.monthOf != "" {
			keys = "PARTITION BY toYYYYMM(" + t.monthOf + ") " + keys
		}
		_, _, err := e.Ask(
			fmt.Sprintf("CREATE TABLE %s (%s) ENGINE = MergeTree %s", t.name, t.clickhouse, keys),
			fmt.Sprintf("INSERT INTO %s SELECT * FROM file('%s')", t.name, db.file(t)),
			fmt.Sprintf("OPTIMIZE TABLE %s FINAL", t.name))
		if err != nil {
			return err
		}
	}
	return nil
}

func (db *loadedDatabase) count() error {
	duck, err := engine.OpenDuckDB("", 1)
	if err != nil {
		return err
	}
	defer duck.Close()
	for _, t := range db.tables {
		counts, err := duck.Integers(fmt.Sprintf("SELECT count(*) FROM '%s'", db.file(t)))
		if err != nil {
			return err
		}
		db.rows += counts[0]
	}
	return nil
}

// loadParquet measures the CPU time of loading the dashboard's tables. Both engines sort the rows and make them
// durable.
func loadParquet(ctx context.Context, b *harness.Bench) error {
	db, err := prepareDatabase(ctx, b, shop)
	if err != nil {
		return err
	}

	ours := loadingCPU(engine.Tarn, func() error { return db.loadTarn(ctx, b, filepath.Join(b.Dir, "lake")) })
	duck := loadingCPU(engine.DuckDB, func() error { return db.loadDuck(filepath.Join(b.Dir, "duck.db")) })
	noteInput(b, db.name, db.rows)
	return inTurn(b, "load", "cpu-s", ours, duck)
}

// loadingCPU measures a load by the CPU time of this process, in which DuckDB runs, and of the processes that it starts
// and ends.
func loadingCPU(k engine.Kind, load func() error) *variant {
	once := func() (time.Duration, error) {
		before := harness.UsedCPU(unix.RUSAGE_SELF) + harness.UsedCPU(unix.RUSAGE_CHILDREN)
		err := load()
		return harness.UsedCPU(unix.RUSAGE_SELF) + harness.UsedCPU(unix.RUSAGE_CHILDREN) - before, err
	}
	return &variant{engine: string(k), once: once}
}
