package client

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
)

// Backups lists the backups in a vault, the newest first. A vault is a directory of the node to which c is connected.
func (c *Client) Backups(ctx context.Context, vault string) ([]wire.Backup, error) {
	list, err := Call(ctx, c, wire.ActionBackups, wire.VaultName{Vault: vault})
	return list.Backups, err
}

// CreateBackup writes a backup of all tables to a vault. It returns when the backup is durable.
func (c *Client) CreateBackup(ctx context.Context, req wire.CreateBackup) (wire.CreatedBackup, error) {
	return Call(ctx, c, wire.ActionCreateBackup, req)
}

// VerifyBackup reads the files of a backup back, or those of all backups if its name is "".
func (c *Client) VerifyBackup(ctx context.Context, vault, backup string) (wire.VaultReport, error) {
	return Call(ctx, c, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault, Backup: backup})
}

// PruneBackups removes backups that are older than req.Keep, but never the newest one.
func (c *Client) PruneBackups(ctx context.Context, req wire.PruneBackups) (wire.PrunedBackups, error) {
	return Call(ctx, c, wire.ActionPruneBackups, req)
}

// RestoreBackup creates tables with the rows that they have in a backup. Tables that exist are never changed.
func (c *Client) RestoreBackup(ctx context.Context, req wire.RestoreBackup) (wire.RestoredBackup, error) {
	return Call(ctx, c, wire.ActionRestoreBackup, req)
}

// Follow copies what the newest backup of another cluster has and this cluster does not. From the first call on, only Promote makes the
// tables of this cluster writable again.
func (c *Client) Follow(ctx context.Context, vault string) (wire.Followed, error) {
	return Call(ctx, c, wire.ActionFollow, wire.VaultName{Vault: vault})
}

// Promote ends the following of another cluster, and says from when on its commits are missing.
func (c *Client) Promote(ctx context.Context) (wire.Promoted, error) {
	return Call(ctx, c, wire.ActionPromote, wire.None{})
}
