package wire

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions for gateways and their users. Only admins get the S3 keys of other users. A gateway with an ordinary access
// token serves only that token.
var (
	ActionAccessKey = declareByGrants[GetAccessKey, AccessKey]("tarn.token.key", credential.Reader, retry,
		"get the S3 key of an access token")
	ActionHello = declareByGrants[None, Hello]("tarn.gateway.hello", credential.Gateway, retry,
		"tell a gateway whether users must log in")
	ActionIdentify = declareByGrants[Claim, User]("tarn.gateway.identify", credential.Gateway, retry,
		"authenticate a gateway user")
	ActionSession = declareByGrants[NewSession, Session]("tarn.gateway.session", credential.Gateway, retry,
		"create temporary credentials for a gateway user")
	ActionCORS = declare[BucketName, CORSRules]("tarn.gateway.cors", credential.Gateway, retry,
		"get the CORS rules of a bucket, for a request without a user")
)

// IsGatewayWrite reports whether a gateway with the role credential.WriteGateway may call the action with its user's
// full role.
func (a ActionInfo) IsGatewayWrite() bool {
	return strings.HasPrefix(a.Name, "tarn.bucket.") || strings.HasPrefix(a.Name, "tarn.iceberg.") ||
		a.Name == ActionDropTable.Name || a.Name == ActionResolve.Name
}

// GetAccessKey requests the S3 key of an access token.
type GetAccessKey struct {
	Token string `json:"token,omitempty"` // its name or id; "": the caller's token
}

// AccessKey is an S3 access key id with its secret.
type AccessKey struct {
	ID     string `json:"id"`
	Secret string `json:"secret"`
}

// Hello tells a gateway whether the cluster authenticates users.
type Hello struct {
	Open bool `json:"open,omitempty"` // the node has no tokens, and admits local users instead

	// OnlyFor is the name of the gateway's own token, if it may serve no other.
	OnlyFor string `json:"only_for,omitempty"`
}

// Claim has the credentials that a user has presented to a gateway: a bearer token, a key with its secret, a key with
// the scope of a signature, or a key with a Signature Version 2.
type Claim struct {
	Bearer string `json:"bearer,omitempty"` // an access token, or the Token of a Session without a table

	KeyID   string `json:"key_id,omitempty"`
	Secret  string `json:"secret,omitempty"`
	Session string `json:"session,omitempty"` // the Token of a Session with a table
	Scope   Scope  `json:"scope,omitzero"`

	// Version 2 signs with the secret itself, so only a node can verify it.
	SignatureV2 string   `json:"signature_v2,omitempty"`
	SignedTexts []string `json:"signed_texts,omitempty"` // equivalent strings to sign, of which one must match
}

// Scope is the credential scope of AWS Signature Version 4.
type Scope struct {
	Date    string `json:"date"` // as in 20261225
	Region  string `json:"region"`
	Service string `json:"service"`
}

// User is the result of authenticating a gateway user's credentials (Claim). Rejected credentials are not an error of
// the call, so that a gateway can distinguish them from the rejection of its own credentials.
type User struct {
	ID    string `json:"id,omitempty"` // of the access token
	Name  string `json:"name,omitempty"`
	Table string `json:"table,omitempty"` // the id of the only table that may be read; "": all

	// SigningKey verifies signatures in the Scope. The user is authenticated only if the signature matches.
	SigningKey []byte `json:"signing_key,omitempty"`

	Refusal  string `json:"refusal,omitempty"`  // why the claim was rejected; "": it was accepted
	Expired  bool   `json:"expired,omitempty"`  // the credentials have expired
	Mismatch bool   `json:"mismatch,omitempty"` // the key is valid, but Claim.SignatureV2 is wrong

	// Only ActionWhoAmI sets these.
	Cluster string `json:"cluster,omitempty"` // UUID
	Standby bool   `json:"standby,omitempty"` // the cluster is a read-only standby
	Admin   bool   `json:"admin,omitempty"`   // the user is an administrator
}

// NewSession requests temporary credentials, valid for an hour or until the user's access token ends: an S3 key for one
// table, or else a bearer token. A bearer token can be renewed, so it requires the user's credentials in Login.
type NewSession struct {
	User  string `json:"user,omitempty"`  // User.ID
	Table string `json:"table,omitempty"` // id
	Login Claim  `json:"login,omitzero"`  // instead of User and Table; it has no Scope
}

// Session has temporary credentials: a bearer token, or an S3 key with its session token.
type Session struct {
	Token   string    `json:"token"`
	Key     AccessKey `json:"key,omitzero"`
	Expires time.Time `json:"expires"`
}
