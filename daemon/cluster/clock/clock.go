// Package clock detects a wrong wall clock on a node.
//
// Ordering and failure detection in Tarn never use wall clocks. Only durations that people set in
// days do: how long versions, tokens and certificates are valid. A clock that jumps must not expire
// them early. So a [Guard] compares the wall clock with the elapsed time and with the clocks of
// other nodes. For example, if the clock jumps a year ahead, Guard.Now continues with the old time
// until the jump has lasted for an hour or the other nodes confirm it.
//
// The package never sets the machine's clock.
package clock

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Tolerances and timeouts for clock errors.
const (
	// MaxSkew is the accepted difference from other clocks, and the largest jump that is ignored.
	MaxSkew = 500 * time.Millisecond
	// JumpTimeout is how long a jump must last until it is accepted without confirmation.
	JumpTimeout = time.Hour
	// observationLife is how long an offset that another node has measured stays valid.
	observationLife = 10 * time.Second
)

// Config has the wall clock and the monotonic clock that a Guard compares. It calls both while it is locked.
type Config struct {
	Wall    func() time.Time     // the wall clock, which may jump
	Elapsed func() time.Duration // a monotonic clock
}

// System returns the machine's wall clock and monotonic clock.
func System() Config {
	began := time.Now()
	return Config{Wall: time.Now, Elapsed: func() time.Duration { return time.Since(began) }}
}

// Guard detects jumps and skew of a node's wall clock, and provides a corrected time. It is safe for concurrent use.
type Guard struct {
	cfg Config

	mu     sync.Mutex
	base   time.Time     // last accepted wall time
	baseAt time.Duration // elapsed time at base
	jump   time.Duration // difference of the wall clock from base; 0: no jump
	jumpAt time.Duration // elapsed time at the jump

	ahead    time.Duration // difference from the other nodes, as one of them measured
	measured time.Duration // elapsed time at the measurement; 0: never
	last     time.Time     // last result of Now
}

// New returns a detector for wall clock errors (Guard), which starts by trusting the current time.
func New(cfg Config) *Guard {
	return &Guard{cfg: cfg, base: cfg.Wall().Round(0), baseAt: cfg.Elapsed()}
}

// update detects wall clock jumps by comparing it with the monotonic clock. Small differences, as from NTP adjustments,
// are accepted at once; a jump only when it has lasted for JumpTimeout.
func (g *Guard) update() (wall time.Time, at time.Duration) {
	wall = g.cfg.Wall().Round(0)
	at = g.cfg.Elapsed()
	off := wall.Sub(g.base.Add(at - g.baseAt))
	switch {
	case off.Abs() <= MaxSkew:
		g.jump = 0
	case g.jump == 0 || (off-g.jump).Abs() > MaxSkew: // a new jump
		g.jump = off
		g.jumpAt = at
	case at-g.jumpAt >= JumpTimeout:
		g.jump = 0
	}
	if g.jump == 0 {
		g.base = wall
		g.baseAt = at
	}

	return wall, at
}

// Observe records how far this clock is ahead of the other nodes, as one of them just measured. The
// value is negative if the clock is behind.
func (g *Guard) Observe(ahead time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, at := g.update()
	g.ahead = ahead
	g.measured = max(at, 1)
	if g.jump != 0 && ahead.Abs() <= MaxSkew { // the jump has corrected the clock
		g.base = g.cfg.Wall().Round(0)
		g.jump = 0
		g.baseAt = at
	}
}

// observed reports whether another node has recently measured this clock's offset.
func (g *Guard) observed(at time.Duration) bool {
	return g.measured > 0 && at-g.measured < observationLife
}

// Now returns the time to use: the wall clock, corrected if it differs from the other nodes or has
// jumped. It does not run backwards for a small difference, only when a clock that was far ahead is
// right again.
func (g *Guard) Now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, at := g.update()
	switch {
	case g.observed(at):
		if g.ahead.Abs() > MaxSkew {
			now = now.Add(-g.ahead)
		}
	case g.jump != 0:
		now = g.base.Add(at - g.baseAt)
	}
	if now.Before(g.last) && g.last.Sub(now) <= 2*MaxSkew {
		return g.last
	}

	g.last = now
	return now
}

// Accept confirms a clock jump, so that the wall clock is trusted again. It returns the time.
func (g *Guard) Accept() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.base = g.cfg.Wall().Round(0)
	g.baseAt = g.cfg.Elapsed()
	g.jump = 0
	g.last = g.base
	if g.observed(g.baseAt) && g.ahead.Abs() > MaxSkew {
		return g.base.Add(-g.ahead)
	}
	return g.base
}

// Wall returns the wall clock, corrected if it differs from the other nodes' clocks. Unlike Now, it does not hide clock
// jumps.
func (g *Guard) Wall() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	wall, at := g.update()
	if g.observed(at) && g.ahead.Abs() > MaxSkew {
		return wall.Add(-g.ahead)
	}
	return wall
}

// Wrong returns an error if the wall clock has jumped or differs from the other nodes' clocks.
func (g *Guard) Wrong() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, at := g.update()
	switch {
	case g.observed(at) && g.ahead.Abs() > MaxSkew:
		return fmt.Errorf("its clock is %s the other nodes'", aheadText(g.ahead))
	case g.jump != 0:
		return fmt.Errorf("its clock has jumped and is now %s the time before", aheadText(g.jump))
	}
	return nil
}

// Ahead returns how far the clock is ahead of the other nodes. Without a recent measurement it is
// the size of the last jump.
func (g *Guard) Ahead() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, at := g.update(); g.observed(at) {
		return g.ahead
	}
	return g.jump
}

func aheadText(d time.Duration) string {
	if d < 0 {
		return fmt.Sprintf("%v behind", (-d).Round(time.Millisecond))
	}
	return fmt.Sprintf("%v ahead of", d.Round(time.Millisecond))
}

// Offset is how far another node's clock is ahead of the local clock, with the error bound of the measurement.
type Offset struct{ Ahead, Error time.Duration }

// Measure computes the offset of another node's clock. sent and received are the local wall times of
// the request and the response, trip is the monotonic time between them, and theirs the time in the
// response. It returns false if the local clock has jumped during the request.
func Measure(sent, received time.Time, trip time.Duration, theirs time.Time) (Offset, bool) {
	sent = sent.Round(0)
	return Offset{theirs.Sub(sent.Add(trip / 2)), trip / 2}, (received.Sub(sent) - trip).Abs() <= MaxSkew
}

// Compare returns how far each clock is ahead of the median. The key "" is our own clock.
// Differences within the error of measurement count as 0. With only two clocks nobody can tell
// which is wrong, so both differ by half.
func Compare(offsets map[string]Offset) map[string]time.Duration {
	all := []time.Duration{0}
	for _, o := range offsets {
		all = append(all, o.Ahead)
	}

	slices.Sort(all)
	middle := all[len(all)/2]
	if len(all)%2 == 0 {
		middle = all[len(all)/2-1] + (middle-all[len(all)/2-1])/2
	}

	out := map[string]time.Duration{"": -middle}
	for node, o := range offsets {
		d := o.Ahead - middle
		if d.Abs() <= o.Error {
			d = 0
		}
		out[node] = d
	}

	return out
}
