package epochs

import (
	"errors"
	"fmt"
	"math"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Epochs tracks each node's open epoch: its current incarnation, from start to stop. Only files of an open epoch can be
// committed.
type Epochs struct {
	last base.Epoch
	open collections.Map[base.Epoch, *epochState]
}

// New returns the state before the first epoch.
func New() Epochs { return Epochs{open: collections.NewMap[base.Epoch, *epochState]()} }

const (
	// TxnWindow is the number of commits that an epoch remembers. Older commits are recognized by their segments.
	TxnWindow = 65536

	// reservedEpochs is the number of epochs that a recovery skips, because the lost catalog may have used them.
	reservedEpochs = 1 << 16
)

// epochState is a node's current incarnation, with the results of its recent commits, for recognizing retries.
type epochState struct {
	node string
	txns collections.Window[Outcome] // its newest commits, by transaction id
}

// Outcome is the result of a commit, in case the node retries it. Its JSON is part of the disk format.
type Outcome struct {
	Index   uint64       `json:"index"`
	Table   base.TableID `json:"table"`
	Version base.Version `json:"version"`
}

// Of returns the number of a node's current incarnation (its open epoch), or 0.
func (es *Epochs) Of(node string) base.Epoch {
	var open base.Epoch
	es.open.Scan(func(e base.Epoch, o *epochState) bool {
		if o.node == node {
			open = e
		}
		return open == 0
	})
	return open
}

// Open ends a node's current incarnation, and begins the next. Its number is the Last of the result.
func (es Epochs) Open(node string) (Epochs, error) {
	if es.last+1 == 0 {
		return es, fault.Errorf(fault.LimitExceeded, "no epoch numbers are left")
	}
	es = es.Close(node)
	es.last++
	collections.Edit(&es.open).Set(es.last, &epochState{node, collections.NewWindow[Outcome]()})
	return es, nil
}

// Close ends a node's current incarnation (epoch), so that its files can no longer be committed.
func (es Epochs) Close(node string) Epochs {
	for e := es.Of(node); e != 0; e = es.Of(node) {
		collections.Edit(&es.open).Delete(e)
	}
	return es
}

// Recovered closes all epochs after a catalog recovery, and skips those that the lost catalog may have opened. seen is
// the newest epoch of a file on any disk, or 0. The epochs from firstInDoubt to Last may have lost commits.
func (es Epochs) Recovered(seen base.Epoch) (next Epochs, firstInDoubt base.Epoch) {
	firstInDoubt = es.last + 1
	if es.open.Len() > 0 {
		firstInDoubt = min(firstInDoubt, es.open.Min())
	}

	last := max(es.last, seen)
	next = New()
	next.last = last + min(reservedEpochs, math.MaxUint32-last)
	return next, firstInDoubt
}

// Remember records the outcome of a commit, for a retry. It ignores a closed epoch.
func (es Epochs) Remember(e base.Epoch, txn string, outcome Outcome) Epochs {
	old, isOpen := es.open.Get(e)
	if !isOpen {
		return es
	}

	next := *old
	collections.Edit(&next.txns).Put(txn, outcome)
	next.txns.Trim(tuning.Window(TxnWindow), func(Outcome) bool { return false })
	collections.Edit(&es.open).Set(e, &next)
	return es
}

// Outcome returns the outcome of a recent commit of an open epoch.
func (es *Epochs) Outcome(e base.Epoch, txn string) (_ Outcome, isKnown bool) {
	if open, ok := es.open.Get(e); ok {
		return open.txns.Get(txn)
	}
	return Outcome{}, false
}

// Last returns the highest epoch (node incarnation number) that the catalog has assigned, or 0.
func (es *Epochs) Last() base.Epoch { return es.last }

// Misses reports whether the node incarnation (epoch) e began after this catalog state, which is then an outdated copy.
// Much higher epochs belong to an abandoned recovery and do not count.
func (es *Epochs) Misses(e base.Epoch) bool { return e > es.last && e-es.last < reservedEpochs/2 }

// IsOpen reports whether files of an epoch can still be committed.
func (es *Epochs) IsOpen(e base.Epoch) bool { return es.open.Contains(e) }

// All yields the open epochs in ascending order, with their nodes.
func (es *Epochs) All(yield func(e base.Epoch, node string) bool) {
	es.open.Scan(func(e base.Epoch, open *epochState) bool { return yield(e, open.node) })
}

// EachOutcome calls f for the remembered commits of an open epoch, oldest first.
func (es *Epochs) EachOutcome(e base.Epoch, f func(txn string, outcome Outcome)) {
	if open, ok := es.open.Get(e); ok {
		open.txns.Each(f)
	}
}

// LoadLast sets the result of Last. Like the other methods named Load, it decodes a Raft snapshot, and changes a result
// of New in place, before readers see it.
func (es *Epochs) LoadLast(last base.Epoch) { es.last = last }

// LoadEpoch adds an open epoch, after LoadLast.
func (es *Epochs) LoadEpoch(e base.Epoch, node string) error {
	isAssigned := e != 0 && e <= es.last
	if es.open.Contains(e) || !isAssigned || node == "" {
		return fmt.Errorf("epoch %d of node %q is invalid or a duplicate", e, node)
	}
	es.open.Set(e, &epochState{node, collections.NewWindow[Outcome]()})
	return nil
}

// LoadOutcome adds the next commit of an epoch, after LoadEpoch.
func (es *Epochs) LoadOutcome(e base.Epoch, txn string, outcome Outcome) error {
	open, ok := es.open.Get(e)
	if !ok {
		return errors.New("there is no epoch record before a txn record")
	}
	return collections.PutNew(open.txns, txn, outcome)
}
