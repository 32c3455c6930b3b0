package rpc

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// For returns a context whose calls run on behalf of a user. Any user but the caller needs the role gateway,
// and is limited to reading.
func For(ctx context.Context, user wire.User) context.Context {
	if user.ID == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, transport.ForHeader, user.ID)
}

// Hello reports whether the cluster requires authentication.
func (c *Client) Hello(ctx context.Context) (wire.Hello, error) {
	return Call(ctx, c, wire.ActionHello, wire.None{})
}

// WhoAmI returns the name of the caller, or of the user of For, and the id of its token or certificate. Both are empty
// on a node without logins. It fails with fault.Unauthenticated if the credential was revoked or has expired.
func (c *Client) WhoAmI(ctx context.Context) (wire.User, error) {
	return Call(ctx, c, wire.ActionWhoAmI, wire.None{})
}

// Identify authenticates a user by token or S3 key. Any user but the caller needs the role gateway.
func (c *Client) Identify(ctx context.Context, claim wire.Claim) (wire.User, error) {
	return Call(ctx, c, wire.ActionIdentify, claim)
}

// NewSession returns temporary credentials for a user. Any user but the caller needs the role gateway.
func (c *Client) NewSession(ctx context.Context, req wire.NewSession) (wire.Session, error) {
	return Call(ctx, c, wire.ActionSession, req)
}

// Ledger lists the segments of each retained version of a table, from which a gateway builds Iceberg metadata.
func (c *Client) Ledger(ctx context.Context, req wire.GetLedger) (wire.Ledger, error) {
	return Call(ctx, c, wire.ActionLedger, req)
}

// Stored returns the metadata and zone maps of segments as written, that is, including rows deleted since. It fails
// with fault.VersionNotFound if a segment is in no retained version.
func (c *Client) Stored(ctx context.Context, req wire.GetStored) ([]wire.Stored, error) {
	list, err := Call(ctx, c, wire.ActionStored, req)
	return list.Segments, err
}

// Deleted returns a segment's deletion bitmap as of a table version, in the portable roaring format.
func (c *Client) Deleted(ctx context.Context, req wire.GetDeleted) ([]byte, error) {
	rows, err := Call(ctx, c, wire.ActionDeleted, req)
	return rows.Bitmap, err
}
