package fuse

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// batchLake counts the scans of a lake, and can spoil those of several segments.
type batchLake struct {
	Lake
	scans atomic.Int64
	spoil func(*expr.Query)
}

func (l *batchLake) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	l.scans.Add(1)
	if l.spoil != nil && len(q.Segments) > 1 {
		l.spoil(q)
	}
	return l.Lake.Scan(ctx, q)
}

func TestSmallFilesAreFetchedInBatches(t *testing.T) {
	const partitions = 40
	needMount(t)
	l := bucketLake{T: t, c: testnode.StartSecured(t, daemon.Config{NoMerge: true}).Client}
	l.sql("CREATE TABLE t (k BIGINT, s VARCHAR) PARTITION BY (k)")
	for _, parity := range []int{1, 0} { // so that the order of the table is not that of the listing
		var rows []string
		for i := parity; i < 5*partitions; i += 2 {
			rows = append(rows, fmt.Sprintf("(%d, 'row %d')", i%partitions, i))
		}
		l.sql("INSERT INTO t VALUES " + strings.Join(rows, ", "))
	}
	l.sql("DELETE FROM t WHERE s = 'row 77'")

	for _, tree := range []string{"", ".csv", ".arrow"} {
		read := func(lake *batchLake, reorder func([]string)) map[string][]byte {
			root := filepath.Join(mountLake(l, lake, Options{}), tree)
			paths := kit.Must(filepath.Glob(root + "/t/*/*"))
			reorder(paths)
			files := map[string][]byte{}
			for _, path := range paths {
				files[strings.TrimPrefix(path, root)] = kit.Must(os.ReadFile(path))
			}
			return files
		}

		alone := &batchLake{Lake: l.c}
		want := read(alone, slices.Reverse)
		if len(want) != partitions || alone.scans.Load() < partitions-fewScans {
			t.Fatalf("%q backwards: %d files took %d scans", tree, len(want), alone.scans.Load())
		}

		lakes := map[string]*batchLake{
			"healthy":      {Lake: l.c},
			"failing":      {Lake: l.c, spoil: func(q *expr.Query) { q.Segments = []string{"none"} }},
			"lacking rows": {Lake: l.c, spoil: func(q *expr.Query) { q.Offset = 1 }},
		}
		for name, lake := range lakes {
			for path, got := range read(lake, slices.Sort) {
				if !bytes.Equal(got, want[path]) {
					t.Errorf("%s: %s differs in a batch", name, path)
				}
			}
		}
		if scans := lakes["healthy"].scans.Load(); scans > fewScans {
			t.Errorf("%q in order: the files took %d scans", tree, scans)
		}
	}
}

// fewScans allows for the first files, and for the one with a deleted row, whose size as text is unknown.
const fewScans = 8
