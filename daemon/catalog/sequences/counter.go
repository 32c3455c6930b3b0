package sequences

import (
	"cmp"
	"math"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// This file has the arithmetic of a sequence. Distances are unsigned, because they can exceed an int64.

func integerRange(bits int) (least, most int64) {
	return math.MinInt64 >> (64 - bits), math.MaxInt64 >> (64 - bits)
}

// New returns a sequence without a name, with PostgreSQL's defaults for the missing options.
func New(id string, o schema.SequenceOptions) (*Sequence, error) {
	q := &Sequence{SequenceDefinition: wire.SequenceDefinition{ID: id, Bits: 64, Increment: 1, Cache: 1}}
	o.NoMin = true
	o.NoMax = true
	if err := q.setRange(o); err != nil {
		return nil, err
	}
	q.Start, _ = q.ends()
	o.Restart = true
	return q, q.SetOptions(o)
}

// setRange applies the options that decide the direction and the limits.
func (q *Sequence) setRange(o schema.SequenceOptions) error {
	oldLeast, oldMost := integerRange(q.Bits)
	q.Bits = cmp.Or(o.Bits, q.Bits)
	if err := q.checkType(); err != nil {
		return err
	}
	least, most := integerRange(q.Bits)
	q.Increment = *cmp.Or(o.Increment, &q.Increment)

	switch {
	case o.Min != nil:
		q.Min = *o.Min
	case o.NoMin && q.Increment > 0:
		q.Min = 1
	case o.NoMin || q.Min == oldLeast:
		q.Min = least
	}
	switch {
	case o.Max != nil:
		q.Max = *o.Max
	case o.NoMax && q.Increment < 0:
		q.Max = -1
	case o.NoMax || q.Max == oldMost:
		q.Max = most
	}
	return nil
}

// SetOptions applies the options of CREATE SEQUENCE or ALTER SEQUENCE.
func (q *Sequence) SetOptions(o schema.SequenceOptions) error {
	if err := q.setRange(o); err != nil {
		return err
	}
	q.Start = *cmp.Or(o.Start, &q.Start)
	q.Cache = *cmp.Or(o.Cache, &q.Cache)
	q.Cycle = *cmp.Or(o.Cycle, &q.Cycle)
	if o.Restart {
		q.setCounter(wire.SequenceCounter{Last: *cmp.Or(o.RestartWith, &q.Start)})
	}
	return q.Check()
}

// options returns the options that a new identity column needs for the same definition.
func (q *Sequence) options() *schema.SequenceOptions {
	plain, _ := New("", schema.SequenceOptions{Bits: q.Bits, Increment: &q.Increment}) // q is valid
	first, _ := q.ends()
	return &schema.SequenceOptions{
		Increment: unlessEqual(q.Increment, 1),
		Start:     unlessEqual(q.Start, first),
		Min:       unlessEqual(q.Min, plain.Min),
		Max:       unlessEqual(q.Max, plain.Max),
		Cache:     unlessEqual(q.Cache, 1),
		Cycle:     unlessEqual(q.Cycle, false),
	}
}

func unlessEqual[T comparable](value, usual T) *T {
	if value == usual {
		return nil
	}
	return &value
}

func invalidSequence(format string, args ...any) error {
	return fault.Errorf(fault.InvalidArgument, format, args...).WithState(fault.InvalidValue)
}

func (q *Sequence) checkType() error {
	if q.Bits != 16 && q.Bits != 32 && q.Bits != 64 {
		return invalidSequence("the type of a sequence must be SMALLINT, INTEGER or BIGINT")
	}
	return nil
}

// Check rejects a definition or a counter that contradicts itself.
func (q *Sequence) Check() error {
	if err := q.checkType(); err != nil {
		return err
	}
	switch least, most := integerRange(q.Bits); {
	case q.Increment == 0:
		return invalidSequence("INCREMENT must not be zero")
	case q.Cache < 1:
		return invalidSequence("CACHE (%d) must be greater than zero", q.Cache)
	case q.Min < least || q.Max > most:
		return invalidSequence("MINVALUE (%d) and MAXVALUE (%d) must fit the type of the sequence", q.Min, q.Max)
	case q.Min >= q.Max:
		return invalidSequence("MINVALUE (%d) must be less than MAXVALUE (%d)", q.Min, q.Max)
	case !q.contains(q.Start):
		return invalidSequence("the START value (%d) must be from %d to %d", q.Start, q.Min, q.Max)
	case !q.contains(q.Last):
		return invalidSequence("the RESTART value (%d) must be from %d to %d", q.Last, q.Min, q.Max)
	}
	return nil
}

func (q *Sequence) contains(value int64) bool { return q.Min <= value && value <= q.Max }

// ends returns the limits in the order in which the sequence reaches them.
func (q *Sequence) ends() (first, last int64) {
	if q.Increment < 0 {
		return q.Max, q.Min
	}
	return q.Min, q.Max
}

// precedes reports whether the sequence reaches a before b.
func (q *Sequence) precedes(a, b int64) bool { return a != b && (a < b) == (q.Increment > 0) }

// steps returns the number of whole increments from a to b, or 0 unless a precedes b.
func (q *Sequence) steps(a, b int64) uint64 {
	switch {
	case !q.precedes(a, b):
		return 0
	case q.Increment < 0:
		return uint64(a-b) / uint64(-q.Increment)
	}
	return uint64(b-a) / uint64(q.Increment)
}

// Advance takes at least one value, in constant time. It takes none if too few are left.
func (q *Sequence) Advance(count uint64) error {
	if !q.IsCalled {
		count--
	}
	first, last := q.ends()
	if left := q.steps(q.Last, last); count > left {
		if !q.Cycle {
			return fault.Errorf(fault.InvalidArgument, "sequence %q has reached its limit (%d)", q.Name, last).
				WithState(fault.SequenceLimitExceeded).WithHint("ALTER SEQUENCE can change its type and its limits")
		}
		q.Last = first
		count -= left + 1
		if perCycle := q.steps(first, last); count > perCycle {
			count %= perCycle + 1
		}
	}
	q.Last += int64(count) * q.Increment
	q.IsCalled = true
	return nil
}

// Values returns the values that an AdvanceSequence has taken, given its Result.Sequence.
func (q Sequence) Values(count int) []int64 {
	values := make([]int64, count)
	for i := range values {
		_ = q.Advance(1) // the command has taken them all
		values[i] = q.Last
	}
	return values
}

// SetValue sets the counter, as setval does.
func (q *Sequence) SetValue(to wire.SequenceCounter) error {
	if !q.contains(to.Last) {
		return fault.Errorf(fault.InvalidArgument, "value %d is out of bounds for sequence %q (%d..%d)",
			to.Last, q.Name, q.Min, q.Max).WithState(fault.OutOfRange)
	}
	q.setCounter(to)
	return nil
}

// setCounter moves the counter, perhaps backwards.
func (q *Sequence) setCounter(to wire.SequenceCounter) {
	q.PassValuesOf(q)
	if q.IsCalled {
		q.Peak = new(q.Last)
	}
	q.SequenceCounter = to
}

// PassValuesOf advances q beyond all values that a sequence, perhaps q itself, has ever returned.
func (q *Sequence) PassValuesOf(other *Sequence) {
	if other.IsCalled {
		q.pass(other.Last)
	}
	if other.Peak != nil {
		q.pass(*other.Peak)
	}
}

func (q *Sequence) pass(value int64) {
	if !q.Cycle && !q.precedes(value, q.Last) {
		q.Last += int64(q.steps(q.Last, min(max(value, q.Min), q.Max))) * q.Increment
		q.IsCalled = true
	}
}

// minSkippedValues is the least number of values that SkipLostValues assumes to be lost.
const minSkippedValues = 100_000_000

// SkipLostValues advances a sequence from a backup or checkpoint beyond the values that its original may have returned
// since. It skips as many values as the sequence has used, and at least minSkippedValues. But it skips at most a
// sixteenth of those that are left in an integer of so many bits, so that inserts never fail because of it.
func (q *Sequence) SkipLostValues(bits int) {
	least, most := integerRange(bits)
	_, last := q.ends()
	left := q.steps(q.Last, min(max(last, least), most))
	count := min(max(minSkippedValues, q.steps(q.Start, q.Last)), left/16)
	if count > 0 && !q.Cycle {
		_ = q.Advance(count) // enough are left
	}
}
