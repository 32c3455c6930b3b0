package load

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// loadTogether loads all files in one commit.
func (l *Loader) loadTogether(ctx context.Context) error {
	var noncanonical []string
	once := rpc.Once{Noncanonical: func() []string { return noncanonical }}
	receipt, err := l.lake.LoadChanges(ctx, l.opts.Table, l.opts.changes(once), l.allBatches(ctx, &noncanonical))
	if err != nil {
		return l.withHint(err)
	}
	l.committed(Commit{Receipt: receipt}, len(l.opts.Files))
	return nil
}

// allBatches yields the rows of all input files. It collects in noncanonical the integer columns that a file spells in
// a non-canonical form, such as 17850.0.
func (l *Loader) allBatches(ctx context.Context, noncanonical *[]string) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		var first *arrow.Schema
		for _, path := range l.opts.Files {
			yieldSame := func(batch arrow.RecordBatch, err error) bool {
				if err == nil && first == nil {
					first = batch.Schema()
				}
				if err == nil && !batch.Schema().Equal(first) {
					yield(nil, otherColumnsError(path))
					return false
				}
				return yield(batch, err)
			}
			if !l.batchesOf(ctx, path, noncanonical, yieldSame) {
				return
			}
		}
	}
}

func otherColumnsError(path string) error {
	return fault.Errorf(fault.SchemaMismatch, "%s: has other columns than the files before it", path).
		WithHint("the files of one atomic upsert need the same columns; load them without --atomic")
}

// batchesOf yields one file's rows. It returns false after an error, or if yield returned false.
func (l *Loader) batchesOf(
	ctx context.Context, path string, noncanonical *[]string, yield func(arrow.RecordBatch, error) bool,
) bool {
	src, err := l.open(ctx, path)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer src.Close()
	l.reading(path, src)
	for batch, err := range l.acceptable(src) {
		if !yield(batch, err) || err != nil {
			return false
		}
	}
	l.finished(src)
	*noncanonical = append(*noncanonical, src.Noncanonical()...)
	return true
}
