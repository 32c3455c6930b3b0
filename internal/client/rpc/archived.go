package rpc

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// WithArchived returns a context that sets how queries treat archived rows: wire.ArchivedFail, ArchivedSkip or
// ArchivedRestore.
func WithArchived(ctx context.Context, what string) (context.Context, error) {
	switch what {
	case wire.ArchivedFail:
		return ctx, nil
	case wire.ArchivedSkip, wire.ArchivedRestore:
		return metadata.AppendToOutgoingContext(ctx, transport.ArchivedHeader, what), nil
	}
	return ctx, fault.Errorf(fault.InvalidArgument, "unknown mode %q for archived rows", what).
		WithHint("fail, skip or restore")
}
