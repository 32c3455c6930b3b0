package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestCountdown: it ends on time, or not at all, and steps that are late count once.
func TestCountdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ended := time.Duration(0)
		c := newCountdownTimer(10*time.Second, func() { ended = time.Since(began) })
		time.Sleep(11 * time.Second)
		synctest.Wait()
		if ended != 10*time.Second || c.stop() {
			t.Errorf("it ended after %v, and could be stopped then", ended)
		}

		c = newCountdownTimer(10*time.Second, func() { t.Error("it was stopped") })
		time.Sleep(9 * time.Second)
		if !c.stop() {
			t.Error("it could not be stopped in time")
		}
		time.Sleep(time.Minute)

		ended = 0
		c = newCountdownTimer(time.Hour, func() { ended = 1 })
		c.next() // as a timer that fires when the process goes on after a day
		if ended != 0 || !c.stop() {
			t.Error("a late step has ended it")
		}
	})
}
