package shell

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

func TestProgressLine(t *testing.T) {
	for want, p := range map[string]wire.Progress{
		"running for 3.2 s; Ctrl-C cancels":                                     {},
		"running for 3.2 s ▕████▏     ▏ 42% of 30M rows read; Ctrl-C cancels":   {Rows: 12_600_000, Total: 30_000_000},
		"running for 3.2 s ▕██████████▏ 100% of 200 rows read; Ctrl-C cancels":  {Rows: 201, Total: 200},
		"running for 3.2 s ▕▏         ▏ 0% of 98.77k rows read; Ctrl-C cancels": {Total: 98_765},
	} {
		if got := progressLine(3210*time.Millisecond, p); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
