package owner

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/retry"
)

// Transport delivers a message to another node, at most once, and returns the answer. An empty answer without an error
// means that the node has certainly not accepted the message.
type Transport func(ctx context.Context, node string, message []byte) (answer []byte, err error)

// MaxForwardedBytes limits the rows or the content of a forwarded change. A larger change is committed where it is.
const MaxForwardedBytes = 1 << 20

const (
	maxMessageBytes  = 2 * MaxForwardedBytes
	forwardTimeout   = 5 * time.Second // beyond Change.Delay and commit leases
	avoidSilentOwner = 10 * time.Second
)

// Forwarder sends changes to the owners of their tables, where they share group commits instead of rejecting each
// other. It is safe for concurrent use, and must not be copied.
type Forwarder struct {
	Node string                // id of this node
	View func() *catalog.State // returns the local catalog state
	Send Transport             // nil: this node commits all its changes itself

	// Reserve waits for the memory to encode a change of the given size. Commits must not need the same memory, or two
	// owners could wait for each other.
	Reserve func(ctx context.Context, bytes int64) (release func(), err error)

	silent sync.Map // by node id: the time.Time at which a call got no answer
}

// Change is an authorized change that any node can commit. Result must survive JSON encoding.
type Change[Result any] struct {
	Table catalog.TableID
	Tag   byte          // selects the owner's handler, which calls Receive
	Bytes int64         // of its rows or content
	Delay time.Duration // for which the owner may hold it back, such as the flush interval

	// Encode returns what the owner's handler receives. After an error, the change is committed here.
	Encode func() (header any, body []byte, err error)

	// CommitHere commits the change on this node.
	CommitHere func() (Result, error)

	// Fence, which may be nil, reports that the owner has not committed the change, and never will.
	Fence func() bool

	IsAtomic     bool // each error other than fault.OutcomeUnknown means that no part of it was committed
	IsIdempotent bool // the catalog recognizes a second commit of it
}

// RemoteOwner returns the id of the node to which a table's changes are forwarded, or "" if they are committed here. It
// skips nodes that have recently failed to answer.
func (f *Forwarder) RemoteOwner(table catalog.TableID) string {
	if f.Send == nil {
		return ""
	}
	n := ofTableAmong(f.View(), table, f.IsResponsive)
	if n == nil || n.ID == f.Node {
		return ""
	}
	return n.ID
}

// IsResponsive reports whether a node is up, and has not recently failed to answer.
func (f *Forwarder) IsResponsive(n *topology.Node) bool {
	since, isSilent := f.silent.Load(n.ID)
	return !n.IsAway() && (!isSilent || time.Since(since.(time.Time)) > avoidSilentOwner)
}

// NoteSilence records that a node has failed to answer a call.
func (f *Forwarder) NoteSilence(node string) { f.silent.Store(node, time.Now()) }

// Commit commits a change on its table's owner. It falls back to this node wherever that cannot apply it twice:
//
//	the owner                              the change is committed here
//	is this node, or has not received it   always
//	is unavailable, or has full disks      if it is atomic
//	does not answer, or is in doubt        if it is idempotent, or fenced
func Commit[Result any](ctx context.Context, f *Forwarder, c Change[Result]) (Result, error) {
	node := f.RemoteOwner(c.Table)
	if node == "" || c.Bytes > MaxForwardedBytes {
		return c.CommitHere()
	}

	result, err := forward(ctx, f, node, c)
	isOwnersFault := fault.IsCode(err, fault.Unavailable) || fault.IsCode(err, fault.DiskFull)
	switch {
	case err == errNotReceived, isOwnersFault && c.IsAtomic:
		return c.CommitHere()
	case fault.IsCode(err, fault.OutcomeUnknown) && c.IsIdempotent:
		return commitInDoubt(node, c)
	case fault.IsCode(err, fault.OutcomeUnknown) && c.Fence != nil && c.Fence():
		return c.CommitHere()
	}
	return result, err
}

// commitInDoubt commits a change here that another node may still commit. So no failure is definite.
func commitInDoubt[Result any](node string, c Change[Result]) (Result, error) {
	result, err := c.CommitHere()
	if err != nil {
		return result, fault.Errorf(fault.OutcomeUnknown,
			"node %s may still commit the change, and a second attempt failed: %v", node, err)
	}
	return result, nil
}

var errNotReceived = fault.Errorf(fault.Unavailable, "the owner has not received the change")

// forward commits a change on another node. The error is errNotReceived, the node's own error, or fault.OutcomeUnknown.
func forward[Result any](ctx context.Context, f *Forwarder, node string, c Change[Result]) (none Result, _ error) {
	release, err := f.Reserve(ctx, 2*c.Bytes) // the body, and its copy in the message
	if err != nil {
		return none, errNotReceived
	}
	defer release()

	header, body, err := c.Encode()
	if err != nil {
		return none, errNotReceived
	}
	message, err := encodeMessage(c.Tag, header, body)
	if err != nil || len(message) > maxMessageBytes {
		return none, errNotReceived
	}

	answer, err := f.call(ctx, node, c.Table, message, forwardTimeout+c.Delay)
	if err != nil {
		return none, err
	}
	return decodeAnswer[Result](node, answer)
}

// call sends a message, and avoids the node for a while if it gives no answer.
func (f *Forwarder) call(
	ctx context.Context, node string, table catalog.TableID, message []byte, timeout time.Duration,
) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, 2*timeout+catalog.MaxTableLease)
	defer cancel()
	overdue := time.AfterFunc(timeout, func() {
		defer cancel()
		// An owner that waits for commit leases is not silent, and a commit on this node would wait for them, too.
		if leases := f.View().CommitLeases(table); len(leases) > 0 {
			_ = retry.Sleep(limited, leases[len(leases)-1].Remaining+timeout) // an answer ends it
		}
	})
	defer overdue.Stop()

	answer, err := f.Send(limited, node, message)
	if err == nil && len(answer) > 0 {
		return answer, nil
	}

	if ctx.Err() == nil {
		f.NoteSilence(node)
	}
	if err != nil {
		return nil, noAnswer(node)
	}
	return nil, errNotReceived
}

func noAnswer(node string) error {
	return fault.Errorf(fault.OutcomeUnknown, "node %s has not answered, and may still commit the write", node).
		WithHint("repeat the request")
}
