// Package relay sends SQL that the built-in engine does not support to a tarn-sqld, on this node or another node. So
// only one node of a cluster needs tarn-sqld installed.
package relay

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/sidecar"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// Relay routes statements to a tarn-sqld. It is safe for concurrent use.
type Relay struct {
	Own       *sidecar.Sidecar // this node's tarn-sqld
	Delegates *auth.Delegates  // the callers for whom Own may read

	// Others returns a new slice of the nodes that may have a tarn-sqld. Ask sends a request to the Answer method of
	// such a node.
	Others func() []string
	Ask    func(ctx context.Context, node string, request []byte) iter.Seq2[[]byte, error]

	last    atomic.Value // string: the node where a tarn-sqld was last found
	running sync.Map     // the runningStatement of each delegation id
}

// request is the message with which a node asks another node to run a statement in its tarn-sqld.
type request struct {
	Statement transport.Forwarded `json:"statement"`
	// the statement uses this caller's rights, memory quota and process
	Caller   auth.Principal       `json:"caller"`
	Session  transport.SessionKey `json:"session,omitempty"`  // of the caller
	Archived string               `json:"archived,omitempty"` // see session.Session
	Schema   bool                 `json:"schema,omitempty"`   // returns only the result schema
	Probe    bool                 `json:"probe,omitempty"`    // only checks that tarn-sqld is installed

	NeedsSnapshot bool `json:"needs_snapshot,omitempty"` // see QueryInSnapshot
}

// InSnapshot calls run in a new read-only transaction of a user, which also applies to the scans of tarn-sqld.
type InSnapshot func(ctx context.Context, sess session.Session, user string, run session.Func) error

// Find returns the node whose tarn-sqld can run a statement. "" is this node. ok is false if there is none.
func (r *Relay) Find(ctx context.Context) (node string, ok bool) {
	if r.Own.Installed() {
		return "", true
	}

	nodes := r.Others()
	if last := slices.Index(nodes, r.lastNode()); last > 0 {
		nodes[0], nodes[last] = nodes[last], nodes[0]
	}
	for _, node := range nodes {
		if r.has(ctx, node) {
			r.last.Store(node)
			return node, true
		}
	}
	return "", false
}

func (r *Relay) lastNode() string {
	node, _ := r.last.Load().(string)
	return node
}

// has reports whether another node has a tarn-sqld.
func (r *Relay) has(ctx context.Context, node string) bool {
	for _, err := range r.ask(ctx, node, request{Probe: true}) {
		return err == nil
	}
	return true
}

// Query runs a statement in the tarn-sqld of the given node (see Find), with the calling user's rights, and sends the
// rows to out.
func (r *Relay) Query(
	ctx context.Context, sess session.Session, node string, statement transport.Forwarded,
	out func(*flight.FlightData) error,
) error {
	caller, _ := auth.PrincipalOf(ctx)
	if node == "" {
		return r.query(ctx, sess, caller, statement, out)
	}
	return r.askForRows(ctx, node, request{Statement: statement, Caller: caller, Archived: sess.Archived}, out)
}

// QueryInSnapshot is Query for another node, on which all scans of the statement then read the same catalog state.
func (r *Relay) QueryInSnapshot(
	ctx context.Context, sess session.Session, node string, statement transport.Forwarded,
	out func(*flight.FlightData) error,
) error {
	caller, _ := auth.PrincipalOf(ctx)
	q := request{Statement: statement, Caller: caller, Archived: sess.Archived, NeedsSnapshot: true}
	return r.askForRows(ctx, node, q, out)
}

func (r *Relay) askForRows(ctx context.Context, node string, q request, out func(*flight.FlightData) error) error {
	for frame, err := range r.ask(ctx, node, q) {
		if err != nil {
			return err
		}
		m := &flight.FlightData{}
		if err := proto.Unmarshal(frame, m); err != nil {
			return fault.Errorf(fault.Internal, "invalid rows from tarn-sqld on node %s: %w", node, err)
		}
		if err := out(m); err != nil {
			return err
		}
	}
	return nil
}

