package wire

import (
	"time"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/expr"
)

// Actions on vaults. Readers may not call them, because the list reveals paths and restored rows take disk space.
var (
	ActionVaults      = declare[None, VaultList]("tarn.vault.list", credential.Writer, retry, "list vaults")
	ActionAddVault    = declare[AddVault, AddedVault]("tarn.vault.add", credential.Admin, once, "register a vault")
	ActionRemoveVault = declare[VaultName, None]("tarn.vault.remove", credential.Admin, once, "unregister a vault")
	ActionRestoreRows = declare[RestoreRows, RestoredRows]("tarn.tier.restore", credential.Writer, retry, "restore archived rows temporarily")
)

// Vault is a vault of the cluster, as one of its nodes sees it.
type Vault struct {
	Name      string `json:"name"`
	Place     string `json:"place"` // a directory, or s3://BUCKET/PREFIX
	Durable   bool   `json:"durable,omitempty"`
	Encrypted bool   `json:"encrypted,omitempty"`
	Problem   string `json:"problem,omitempty"`   // why its rows have to wait
	Connected bool   `json:"connected"`           // the node that was asked reaches it
	Rows      int64  `json:"rows"`                // archived rows
	Bytes     int64  `json:"bytes"`               // of archived rows
	Waiting   int64  `json:"waiting,omitempty"`   // bytes that are to be copied to it
	Restoring int64  `json:"restoring,omitempty"` // bytes that somebody waits for
}

// VaultList is the answer of ActionVaults.
type VaultList struct {
	Vaults []Vault `json:"vaults"`
}

// AddVault makes a vault known to the cluster.
type AddVault struct {
	Name    string `json:"name"`
	Place   string `json:"place"`
	Durable bool   `json:"durable,omitempty"` // rows may be in this vault alone
	Encrypt bool   `json:"encrypt,omitempty"`
	Key     string `json:"key,omitempty"` // of a vault that was encrypted before; "" with Encrypt: a new one
}

// AddedVault is the answer of ActionAddVault.
type AddedVault struct {
	Key     string `json:"key,omitempty"`     // without it, nobody can read the vault
	Foreign bool   `json:"foreign,omitempty"` // it belongs to another cluster, so this one only reads it
}

// RestoreRows brings archived rows back to the disks of the cluster for a time.
type RestoreRows struct {
	Table string        `json:"table"`
	Where *expr.Expr    `json:"where,omitempty"` // nil: all rows
	For   time.Duration `json:"for"`
	Wait  bool          `json:"wait,omitempty"` // answer when the rows are there; otherwise at once
}

// RestoredRows is the answer of ActionRestoreRows.
type RestoredRows struct {
	Rows    int64     `json:"rows"` // that were archived
	Bytes   int64     `json:"bytes"`
	Until   time.Time `json:"until"`
	Pending int64     `json:"pending,omitempty"` // bytes that are not there yet
	Vaults  []string  `json:"vaults,omitempty"`  // that have them
}
