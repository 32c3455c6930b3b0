package wire

import "github.com/tarnlake/tarn/api/credential"

// Actions on transactions. Committing changes needs the writer role.
var (
	ActionBegin = declareByGrants[Begin, Transaction](
		"tarn.transaction.begin", credential.Reader, retry, "begin a transaction",
	)
	ActionTransaction = declareByGrants[TransactionStep, None]("tarn.transaction.step", credential.Reader, once,
		"commit, roll back or manage savepoints")
)

// Begin requests a transaction.
type Begin struct {
	// Writer, if set, rolls back the caller's other transaction with this name on the node. So a program that restarts
	// after a crash need not wait until the row locks of its old transaction time out.
	Writer string `json:"writer,omitempty"`

	// Serializable makes the commit conflict with any concurrent change of the rows that the transaction has read.
	Serializable bool `json:"serializable,omitempty"`
}

// Transaction is an open transaction. It exists only on the node that has begun it.
type Transaction struct {
	ID string `json:"id"`
}

// TransactionStep commits or rolls back a transaction, or manages its savepoints.
type TransactionStep struct {
	ID        string `json:"id"`
	Do        string `json:"do"`                  // one of the steps below
	Savepoint string `json:"savepoint,omitempty"` // name; with StepRollBack "": the whole transaction
}

// The operations that a TransactionStep can request.
const (
	StepCommit   = "commit"
	StepRollBack = "rollback"
	StepSave     = "savepoint"
	StepRelease  = "release"
)