// Schema returns the result schema of a statement, as GetSchema does.
func (r *Relay) Schema(
	ctx context.Context, sess session.Session, node string, statement transport.Forwarded,
) ([]byte, error) {
	caller, _ := auth.PrincipalOf(ctx)
	if node == "" {
		return r.schema(ctx, sess, caller, statement)
	}
	var found []byte
	for frame, err := range r.ask(ctx, node, request{Statement: statement, Caller: caller, Schema: true}) {
		if err != nil {
			return nil, err
		}
		found = frame
	}
	return found, nil
}

func (r *Relay) ask(ctx context.Context, node string, q request) iter.Seq2[[]byte, error] {
	q.Session = access.SessionOf(ctx)
	text, err := json.Marshal(q)
	if err != nil {
		return func(yield func([]byte, error) bool) { yield(nil, err) }
	}
	return r.Ask(ctx, node, text)
}

// Answer serves a request that another node has relayed to this node's tarn-sqld.
func (r *Relay) Answer(
	ctx context.Context, sess session.Session, text []byte, inSnapshot InSnapshot, send func([]byte) error,
) error {
	var q request
	if err := json.Unmarshal(text, &q); err != nil {
		return fault.Errorf(fault.InvalidArgument, "invalid relayed statement: %w", err)
	}
	ctx = metadata.AppendToOutgoingContext(ctx, transport.SessionHeader, string(q.Session))
	sess = sess.WithArchived(q.Archived)

	switch {
	case !r.Own.Installed():
		return fault.Errorf(fault.Unsupported, "this node has no tarn-sqld")
	case q.Probe:
		return nil
	case q.Schema:
		found, err := r.schema(ctx, sess, q.Caller, q.Statement)
		if err != nil {
			return err
		}
		return send(found)
	}

	run := func(ctx context.Context, sess session.Session) error {
		return r.query(ctx, sess, q.Caller, q.Statement, func(m *flight.FlightData) error {
			frame, err := proto.Marshal(m)
			if err != nil {
				return err
			}
			return send(frame)
		})
	}
	if q.NeedsSnapshot {
		return inSnapshot(ctx, sess, q.Caller.User(), run)
	}
	return run(ctx, sess)
}

// query runs a statement in the tarn-sqld of this node.
func (r *Relay) query(
	ctx context.Context, sess session.Session, caller auth.Principal, statement transport.Forwarded,
	out func(*flight.FlightData) error,
) error {
	id, done := r.Delegates.Begin(caller)
	defer done()
	running := runningStatement{reads: readset.OfStatement(ctx)}
	if t := replica.TransactionOf(ctx); t != nil && sess.TransactionID != "" {
		running.state = t.StateIn(ctx)
	}
	r.running.Store(id, running)
	defer r.running.Delete(id)
	return r.Own.Query(forOwn(ctx, sess, id), caller, statement, out)
}

// runningStatement is what the scans of tarn-sqld share with their statement.
type runningStatement struct {
	reads *readset.Set   // nil: it does not write
	state *catalog.State // nil: it is not in a client's transaction
}

// InStatement returns the context for a call of tarn-sqld with a delegation id. Its scans belong to the read set of the
// statement, and see the transaction as it was at the statement's start.
func (r *Relay) InStatement(ctx context.Context, delegate string) context.Context {
	found, _ := r.running.Load(delegate)
	running, _ := found.(runningStatement)
	if running.reads != nil {
		ctx = running.reads.In(ctx)
	}
	if running.state != nil {
		ctx = replica.WithStatementState(ctx, running.state)
	}
	return ctx
}

// forOwn returns the outgoing context for a call to the local tarn-sqld, which sends these headers with its scans.
func forOwn(ctx context.Context, sess session.Session, delegate string) context.Context {
	headers := []string{transport.DelegateHeader, delegate}
	add := func(name, value string) {
		if value != "" {
			headers = append(headers, name, value)
		}
	}

	add(transport.ProgressHeader, activity.ProgressID(ctx))
	add(transport.TransactionHeader, sess.TransactionID)
	add(transport.ArchivedHeader, sess.Archived)
	add(transport.SessionHeader, string(access.SessionOf(ctx)))
	return metadata.AppendToOutgoingContext(ctx, headers...)
}

func (r *Relay) schema(
	ctx context.Context, sess session.Session, caller auth.Principal, statement transport.Forwarded,
) ([]byte, error) {
	id, done := r.Delegates.Begin(caller)
	defer done()
	return r.Own.Schema(forOwn(ctx, sess, id), caller, statement)
}
