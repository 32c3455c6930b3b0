package transport

import (
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// LoginHeader has a Login in JSON, in a Flight Handshake call without credentials or messages. The payload of the
// response is a LoginResult in JSON.
const LoginHeader = "tarn-login-bin"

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

// Claims are the verified contents of an ID token. Their JSON is part of the disk format.
type Claims struct {
	Account    wire.Account       `json:"account"`
	Name       string             `json:"name"`
	Groups     []string           `json:"groups,omitempty"`
	Attributes map[string]*string `json:"attributes,omitempty"` // nil value: the token lacks the claim
}
