// Package generate generates example tables from a seed: products, orders, order lines and clicks of a retail shop, for
// the demo and the tests, and a wide table of a wholesaler, for the benchmarks.
//
// The rows resemble those of real shops: few products and customers make most of the sales, there are quiet nights and
// a busy December, returns, guests without an id, late rows, and descriptions in many scripts.
//
// The same seed and number of rows give the same rows on every machine, because all calculations use integers and a
// random generator of this package. A golden test ensures that new versions do not change them. Each row depends only
// on its number, so that a table of any size needs the memory of one batch.
//
// The package writes no files, and does not connect to a cluster.
package generate

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// DefaultRows is the total number of rows in the demo's tables.
const DefaultRows = 2_000_000

// Table is one generated table. It is safe for concurrent use.
type Table struct {
	Name        string
	Schema      *arrow.Schema
	PartitionBy []string // partition expressions, as tarn table create takes them
	SortBy      []string // columns
	Rows        int64    // how many rows Batches yields in all

	walk walk
}

// walk appends rows to b in the order of their arrival, and calls more after each. It stops if more returns
// false.
type walk func(b *array.RecordBuilder, more func() bool)

// Retail returns the tables of a shop with that number of rows in total. A negative number means 0.
func Retail(seed uint64, rows int64) []Table {
	s := newShop(seed, rows)
	return []Table{s.productTable(), s.orderTable(), s.lineTable(), s.clickTable()}
}

// batchRows is the approximate number of rows in a batch.
const batchRows = 8192

// Batches returns the rows in the order of their arrival. A batch is valid until the next iteration; call
// Retain to keep it longer. Each range over the sequence begins with the first row.
func (t Table) Batches() iter.Seq[arrow.RecordBatch] {
	return func(yield func(arrow.RecordBatch) bool) {
		b := array.NewRecordBuilder(memory.DefaultAllocator, t.Schema)
		defer b.Release()
		more := true
		emit := func() bool {
			batch := b.NewRecordBatch()
			defer batch.Release()
			more = yield(batch)
			return more
		}
		t.walk(b, func() bool { return b.Field(0).Len() < batchRows || emit() })
		if more && b.Field(0).Len() > 0 {
			emit()
		}
	}
}
