// Package idset has run-length encoded sets of ids. Most segment ids are consecutive, so a few bytes can list the
// thousands of segments that a merge has replaced.
package idset

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
)

// Set is a compressed set of ids: runs of consecutive ids, the highest first. A run
// is two uvarints. The first is the distance of its highest id from the lowest id of the run
// before, or the id itself for the first run. The second is the number of further ids. For example,
// {3, 4, 5, 9} is 9, 0, 4, 2. Nil is the empty set.
type Set []byte

// Run is a range of ids, including both ends.
type Run[ID ~uint64] struct{ First, Last ID }

// Pack encodes id ranges as a compressed set of limited size (most bytes), highest ids first. Ids that do not fit are
// all below cut; if all fit, cut is 0.
func Pack[ID ~uint64](runs []Run[ID], most int) (set Set, cut ID) {
	above := ID(0) // the lowest id so far
	for i, r := range mergeRuns(runs) {
		gap := above - r.Last
		if i == 0 {
			gap = r.Last
			above = r.Last + 1
		}
		next := binary.AppendUvarint(set, uint64(gap))
		next = binary.AppendUvarint(next, uint64(r.Last-r.First))
		if len(next) > most {
			return set, above
		}
		set = next
		above = r.First
	}

	return set, 0
}

// mergeRuns sorts id ranges in descending order and merges overlapping ranges.
func mergeRuns[ID ~uint64](runs []Run[ID]) (all []Run[ID]) {
	runs = slices.SortedFunc(slices.Values(runs), func(a, b Run[ID]) int {
		return cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(a.First, b.First))
	})
	for _, r := range runs {
		if n := len(all); n > 0 && r.Last+1 >= all[n-1].First {
			all[n-1].First = min(all[n-1].First, r.First)
			continue
		}
		all = append(all, r)
	}
	return all
}

// Runs decodes and validates a compressed id set, and returns its ranges, highest first.
func Runs[ID ~uint64](s Set) (all []Run[ID], err error) {
	for b := []byte(s); len(b) > 0; {
		gap, n := binary.Uvarint(b)
		more, k := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || k <= 0 {
			return nil, errors.New("a set of ids is truncated")
		}

		last := gap
		badGap := gap == 0
		if len(all) > 0 {
			above := uint64(all[len(all)-1].First)
			last = above - gap
			badGap = badGap || gap >= above
		}
		if badGap || more >= last {
			return nil, errors.New("a set of ids is out of order")
		}
		all = append(all, Run[ID]{ID(last - more), ID(last)})
		b = b[n+k:]
	}

	return all, nil
}

// Check rejects a compressed id set that is malformed or exceeds the size limit most, in bytes.
func (s Set) Check(most int) error {
	if len(s) > most {
		return errors.New("a set of ids is too large")
	}
	_, err := Runs[uint64](s)
	return err
}

// Among returns the ids of a sorted slice that are in the set. An invalid set is treated as empty.
func Among[ID ~uint64](s Set, sorted []ID) (in []ID) {
	runs, err := Runs[ID](s)
	if err != nil {
		return nil
	}
	for _, r := range runs {
		i, _ := slices.BinarySearch(sorted, r.First)
		for ; i < len(sorted) && sorted[i] <= r.Last; i++ {
			in = append(in, sorted[i])
		}
	}
	return in
}
