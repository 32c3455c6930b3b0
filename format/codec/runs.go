package codec

import (
	"fmt"

	"github.com/tarnlake/tarn/format/kern"
)

// Runs: run-length encoding. The parameter is the number of runs. Words have
// two nodes, the values of the runs and their lengths (Word32). Bits have one
// node, the lengths, because the values of the runs alternate; the lowest bit
// of the parameter is the first value, and its other bits are the number of
// runs. No run is empty, and the sum of the lengths is the count of the node.

// planRuns computes an integer column's run-length encoded size from the sizes of its run values and run lengths. If
// runs are short, it does so only if the saved values are likely to outweigh the lengths.
func planRuns[T kern.Uint](e *Encoder, plan *intPlan[T], v []T, s intStats[T], r planLimits) {
	guess := int(float64(plan.cost)*float64(s.runs)/float64(len(v))) + s.runs/4
	if s.runs > len(v)/4 && guess > plan.cost*15/16 {
		return
	}

	values, lengths := runsOf(e, v, s.runs)
	valuesPlan := planInts(e, values, s.kind, r.below(Patched, Delta, Scaled, ALP, Decimal))
	lengthsPlan := planInts(e, lengths, unsigned, r.below(Patched))
	size := valuesPlan.cost + lengthsPlan.cost + nodeSize + e.extraOfRuns(s.runs)
	plan.offer(size, costRuns, func() {
		e.node(Runs, shapeOf[T](), len(v), uint64(len(values)))
		valuesPlan.write()
		lengthsPlan.write()
	})
}

// extraOfRuns is the decoding penalty of run-length encoding, in bytes. Copying a run takes as long as unpacking a
// dozen values, so each run must save one extra byte.
func (e *Encoder) extraOfRuns(runs int) int {
	if e.profile == Compact {
		return 0
	}
	return runs
}

// runsOf returns the values and lengths of the runs of v. Its loop has no branch, because the end of a run cannot be
// predicted.
func runsOf[T kern.Uint](e *Encoder, v []T, runs int) (values []T, lengths []uint32) {
	values = temporary[T](e, runs)
	lengths = temporary[uint32](e, runs)
	run := 0
	prev := v[0]
	for i, x := range v {
		changed := uint64(x ^ prev)
		run += int((changed | -changed) >> 63)
		prev = x
		values[run] = x
		lengths[run] = uint32(i + 1) // the end of the run
	}
	for ; run > 0; run-- {
		lengths[run] -= lengths[run-1]
	}
	return values, lengths
}

func getRuns[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	runs, err := n.runs(d, n.param, int64(wordBytes[T]()))
	if err != nil {
		return err
	}

	values := make([]T, runs)
	if err := getInts(d, values, depth+1); err != nil {
		return err
	}

	lengths, err := getLengths(d, runs, len(dst), depth+1)
	if err != nil {
		return err
	}

	at := 0
	for i, length := range lengths {
		v := values[i]
		end := at + int(length)
		if length <= 4 && at+4 <= len(dst) { // most runs are short, and the next one overwrites surplus values
			*(*[4]T)(dst[at:]) = [4]T{v, v, v, v}
		} else {
			kern.Fill(dst[at:end], v)
		}
		at = end
	}

	return nil
}

// runs verifies a run-length node's run count and charges the scratch memory for decoding to the memory budget.
func (n pageNode) runs(d *Decoder, runs uint64, valueBytes int64) (int, error) {
	if runs == 0 || runs > uint64(n.count) {
		return 0, fmt.Errorf("invalid run count: %d values in %d runs", n.count, runs)
	}
	return int(runs), d.Spend(int64(runs) * (valueBytes + 4))
}

// getLengths reads the run lengths of a run-length encoding, whose sum must be total.
func getLengths(d *Decoder, runs, total, depth int) ([]uint32, error) {
	lengths := make([]uint32, runs)
	if err := getInts(d, lengths, depth); err != nil {
		return nil, err
	}
	sum := uint64(0)
	for _, n := range lengths {
		if n == 0 {
			return nil, fmt.Errorf("run-length encoding has an empty run")
		}
		sum += uint64(n)
	}
	if sum != uint64(total) {
		return nil, fmt.Errorf("run lengths total %d values, expected %d", sum, total)
	}
	return lengths, nil
}
