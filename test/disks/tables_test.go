package disks

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// query has the answer that the generator of its table has computed.
type query struct {
	name, sql, answer string
	columns           []string // that it needs
}

// load creates the table t, and loads rows for which add appends the values.
func load(t testing.TB, c *rpc.Client, table wire.CreateTable, rows int, add func(row int, to []array.Builder)) {
	table.Name = "t"
	kit.Must(c.CreateTable(t.Context(), table))
	b := array.NewRecordBuilder(memory.DefaultAllocator, (&schema.Schema{Fields: table.Fields}).Arrow())
	kit.Must(c.Load(t.Context(), "t", "", func(yield func(arrow.RecordBatch, error) bool) {
		for row := range rows {
			add(row, b.Fields())
			endsBatch := (row+1)%format.BlockRows == 0 || row+1 == rows
			if endsBatch && !yield(b.NewRecordBatch(), nil) {
				return
			}
		}
	}))
}

func integers(names ...string) (fields []schema.Field) {
	for _, name := range names {
		fields = append(fields, schema.Field{Name: name, Type: arrow.PrimitiveTypes.Int64})
	}
	return fields
}

// loadNumbers loads random numbers of 40 bits into partitions with a number of rows each, and returns their sum.
func loadNumbers(t testing.TB, c *rpc.Client, partitions, rows int) query {
	random := rand.New(rand.NewPCG(1, 2))
	sum := int64(0)
	table := wire.CreateTable{Fields: integers("part", "n"), PartitionBy: []string{"part"}}
	load(t, c, table, partitions*rows, func(row int, to []array.Builder) {
		n := random.Int64N(1 << 40)
		sum += n % 1000
		to[0].(*array.Int64Builder).Append(int64(row / rows))
		to[1].(*array.Int64Builder).Append(n)
	})
	return query{sql: "SELECT sum(n % 1000) FROM t", answer: fmt.Sprint(sum), columns: []string{"n"}}
}

// eventQueries are the queries of loadEvents.
type eventQueries struct {
	scans          []query // of one, two and three columns
	others         []query // of further columns
	recent, lookup query
}

// loadEvents loads events in the order of time, with 20 stored bytes a row. All but id and ts are uniformly random.
func loadEvents(t testing.TB, c *rpc.Client, rows int) eventQueries {
	fields := append(integers("id", "user_id", "item", "qty", "latency", "trace"),
		schema.Field{Name: "ts", Type: &arrow.TimestampType{Unit: arrow.Microsecond}},
		schema.Field{Name: "country", Type: arrow.BinaryTypes.String},
		schema.Field{Name: "status", Type: arrow.BinaryTypes.String},
		schema.Field{Name: "price", Type: arrow.PrimitiveTypes.Float64})
	var countries [50]string
	for i := range countries {
		countries[i] = fmt.Sprintf("country %02d", i)
	}
	statuses := []string{"new", "paid", "sent", "returned", "closed"}

	var sums struct {
		latency, user, item, filtered, recent, lookup int64
		cents                                         [len(countries)]int64
	}
	recentRows := int64(min(rows, 5_000_000))
	random := rand.New(rand.NewPCG(1, 2))
	load(t, c, wire.CreateTable{Fields: fields, SortBy: []string{"ts"}}, rows, func(row int, to []array.Builder) {
		id, user, item := int64(row), random.Int64N(20_000_000), random.Int64N(1_000_000)
		qty, latency := random.Int64N(100), random.Int64N(60_000)
		country, cents := random.IntN(len(countries)), random.Int64N(100_000)
		for i, value := range [...]int64{id, user, item, qty, latency, random.Int64N(1 << 62)} {
			to[i].(*array.Int64Builder).Append(value)
		}
		to[6].(*array.TimestampBuilder).Append(arrow.Timestamp(1_767_225_600_000_000 + id*250_000))
		to[7].(*array.StringBuilder).Append(countries[country])
		to[8].(*array.StringBuilder).Append(statuses[random.IntN(len(statuses))])
		to[9].(*array.Float64Builder).Append(float64(cents) / 100)

		sums.latency += latency
		sums.user += user
		sums.item += item
		sums.cents[country] += cents
		if user < 100_000 && latency > 100 {
			sums.filtered += qty
		}
		if id < recentRows {
			sums.recent += qty
		}
		if id == 77 {
			sums.lookup = qty
		}
	})

	best := 0
	for i, cents := range sums.cents {
		if cents > sums.cents[best] {
			best = i
		}
	}
	of := func(name, sql string, answer any, columns ...string) query {
		return query{name, sql, fmt.Sprint(answer), columns}
	}
	return eventQueries{
		scans: []query{
			of("sum", "SELECT sum(latency) FROM t", sums.latency, "latency"),
			of("group", "SELECT country FROM t GROUP BY 1 ORDER BY sum(price) DESC LIMIT 1", countries[best],
				"country", "price"),
			of("filter", "SELECT sum(qty) FROM t WHERE user_id < 100000 AND latency > 100", sums.filtered,
				"qty", "user_id", "latency"),
		},
		others: []query{
			of("users", "SELECT sum(user_id) FROM t", sums.user),
			of("items", "SELECT sum(item) FROM t", sums.item),
		},
		recent: of("sum", fmt.Sprint("SELECT sum(qty) FROM t WHERE id < ", recentRows), sums.recent),
		lookup: of("lookup", "SELECT qty FROM t WHERE id = 77", sums.lookup),
	}
}
