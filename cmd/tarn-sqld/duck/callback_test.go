package duck

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/test/kit"
)

// TestPanicInCallbackFailsTheStatement lets a statement's callbacks panic from the first on, then from the second on,
// and so forth.
func TestPanicInCallbackFailsTheStatement(t *testing.T) {
	db := open(t, Options{MemoryBytes: 256 << 20, Threads: 1}).db
	for _, test := range []struct {
		text, want string
		callbacks  int64 // at least
	}{
		{"SELECT sum(n) FROM t", "3", 3},
		{"SELECT has_token('a ' || range, 'a') FROM range(1)", "true", 2},
		{"SELECT count(to_timestamp(range)::TIMESTAMPTZ_NS) FROM range(3)", "3", 1},
		{"SELECT count(TRY_CAST(to_timestamp(range) AS TIMESTAMPTZ_NS)) FROM range(3)", "3", 1},
	} {
		for healthy := int64(0); ; healthy++ {
			c := kit.Must(db.Connect(t.Context()))
			kit.NoError(t, c.AddTable("t", numbers(3)))
			var calls atomic.Int64
			stop := contain.Inject(func(point string) bool { return point == inCallback && calls.Add(1) > healthy })
			got, err := query(c, test.text)
			stop()
			c.Close()

			if calls.Load() <= healthy {
				if err != nil || got != test.want || healthy < test.callbacks {
					t.Errorf("%s: got %q, %v with %d callbacks", test.text, got, err, healthy)
				}
				break
			}
			if err == nil || !strings.Contains(err.Error(), "(panic)") {
				t.Errorf("%s: got %q, %v after a panic in callback %d", test.text, got, err, healthy+1)
			}
		}
	}
}
