package eval

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// grain is the precision that an expression needs of a timestamp column. Its result is constant during each local
// period of this length:
//
//	year(ts), date_trunc('week', ts), CAST(ts AS DATE)    a day
//	isodow(ts) * 24 + hour(ts)                            an hour
//	floor(epoch(ts) / 300) * 300                          five minutes, in UTC
type grain struct {
	seconds int64 // divides a day; 0: no grain
	zone    *time.Location
}

// grainOver returns the grain of a function that depends only on the period of x, if x is a timestamp column.
func grainOver(x Node, seconds int64, zone *time.Location) grain {
	c, ok := x.(*CastNode)
	if ok && c.X.Typ().ID() == arrow.TIMESTAMP && schema.IsZoned(c.X.Typ()) == schema.IsZoned(c.T) &&
		perSecond(c.X.Typ()) < perSecond(c.T) {
		x = c.X // only the unit changes
	}
	if _, ok := x.(*ColNode); !ok || x.Typ().ID() != arrow.TIMESTAMP {
		return grain{}
	}
	return grain{gcd(seconds, secondsPerDay), zone}
}

// grainOf returns the grain of an expression that reads one column. ok is false if it needs the exact values.
func grainOf(n Node) (g grain, ok bool) {
	switch n := n.(type) {
	case *funcNode:
		g = n.grain
	case *CastNode:
		g = n.grain()
	}
	if g.seconds > 0 {
		return g, true
	}

	for _, o := range Operands(n) {
		if isConst(o) {
			continue
		}
		own, ok := grainOf(o)
		if !ok || (g.seconds > 0 && own.zone != g.zone) {
			return grain{}, false
		}
		g = grain{gcd(g.seconds, own.seconds), own.zone}
	}
	return g, g.seconds > 0
}

func (c *CastNode) grain() grain {
	switch from := c.X.Typ(); {
	case c.T.ID() != arrow.DATE32 || isNanos(from):
		return grain{}
	case schema.IsZoned(from):
		return grainOver(c.X, secondsPerDay, c.zone)
	}
	return grainOver(c.X, secondsPerDay, time.UTC)
}

// start returns the start of the period that contains lo, in 1/per seconds. ok is false if the periods up to hi are
// irregular.
func (g grain) start(lo, hi, per int64) (_ int64, ok bool) {
	const farthest = 1 << 32 // seconds from 1970; up to here, epoch() does not round into the next period
	first := floorDiv(lo, per)
	last := floorDiv(hi, per)
	if first <= -farthest || last >= farthest {
		return 0, false
	}
	offset, _, until := offsetAround(first, g.zone)
	return (floorDiv(first+offset, g.seconds)*g.seconds - offset) * per, last < until
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a %= b
		a, b = b, a
	}
	return a
}
