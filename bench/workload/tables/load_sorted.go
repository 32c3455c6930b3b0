package tables

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// The sorted load is defined for fullSortedRows. With fewer rows the node's merge target shrinks in proportion, so that
// a file always fills about three quarters of a segment.
const (
	sortedFiles    = 10
	fullSortedRows = 100_000_000
	fullTarget     = 256 << 20

	writtenPerStored = "written/stored"

	// mergePause exceeds the time from a commit to the merge that it causes.
	mergePause = 6 * time.Second
)

func loadSorted(ctx context.Context, b *harness.Bench) error {
	sample, err := loadSortedOnce(ctx, b)
	if err != nil {
		return err
	}
	noteInput(b, requestLog.name, b.Rows)
	b.Record("bytes", writtenPerStored, result.Tarn, sample.Parts[writtenPerStored])
	b.Record("table", "MB", result.Tarn, sample.Parts["MB"])
	b.Record("table", "segments", result.Tarn, sample.Parts["segments"])
	b.Record("node", "cpu-s", result.Tarn, sample.Value)
	return nil
}

func loadSortedTrial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	return harness.SingleRound("cpu-s", func() (harness.Sample, error) { return loadSortedOnce(ctx, b) }), nil
}

// loadSortedOnce loads the table e file by file into a node with 512 MiB, and waits for the merges. It counts all that
// the node's process writes, including the catalog and its answers.
func loadSortedOnce(ctx context.Context, b *harness.Bench) (harness.Sample, error) {
	files, err := writeSortedFiles(b)
	if err != nil {
		return harness.Sample{}, err
	}
	lake := filepath.Join(b.Dir, "lake")
	defer os.RemoveAll(lake)
	target := fmt.Sprintf("%dKiB", fullTarget*min(b.Rows, fullSortedRows)/fullSortedRows>>10)
	n, err := b.StartNode(ctx, lake, "--merge", "on", "--merge-target", target, "--memory-limit", "512MiB")
	if err != nil {
		return harness.Sample{}, err
	}
	defer n.Close()

	if _, err := n.Run(ctx, append([]string{"ingest", "e", "--create", "--sort-by", "ts"}, files...)...); err != nil {
		return harness.Sample{}, err
	}
	used := b.AwaitIdle(n.PID(), mergePause, 0.04)
	written, err := engine.ProcessWritten(n.PID())
	if err != nil {
		return harness.Sample{}, err
	}
	table, err := n.Client.Table(ctx, "e", expr.At{})
	if err != nil {
		return harness.Sample{}, err
	}

	const query = "SELECT count(*), sum(id) FROM e"
	answer, err := n.Answer(ctx, query)
	if err != nil {
		return harness.Sample{}, err
	}
	if want := fmt.Sprint([][]int64{{b.Rows, b.Rows * (b.Rows - 1) / 2}}); fmt.Sprint(answer) != want {
		return harness.Sample{}, fmt.Errorf("%s returns %v; want %s", query, answer, want)
	}
	return harness.Sample{Value: used.Seconds(), Parts: map[string]float64{
		writtenPerStored: float64(written) / float64(table.Bytes),
		"MB":             float64(table.Bytes) / 1e6,
		"segments":       float64(table.Segments),
	}}, nil
}

// writeSortedFiles divides the table e into Parquet files of consecutive rows.
func writeSortedFiles(b *harness.Bench) (files []string, err error) {
	script, err := requestLog.script(b, b.Dir)
	if err != nil {
		return nil, err
	}
	for i := range int64(sortedFiles) {
		file := filepath.Join(b.Dir, fmt.Sprintf("e-%d.parquet", i))
		files = append(files, file)
		script = append(script, fmt.Sprintf("COPY (FROM e WHERE id >= %d AND id < %d) TO '%s'",
			b.Rows*i/sortedFiles, b.Rows*(i+1)/sortedFiles, file))
	}

	db, err := engine.OpenDuckDB("", b.Threads)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	for _, statement := range script {
		if err := db.Exec(statement); err != nil {
			return nil, err
		}
	}
	return files, nil
}
