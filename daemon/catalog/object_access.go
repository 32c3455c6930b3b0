package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
)

// This file declares roles, masks and credentials.

func init() {
	declare(ObjectKind{
		Name:         roleObject,
		Backup:       BackupValue,
		NotRestored:  "the cluster has dropped it, or has another with its name",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"Rights.Roles"},
		list:         listRoles,
		snapshot:     storeEach(func(s *State) []*rights.State { return []*rights.State{s.Rights} }, takeRights),
		restore:      restoreIn(rolesPhase, restoreRoles),
		staysDropped: true,
		advise:       adviseWith(adviseRole),
	})
	declare(ObjectKind{
		Name:         maskObject,
		Backup:       BackupValue,
		NotRestored:  "the cluster has dropped it, or has another mask with its name or tag",
		Purge:        PurgeSearch,
		Dump:         DumpWarns,
		fields:       []string{"Rights.Masks"},
		list:         func(s *State) []Object { return describeEach(s.Rights.Masks, describeMask) },
		restore:      restoreIn(beforeTables, restoreMasks),
		staysDropped: true,
		advise:       adviseWith(adviseMask),
	})
	declare(ObjectKind{
		Name:         "default privilege",
		Backup:       BackupValue,
		NotRestored:  "the cluster has other default privileges",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"Rights.Defaults"},
		list:         func(s *State) []Object { return describeEach(s.Rights.Defaults, describeDefault) },
		restore:      restoreIn(beforeTables, restoreDefaults),
		staysDropped: true,
	})
	declare(ObjectKind{
		Name:         "audit privilege",
		Backup:       BackupValue,
		NotRestored:  "the cluster has revoked it",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"Rights.Audit"},
		list:         listAuditPrivileges,
		restore:      restoreIn(beforeTables, restoreAuditPrivileges),
		staysDropped: true,
		advise:       adviseAuditPrivilege,
	})
	declare(ObjectKind{
		Name:        "token",
		Backup:      BackupName,
		NotRestored: "a backup has no tokens or S3 keys",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"trust.Tokens"},
		list:        listTokens,
		advise:      adviseWith(adviseToken),
	})
	declare(ObjectKind{
		Name:        "certificate",
		Backup:      BackupName,
		NotRestored: "a backup has no certificates",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"trust.Certificates"},
		list:        listCertificates,
		advise:      adviseWith(adviseCertificate),
	})
	declare(ObjectKind{
		Name:         "identity provider",
		Backup:       BackupValue,
		NotRestored:  "the cluster has removed it, has another, or has no logins",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"trust.Provider"},
		list:         listProvider,
		restore:      restoreIn(beforeTables, restoreProvider),
		staysDropped: true,
		advise:       adviseWith(adviseProvider),
	})
}

// takeRights decodes the record of the roles, which also has the other parts of rights.State.
func takeRights(s *State, all *rights.State) error {
	s.Rights = all
	return nil
}

func listRoles(s *State) []Object {
	return describeEach(slices.Sorted(maps.Keys(s.Rights.Roles)), func(name string) Object {
		r := s.Rights.Roles[name]
		detail := fmt.Sprintf("login %t, member of %v", r.Login, r.MemberOf)
		return Object{Name: name, Detail: detail, Value: r, saved: r}
	})
}

func describeMask(m objdef.Mask) Object {
	o := Object{
		Name:         m.Name,
		Detail:       "tag " + m.Tag,
		Dependencies: dependenciesOn(roleObject, rights.TestedRoles(m.Using)...),
		Hint:         "DROP MASK " + m.Name,
	}
	usesKey := func(e *expr.Expr) bool { return e.Op == expr.Call && e.Name == wire.KeyedHash }
	if m.Using != nil && expr.Contains(m.Using, usesKey) {
		o.Detail += fmt.Sprintf(", key fingerprint %.4x", sha256.Sum256([]byte(m.Key)))
		o.Secrets = []wire.ExposedSecret{{
			Secret:  "the hash key of mask " + m.Name,
			Replace: "in one transaction: DROP MASK " + m.Name + ", and CREATE MASK",
		}}
	}
	o.secret = m.Key
	m.Key = ""
	o.Value = m
	o.saved = m
	return o
}

func describeDefault(d rights.Default) Object {
	detail := fmt.Sprintf("%v on tables of %s in %s",
		d.Privileges, cmp.Or(d.Creator, "any creator"), cmp.Or(d.Schema, "any schema"))
	return Object{Name: d.Role, Detail: detail, Value: d, saved: d}
}

func listAuditPrivileges(s *State) []Object {
	if s.Rights.Audit == nil {
		return nil
	}
	return describeEach(s.Rights.Audit.Grants, func(g wire.Grant) Object {
		return Object{Name: g.Role, Value: g, saved: g}
	})
}

func listTokens(s *State) []Object {
	return describeEach(s.trust.AccessTokens(), func(t auth.AccessToken) Object {
		t.Hash = nil
		if !s.trust.HasToken(s.time, t.ID) {
			return Object{Name: t.Name, Value: t, IsInternal: true}
		}
		o := Object{
			Name:         t.Name,
			Detail:       fmt.Sprintf("role %s, id %s", t.Role, t.ID),
			Value:        t,
			Dependencies: dependenciesOn(roleObject, string(t.Role)),
			Hint:         "tarn token revoke " + t.Name,
			IsInternal:   t.Login,
		}
		if !t.Login {
			o.saved = saveCredential(t.Role, t.Created, t.Expires)
		}
		return o
	})
}

func listCertificates(s *State) []Object {
	return describeEach(s.trust.ClientCertificates(), func(c auth.Certificate) Object {
		if c.Revoked || !s.time.Before(c.Expires) {
			return Object{Name: c.Name, Value: c, IsInternal: true}
		}
		return Object{
			Name:         c.Name,
			Detail:       fmt.Sprintf("role %s, serial %s", c.Role, c.Serial),
			Value:        c,
			Dependencies: dependenciesOn(roleObject, string(c.Role)),
			Hint:         "tarn cluster cert revoke " + c.Serial,
			saved:        saveCredential(c.Role, c.Created, c.Expires),
		}
	})
}

func listProvider(s *State) []Object {
	p := s.trust.Provider
	if p == nil {
		return nil
	}
	return []Object{{Name: p.Issuer, Detail: "client id " + p.ClientID, Value: p, saved: p}}
}
