package tables

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/bench/harness"
)

// eventMonths is the number of months over which the generated events are evenly spread.
const eventMonths = 80

var (
	firstEvent = time.Date(2018, time.January, 1, 0, 0, 0, 0, time.UTC)
	lastEvent  = firstEvent.AddDate(0, eventMonths, 0)
)

var (
	countries = []string{"Brazil", "Canada", "France", "Germany", "India", "Japan", "Kenya", "Norway", "Peru", "Spain"}
	devices   = []string{"desktop", "phone", "tablet", "television"}
)

// events returns a data set that is partitioned by month. Its rows are sorted by time, or shuffled.
func events(sorted bool) dataSet {
	return dataSet{
		name: "events", times: 1, partitionBy: "month(at)",
		files: func(b *harness.Bench, rows int64) ([]string, error) { return eventsCSV(b, rows, sorted) },
		types: []column{
			{"id", "BIGINT"}, {"at", "TIMESTAMP"}, {"customer", "BIGINT"}, {"country", "VARCHAR"},
			{"device", "VARCHAR"}, {"page", "VARCHAR"}, {"amount", "DECIMAL(12,2)"},
		},
	}
}

// eventRows is the number of events that a run loads: half of -rows, 3,000,000 by default.
func eventRows(b *harness.Bench) int64 { return b.Rows / 2 }

func eventsCSV(b *harness.Bench, rows int64, sorted bool) ([]string, error) {
	name := fmt.Sprintf("events-%d.csv", rows)
	if sorted {
		name = fmt.Sprintf("events-%d-sorted.csv", rows)
	}
	file := filepath.Join(b.Cache, name)
	return []string{file}, writeOnce(b, file, func(f *os.File) error { return writeEvents(f, rows, sorted) })
}

func writeEvents(f *os.File, rows int64, sorted bool) error {
	w := bufio.NewWriterSize(f, 1<<20)
	w.WriteString("id,at,customer,country,device,page,amount\n")
	var order []int
	if !sorted {
		order = rand.New(rand.NewPCG(seed, 0)).Perm(int(rows))
	}
	var line []byte
	for i := range rows {
		if !sorted {
			i = int64(order[i])
		}
		line = appendEvent(line[:0], i, rows)
		w.Write(line)
	}
	return w.Flush() // which returns the first error of all writes
}

// appendEvent appends the CSV line for row i of the generated events table, counted from 0.
func appendEvent(line []byte, i, rows int64) []byte {
	var source rand.PCG
	source.Seed(seed, uint64(i))
	r := rand.New(&source)
	seconds := int64(lastEvent.Sub(firstEvent) / time.Second)
	at := firstEvent.Add(time.Duration(i*seconds/rows) * time.Second)

	line = strconv.AppendInt(line, i+1, 10)
	line = at.AppendFormat(append(line, ','), time.DateTime)
	line = strconv.AppendInt(append(line, ','), 1+r.Int64N(100_000), 10)
	line = append(append(line, ','), countries[r.IntN(len(countries))]...)
	line = append(append(line, ','), devices[r.IntN(len(devices))]...)
	line = strconv.AppendInt(append(line, ",/products/"...), 1+r.Int64N(5000), 10)
	return fmt.Appendf(line, ",%d.%02d\n", r.IntN(500), r.IntN(100))
}
