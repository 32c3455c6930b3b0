package objecthistory

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/anishathalye/porcupine"
)

// reference treats a change with an unknown outcome as a call that never returns.
var reference = porcupine.Model{
	Init: func() any { return State{} },
	Step: func(state, input, output any) (bool, any) {
		s := state.(State)
		call := input.(Call)
		answer := output.(Answer)
		i := slices.Index(keys[:], call.Key)
		switch c := call.Change; {
		case i < 0:
			return answer.Seen == s, s
		case c == nil:
			return answer.Seen[i] == s[i], s
		case (c.If.Absent && s[i] != "") || (c.If.ETag != "" && c.If.ETag != s[i]):
			return answer.IsRefused || answer.IsUnknown, s
		}
		s[i] = call.Change.Object.ETag
		return !answer.IsRefused, s
	},
}

// randomHistory returns a linearizable history of overlapping calls. One change in unknownEvery has an unknown outcome.
func randomHistory(rng *rand.Rand, calls, unknownEvery int) (ops []porcupine.Operation) {
	var now, known State
	for n := range calls {
		call := RandomCall(rng, strconv.Itoa(n), known)
		answer := Answer{Seen: now, IsUnknown: call.Change != nil && rng.IntN(unknownEvery) == 0}
		if !answer.IsUnknown || rng.IntN(2) == 0 {
			ok, next := reference.Step(now, call, answer)
			answer.IsRefused = !ok
			now = next.(State)
		}
		if rng.IntN(2) == 0 {
			known = now
		}

		op := porcupine.Operation{
			Input:  call,
			Output: answer,
			Call:   int64(100*n - rng.IntN(150)),
			Return: int64(100*n + rng.IntN(150)),
		}
		if answer.IsUnknown {
			op.Return = op.Call
		}
		ops = append(ops, op)
	}
	return ops
}

func TestModelMatchesReference(t *testing.T) {
	verdicts := map[bool]int{}
	for seed := range uint64(5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ops := randomHistory(rng, 16, 2)
		a := &ops[rng.IntN(len(ops))]
		shift := rng.Int64N(2000) - 1000
		a.Call += shift
		a.Return += shift

		got := (&History{ops: ops}).Check() == nil
		for i, op := range ops {
			if op.Output.(Answer).IsUnknown {
				ops[i].Return = math.MaxInt64
			}
		}
		if want := porcupine.CheckOperations(reference, ops); got != want {
			t.Fatalf("seed %d: linearizable is %v; want %v", seed, got, want)
		}
		verdicts[got]++
	}
	if min(verdicts[true], verdicts[false]) < 500 {
		t.Errorf("the verdicts are unbalanced: %v", verdicts)
	}
}

// TestManyUnknownOutcomes checks histories with about 50 unknown outcomes each.
func TestManyUnknownOutcomes(t *testing.T) {
	for seed := range uint64(3) {
		h := History{ops: randomHistory(rand.New(rand.NewPCG(seed, 1)), 400, 5)}
		if err := h.Check(); err != nil {
			t.Fatal(err)
		}
		h.ops = append(h.ops, porcupine.Operation{
			Input:  Call{},
			Output: Answer{Seen: State{"never written"}},
			Call:   1e6,
			Return: 1e6,
		})
		if h.Check() == nil {
			t.Errorf("seed %d: a phantom object is accepted", seed)
		}
	}
}
