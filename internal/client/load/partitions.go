package load

import (
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// Thresholds for the warning about over-partitioning. Many tiny partitions slow down loads and scans, because each
// partition has its own files.
const (
	manyPartitions = 1000
	tinyPartition  = 10_000 // rows
)

// warnPartitions prints a warning before the first batch is loaded if the load would
// create thousands of tiny partitions. It passes the batches on unchanged.
func (l *Loader) warnPartitions(
	src *source.Source, batches iter.Seq2[arrow.RecordBatch, error],
) iter.Seq2[arrow.RecordBatch, error] {
	if l.checked || len(l.table.PartitionBy) == 0 {
		return batches
	}
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil && !l.checked {
				l.checked = true
				_, read, size := src.Progress()
				if warning := partitionWarning(l.table, batch, float64(size)/float64(max(1, read))); warning != "" {
					l.notice("%s", warning)
				}
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

// partitionWarning estimates a file's partition count from its first batch, and returns a warning or "". scale is the
// file size divided by the batch size.
func partitionWarning(t wire.TableInfo, first arrow.RecordBatch, scale float64) string {
	seen := partitionsOf(t, first)
	if len(seen) == 0 {
		return ""
	}
	rows := int64(float64(len(seen)) * max(1, scale))
	partitions := estimateDistinct(seen, rows)
	if partitions < manyPartitions || rows/partitions >= tinyPartition {
		return ""
	}
	return fmt.Sprintf("warning: partitioning by %s makes about %d partitions of %s each, "+
		"which are slow to load and to scan; a coarser partition, such as %s, makes fewer",
		t.PartitionText(), partitions, fault.Count(max(1, rows/partitions), "row"), coarser(t))
}

// partitionsOf returns a partition key for each row of a batch. It returns nil if a partition column is missing; the
// load reports that error.
func partitionsOf(t wire.TableInfo, batch arrow.RecordBatch) []string {
	s := t.Schema.Schema()
	keys := make([]string, batch.NumRows())
	for _, by := range t.PartitionBy {
		at := batch.Schema().FieldIndices(s.Fields[s.ByID(by.FieldID)].Name)
		if len(at) != 1 {
			return nil
		}
		codes, err := schema.NewNumbering(by).Codes(batch.Column(at[0]))
		if err != nil {
			return nil
		}
		for i, code := range codes {
			keys[i] += strconv.Itoa(int(code)) + " "
		}
	}
	return keys
}

// estimateDistinct estimates a column's distinct count over the given number of rows, from the column's first values.
// It extrapolates the rate of new values in the sample's second half, which suits sorted files.
func estimateDistinct[T comparable](first []T, rows int64) int64 {
	seen := map[T]bool{}
	half := 0
	for i, v := range first {
		if i == len(first)/2 {
			half = len(seen)
		}
		seen[v] = true
	}
	distinct := int64(len(seen))
	rest := rows - int64(len(first))
	if rest <= 0 {
		return distinct
	}
	return distinct + (distinct-int64(half))*rest/int64(len(first)-len(first)/2)
}

// coarser suggests a partition expression with fewer values.
func coarser(t wire.TableInfo) string {
	s := t.Schema.Schema()
	by := t.PartitionBy[0]
	source := by.SourceType(s)
	text := by.Text(s)
	switch {
	case by.Kind == schema.Month:
		return strings.Replace(text, "month", "year", 1)
	case by.Kind == schema.Day, by.Kind == schema.Hour:
		return strings.Replace(text, string(by.Kind), "month", 1)
	case source.ID() == arrow.DATE32, source.ID() == arrow.TIMESTAMP:
		return "month(" + text + ")"
	case arrow.IsFloating(source.ID()):
		return "a rounded column"
	}
	return schema.Transform{Kind: schema.Bucket, FieldID: by.FieldID, Path: by.Path, N: 16}.Text(s)
}
