package wire

import (
	"time"

	"github.com/tarnlake/tarn/client/credential"
)

// Actions for gateways and their users. Only admins get the S3 keys of other users.
var (
	ActionAccessKey = declare[GetAccessKey, AccessKey]("tarn.token.key", credential.Reader, retry, "get the S3 key of an access token")
	ActionHello     = declare[None, Hello]("tarn.gateway.hello", credential.Gateway, retry, "tell a gateway whether users must log in")
	ActionIdentify  = declare[Claim, User]("tarn.gateway.identify", credential.Gateway, retry, "authenticate a gateway user")
	ActionSession   = declare[NewSession, Session]("tarn.gateway.session", credential.Gateway, retry, "create temporary credentials for a gateway user")
	ActionKeep      = declare[KeepVersions, None]("tarn.gateway.keep", credential.Gateway, retry, "keep table versions from expiring for a minute")
)

// GetAccessKey requests the S3 key of an access token.
type GetAccessKey struct {
	Token string `json:"token,omitempty"` // its name or id; "": that of the caller
}

// AccessKey is a key for S3.
type AccessKey struct {
	ID     string `json:"id"`
	Secret string `json:"secret"`
}

// Hello tells a gateway how the cluster knows its users.
type Hello struct {
	Open bool `json:"open,omitempty"` // the node has no tokens, so everyone on its machine may read
}

// Claim is what a user has shown to a gateway: a bearer token, a key with its secret, or a key with the scope of a signature.
type Claim struct {
	Bearer string `json:"bearer,omitempty"` // an access token, or the Token of a Session without a table

	KeyID   string `json:"key_id,omitempty"`
	Secret  string `json:"secret,omitempty"`
	Session string `json:"session,omitempty"` // the Token of a Session with a table
	Scope   Scope  `json:"scope,omitzero"`
}

// Scope is what a signing key of AWS Signature Version 4 is valid for.
type Scope struct {
	Date    string `json:"date"` // as in 20261225
	Region  string `json:"region"`
	Service string `json:"service"`
}

// User is the answer to a Claim. A refusal is not an error of the call, so that a gateway can tell it from a refusal of itself.
type User struct {
	ID    string `json:"id,omitempty"` // of the access token
	Name  string `json:"name,omitempty"`
	Table string `json:"table,omitempty"` // the id of the only table that may be read; "": all

	// SigningKey verifies signatures in the Scope. The claim is true only if the signature is right.
	SigningKey []byte `json:"signing_key,omitempty"`

	Refusal string `json:"refusal,omitempty"` // why the claim is false; "": it is not
	Expired bool   `json:"expired,omitempty"` // it was true once
}

// NewSession requests credentials for an hour, which end with the access token of a user: a key for a table, or else a bearer token. That
// can be renewed, so it needs proof that the user has come.
type NewSession struct {
	User  string `json:"user,omitempty"`  // User.ID
	Table string `json:"table,omitempty"` // id
	Login Claim  `json:"login,omitzero"`  // instead of both; it has no Scope
}

// Session is a bearer token, or for a table a key with its session token.
type Session struct {
	Token   string    `json:"token"`
	Key     AccessKey `json:"key,omitzero"`
	Expires time.Time `json:"expires"`
}

// KeepVersions asks retention to keep versions for another minute, because engines read them.
type KeepVersions struct {
	Versions []TableVersion `json:"versions"`
}

// MaxKeepVersions is the most versions in a KeepVersions.
const MaxKeepVersions = 64

// TableVersion is a version of the table with an id.
type TableVersion struct {
	Table   string `json:"table"`
	Version int64  `json:"version"`
}
