package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

// DDL is authorized here, when it is applied, because a name may mean another table by then: CREATE OR REPLACE TABLE t
// AS … may run for an hour, during which another user creates t. Reads and writes of rows name their table by id, and
// package access authorizes them.

// caller returns the subject that has requested the current command.
func (s *State) caller() rights.Subject { return s.SubjectOf(s.by) }

// subjectOf returns a client with its current roles.
func (s *State) subjectOf(c audit.Caller) rights.Subject {
	if c.Role == "" {
		return rights.Nobody
	}
	if c.IsSuperuser() {
		return rights.Superuser
	}
	return s.Rights.Subject(c.Name, c.Role)
}

// AccessTo returns the access of a subject to a table or view. For a free name, it is the access to a table without
// rules.
func (s *State) AccessTo(who rights.Subject, name string) rights.Access {
	var rules *wire.Rules
	if t, ok := s.findTable(name); ok {
		rules = t.rules
	} else if v, ok := s.Namespace.View(name); ok {
		rules = v.Rules
	}
	return s.Rights.Access(who, name, rules)
}

// OwnerOf returns the owner of a table or view, as in wire.Rules.Owner.
func (s *State) OwnerOf(name string) (_ string, exists bool) {
	return ownerIn(ruleHolderOf(s, name).rules), s.Namespace.IsTaken(name)
}

// require rejects a subject whose access to a table or view is not enough. A missing table passes only for a subject
// that sees all tables, because the later error suggests other names.
func (s *State) require(who rights.Subject, name string, isEnough func(rights.Access) bool) error {
	a := s.AccessTo(who, name)
	if isEnough(a) || (who.Rank != "" && !s.Namespace.IsTaken(name)) {
		return nil
	}
	return a.NeedsOwner(name)
}

// checkManages rejects a caller who may not alter, roll back or drop a table or view.
func (s *State) checkManages(name string) error {
	return s.require(s.caller(), name, rights.Access.Manages)
}

// CheckCreates rejects a subject that may not create a table or view with a name. An exact match precedes a match in
// another case, so a name that differs only in case from another owner's table could take that table's place in the
// queries of other users.
func (s *State) CheckCreates(who rights.Subject, name string) error {
	schema := rights.SchemaOf(name)
	if missing := wire.SchemaPrivileges &^ s.Rights.OnSchema(who, schema); missing != 0 {
		return who.LacksOnSchema(schema, missing)
	}
	for _, other := range s.Namespace.Matching(name) {
		if other != name && !s.AccessTo(who, other).Manages() {
			return fault.Errorf(fault.TableExists, "%q differs only in case from a table or view of another owner",
				name).
				WithHint("use another name")
		}
	}
	return nil
}

// SeesSchema reports whether listings for a subject have a schema, if it exists.
func (s *State) SeesSchema(who rights.Subject, name string) bool {
	return rights.SchemaName(name) == wire.Public || s.Rights.OnSchema(who, name) != 0
}

// checkSchemaVisible rejects a schema that is missing, reserved or hidden from a subject.
func (s *State) checkSchemaVisible(who rights.Subject, name string) error {
	isReserved := wire.IsSystemSchema(name) || naming.IsTemporary(name)
	if !s.Namespace.HasSchema(name) || !s.SeesSchema(who, name) || isReserved {
		return fault.Errorf(fault.TableNotFound, "schema %q does not exist, or %s has no privilege on it",
			name, who.User).
			WithHint("tarn table list")
	}
	return nil
}

// checkOwnsSchema rejects a caller who may not alter or drop a schema. Each of its tables is authorized separately.
func (s *State) checkOwnsSchema(name string) error {
	who := s.caller()
	if who.Rank.May(credential.Writer) || who.Owns(s.Rights.Schema(name)) || naming.IsTemporary(name) {
		// see access.AuthorizeSchema
		return nil
	}
	if err := s.checkSchemaVisible(who, name); err != nil {
		return err
	}
	return rights.Denied("permission denied: %s must be the owner of schema %q", who.User, name)
}

// checkNoneHidden rejects a change of all objects in a schema with tables or views that the caller cannot see, without
// naming them.
func (s *State) checkNoneHidden(schema string, inside []string) error {
	who := s.caller()
	isHidden := func(name string) bool { return !s.AccessTo(who, name).IsVisible() }
	if slices.ContainsFunc(inside, isHidden) {
		return rights.Denied("permission denied: schema %q contains tables or views of other owners", schema).
			WithHint("ask an administrator, or name the tables")
	}
	return nil
}

// setSchemaOwner authorizes CREATE SCHEMA, and records the owner: the caller, unless owner names a role.
func (s *State) setSchemaOwner(name, owner string) error {
	who := s.caller()
	if naming.IsTemporary(name) && !s.Rights.CreatesTables(who) {
		return rights.Denied(
			"permission denied: temporary tables need the privilege CREATE on a schema, which %s lacks", who.User).
			WithHint("an administrator can run: CREATE SCHEMA scratch; GRANT USAGE, CREATE ON SCHEMA scratch TO %s",
				who.User)
	}
	if !naming.IsTemporary(name) && !who.Rank.May(credential.Writer) {
		return rights.Denied("permission denied: %s needs the role writer to create a schema", who.User).
			WithHint("an administrator can run: CREATE SCHEMA %s AUTHORIZATION %s", naming.SQLName(name), who.User)
	}
	hasNoOwner := who.Owner == "" && owner == ""
	if naming.IsTemporary(name) || s.Namespace.HasSchema(name) || hasNoOwner {
		return nil
	}

	editor := s.Rights.Edit(name, &wire.Rules{Owner: who.Owner}, nil)
	rules, err := editedRules(editor, func(e *rights.Editor) error {
		if owner == "" {
			return nil
		}
		return e.Alter(who, objdef.AlterRules{Owner: owner})
	})
	if err != nil {
		return err
	}
	s.editRights().SetSchema(name, rules)
	return nil
}
