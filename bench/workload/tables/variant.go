package tables

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/bench/harness"
)

// loadRuns is the number of timed loads and changes. It is small, because they are slow and vary little.
const loadRuns = 3

// variant is one way to do the work of a case, such as a load by one engine.
type variant struct {
	engine string
	once   func() (time.Duration, error)
}

// inTurn records the seconds of each variant in each round. The variants alternate, so that noise affects all of them.
func inTurn(b *harness.Bench, name, unit string, variants ...*variant) error {
	for range min(b.Runs, loadRuns) {
		for _, v := range variants {
			took, err := v.once()
			if err != nil {
				return fmt.Errorf("%s: %w", v.engine, err)
			}
			b.Record(name, unit, v.engine, took.Seconds())
		}
	}
	return nil
}
