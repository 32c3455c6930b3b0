package lake

import (
	"runtime"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// parserAllocations returns how many objects the parser has allocated, according to the memory profile.
func parserAllocations() (objects int64) {
	runtime.GC() // publishes the profile
	var records []runtime.MemProfileRecord
	count, isComplete := runtime.MemProfile(nil, true)
	for !isComplete {
		records = make([]runtime.MemProfileRecord, 2*count)
		count, isComplete = runtime.MemProfile(records, true)
	}

	for _, record := range records[:count] {
		frames := runtime.CallersFrames(record.Stack())
		for frame, more := frames.Next(); more; frame, more = frames.Next() {
			if strings.Contains(frame.Function, "/syntax.(*parser).") {
				objects += record.AllocObjects
				break
			}
		}
	}
	return objects
}

// TestQueryIsParsedOnce counts parses by their allocations, so it must not run in parallel with other tests. The query
// is long, so that the short texts which the engine parses too do not count.
func TestQueryIsParsedOnce(t *testing.T) {
	c := testnode.Start(t, daemon.Config{}).Client
	kit.Must(c.SQL(t.Context(), "CREATE TABLE t (x BIGINT)"))
	engine := New(openDB(t), c)
	query := "SELECT " + strings.Repeat("x, ", 300) + "sum(x) OVER () FROM t"

	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	start := parserAllocations()
	parseText(query)
	afterParse := parserAllocations()
	kit.Must(engine.Query(t.Context(), transport.Forward(query))).Close()

	parses := float64(parserAllocations()-afterParse) / float64(afterParse-start)
	if !(0.5 < parses && parses < 1.5) {
		t.Errorf("the query is parsed %.1f times; want once", parses)
	}
}
