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

// LoginHeader has a Login in JSON, in a Flight Handshake call without credentials or messages. The payload of the
// response is a LoginResult in JSON.
const LoginHeader = "tarn-login-bin"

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

// Login exchanges an ID token for a login token: an access token with a short lifetime. An empty Login requests only
// the DeviceFlow.
type Login struct {
	IDToken string `json:"id_token,omitempty"`
	Renew   string `json:"renew,omitempty"` // an earlier login token, which is extended, or replaced if it has expired
}

// LoginResult has either a login token or a DeviceFlow.
type LoginResult struct {
	User     string        `json:"user,omitempty"`
	Token    string        `json:"token,omitempty"`
	Lifetime time.Duration `json:"lifetime,omitempty"`

	DeviceFlow DeviceFlow `json:"device_flow,omitzero"`
}

// DeviceFlow has the parameters with which a client gets ID tokens from the provider (RFC 8628).
type DeviceFlow struct {
	ClientID  string   `json:"client_id"`
	Scopes    []string `json:"scopes"`
	DeviceURL string   `json:"device_url"`
	TokenURL  string   `json:"token_url"`

	RevocationURL string `json:"revocation_url,omitempty"` // RFC 7009; "": the provider has none with TLS
}

// Account identifies a person at an identity provider. Unlike a name or an e-mail address, it is never reassigned.
type Account struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

// Claims are the verified contents of an ID token. Their JSON is part of the disk format.
type Claims struct {
	Account    Account            `json:"account"`
	Name       string             `json:"name"`
	Groups     []string           `json:"groups,omitempty"`
	Attributes map[string]*string `json:"attributes,omitempty"` // nil value: the token lacks the claim
}
