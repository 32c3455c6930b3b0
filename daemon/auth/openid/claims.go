package openid

import (
	"encoding/json"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// claims is the payload of a verified ID token.
type claims map[string]json.RawMessage

// find returns a claim, or nil if it is missing or null. A name such as realm_access.roles may also be a path, whose
// keys may contain dots.
func (c claims) find(name string) json.RawMessage {
	if value, ok := c[name]; ok && string(value) != "null" {
		return value
	}
	for i, char := range name {
		var inner claims
		if char != '.' || json.Unmarshal(c[name[:i]], &inner) != nil {
			continue
		}
		if value := inner.find(name[i+1:]); value != nil {
			return value
		}
	}
	return nil
}

// text returns a claim that is a string, or else "".
func (c claims) text(name string) (value string) {
	_ = json.Unmarshal(c.find(name), &value)
	return value
}

// read returns the claims that the provider's settings name.
func (c claims) read(p wire.Provider, subject string) (out transport.Claims, err error) {
	out = transport.Claims{
		Account:    wire.Account{Issuer: p.Issuer, Subject: subject},
		Name:       c.text(p.UserClaim),
		Attributes: map[string]*string{},
	}
	if out.Name == "" {
		return out, refused("it lacks the claim %q with the user's name", p.UserClaim)
	}
	if p.UserClaim == "email" && strings.EqualFold(strings.Trim(string(c["email_verified"]), `"`), "false") {
		return out, refused("its e-mail address is not verified")
	}
	for name, claim := range p.Attributes {
		out.Attributes[name], err = c.attribute(claim)
		if err != nil {
			return out, err
		}
	}
	out.Groups, err = c.groups(p.GroupsClaim)
	return out, err
}

func (c claims) attribute(name string) (*string, error) {
	switch value := c.find(name); {
	case value == nil:
		return nil, nil
	case value[0] == '"':
		return new(c.text(name)), nil
	case value[0] == '[' || value[0] == '{':
		return nil, refused("the claim %q of an attribute is not a single value", name)
	default:
		return new(string(value)), nil
	}
}

// groups returns the names in a claim, without the leading slash of Keycloak's group paths.
func (c claims) groups(name string) (groups []string, _ error) {
	switch value := c.find(name); {
	case value == nil && (c.find("_claim_names."+name) != nil || c.find("hasgroups") != nil):
		// a restrictive policy may name an omitted group
		return nil, refused("the provider has omitted the claim %q, because the user has too many groups", name)
	case value == nil:
	case value[0] == '"':
		groups = []string{c.text(name)}
	case json.Unmarshal(value, &groups) != nil:
		return nil, refused("the claim %q is not a list of group names", name)
	}
	for i, group := range groups {
		groups[i] = strings.TrimPrefix(group, "/")
	}
	return groups, nil
}
