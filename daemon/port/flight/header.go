package flight

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/format"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

func headerOf(ctx context.Context, name string) string {
	values := metadata.ValueFromIncomingContext(ctx, name)
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// userOf returns the user whose memory and worker quota a call uses: the owner of its token or certificate. A calling
// node names the user in a header.
func userOf(ctx context.Context) string {
	caller, _ := auth.PrincipalOf(ctx)
	if caller.Role != auth.Node {
		return caller.User()
	}
	return headerOf(ctx, wire.UserHeader)
}

// isSuspect reports whether a node has died during an earlier attempt of this call. See wire.SuspectHeader.
func isSuspect(ctx context.Context) bool { return headerOf(ctx, wire.SuspectHeader) != "" }

// archivedOf returns the client's mode for archived rows; see wire.ArchivedHeader.
func archivedOf(ctx context.Context) string { return headerOf(ctx, wire.ArchivedHeader) }

// withArchived overrides the client's mode for archived rows, also in tarn-sqld.
func withArchived(ctx context.Context, what string) context.Context {
	return withHeader(ctx, wire.ArchivedHeader, what)
}

// withHeader sets a header as if the client had sent it.
func withHeader(ctx context.Context, name, value string) context.Context {
	headers, _ := metadata.FromIncomingContext(ctx)
	headers = metadata.Join(headers)
	headers.Set(name, value)
	return metadata.NewIncomingContext(ctx, headers)
}

// acceptedPages returns the page encodings that the client can decode.
func acceptedPages(ctx context.Context) format.Features {
	md, _ := metadata.FromIncomingContext(ctx)
	return format.Features(wire.ParsePagesAccepted(md.Get(wire.PagesHeader)))
}

// mayAskOthers reports whether other nodes can take part in a call. They cannot see the uncommitted changes of a
// transaction.
func mayAskOthers(ctx context.Context) bool {
	t := replica.TransactionOf(ctx)
	return t == nil || len(t.Changes()) == 0
}

// checkWriter rejects a caller who is neither a writer nor a user, or was revoked during the call.
func checkWriter(ctx context.Context) error {
	return auth.CheckRoleOrUser(ctx, auth.Writer, "a statement that changes tables")
}

// contextStream is a gRPC stream with a replaced context.
type contextStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *contextStream) Context() context.Context { return s.ctx }
