package tables

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/internal/generate"
)

// loadedDataSet is a benchmark data set that has been loaded into each engine's storage.
type loadedDataSet struct {
	set   dataSet
	rows  int64
	files []string
	place engine.Place
	keys  map[string][]int64 // samples of columns
}

// preparedSets lets the workloads of a run share their tables. The key is a directory.
var preparedSets = map[string]*loadedDataSet{}

// sampledKeys is the number of keys sampled for point lookups, more than a benchmark run uses.
const sampledKeys = 4000

// sampleKeys picks existing values of a column for point lookups, the same in every run.
func (p *loadedDataSet) sampleKeys(column string) error {
	if p.keys[column] != nil {
		return nil
	}
	db, err := engine.OpenDuckDB(p.place.Duck+"?access_mode=read_only", p.place.Threads)
	if err != nil {
		return err
	}
	defer db.Close()
	keys, err := db.Integers(fmt.Sprintf("SELECT DISTINCT %s AS k FROM %s ORDER BY hash(k) LIMIT %d",
		column, p.set.name, sampledKeys))
	p.keys[column] = keys
	return err
}

// prepare loads a data set into each engine's storage. The other engines' files are cached between runs. Tarn's lake is
// rebuilt unless -reuse is set, because its format may have changed.
func prepare(ctx context.Context, b *harness.Bench, name string, rows int64) (*loadedDataSet, error) {
	p, err := locate(b, name, rows, b.Cache)
	if err != nil {
		return nil, err
	}
	key := filepath.Dir(p.place.Lake)
	if before := preparedSets[key]; before != nil {
		return before, nil
	}
	if err := p.fill(ctx, b); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	preparedSets[key] = p
	return p, nil
}

// locate finds the files of a data set, and makes the directory below parent
// where engines keep its rows.
func locate(b *harness.Bench, name string, rows int64, parent string) (*loadedDataSet, error) {
	d := dataSets[name]
	if d.rows > 0 {
		d.times = int(max(1, int64(d.times)*rows/generate.WholesaleRows))
		rows = d.rows * int64(d.times)
	}
	files, err := d.files(b, rows)
	if err != nil {
		return nil, harness.Unavailable(err)
	}
	dir := filepath.Join(parent, fmt.Sprintf("%s-%d", name, rows))
	place := engine.Place{
		Table:   name,
		Lake:    filepath.Join(dir, "lake"),
		Duck:    filepath.Join(dir, "duck.db"),
		Parquet: filepath.Join(dir, "rows.parquet"),
		Threads: b.Threads,
		TarnBin: b.Tarn,
	}
	return &loadedDataSet{
		keys:  map[string][]int64{},
		set:   d,
		rows:  rows,
		files: files,
		place: place,
	}, os.MkdirAll(dir, 0o755)
}

func (p *loadedDataSet) fill(ctx context.Context, b *harness.Bench) error {
	if !b.Reuse || !harness.Exists(p.place.Lake+".state") {
		if err := os.RemoveAll(p.place.Lake + ".state"); err != nil { // until the new lake is whole
			return err
		}
		log.Printf("%s: %d rows into Tarn", p.set.name, p.rows)
		if err := p.fillTarn(ctx, b); err != nil {
			return err
		}
		if err := engine.SaveState(ctx, p.place.Lake); err != nil {
			return err
		}
	}
	stamp := filepath.Join(filepath.Dir(p.place.Duck), "filled by DuckDB "+duckVersion())
	if harness.Exists(stamp) {
		return nil
	}
	log.Printf("%s: %d rows into DuckDB and Parquet", p.set.name, p.rows)
	if err := p.set.fillDuck(p.files, p.place.Duck, p.place.Parquet, b.Threads); err != nil {
		return err
	}
	return os.WriteFile(stamp, nil, 0o644)
}

// fillTarn loads the data set into a new lake, using the binary under test.
func (p *loadedDataSet) fillTarn(ctx context.Context, b *harness.Bench) error {
	rows, err := p.set.load(ctx, b, p.files, p.place.Lake)
	if err == nil && rows != p.rows {
		err = fmt.Errorf("%d rows were loaded; want %d", rows, p.rows)
	}
	return err
}

func removeAll(paths ...string) error {
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// duckVersion returns "" in a build without DuckDB, whose workloads then fail with the reason.
var duckVersion = sync.OnceValue(func() string {
	duck, err := engine.OpenDuckDB("", 1)
	if err != nil {
		return ""
	}
	defer duck.Close()
	return duck.Version()
})

// noteInput records the size of the input, and the version of DuckDB, which reads or generates it.
func noteInput(b *harness.Bench, name string, rows int64) {
	b.Note("%d rows of %s", rows, name)
	b.Origin.Versions["duckdb"] = duckVersion()
}
