package sidecar

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/progress"
)

func TestConcurrentStatementsShareCPUTime(t *testing.T) {
	at := func(totals ...time.Duration) func() time.Duration {
		return func() (total time.Duration) {
			total = totals[0]
			totals = totals[1:]
			return total
		}
	}
	var account cpuAccount
	var first, second progress.Meter
	endFirst := account.begin(&first, at(10, 50))
	endSecond := account.begin(&second, at(20, 0)) // the process has exited at its end
	endFirst()
	endSecond()
	if first.CPU() != 25 || second.CPU() != 15 {
		t.Errorf("got %d and %d; want 25 and 15", first.CPU(), second.CPU())
	}
}

func TestStatementIsChargedForItsProcess(t *testing.T) {
	var meter progress.Meter
	if _, err := ask(progress.With(t.Context(), &meter), newSidecar(t), "one"); err != nil || meter.CPU() == 0 {
		t.Errorf("got CPU time %v, %v", meter.CPU(), err)
	}
}
