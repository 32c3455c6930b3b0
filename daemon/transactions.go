package daemon

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc"
)

// A client begins a transaction with an action, and names it in a header of all calls that belong to it. So all that
// such a call reads and changes in the catalog is that of the transaction: see replica.Transaction.

// openTransactions prepares the node for transactions.
func (n *Node) openTransactions() {
	ingester := n.engine.Ingester()
	n.open = transaction.Open{
		Catalog: n.engine.Catalog, Idle: transaction.DefaultIdle,
		CommitChanges: n.commitChanges, Discard: ingester.DiscardChanges, Keep: n.engine.InUse.Keep,
	}
}

// commitChanges commits a transaction if its caller may still write.
func (n *Node) commitChanges(ctx context.Context, t *replica.Transaction, id string) error {
	ingester := n.engine.Ingester()
	if len(t.Changes()) == 0 {
		return nil
	}
	if err := checkWriter(ctx); err != nil {
		ingester.DiscardChanges(t.Changes())
		return err
	}
	return ingester.CommitTransaction(ctx, t, id)
}

// withTransaction returns the context of a call with its transaction, if it names one. Call leave at its end.
func (n *Node) withTransaction(ctx context.Context) (_ context.Context, leave func(), err error) {
	id := headerOf(ctx, wire.TransactionHeader)
	if id == "" {
		return ctx, func() {}, nil
	}
	return n.open.Enter(ctx, userOf(ctx), id)
}

// transactionOptions give each call its transaction. They come after those that find out who calls.
func (n *Node) transactionOptions() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(n.transactionUnary), grpc.ChainStreamInterceptor(n.transactionStream)}
}

func (n *Node) transactionUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	ctx, leave, err := n.withTransaction(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return handle(ctx, req)
}

func (n *Node) transactionStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	ctx, leave, err := n.withTransaction(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	if ctx != stream.Context() {
		stream = &contextStream{stream, ctx}
	}
	return handle(srv, stream)
}

// contextStream is a stream with another context.
type contextStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *contextStream) Context() context.Context { return s.ctx }

// beginTransaction opens a transaction.
func (s *service) beginTransaction(ctx context.Context, _ struct{}) (t wire.Transaction, err error) {
	t.ID, err = s.n.open.Begin(ctx, userOf(ctx))
	return t, err
}

// stepTransaction ends a transaction or deals with its savepoints.
func (s *service) stepTransaction(ctx context.Context, req wire.TransactionStep) (struct{}, error) {
	user := userOf(ctx)
	if replica.TransactionOf(ctx) != nil {
		return struct{}{}, fault.Errorf(fault.InvalidArgument, "a call about a transaction does not belong to it").WithHint("leave out the header %s", wire.TransactionHeader)
	}
	switch {
	case req.Do == wire.StepCommit:
		return struct{}{}, s.n.open.Commit(ctx, user, req.ID)
	case req.Do == wire.StepRollBack && req.Savepoint == "":
		return struct{}{}, s.n.open.RollBack(ctx, user, req.ID)
	case req.Do == wire.StepRollBack:
		return struct{}{}, s.n.open.RollBackTo(user, req.ID, req.Savepoint)
	case req.Do == wire.StepSave:
		return struct{}{}, s.n.open.Save(user, req.ID, req.Savepoint)
	case req.Do == wire.StepRelease:
		return struct{}{}, s.n.open.Release(user, req.ID, req.Savepoint)
	}
	return struct{}{}, fault.Errorf(fault.InvalidArgument, "unknown step %q of a transaction; known: %s, %s, %s, %s", req.Do, wire.StepCommit, wire.StepRollBack, wire.StepSave, wire.StepRelease)
}

// mayAskOthers reports whether other nodes can take part in a call: only this one knows the changes of a transaction.
func mayAskOthers(ctx context.Context) bool {
	t := replica.TransactionOf(ctx)
	return t == nil || len(t.Changes()) == 0
}

// checkWriter rejects a caller who may not write, or not any more.
func checkWriter(ctx context.Context) error {
	return auth.CheckWriter(ctx, "a statement that changes tables")
}
