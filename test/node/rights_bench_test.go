package node_test

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// BenchmarkRights compares the CPU times of a user's query and an equivalent administrator's query, including the
// client. The node has no result cache.
func BenchmarkRights(b *testing.B) {
	c := &testnode.Cluster{T: b}
	c.Form(1)
	c.CreateNumbers(0)
	for i := range kit.Size[int64](2, 4) {
		kit.Must(0, c.AppendNumbers(0, i*1_000_000, 1_000_000))
	}
	testnode.RunScript(b, c.Dial(0), `CREATE ROLE staff; CREATE ROLE analyst IN ROLE staff;
		CREATE USER ana IN ROLE analyst ATTRIBUTES (first = '1000000');
		CREATE TABLE small (n BIGINT); INSERT INTO small VALUES (1), (2); GRANT SELECT ON small, t TO staff;
		CREATE POLICY own ON t TO analyst USING (n >= user_attribute('first'))`)
	callers := []*rpc.Client{c.DialAs(0, "root", "admin"), c.DialAs(0, "laptop", "ana")}

	for _, w := range []struct {
		name    string
		turn    int       // queries
		queries [2]string // by caller
	}{
		{"grants-lookup", 200, [2]string{"SELECT n FROM small WHERE n = 2", "SELECT n FROM small WHERE n = 2"}},
		{
			"policy-lookup", 100,
			[2]string{"SELECT n FROM t WHERE n >= 1000000 AND n = 2345678", "SELECT n FROM t WHERE n = 2345678"},
		},
		{
			"policy-aggregate", 3,
			[2]string{
				"SELECT n % 10, sum(n) FROM t WHERE n >= 1000000 GROUP BY 1", "SELECT n % 10, sum(n) FROM t GROUP BY 1",
			},
		},
	} {
		b.Run(w.name, func(b *testing.B) {
			var spent [2]time.Duration
			for b.Loop() {
				for _, i := range []int{0, 1, 1, 0} { // short turns, so that both callers see the same machine load
					start := processCPU()
					for range w.turn {
						kit.Must(testnode.TrySQL(b.Context(), callers[i], w.queries[i]))
					}
					spent[i] += processCPU() - start
				}
			}
			b.ReportMetric(spent[1].Seconds()/spent[0].Seconds(), "ratio")
		})
	}
}
