package kafka_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

type payload = map[string]any

func TestWebhookExamples(t *testing.T) {
	path := os.Getenv("TARN_WEBHOOK_EXAMPLES")
	if path == "" {
		t.Skip("this test needs GitHub's webhook examples: make integration SUITE=payloads")
	}
	var events []struct{ Examples []payload }
	parseJSON(kit.Must(os.ReadFile(path)), &events)
	var all []payload
	for _, event := range events {
		all = append(all, event.Examples...)
	}
	if len(all) < 300 {
		t.Fatalf("%s has only %d payloads", path, len(all))
	}

	for _, batch := range []int{1, 50} {
		t.Run(fmt.Sprint("batches of ", batch), func(t *testing.T) {
			seed := rand.Uint64()
			t.Logf("seed %d", seed)
			shuffled := slices.Clone(all)
			rand.New(rand.NewPCG(seed, 0)).Shuffle(len(all), func(i, j int) {
				shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
			})
			wantPayloadsKept(t, shuffled, batch)
		})
	}
}

func TestGeneratedPayloads(t *testing.T) {
	t.Parallel()
	for _, batch := range []int{1, 10} {
		t.Run(fmt.Sprint("batches of ", batch), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(batch), 0))
			var all []payload
			for range 40 {
				p := randomObject(rng, 3)
				props := payload{} // its keys are data
				for range 20 {
					props[fmt.Sprint("k", rng.IntN(5000))] = json.Number("1")
				}
				p["props"] = props
				all = append(all, p)
			}
			r := wantPayloadsKept(t, all, batch)
			if s := r.Table().Schema; !schema.IsJSON(s.Fields[s.Index("props")].Type) {
				t.Error("an object with very many keys is not JSON")
			}
		})
	}
}

// samples has values for each key of a generated payload. Those of one key differ in type, but mostly not in kind.
var samples = map[string][]any{
	"count": {json.Number("1"), json.Number("-7"), json.Number("9007199254740993"), json.Number("1e20")},
	"price": {json.Number("10"), json.Number("12.5"), json.Number("0.30000000000000004"), json.Number("1.0E-7")},
	"at":    {"2026-03-01", "2026-03-01T10:00:00Z", "2026-03-01T10:00:00.123456789+02:00"},
	"name":  {"ana", "17", "", `{"a":1}`, "null", "é\n\"\\"},
	"ok":    {true, false},
	"tags":  {[]any{}, []any{"a", nil}, payload{}},
}

func randomObject(rng *rand.Rand, depth int) payload {
	keys := slices.Sorted(maps.Keys(samples))
	object := payload{}
	for _, key := range keys {
		from := samples[key]
		switch n := rng.IntN(40); {
		case n == 0: // a conflict
			from = samples[keys[rng.IntN(len(keys))]]
		case n < 4:
			from = []any{nil}
		case n < 20:
			continue
		}
		object[key] = from[rng.IntN(len(from))]
	}
	if depth > 0 && rng.IntN(2) == 0 {
		object["child"] = randomObject(rng, depth-1)
	}
	if depth > 0 && rng.IntN(3) == 0 {
		object["items"] = []any{randomObject(rng, depth-1), randomObject(rng, depth-1)}
	}
	return object
}

// wantPayloadsKept sends payloads to a topic, and compares them with the rows, before and after a merge.
func wantPayloadsKept(t *testing.T, all []payload, batch int) *testnode.Node {
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (payload_number INT) WITH (topic = 'json')")
	var records []string
	for i, p := range all {
		p["payload_number"] = json.Number(fmt.Sprint(i))
		records = append(records, string(kit.Must(json.Marshal(p))))
	}
	for part := range slices.Chunk(records, batch) {
		k.Produce("t", kafkatest.Anonymous, values(part...))
	}
	r.Want(`SELECT "offset", reason FROM t$rejects`, "")

	wantRows := func(when string) {
		rows := rowsAsPayloads(r)
		kit.WantEqual(t, "rows "+when, len(rows), len(all))
		for i, row := range rows {
			if problem := difference("", all[i], row); problem != "" {
				t.Fatalf("payload %d, %s: %s", i, when, problem)
			}
		}
	}
	wantRows("before a merge")
	merger := merge.New(r.Engine.MergeConfig(r.Engine.Ingester()))         // with segments of the real size
	for table := r.Table(); len(table.Segments()) > 1; table = r.Table() { // a merge takes what fits into its memory
		inputs := slices.SortedFunc(table.All(), func(a, b *catalog.Segment) int { return int(a.Rows - b.Rows) })
		kit.Must(merger.Run(t.Context(), &merge.Job{Table: table, Parts: []merge.Part{{Inputs: inputs}}}))
	}
	wantRows("after a merge")
	return r
}

func rowsAsPayloads(r *testnode.Node) (rows []payload) {
	result := kit.Must(r.Client.Execute(r.T.Context(), wire.Statement{SQL: "SELECT * FROM t ORDER BY payload_number"}))
	for batch, err := range result.Batches() {
		if err != nil {
			r.T.Fatal(err)
		}
		for i := range int(batch.NumRows()) {
			row := payload{}
			for c, column := range batch.Columns() {
				var value any
				if column.IsValid(i) {
					parseJSON(schema.JSONOf(column)(nil, i), &value)
				}
				row[batch.ColumnName(c)] = value
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func parseJSON(text []byte, into any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	kit.Must(0, d.Decode(into))
}

// difference describes the first difference between two JSON values, or returns "". An absent key equals null, and
// times compare as instants.
func difference(path string, want, got any) string {
	switch want := want.(type) {
	case payload:
		if got, ok := got.(payload); ok {
			return objectDifference(path, want, got)
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			for i := range want {
				if problem := difference(fmt.Sprintf("%s[%d]", path, i), want[i], got[i]); problem != "" {
					return problem
				}
			}
			return ""
		}
	default:
		if isSameScalar(want, got) {
			return ""
		}
	}
	return fmt.Sprintf("%s is %T %.200v; want %T %.200v", path, got, got, want, want)
}

func objectDifference(path string, want, got payload) string {
	both := maps.Clone(got)
	maps.Copy(both, want)
	for key := range both {
		if problem := difference(path+"."+key, want[key], got[key]); problem != "" {
			return problem
		}
	}
	return ""
}

func isSameScalar(want, got any) bool {
	switch want := want.(type) {
	case json.Number:
		got, ok := got.(json.Number)
		return ok && exactly(want).Cmp(exactly(got)) == 0
	case string:
		got, ok := got.(string)
		return ok && normalized(got) == normalized(want)
	}
	return want == got
}

func exactly(n json.Number) *big.Rat {
	value, _ := new(big.Rat).SetString(string(n))
	return value
}

// normalized returns one spelling for each instant, and other texts unchanged. A time without a zone is in UTC.
func normalized(text string) string {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", time.DateOnly} {
		if at, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return at.UTC().Format(time.RFC3339Nano)
		}
	}
	return text
}
