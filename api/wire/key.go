package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on the keys of an encrypted lake. No message has a key.
var (
	ActionKeyStatus = declare[None, KeyStatus]("tarn.key.status", credential.Admin, retry,
		"show the state of encryption at rest")
	ActionKeyRotate = declare[None, KeyStatus]("tarn.key.rotate", credential.Admin, once,
		"add a lake key, and encrypt all keys with the current master key")
	ActionKeyConfirm = declare[ConfirmKey, None]("tarn.key.confirm", credential.Admin, retry,
		"confirm that a master key is saved")
)

// KeyStatus describes encryption at rest. For a lake without encryption it is the zero value.
type KeyStatus struct {
	Encrypted bool `json:"encrypted"`
	// encrypts the key ring: a fingerprint, or a transit key with its version
	MasterKey string `json:"master_key,omitempty"`
	// the operator has confirmed a copy of the master key, or a key service keeps it
	Saved     bool      `json:"saved"`
	KeyFiles  []string  `json:"key_files,omitempty"` // absolute paths on the node that answers
	Revision  int64     `json:"revision,omitempty"`  // of the key ring
	Changed   time.Time `json:"changed,omitzero"`    // of the key ring
	LakeKeys  int       `json:"lake_keys,omitempty"`
	ActiveKey string    `json:"active_key,omitempty"` // id of the lake key for new files
	NextKey   string    `json:"next_key,omitempty"`   // id of the lake key of a pending rotation
	Outdated  []OldRing `json:"outdated,omitempty"`   // the previous master key is needed until this list is empty
}

// OldRing is a node or a vault with an earlier revision of the key ring.
type OldRing struct {
	Place  string `json:"place"`
	Reason string `json:"reason"`
}

// ConfirmKey shows that the caller has a copy of a master key.
type ConfirmKey struct {
	Proof []byte `json:"proof"` // derived from the key, which it does not reveal
}
