package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// This file declares roles, masks and credentials.

func init() {
	declare(ObjectKind{
		Name:        roleObject,
		Backup:      BackupPlanned,
		NotRestored: "a restore changes no existing role, and a cluster's own backup adds none; see CREATE ROLE",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"Rights.Roles"},
		list:        listRoles,
		snapshot:    storeEach(func(s *State) []*rights.State { return []*rights.State{s.Rights} }, takeRights),
	})
	declare(ObjectKind{
		Name:        "mask",
		Backup:      BackupPlanned,
		NotRestored: "its name or tag is taken, or the backup is the cluster's own; see system.masks",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"Rights.Masks"},
		list:        func(s *State) []Object { return describeEach(s.Rights.Masks, describeMask) },
	})
	declare(ObjectKind{
		Name:        "default privilege",
		Backup:      BackupPlanned,
		NotRestored: "the cluster has other default privileges; see ALTER DEFAULT PRIVILEGES",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"Rights.Defaults"},
		list:        func(s *State) []Object { return describeEach(s.Rights.Defaults, describeDefault) },
	})
	declare(ObjectKind{
		Name:        "audit privilege",
		Backup:      BackupPlanned,
		NotRestored: "each cluster has its own audit log; run GRANT SELECT ON system.audit",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"Rights.Audit"},
		list:        listAuditPrivileges,
	})
	declare(ObjectKind{
		Name:        "token",
		Backup:      BackupName,
		NotRestored: "a backup has no credentials; run tarn token create",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"trust.Tokens"},
		list:        listTokens,
	})
	declare(ObjectKind{
		Name:        "certificate",
		Backup:      BackupName,
		NotRestored: "a backup has no credentials; run tarn cluster cert issue",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"trust.Certificates"},
		list:        listCertificates,
	})
	declare(ObjectKind{
		Name:        "identity provider",
		Backup:      BackupName,
		NotRestored: "a backup must not decide who can log in; run tarn login provider set",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"trust.Provider"},
		list:        listProvider,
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
		return Object{Name: name, Detail: fmt.Sprintf("login %t, member of %v", r.Login, r.MemberOf), Value: r}
	})
}

func describeMask(m wire.Mask) Object {
	o := Object{
		Name:         m.Name,
		Detail:       "tag " + m.Tag,
		Dependencies: dependenciesOn(roleObject, rights.TestedRoles(m.Using)...),
		Hint:         "DROP MASK " + m.Name,
	}
	usesKey := func(e *expr.Expr) bool { return e.Op == expr.Call && e.Name == wire.KeyedHash }
	if m.Using != nil && expr.Contains(m.Using, usesKey) {
		o.Secrets = []wire.ExposedSecret{{
			Secret:  "the hash key of mask " + m.Name,
			Replace: "in one transaction: DROP MASK " + m.Name + ", and CREATE MASK",
		}}
	}
	m.Key = ""
	o.Value = m
	return o
}

func describeDefault(d rights.Default) Object {
	detail := fmt.Sprintf("%v on tables of %s in %s",
		d.Privileges, cmp.Or(d.Creator, "any creator"), cmp.Or(d.Schema, "any schema"))
	return Object{Name: d.Role, Detail: detail, Value: d}
}

func listAuditPrivileges(s *State) []Object {
	if s.Rights.Audit == nil {
		return nil
	}
	return describeEach(s.Rights.Audit.Grants, func(g wire.Grant) Object { return Object{Name: g.Role, Value: g} })
}

func listTokens(s *State) []Object {
	return describeEach(s.trust.AccessTokens(), func(t auth.AccessToken) Object {
		t.Hash = nil
		if !s.trust.HasToken(s.time, t.ID) {
			return Object{Name: t.Name, Value: t, IsInternal: true}
		}
		return Object{
			Name:         t.Name,
			Detail:       fmt.Sprintf("role %s, id %s", t.Role, t.ID),
			Value:        t,
			Dependencies: dependenciesOn(roleObject, string(t.Role)),
			Hint:         "tarn token revoke " + t.Name,
			IsInternal:   t.Login,
		}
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
		}
	})
}

func listProvider(s *State) []Object {
	p := s.trust.Provider
	if p == nil {
		return nil
	}
	return []Object{{Name: p.Issuer, Detail: "client id " + p.ClientID, Value: p}}
}
