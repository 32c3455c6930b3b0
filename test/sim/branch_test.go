package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

const cloneMark = "-clone-"

// sourceOf returns the table whose batches a table has: a clone has those of its source.
func sourceOf(table string) string {
	source, _, _ := strings.Cut(table, cloneMark)
	return source
}

// branch clones tables, changes the clones, rolls them back and drops them. Meanwhile both tables are merged.
func (w *work) branch(rng *rand.Rand) {
	for i := 1; !w.ended(); i++ {
		source := tables[rng.IntN(len(tables))]
		name := fmt.Sprint(source, cloneMark, i)
		if w.clone(rng, source, name, expr.At{}) {
			w.change(rng, name)
		}
		w.drop(rng, name)
		time.Sleep(time.Duration(rng.IntN(5000)) * time.Millisecond)
	}
}

// clone clones a version of a table. It reports false if the version has expired before.
func (w *work) clone(rng *rand.Rand, source, name string, at expr.At) (cloned bool) {
	w.until(rng, func(ctx context.Context, l *process) error {
		view, err := l.catalog().Read(ctx)
		if err != nil {
			return err
		}
		t, err := view.Snapshot(source, at)
		if err != nil {
			return err
		}
		err = l.must(ctx, catalog.Command{Change: &catalog.CloneTable{Name: source, As: name, At: t.Version}})
		cloned = err == nil || fault.IsCode(err, fault.TableExists) // an earlier try
		if cloned || fault.IsCode(err, fault.VersionNotFound) {
			return nil
		}
		return err
	})
	return cloned
}

// change deletes a batch from a clone and rolls it back, and compares its rows after each step.
func (w *work) change(rng *rand.Rand, name string) {
	first := w.rows(rng, name, expr.At{})
	if len(first) == 0 {
		return
	}
	b := slices.SortedFunc(maps.Keys(first), byName)[rng.IntN(len(first))]
	if rng.IntN(2) == 0 && w.nameVersion(rng, name) {
		defer func() { w.compare(name, "in its named version", w.namedRows(rng, name), first) }()
	}
	time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
	if !w.until(rng, func(ctx context.Context, l *process) error { return eraseOnce(ctx, l, name, b) }) {
		return
	}
	less := maps.Clone(first)
	delete(less, b)
	time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
	w.compare(name, "without a batch", w.rows(rng, name, expr.At{}), less)

	if rng.IntN(2) == 0 {
		return
	}
	expired := false
	if w.until(rng, func(ctx context.Context, l *process) error {
		view, err := l.catalog().Read(ctx)
		if err != nil {
			return err
		}
		history, err := view.History(name)
		if err != nil {
			return err
		}
		expired = history[0].Operation != "clone"
		if expired {
			return nil
		}
		return l.must(ctx, catalog.Command{Change: &catalog.RollbackTable{Name: name, To: history[0].Version}})
	}) && !expired {
		w.compare(name, "rolled back", w.rows(rng, name, expr.At{}), first)
	}
}

// nameVersion gives the newest version of a table the name "first".
func (w *work) nameVersion(rng *rand.Rand, table string) (named bool) {
	return w.until(rng, func(ctx context.Context, l *process) error {
		err := l.must(ctx, catalog.Command{Change: &catalog.NameVersion{NameVersion: wire.NameVersion{
			Table: table,
			Name:  "first",
		}}})
		if fault.IsCode(err, fault.Conflict) {
			return nil // an earlier try
		}
		return err
	})
}

// namedRows reads the version "first". If it has archived segments, namedRows reads a clone, as archive.Explain
// advises: only the segments of a table's newest version can be restored.
func (w *work) namedRows(rng *rand.Rand, table string) map[batchID][]int64 {
	at := expr.At{Name: "first"}
	if !w.c.cfg.vaults || !w.hasArchived(rng, table, at) {
		return w.rows(rng, table, at)
	}
	name := table + "-first"
	defer w.drop(rng, name)
	if !w.clone(rng, table, name, at) {
		w.c.check.fail("I15", "the named version of %s cannot be cloned", table)
		return nil
	}
	return w.rows(rng, name, expr.At{})
}

func (w *work) hasArchived(rng *rand.Rand, table string, at expr.At) (has bool) {
	w.until(rng, func(ctx context.Context, l *process) error {
		view, err := l.catalog().Read(ctx)
		if err != nil {
			return err
		}
		t, err := view.Snapshot(table, at)
		has = err == nil && t.Totals().Archived > 0
		return err
	})
	return has
}

// rows reads a version of a table on any node. It returns nil if no node answers.
func (w *work) rows(rng *rand.Rand, table string, at expr.At) (got map[batchID][]int64) {
	w.until(rng, func(ctx context.Context, l *process) error {
		view, err := l.catalog().Read(ctx)
		if err == nil {
			got, _, err = rowsOf(ctx, l, view, table, at)
		}
		return err
	})
	for _, rows := range got {
		slices.Sort(rows)
	}
	return got
}

// compare checks the rows of a clone (I15). Nil means that no node has answered.
func (w *work) compare(table, when string, got, want map[batchID][]int64) {
	if got != nil && !maps.EqualFunc(got, want, slices.Equal) {
		w.c.check.fail("I15", "%s, %s, has %d batches; want %d: %v", table, when, len(got), len(want), got)
	}
	w.c.check.note("clones compared")
}
