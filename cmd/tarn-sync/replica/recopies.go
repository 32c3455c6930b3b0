package replica

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

// recopyDelays spare the source if the reason for a new copy keeps coming back.
var recopyDelays = retry.Policy{Delay: 50 * time.Millisecond, MaxDelay: 10 * time.Minute}

// recopies has the last reason for a new copy, by source table.
type recopies map[string]recopy

type recopy struct {
	reason string
	count  int // in a row, for this reason
	at     time.Time
}

func (all *recopies) add(t *table) {
	next := recopy{reason: fmt.Sprintf("%.40s", t.Error), count: 1, at: time.Now()} // the rest may name a transaction
	if last := (*all)[t.Source]; last.reason == next.reason && time.Since(last.at) < 2*recopyDelays.MaxDelay {
		next.count += last.count
	}
	if *all == nil {
		*all = recopies{}
	}
	(*all)[t.Source] = next
}

// delay returns the time until any of the tables may be copied.
func (all recopies) delay(tables []*table) time.Duration {
	shortest := recopyDelays.MaxDelay
	for _, t := range tables {
		last := all[t.Source]
		shortest = min(shortest, max(0, recopyDelays.Backoff(max(1, last.count))-time.Since(last.at)))
	}
	return shortest
}
