package cli

import (
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/schema"
)

// A load that makes this many partitions of so few rows each is slow, and so is every
// later scan, because each partition has files of its own.
const (
	manyPartitions = 1000
	tinyPartition  = 10_000 // rows
)

// warnPartitions prints a warning before the first batch is loaded if the load would
// create thousands of tiny partitions. It passes the batches on unchanged.
func (in *ingest) warnPartitions(src *source.Source, batches iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	if in.checked || len(in.table.PartitionBy) == 0 {
		return batches
	}
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil && !in.checked {
				in.checked = true
				_, read, size := src.Progress()
				if warning := partitionWarning(in.table, batch, float64(size)/float64(max(1, read))); warning != "" {
					in.progress.print("%s", warning)
				}
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

// partitionWarning estimates the partitions of a file from its first batch. scale is the
// size of the file relative to that of the batch. It returns "" if all is well.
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
	return fmt.Sprintf("warning: partitioning by %s makes about %d partitions of %s each, which are slow to load and to scan; a coarser partition, such as %s, makes fewer",
		partitionText(t), partitions, fault.Count(max(1, rows/partitions), "row"), coarser(t))
}

// partitionsOf returns a key for each row of a batch, which is the same for rows of the
// same partition. It returns nil if the batch lacks a column, which the load reports.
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

// estimateDistinct estimates how many distinct values a column of so many rows has, from
// its first values. If the second half of these still brings new values, as in a sorted
// file, the rest is assumed to do so at the same rate.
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
	column := s.Fields[s.ByID(by.FieldID)]
	text := by.Text(s)
	switch {
	case by.Kind == schema.Month:
		return strings.Replace(text, "month", "year", 1)
	case by.Kind == schema.Day, by.Kind == schema.Hour:
		return strings.Replace(text, string(by.Kind), "month", 1)
	case column.Type.ID() == arrow.DATE32, column.Type.ID() == arrow.TIMESTAMP:
		return "month(" + text + ")"
	}
	return schema.Transform{Kind: schema.Bucket, FieldID: by.FieldID, N: 16}.Text(s)
}
