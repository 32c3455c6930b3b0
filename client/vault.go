package client

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/metadata"
)

// Vaults lists the vaults of the cluster, as the node to which c is connected sees them.
func (c *Client) Vaults(ctx context.Context) ([]wire.Vault, error) {
	list, err := Call(ctx, c, wire.ActionVaults, wire.None{})
	return list.Vaults, err
}

// AddVault makes a vault known to the cluster. If it is encrypted, the answer has its key, without which nobody can read it.
func (c *Client) AddVault(ctx context.Context, req wire.AddVault) (wire.AddedVault, error) {
	return Call(ctx, c, wire.ActionAddVault, req)
}

// RemoveVault makes the cluster forget a vault in which it has no rows. Its files stay.
func (c *Client) RemoveVault(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionRemoveVault, wire.VaultName{Vault: name})
}

// RestoreRows brings archived rows back to the disks of the cluster for a while.
func (c *Client) RestoreRows(ctx context.Context, req wire.RestoreRows) (wire.RestoredRows, error) {
	return Call(ctx, c, wire.ActionRestoreRows, req)
}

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
