package tables

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// withoutIDs labels a table whose rows have no load ids.
const withoutIDs = "without load ids"

// loadIDs measures what the hidden column with each row's load costs the retail table. A sort by product scatters the
// rows of each file over the whole table.
func loadIDs(ctx context.Context, b *harness.Bench) error {
	set := dataSets["retail"]
	set.times = 1
	files, err := set.files(b, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", harness.ErrUnavailable, err)
	}
	n, err := b.StartNode(ctx, filepath.Join(b.Dir, "lake"))
	if err != nil {
		return err
	}
	defer n.Close()
	b.Note("%d files of retail, merged", len(files))

	for _, layout := range []struct {
		name, table string
		sortBy      []string
	}{
		{"in the order of its loads", "unsorted", nil},
		{"sorted by StockCode", "sorted", []string{"StockCode"}},
	} {
		tables := map[string]string{result.Tarn: layout.table, withoutIDs: layout.table + "_plain"}
		if err := set.loadTwice(ctx, n, files, tables[result.Tarn], tables[withoutIDs], layout.sortBy); err != nil {
			return err
		}

		var scans []*variant
		for _, label := range []string{result.Tarn, withoutIDs} {
			bytes, err := mergedBytes(ctx, n, tables[label])
			if err != nil {
				return err
			}
			b.Record(layout.name, "MB", label, float64(bytes)/1e6)
			scan := func() (time.Duration, error) { return scansCPU(ctx, n, tables[label]) }
			scans = append(scans, &variant{engine: label, once: scan})
		}
		if err := inTurn(b, fmt.Sprintf("%d scans, %s", loadIDScans, layout.name), "cpu-s", scans...); err != nil {
			return err
		}
	}
	return nil
}

// loadTwice loads files into one table with tarn ingest, and their rows into another one without a load history.
func (d dataSet) loadTwice(
	ctx context.Context, n *engine.Node, files []string, recorded, plain string, sortBy []string,
) error {
	args := []string{"ingest", recorded, "--create", "--types", d.typesFlag()}
	for _, column := range sortBy {
		args = append(args, "--sort-by", column)
	}
	if _, err := n.Run(ctx, slices.Concat(args, files)...); err != nil {
		return err
	}

	info, err := n.Client.Table(ctx, recorded, expr.At{})
	if err != nil {
		return err
	}
	columns := info.Schema.Schema()
	_, err = n.Client.CreateTable(ctx, wire.CreateTable{Name: plain, Fields: columns.Fields, SortBy: sortBy})
	if err != nil {
		return err
	}
	_, err = n.Client.Load(ctx, plain, "", d.batches(ctx, files, columns))
	return err
}

func mergedBytes(ctx context.Context, n *engine.Node, table string) (int64, error) {
	if _, err := n.Run(ctx, "table", "optimize", table); err != nil {
		return 0, err
	}
	info, err := n.Client.Table(ctx, table, expr.At{})
	return info.Bytes, err
}

const loadIDScans = 50

// scansCPU returns a node's CPU time for aggregations that do not name the hidden column.
func scansCPU(ctx context.Context, n *engine.Node, table string) (time.Duration, error) {
	before, err := n.CPU()
	if err != nil {
		return 0, err
	}
	for range loadIDScans {
		if err := n.Drain(ctx, "SELECT Country, sum(Quantity * UnitPrice) FROM "+table+" GROUP BY 1"); err != nil {
			return 0, err
		}
	}
	after, err := n.CPU()
	return after - before, err
}
