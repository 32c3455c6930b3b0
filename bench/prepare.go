package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/internal/generate"
	"golang.org/x/sys/unix"
)

// prepared is a benchmark data set that has been loaded into each engine's storage.
type prepared struct {
	set   dataSet
	rows  int64
	files []string
	place engine.Place
	keys  map[string][]int64 // samples of columns
}

// sampledKeys is the number of keys sampled for point lookups, more than a benchmark run uses.
const sampledKeys = 4000

// sampleKeys picks existing values of a column for point lookups, the same in every run.
func (p *prepared) sampleKeys(column string) error {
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
func (b *bench) prepare(ctx context.Context, name string, rows int64) (*prepared, error) {
	p, err := b.locate(name, rows, b.cache)
	if err != nil {
		return nil, err
	}
	key := filepath.Dir(p.place.Lake)
	if before := b.ready[key]; before != nil {
		return before, nil
	}
	if err := p.fill(ctx, b); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	b.ready[key] = p
	return p, nil
}

// locate finds the files of a data set, and makes the directory below parent
// where engines keep its rows.
func (b *bench) locate(name string, rows int64, parent string) (*prepared, error) {
	d := dataSets[name]
	if d.rows > 0 {
		d.times = int(max(1, int64(d.times)*rows/generate.WholesaleRows))
		rows = d.rows * int64(d.times)
	}
	files, err := d.files(b, rows)
	if err != nil {
		return nil, &unavailable{err}
	}
	dir := filepath.Join(parent, fmt.Sprintf("%s-%d", name, rows))
	place := engine.Place{
		Table:   name,
		Lake:    filepath.Join(dir, "lake"),
		Duck:    filepath.Join(dir, "duck.db"),
		Parquet: filepath.Join(dir, "rows.parquet"),
		Threads: b.threads,
		TarnBin: b.bin,
		Modules: b.modules,
	}
	return &prepared{
		keys:  map[string][]int64{},
		set:   d,
		rows:  rows,
		files: files,
		place: place,
	}, os.MkdirAll(dir, 0o755)
}

func (p *prepared) fill(ctx context.Context, b *bench) error {
	if !b.reuse || !there(p.place.Lake+".state") {
		if err := os.RemoveAll(p.place.Lake + ".state"); err != nil { // until the new lake is whole
			return err
		}
		b.say("%s: %d rows into Tarn", p.set.name, p.rows)
		if err := p.fillTarn(ctx, b); err != nil {
			return err
		}
		if err := engine.SaveState(ctx, p.place.Lake); err != nil {
			return err
		}
	}
	stamp := filepath.Join(filepath.Dir(p.place.Duck), "filled by DuckDB "+b.duckVersion)
	if there(stamp) {
		return nil
	}
	b.say("%s: %d rows into DuckDB and Parquet", p.set.name, p.rows)
	if err := p.set.fillDuck(p.files, p.place.Duck, p.place.Parquet, b.threads); err != nil {
		return err
	}
	return os.WriteFile(stamp, nil, 0o644)
}

// fillTarn loads the data set into a new lake, using the binary under test.
func (p *prepared) fillTarn(ctx context.Context, b *bench) error {
	rows, err := p.set.load(ctx, b, p.files, p.place.Lake)
	if err == nil && rows != p.rows {
		err = fmt.Errorf("%d rows were loaded; want %d", rows, p.rows)
	}
	return err
}

func there(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func removeAll(paths ...string) error {
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// bytesBelow adds up the sizes of the files at or below a path.
func bytesBelow(path string) (sum int64, err error) {
	err = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	return sum, err
}

// lock excludes concurrent runs, which would share the cached lakes and the cores. It is released when the process
// exits.
func (b *bench) lock() error {
	f, err := os.OpenFile(filepath.Join(b.cache, "LOCK"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	b.locked = f
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return nil
	}
	b.say("another run uses %s; waiting for its end (TARN_BENCH_CACHE names another folder)", b.cache)
	return unix.Flock(int(f.Fd()), unix.LOCK_EX)
}
