package replica

import (
	"sync"
	"time"
)

// countdownTimer is a timer that ignores time in which the process is frozen or the machine sleeps. It counts short
// steps, and a step that spans such a pause still counts as one.
type countdownTimer struct {
	step  time.Duration
	end   func()
	mu    sync.Mutex
	left  int // steps; 0: expired, -1: stopped
	timer *time.Timer
}

// countdownSteps is the number of ticks in a countdown timer, so that a process freeze uses up at most a tenth of its
// time.
const countdownSteps = 10

func newCountdownTimer(d time.Duration, end func()) *countdownTimer {
	c := &countdownTimer{step: d / countdownSteps, end: end, left: countdownSteps}
	c.mu.Lock() // the first step may end before c.timer is set
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(c.step, c.next)
	return c
}

// next advances the countdown timer by one tick, and runs its callback after the last.
func (c *countdownTimer) next() {
	c.mu.Lock()
	if c.left > 0 {
		c.left--
	}
	over := c.left == 0
	if c.left > 0 {
		c.timer.Reset(c.step)
	}
	c.mu.Unlock()
	if over {
		c.end()
	}
}

// stop cancels the countdown timer. It returns false if the timer has already expired.
func (c *countdownTimer) stop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left == 0 {
		return false
	}
	c.left = -1
	c.timer.Stop()
	return true
}
