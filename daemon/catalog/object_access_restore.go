package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/span"
)

// This file restores the kinds of object_access.go.

func restoreRoles(r *restoration, all []decodedObject[wire.Role]) error {
	roles := map[string]wire.Role{}
	for _, o := range all {
		if err := base.CheckText("role name", o.Name, base.MaxKeyBytes); err != nil {
			return err
		}
		roles[o.Name] = o.value
	}
	r.Rights.Add(&rights.State{Roles: roles})
	return r.Rights.CheckMemberships()
}

func adviseRole(m *missingObject, role wire.Role) {
	if m.state.Rights.CheckRoles(m.Name) == nil {
		return
	}
	statement := "CREATE ROLE "
	if role.Login {
		statement = "CREATE USER "
	}
	m.Next = fault.Command("tarn query", statement+expr.Col(m.Name).String())
}

// restoreMasks gives a new key to a mask whose key the backup lacks. A second site keeps that key in later steps.
func restoreMasks(r *restoration, all []decodedObject[objdef.Mask]) error {
	var masks []objdef.Mask
	for _, o := range all {
		m := o.value
		if m.Using == nil {
			return fault.Errorf(fault.InvalidArgument, "mask %.80q of the backup has no expression", m.Name)
		}
		former, _ := r.formerRights.MaskOf(m.Tag)
		fresh := fmt.Sprintf("%x", sha256.Sum256([]byte(r.Seed+m.Name)))
		m.Key = cmp.Or(o.Secret, former.Key, fresh)
		masks = append(masks, m)
	}
	r.Rights.Add(&rights.State{Masks: masks})
	return nil
}

func adviseMask(m *missingObject, saved objdef.Mask) {
	m.Next = fault.Command("tarn query", "SHOW MASKS")
	if now, _ := m.state.Rights.MaskOf(saved.Tag); now.Name == saved.Name && reflect.DeepEqual(now.Using, saved.Using) {
		m.Reason = secretOmitted + "; it has another key, so its hashes have changed"
	}
}

func restoreDefaults(r *restoration, all []decodedObject[rights.Default]) error {
	var defaults []rights.Default
	for _, o := range all {
		if err := r.Rights.CheckRoles(o.value.Role); err != nil {
			return err
		}
		defaults = append(defaults, o.value)
	}
	r.Rights.Add(&rights.State{Defaults: defaults})
	return nil
}

func restoreAuditPrivileges(r *restoration, all []decodedObject[wire.Grant]) error {
	for _, o := range all {
		if err := r.Rights.CheckRoles(o.value.Role); err != nil {
			return err
		}
		rules := *cmp.Or(r.Rights.Audit, &wire.Rules{})
		if !slices.Contains(rules.Grants, o.value) {
			rules.Grants = append(slices.Clip(rules.Grants), o.value)
			r.Rights.Audit = &rules
		}
	}
	return nil
}

func adviseAuditPrivilege(m *missingObject) {
	if m.state.Rights.CheckRoles(m.Name) == nil {
		m.Next = fault.Command("tarn query", "GRANT SELECT ON system.audit TO "+expr.Col(m.Name).String())
	}
}

// savedCredential has the arguments with which a token or certificate can be created again.
type savedCredential struct {
	Role     auth.Role `json:"role"`
	Lifetime string    `json:"lifetime,omitempty"` // "": unlimited
}

func saveCredential(role auth.Role, created, expires time.Time) savedCredential {
	if expires.IsZero() {
		return savedCredential{Role: role}
	}
	return savedCredential{role, span.Text(max(expires.Sub(created).Round(time.Hour), time.Hour))}
}

func (c savedCredential) arguments(name string) []string {
	return appendFlag([]string{name, "--role", string(c.Role)}, "--for", c.Lifetime)
}

func adviseToken(m *missingObject, c savedCredential) {
	m.Next = fault.Command("tarn token create", c.arguments(m.Name)...)
	if slices.ContainsFunc(m.state.trust.AccessTokens(), func(t auth.AccessToken) bool { return t.Name == m.Name }) {
		m.Reason += ", and another token has its name"
		m.Next = "tarn token list"
	}
}

func adviseCertificate(m *missingObject, c savedCredential) {
	// Certificates can share a name, and the file must be new.
	file := fmt.Sprintf("%s-%.2x.pem", strings.ReplaceAll(m.Name, "/", "-"), sha256.Sum256([]byte(m.Detail)))
	m.Next = fault.Command("tarn cluster cert create", append(c.arguments(m.Name), "--out", file)...)
}

// restoreProvider never replaces a provider that this cluster has chosen, because that would end the logins of its
// administrators. A second site that has the provider of its primary follows each change, and the removal.
func restoreProvider(r *restoration, all []decodedObject[*wire.Provider]) error {
	var saved *wire.Provider
	for _, o := range all {
		saved = o.value
		if err := base.CheckText("issuer", saved.Issuer, base.MaxKeyBytes); err != nil {
			return err
		}
	}
	current := r.trust.Provider
	isOwnChoice := current != nil
	if r.isSecondSite() {
		isOwnChoice = isOwnChoice && !isSameProvider(current, r.follow.Copied.Provider)
		r.follow.Copied.Provider = saved
	}
	if r.trust.Cluster == "" || isOwnChoice || isSameProvider(current, saved) {
		return nil
	}

	if saved != nil {
		arguments := strings.Join(providerArguments(saved), " ")
		r.settings = append(r.settings, fmt.Sprintf("identity provider %+q", arguments))
	}
	return r.applyNested(&SetProvider{Provider: saved})
}

func isSameProvider(a, b *wire.Provider) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(providerArguments(a), providerArguments(b))
}

func providerArguments(p *wire.Provider) []string {
	arguments := []string{
		p.Issuer,
		"--client-id", p.ClientID,
		"--user-claim", p.UserClaim,
		"--groups-claim", p.GroupsClaim,
		"--scopes", strings.Join(p.Scopes, ","),
		"--lifetime", span.Text(p.Lifetime),
	}
	for _, name := range slices.Sorted(maps.Keys(p.Attributes)) {
		arguments = append(arguments, "--attribute", name+"="+p.Attributes[name])
	}
	return arguments
}

func adviseProvider(m *missingObject, p *wire.Provider) {
	m.Next = fault.Command("tarn login provider set", providerArguments(p)...)
}
