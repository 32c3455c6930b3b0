package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on tokens and client certificates.
var (
	ActionJoinToken = declare[CreateJoinToken, Secret](
		"tarn.cluster.join_token", credential.Admin, once, "create a join token",
	)
	ActionListJoins = declare[None, JoinTokenList]("tarn.cluster.join_tokens", credential.Admin, retry,
		"list join tokens")
	ActionRevokeJoin  = declare[Revoke, None]("tarn.cluster.join_revoke", credential.Admin, once, "revoke a join token")
	ActionCreateToken = declare[CreateToken, Secret](
		"tarn.token.create", credential.Admin, once, "create an access token",
	)
	ActionListTokens  = declare[None, TokenList]("tarn.token.list", credential.Admin, retry, "list access tokens")
	ActionRevokeToken = declare[Revoke, None]("tarn.token.revoke", credential.Admin, once, "revoke an access token")
	ActionWhoAmI      = declareByGrants[None, User]("tarn.token.whoami", credential.Reader, retry,
		"get the name of the caller")
	ActionIssueCert = declare[IssueCertificate, IssuedCertificate]("tarn.cert.issue", credential.Admin, once,
		"issue a client certificate")
	ActionListCerts = declare[None, CertificateList]("tarn.cert.list", credential.Admin, retry,
		"list client certificates")
	ActionRevokeCert = declare[Revoke, None]("tarn.cert.revoke", credential.Admin, once, "revoke a client certificate")
)

// CreateJoinToken requests a token with which new nodes join the cluster. By default it is valid for one node and one
// day.
type CreateJoinToken struct {
	Uses int           `json:"uses,omitempty"`
	For  time.Duration `json:"for,omitempty"`
}

// JoinTokenList lists the join tokens, oldest first.
type JoinTokenList struct {
	Tokens []JoinToken `json:"tokens"`
}

// JoinToken describes a token with which new nodes join the cluster, without its secret.
type JoinToken struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"`           // number of nodes that may join with it
	Used    []string  `json:"used,omitempty"` // UUIDs of the nodes that have joined with it
}

// CreateToken requests an access token. A zero For means that it never expires.
type CreateToken struct {
	Name string        `json:"name"`
	Role string        `json:"role"` // reader, writer, admin, gateway, or the name of a user
	For  time.Duration `json:"for,omitempty"`
}

// Secret is the text of a new token. The cluster stores only a hash of it.
type Secret struct {
	Text    string    `json:"text"`
	ID      string    `json:"id"`               // of the token in lists and messages
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// Revoke revokes a token or certificate by its id, serial number or name.
type Revoke struct {
	Name  string `json:"name"`
	Force bool   `json:"force,omitempty"` // even if it belongs to the last admin
}

// TokenList lists the access tokens, sorted by name.
type TokenList struct {
	Tokens []Token `json:"tokens"`
}

// Token describes an access token.
type Token struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// IssueCertificate requests a certificate for a client. The private key stays with the
// client. A zero For means a year.
type IssueCertificate struct {
	Name string        `json:"name"`
	Role string        `json:"role"` // reader, writer, admin, gateway, or the name of a user
	CSR  []byte        `json:"csr"`  // DER
	For  time.Duration `json:"for,omitempty"`
}

// IssuedCertificate is a certificate with its chain.
type IssuedCertificate struct {
	Chain [][]byte `json:"chain"` // in DER; the certificate of the authority is the last one
}

// CertificateList lists the certificates of clients, sorted by name and age.
type CertificateList struct {
	Certificates []Certificate `json:"certificates"`
}

// Certificate describes the certificate of a client.
type Certificate struct {
	Serial  string    `json:"serial"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked,omitempty"`
}
