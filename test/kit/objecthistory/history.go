// Package objecthistory has the workload and the checker that test whether a bucket is linearizable, in the simulation
// and on real nodes.
//
// Clients run random PUTs, conditional PUTs, GETs, DELETEs and listings on three keys. Each PUT has a unique ETag.
package objecthistory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/anishathalye/porcupine"
	"github.com/tarnlake/tarn/api/wire"
)

var keys = [...]string{"a", "b", "c"}

// State has the ETag of each key, or "".
type State [len(keys)]string

// StateOf returns the state with the given objects.
func StateOf(objects ...wire.Object) (s State) {
	for _, o := range objects {
		s[slices.Index(keys[:], o.Key)] = o.ETag
	}
	return s
}

// Call is a change of Key, a GET of Key if Change is nil, or a listing if Key is "".
type Call struct {
	Key    string
	Change *wire.ObjectChange
}

// RandomCall returns the next call of a client that has last seen the state known. A PUT writes the given ETag.
func RandomCall(rng *rand.Rand, etag string, known State) Call {
	i := rng.IntN(len(keys))
	put := &wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: keys[i], ETag: etag}}
	switch rng.IntN(8) {
	case 0:
		return Call{}
	case 1, 2:
		return Call{Key: keys[i]}
	case 3:
		return Call{keys[i], &wire.ObjectChange{Op: wire.DeleteObject, Object: wire.Object{Key: keys[i]}}}
	case 4, 5:
		put.If = wire.Conditions{Absent: known[i] == "", ETag: known[i]}
	}
	return Call{keys[i], put}
}

// Answer is the outcome of a Call. Seen has only the ETags that the call has read.
type Answer struct {
	IsUnknown, IsRefused bool
	Seen                 State
}

// History records calls and their answers. The zero value is empty. It is safe for concurrent use.
type History struct {
	clock atomic.Int64 // logical, because simulated times can be equal

	mu  sync.Mutex
	ops []porcupine.Operation
}

// Record runs a call, and returns the results of run. A call that fails without Answer.IsUnknown must have had no
// effect.
func (h *History) Record(call Call, run func() (Answer, error)) (Answer, error) {
	began := h.clock.Add(1)
	answer, err := run()
	op := porcupine.Operation{Input: call, Output: answer, Call: began, Return: h.clock.Add(1)}
	if answer.IsUnknown {
		op.Output = Answer{IsUnknown: true}
		op.Return = began // the change is pending from its start
	}

	if (answer.IsUnknown && call.Change != nil) || (!answer.IsUnknown && err == nil) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.ops = append(h.ops, op)
	}
	return answer, err
}

// Len returns the number of recorded calls.
func (h *History) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// Check returns an error with the whole history unless it is linearizable.
func (h *History) Check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if porcupine.CheckOperations(model.ToModel(), h.ops) {
		return nil
	}

	var lines strings.Builder
	for _, op := range h.ops {
		call := op.Input.(Call)
		fmt.Fprintf(&lines, "\n%d to %d: key %q", op.Call, op.Return, call.Key)
		if c := call.Change; c != nil {
			fmt.Fprintf(&lines, ", %s %q if absent=%v, etag=%q", c.Op, c.Object.ETag, c.If.Absent, c.If.ETag)
		}
		fmt.Fprintf(&lines, ": %+v", op.Output)
	}
	return fmt.Errorf("the history of %d calls is not linearizable:%s", len(h.ops), lines.String())
}
