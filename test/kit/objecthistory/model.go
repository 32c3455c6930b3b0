package objecthistory

import (
	"slices"

	"github.com/anishathalye/porcupine"
	"github.com/tarnlake/tarn/api/wire"
)

// model applies a change with an unknown outcome only when a later answer requires it. Treating such changes as calls
// that never return is equivalent, but makes the checker search all their subsets.
var model = porcupine.NondeterministicModel{
	Init: func() []any { return []any{bucket{}} },
	Step: func(state, input, output any) (next []any) {
		for _, b := range state.(bucket).step(input.(Call), output.(Answer)) {
			next = append(next, b)
		}
		return next
	},
	Equal: func(a, b any) bool {
		return a.(bucket).etags == b.(bucket).etags && slices.Equal(a.(bucket).pending, b.(bucket).pending)
	},
}

// bucket is an immutable state of the model.
type bucket struct {
	etags   State
	pending []*wire.ObjectChange // with an unknown outcome, and not applied yet
}

// step returns the possible states after a call with this answer.
func (b bucket) step(call Call, answer Answer) []bucket {
	if answer.IsUnknown {
		return []bucket{{b.etags, append(slices.Clip(b.pending), call.Change)}}
	}
	if call.Change == nil {
		return b.read(call.Key, answer.Seen)
	}

	i := slices.Index(keys[:], call.Key)
	next := b.applyUntil(i, true, func(etag string) bool { return allows(call.Change.If, etag) != answer.IsRefused })
	if !answer.IsRefused {
		for n := range next {
			next[n].etags[i] = call.Change.Object.ETag
		}
	}
	return next
}

// read returns the possible states after a GET, or after a listing if key is "".
func (b bucket) read(key string, seen State) []bucket {
	states := []bucket{b}
	for i := range keys {
		if key != "" && key != keys[i] {
			continue
		}
		var next []bucket
		for _, s := range states {
			next = append(next, s.applyUntil(i, true, func(etag string) bool { return etag == seen[i] })...)
		}
		states = next
	}
	return states
}

// applyUntil returns the states after each sequence of pending changes that gives keys[i] a matching ETag. Only a
// sequence's first change may be unconditional, because an unconditional change makes its predecessors redundant.
func (b bucket) applyUntil(i int, isFirst bool, matches func(etag string) bool) (next []bucket) {
	if matches(b.etags[i]) {
		return []bucket{b}
	}
	tried := []string{b.etags[i]} // DELETEs are interchangeable
	for n, c := range b.pending {
		isConditional := c.If.Absent || c.If.ETag != ""
		if c.Object.Key != keys[i] || (!isFirst && !isConditional) || !allows(c.If, b.etags[i]) ||
			slices.Contains(tried, c.Object.ETag) {
			continue
		}
		tried = append(tried, c.Object.ETag)
		after := bucket{b.etags, slices.Concat(b.pending[:n], b.pending[n+1:])}
		after.etags[i] = c.Object.ETag
		next = append(next, after.applyUntil(i, false, matches)...)
	}
	return next
}

func allows(c wire.Conditions, etag string) bool {
	return (!c.Absent || etag == "") && (c.ETag == "" || c.ETag == etag)
}
