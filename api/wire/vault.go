package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
)

// Actions on vaults. Readers may not call them, because the list reveals paths and restored rows take disk space.
var (
	ActionVaults      = declare[None, VaultList]("tarn.vault.list", credential.Writer, retry, "list vaults")
	ActionAddVault    = declare[AddVault, AddedVault]("tarn.vault.add", credential.Admin, once, "register a vault")
	ActionRemoveVault = declare[VaultName, None]("tarn.vault.remove", credential.Admin, once, "unregister a vault")
	ActionRestoreRows = declare[RestoreRows, RestoredRows]("tarn.tier.restore", credential.Writer, retry,
		"restore archived rows temporarily")
)

// Vault describes a registered vault, as seen from one node.
type Vault struct {
	Name      string `json:"name"`
	Place     string `json:"place"` // a directory, or s3://BUCKET/PREFIX
	Durable   bool   `json:"durable,omitempty"`
	Encrypted bool   `json:"encrypted,omitempty"`
	Problem   string `json:"problem,omitempty"`   // why rows cannot be copied to it now
	Connected bool   `json:"connected"`           // reachable from the responding node
	Rows      int64  `json:"rows"`                // archived rows
	Bytes     int64  `json:"bytes"`               // of archived rows
	Waiting   int64  `json:"waiting,omitempty"`   // bytes that are to be copied to it
	Restoring int64  `json:"restoring,omitempty"` // bytes of pending restores
}

// VaultList lists the vaults that are registered with the cluster.
type VaultList struct {
	Vaults []Vault `json:"vaults"`
}

// AddVault registers a vault with the cluster.
type AddVault struct {
	Name    string `json:"name"`
	Place   string `json:"place"`
	Durable bool   `json:"durable,omitempty"` // the vault may hold the only copy of rows
	Encrypt bool   `json:"encrypt,omitempty"`
	Key     string `json:"key,omitempty"` // of an existing encrypted vault; "" with Encrypt: a new key
}

// AddedVault is the result of registering a vault: its encryption key, and whether another cluster owns it.
type AddedVault struct {
	Key     string `json:"key,omitempty"`     // without it, nobody can read the vault
	Foreign bool   `json:"foreign,omitempty"` // the vault belongs to another cluster, and is read-only here
}

// RestoreRows temporarily restores archived rows to the cluster's disks.
type RestoreRows struct {
	Table string        `json:"table"`
	Where *expr.Expr    `json:"where,omitempty"` // nil: all rows
	For   time.Duration `json:"for"`
	Wait  bool          `json:"wait,omitempty"` // respond only when the rows are restored
}

// RestoredRows reports how many archived rows a restore covers, until when they stay on disk, and how much is still
// pending.
type RestoredRows struct {
	Rows    int64     `json:"rows"` // that were archived
	Bytes   int64     `json:"bytes"`
	Until   time.Time `json:"until"`
	Pending int64     `json:"pending,omitempty"` // bytes that are not there yet
	Vaults  []string  `json:"vaults,omitempty"`  // that have them
}
