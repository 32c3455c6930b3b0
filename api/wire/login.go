package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions for OpenID Connect. The login itself is no action, because its caller has no credentials yet; see
// LoginHeader.
var (
	ActionSetProvider = declare[SetProvider, None]("tarn.login.set_provider", credential.Admin, once,
		"set or remove the identity provider")
	ActionProvider = declare[None, Provider]("tarn.login.provider", credential.Admin, retry,
		"get the identity provider")
	ActionLogout = declareByGrants[None, None]("tarn.login.logout", credential.Reader, once,
		"revoke the caller's login token")
)

// Provider is a cluster's OpenID Connect provider. It has no secret, because Tarn is a public client. Its JSON is part
// of the disk format.
type Provider struct {
	Issuer      string            `json:"issuer"`
	ClientID    string            `json:"client_id"`
	Scopes      []string          `json:"scopes,omitempty"` // besides openid
	UserClaim   string            `json:"user_claim"`
	GroupsClaim string            `json:"groups_claim"`
	Attributes  map[string]string `json:"attributes,omitempty"` // the claim of each user attribute
	Lifetime    time.Duration     `json:"lifetime"`             // of a login token, from its last renewal
}

// SetProvider replaces the identity provider. A change of its issuer or client id revokes all login tokens.
type SetProvider struct {
	Provider *Provider `json:"provider,omitempty"` // nil: remove it
}

// Account identifies a person at an identity provider. Unlike a name or an e-mail address, it is never reassigned.
type Account struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}
