package rights

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// CheckReadsAudit rejects a subject that may not read system.audit. The built-in roles reader and writer do not include
// that privilege.
func (s *State) CheckReadsAudit(who Subject) error {
	if who.IsAdmin() || grantedPrivileges(who, s.Audit, 0)&wire.Select != 0 {
		return nil
	}
	return Denied("permission denied for table %q: %s lacks the privilege SELECT", naming.AuditTable, who.User).
		WithHint("an administrator can run: GRANT SELECT ON %s TO %s", naming.AuditTable, expr.Col(who.User))
}

// EditAudit changes the grants on system.audit.
func (s *State) EditAudit(who Subject, change func(*Editor) error) error {
	if !who.IsAdmin() {
		return Denied("permission denied: %s needs the role admin to change the privileges on %s",
			who.User, naming.AuditTable)
	}

	e := s.Edit(naming.AuditTable, s.Audit, nil)
	err := change(e)
	exceedsSelect := slices.ContainsFunc(e.Grants, func(g wire.Grant) bool { return g.Privileges != wire.Select })
	if fault.IsCode(err, fault.Unsupported) || e.Owner != "" || exceedsSelect {
		return fault.Errorf(fault.Unsupported, "%s has no other rule than the privilege SELECT on the whole table",
			naming.AuditTable).
			WithHint("GRANT SELECT ON %s TO ROLE", naming.AuditTable)
	}
	if err != nil {
		return err
	}

	s.Audit, err = e.Result()
	return err
}
