package flightsql

import (
	"context"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// A Flight SQL client begins a transaction with an action, and passes its id in later commands. The node holds the
// transaction's state; see rpc.Transaction.

// BeginTransaction begins a transaction.
func (s *service) BeginTransaction(ctx context.Context, _ flightsql.ActionBeginTransactionRequest) ([]byte, error) {
	tx, err := nodeOf(ctx).Begin(ctx)
	if err != nil {
		return nil, err
	}
	sessionOf(ctx).transaction.Store(tx.ID())
	return []byte(tx.ID()), nil
}

// EndTransaction commits a transaction or rolls it back.
func (s *service) EndTransaction(ctx context.Context, req flightsql.ActionEndTransactionRequest) error {
	tx := nodeOf(ctx).Transaction(string(req.GetTransactionId()))
	sessionOf(ctx).transaction.CompareAndSwap(tx.ID(), "")
	if req.GetAction() == flightsql.EndTransactionCommit {
		return tx.Commit(ctx)
	}
	return tx.Rollback(ctx)
}

// ingestTransaction returns the id of the transaction that an ingest belongs to, if any. The ADBC driver omits the id
// from this command alone, but it has at most one transaction on a connection.
func ingestTransaction(ctx context.Context, req flightsql.StatementIngest) []byte {
	if id := req.GetTransactionId(); len(id) > 0 || !strings.Contains(header(ctx, "user-agent"), "ADBC") {
		return id
	}
	id, _ := sessionOf(ctx).transaction.Load().(string)
	return []byte(id)
}

// within adds a transaction id, if not empty, to the gRPC metadata of outgoing calls to a node.
func within(ctx context.Context, transaction []byte) context.Context {
	if len(transaction) == 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, transport.TransactionHeader, string(transaction))
}
