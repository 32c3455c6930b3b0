package commit

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/tiering"
)

// Write owns the new files of one write, through all its attempts to commit. It gives a file up as soon as a command
// that refers to it may be applied, and End trashes the others. So no writer decides by itself whether a file may be
// freed.
//
// Files may be added concurrently, but not during Propose, Commit or End.
type Write struct {
	// KeepsPlacement means that the stripes must stay on the disks on which the writer has verified them. A change of
	// their placement groups then rejects the commit. Set it before Propose.
	KeepsPlacement bool

	c          *Committer
	rejectedAt uint64       // catalog index of the last rejection
	entryBytes atomic.Int64 // see AdoptSegment

	mu    sync.Mutex
	files []ownedFile
}

// ownedFile is a stripe that no command refers to which may be applied.
type ownedFile struct {
	topology.NewStripe
	isForOneProposal bool // a deletion file, which depends on the version that the attempt has read
}

// Begin begins a write. Defer its End.
func (c *Committer) Begin() *Write { return &Write{c: c} }

// Adopt takes over durable stripes.
func (w *Write) Adopt(stripes ...topology.NewStripe) {
	for _, st := range stripes {
		w.own(ownedFile{NewStripe: st})
	}
}

func (w *Write) own(f ownedFile) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.files = append(w.files, f)
}

// WriteBatch writes and adopts one segment, for a writer that checks its rows itself. The batch has the schema of t,
// which has no partitions. New data is refused while too many segments of t wait for a merge.
func (w *Write) WriteBatch(
	ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch, purpose tiering.Purpose,
) (segment.Durable, error) {
	if purpose == tiering.ForData {
		if err := w.c.Segments.CheckBacklog(t.ID, t.Name); err != nil {
			return segment.Durable{}, err
		}
	}

	fresh := segment.AsFresh(t, batch)
	s, err := w.c.Segments.Write(ctx, fresh, t.Origin(nil, nil), []arrow.RecordBatch{batch}, purpose)
	if err != nil {
		return segment.Durable{}, err
	}
	w.Adopt(s.Stripe)
	return *s, nil
}

// Propose is one attempt to commit. While the outcome is unknown, it proposes the same command again, until ctx ends.
// After any error but fault.OutcomeUnknown, the command has no effect and never will. If the catalog has rejected it,
// the error is also the Err of the result.
func (w *Write) Propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	propose := w.c.proposeAdapting
	if w.KeepsPlacement {
		propose = w.c.proposeUntilKnown
	}

	owned := w.files
	w.files = withoutStripes(owned, cmd.NewStripes()) // beforehand, because a panic leaves the outcome unknown
	o := propose(ctx, cmd)
	if o.isRejected {
		w.files = owned
		w.rejectedAt = o.result.Index
		w.discardIf(func(f ownedFile) bool { return f.isForOneProposal })
	}
	return o.result, o.err
}

// HandOver is like Propose, for a command that apply adds to the private state of a transaction. That transaction then
// owns the command's files.
func (w *Write) HandOver(cmd catalog.Command, apply func() error) error {
	w.c.Segments.Adapt(cmd.NewStripes())
	if err := apply(); err != nil {
		return err
	}
	w.files = withoutStripes(w.files, cmd.NewStripes())
	return nil
}

func withoutStripes(files []ownedFile, stripes []*topology.NewStripe) []ownedFile {
	isProposed := make(map[catalog.SegmentID]bool, len(stripes))
	for _, st := range stripes {
		isProposed[st.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(files), func(f ownedFile) bool { return isProposed[f.ID] })
}

// Commit proposes the draft that build returns for a table, and after a write conflict another one, with the policy
// conflict.Commit. An error of build is final. The results are those of the last Propose.
func (w *Write) Commit(
	ctx context.Context, table catalog.TableID, build func(context.Context) (*Draft, error),
) (r catalog.Result, _ error) {
	var rejected catalog.Version // from which the last rejected draft was computed
	contender := conflict.NewContender(conflict.Commit, w.c.Leases, table)
	attempt := func(ctx context.Context) error {
		r = catalog.Result{}
		d, err := build(ctx)
		if err != nil {
			return conflict.Final(err)
		}
		if err := d.checkNames(w.c.Catalog.ViewIn(ctx)); err != nil {
			return conflict.Final(err)
		}

		r, err = w.proposeEnforcing(ctx, d, contender)
		mayDiffer := d.ReadAt > rejected || d.hasReadOthers ||
			r.Err == catalog.ErrLeased || r.Err == catalog.ErrUnvalidated
		if r.Err == nil || !mayDiffer || r.Err == catalog.ErrFenced || len(r.Duplicates) > 0 {
			return conflict.Final(err)
		}
		rejected = d.ReadAt
		return err
	}

	err := contender.Retry(ctx, attempt)
	return r, err
}

// End trashes the files that are certainly not committed. After an unknown outcome the others stay until the next
// start, when the outcome is known. A second call does nothing.
func (w *Write) End() {
	w.discardIf(func(ownedFile) bool { return true })
	w.releaseEntries()
}

func (w *Write) discardIf(isGarbage func(ownedFile) bool) {
	w.mu.Lock()
	var garbage []topology.NewStripe
	for _, f := range w.files {
		if isGarbage(f) {
			garbage = append(garbage, f.NewStripe)
		}
	}
	w.files = slices.DeleteFunc(w.files, isGarbage)
	w.mu.Unlock()

	w.c.Segments.Discard(garbage, max(w.rejectedAt, w.c.Catalog.View().Index()))
}
