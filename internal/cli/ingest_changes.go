package cli

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// loadTogether puts all files into the table, as one commit.
func (in *ingest) loadTogether(ctx context.Context) error {
	var noncanonical []string
	once := client.Once{Noncanonical: func() []string { return noncanonical }}
	receipt, err := in.node.LoadChanges(ctx, in.flags.table, in.flags.changes(once), in.allBatches(ctx, &noncanonical))
	if err != nil {
		return in.withHint(err)
	}
	for _, path := range in.files {
		in.loaded = append(in.loaded, loadedFile{path, receipt})
	}
	in.count(receipt)
	in.progress.print("%s: %s, version %d", fault.Count(len(in.files), "file"), rowsText(receipt), receipt.Version)
	return nil
}

// allBatches yields the rows of all files. It adds the columns of Source.Noncanonical.
func (in *ingest) allBatches(ctx context.Context, noncanonical *[]string) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, path := range in.files {
			if !in.batchesOf(ctx, path, noncanonical, yield) {
				return
			}
		}
	}
}

// batchesOf yields the rows of one file. It reports false if yield did, or after an error.
func (in *ingest) batchesOf(ctx context.Context, path string, noncanonical *[]string, yield func(arrow.RecordBatch, error) bool) bool {
	src, err := in.open(ctx, path)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer src.Close()
	in.progress.watch(path, src)
	for batch, err := range in.acceptable(src) {
		if !yield(batch, err) || err != nil {
			return false
		}
	}
	_, read, _ := src.Progress()
	in.rejects.count += src.Rejects()
	in.bytes += read
	in.progress.finish(src)
	*noncanonical = append(*noncanonical, src.Noncanonical()...)
	return true
}

var ingestModes = []string{wire.ModeAppend, wire.ModeUpsert, wire.ModeDelete, wire.ModeReplace}

// checkMode rejects an unknown --mode, and flags that do not go with it.
func (f ingestFlags) checkMode() error {
	switch {
	case !slices.Contains(ingestModes, f.mode):
		return fault.Errorf(fault.InvalidArgument, "--mode %q is not one of %s%s", f.mode, strings.Join(ingestModes, ", "), fault.DidYouMean(f.mode, ingestModes))
	case f.where != "" && f.mode != wire.ModeReplace:
		return fault.Errorf(fault.InvalidArgument, "--replace-where is only for --mode replace")
	case f.sequenceBy != "" && !f.create && f.mode != wire.ModeUpsert && f.mode != wire.ModeDelete:
		return fault.Errorf(fault.InvalidArgument, "--sequence-by is only for --mode upsert or delete, and for a new table")
	}
	return nil
}

// changes returns what a load does with the rows of the table.
func (f ingestFlags) changes(once client.Once) client.Changes {
	if f.mode == wire.ModeAppend {
		return client.Changes{Once: once}
	}
	how := client.Changes{Once: once, Mode: f.mode, Where: f.where}
	if f.mode != wire.ModeReplace {
		how.SequenceBy = f.sequenceBy
	}
	return how
}

// rowsText says how many rows a load has changed, as in "3 rows (2 replaced)".
func rowsText(r wire.Receipt) string {
	text := fault.Count(r.Rows, "row")
	switch {
	case r.Replaced > 0:
		return fmt.Sprintf("%s (%d replaced)", text, r.Replaced)
	case r.Deleted > 0 && r.Rows > 0:
		return fmt.Sprintf("%s (instead of %d)", text, r.Deleted)
	case r.Deleted > 0:
		return fmt.Sprintf("%s deleted", fault.Count(r.Deleted, "row"))
	}
	return text
}

// count adds the rows of a commit to those of the run.
func (in *ingest) count(r wire.Receipt) {
	in.total.Rows += r.Rows
	in.total.Replaced += r.Replaced
	in.total.Deleted += r.Deleted
}
