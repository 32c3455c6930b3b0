package sequences

import (
	"math"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestAdvanceEqualsSingleSteps(t *testing.T) {
	for _, o := range []schema.SequenceOptions{
		{},
		{Increment: new(int64(-3))},
		{Increment: new(int64(2)), Max: new(int64(9)), Cycle: new(true)},
		{Increment: new(int64(math.MaxInt64)), Min: new(int64(math.MinInt64)), Cycle: new(true)},
	} {
		for count := 1; count < 12; count++ {
			q := kit.Must(New("id", o))
			values := q.Values(count)
			kit.NoError(t, q.Advance(uint64(count)))
			kit.WantEqual(t, "the last value", q.Last, values[count-1])
		}
	}
}

func TestAdvanceBeyondTheLimitTakesNothing(t *testing.T) {
	q := kit.Must(New("id", schema.SequenceOptions{Max: new(int64(5))}))
	if err := q.Advance(6); err == nil || q.IsCalled {
		t.Errorf("got %+v, %v; want an error and no change", q, err)
	}
	kit.NoError(t, q.Advance(5))
}

func TestReturningRowsPassThePeak(t *testing.T) {
	restarted, q := NewStore().With(*kit.Must(New("id", schema.SequenceOptions{})))
	kit.NoError(t, q.Advance(40))
	kit.NoError(t, q.SetOptions(schema.SequenceOptions{Restart: true}))

	passed := restarted.PassPeaks(&schema.Schema{Fields: []schema.Field{{Default: schema.Default{Sequence: "id"}}}})
	kit.WantEqual(t, "the next value", passed.ByID("id").Values(1)[0], 41)
	kit.WantEqual(t, "that of the earlier store", restarted.ByID("id").Values(1)[0], 1)
}

func TestSkippingLostValuesLeavesMostOfANarrowColumn(t *testing.T) {
	q := kit.Must(New("id", schema.SequenceOptions{}))
	q.SkipLostValues(16)
	if q.Last < 1000 || q.Last > math.MaxInt16/16 {
		t.Errorf("the counter is %d; want about a sixteenth of a SMALLINT", q.Last)
	}
}
