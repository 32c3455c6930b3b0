package client

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/metadata"
)

// WithArchived returns a context for queries that says what becomes of rows in vaults: wire.ArchivedFail, ArchivedSkip or ArchivedRestore.
func WithArchived(ctx context.Context, what string) (context.Context, error) {
	switch what {
	case wire.ArchivedFail:
		return ctx, nil
	case wire.ArchivedSkip, wire.ArchivedRestore:
		return metadata.AppendToOutgoingContext(ctx, wire.ArchivedHeader, what), nil
	}
	return ctx, fault.Errorf(fault.InvalidArgument, "archived rows cannot be %q", what).WithHint("fail, skip or restore")
}
