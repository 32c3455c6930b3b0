package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

func init() { register(&ChangeRights{}) }

// ChangeRights changes roles, privileges, owners, policies, tags or masks. It adds no table version, because rules
// apply to all versions. The proposer has validated the expressions, because the catalog cannot bind them.
type ChangeRights objdef.ChangeRights

func (*ChangeRights) kind() changeKind {
	return changeKind{"change_rights", transactional | onFullDisk}
}

func (c *ChangeRights) audit(*State, Result) audit.Entry {
	switch {
	case c.Rules != nil:
		return audit.Entry{Change: "table rights", Object: c.Rules.Name, Detail: c.Text}
	case c.Grant != nil:
		return audit.Entry{Change: "table rights", Object: strings.Join(c.Grant.Names, ", "), Detail: c.Text}
	case c.CreateRole != nil:
		return audit.Entry{Change: "access change", Object: c.CreateRole.Name, Detail: c.Text}
	case c.AlterRole != nil:
		return audit.Entry{Change: "access change", Object: c.AlterRole.Name, Detail: c.Text}
	}
	return audit.Entry{Change: "access change", Detail: c.Text}
}

func (c *ChangeRights) apply(s *State) (Result, error) {
	who := s.caller()
	switch {
	case c.Rules != nil:
		return Result{}, s.alterRules(who, *c.Rules)
	case c.Grant != nil:
		return Result{}, s.grant(who, *c.Grant)
	case !who.IsAdmin():
		return Result{}, rights.Denied("permission denied: %s needs the role admin to change roles and masks", who.User)
	}

	all := s.editRights()
	switch {
	case c.CreateRole != nil:
		if err := all.CreateRole(*c.CreateRole); err != nil {
			return Result{}, err
		}
		return Result{}, checkUserName(s, c.CreateRole.Name)
	case c.AlterRole != nil:
		if err := all.AlterRole(*c.AlterRole); err != nil {
			return Result{}, err
		}
		return Result{}, checkUserName(s, c.AlterRole.Name)
	case c.DropRoles != nil:
		return Result{}, s.dropRoles(*c.DropRoles)
	case c.Membership != nil:
		return Result{}, all.ChangeMembers(*c.Membership)
	case c.CreateMask != nil:
		if err := all.CreateMask(*c.CreateMask); err != nil {
			return Result{}, err
		}
		return Result{}, s.checkMasks()
	case c.DropMasks != nil:
		return Result{}, all.DropMasks(*c.DropMasks)
	}
	return Result{}, fault.Errorf(fault.InvalidArgument, "the change of rights is empty")
}

// editRights returns an unpublished copy of s.Rights. Because a change of it may affect any table, watchers list all
// tables again.
func (s *State) editRights() *rights.State {
	s.Rights = new(*s.Rights)
	s.TableStore.changes.horizon = s.index
	return s.Rights
}

// checkMasks rejects two masks on one column of any table, including the tables that can be undropped.
func (s *State) checkMasks() error {
	for _, t := range s.TableStore.evenDropped() {
		if t.parent != 0 {
			continue
		}
		if err := s.Rights.CheckMasks(t.name, t.rules); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) grant(who rights.Subject, c objdef.GrantOn) error {
	if err := s.Rights.CheckRoles(c.Roles...); err != nil {
		return err
	}
	isOpen := func(name string) bool { return !mayNeedGrant(s, who, name) }
	isOnViews := c.On == objdef.OnTables && !slices.ContainsFunc(c.Names, isOpen)
	for _, role := range c.Roles {
		isFixed := !credential.Role(role).IsUser() && role != wire.Public
		if isFixed && (role == rights.Admin || !isOnViews) {
			return fault.Errorf(fault.InvalidArgument, "the privileges of the built-in role %q cannot be changed",
				role).
				WithHint("CREATE ROLE, and grant privileges to that role")
		}
	}

	c.Names = slices.Compact(slices.Sorted(slices.Values(c.Names)))
	if err := rights.CheckGrantSize(c, len(c.Names)); err != nil {
		return err
	}
	objects := 0 // of ALL TABLES
	change := func(e *rights.Editor) error {
		objects++
		if err := rights.CheckGrantSize(c, objects); err != nil {
			return err
		}
		return e.Grant(c)
	}
	switch c.On {
	case objdef.OnSequences, objdef.OnAllSequences:
		return s.grantOnSequences(who, c, change)
	case objdef.OnTables:
		return s.grantOnEach(who, c.Names, c, change)
	}
	for i, name := range c.Names {
		c.Names[i] = rights.SchemaName(name)
		if err := s.checkSchemaVisible(who, c.Names[i]); err != nil {
			return err
		}
		switch c.On {
		case objdef.OnSchemas:
			if err := s.editSchemaRules(who, c.Names[i], change); err != nil {
				return err
			}
		case objdef.OnAllTables:
			if err := s.grantOnAll(who, c.Names[i], c, change); err != nil {
				return err
			}
		}
	}
	if c.On == objdef.OnFuture || c.On == objdef.OnDefault {
		return s.editRights().GrantDefault(who, c)
	}
	return nil
}

// mayNeedGrant reports whether a subject sees an object that has wire.Rules.NeedsGrant, or may inherit it later.
func mayNeedGrant(s *State, who rights.Subject, name string) bool {
	if !s.AccessTo(who, name).IsVisible() {
		return false
	}
	if v, isView := s.Namespace.View(name); isView {
		return v.Security.MayRunAsOwner()
	}
	t, exists := s.findTable(name)
	return exists && (t.traits().IsRefreshed || (t.rules != nil && t.rules.NeedsGrant))
}

// grantOnAll changes the grants on all tables and views of a schema, which the subject must own.
func (s *State) grantOnAll(
	who rights.Subject,
	schema string,
	c objdef.GrantOn,
	change func(*rights.Editor) error,
) error {
	names := slices.Concat(s.Namespace.TableNames(), s.Namespace.ViewNames())
	names = slices.DeleteFunc(names, func(name string) bool {
		t, isTable := s.findTable(name)
		return rights.SchemaOf(name) != schema || (isTable && t.parent != 0)
	})
	if err := s.checkNoneHidden(schema, names); err != nil {
		return err
	}
	return s.grantOnEach(who, names, c, change)
}

func (s *State) alterRules(who rights.Subject, c objdef.AlterRules) error {
	change := func(e *rights.Editor) error {
		if err := e.Alter(who, c); err != nil {
			return err
		}
		if s.Protocol() < 2 { // only the proposer checks it, so a concurrent load may still add such a column
			return nil
		}
		return e.CheckHidesNames(c)
	}
	if c.IsSchema {
		name := rights.SchemaName(c.Name)
		if err := s.checkSchemaVisible(who, name); err != nil {
			return err
		}
		return s.editSchemaRules(who, name, change)
	}
	if q := s.sequenceNamed(c.Name); q != nil && c.Owner != "" && !naming.IsTemporary(c.Name) {
		return s.editSequenceRules(who, q, change)
	}
	err := s.editRules(who, c.Name, change)
	if c.IfExists && fault.IsCode(err, fault.TableNotFound) {
		return nil
	}
	return err
}

func (s *State) grantOnEach(
	who rights.Subject, names []string, c objdef.GrantOn, change func(*rights.Editor) error,
) error {
	for _, name := range names {
		if err := s.grantOnTable(who, name, c, change); err != nil {
			return err
		}
	}
	return nil
}

// editRules changes the rules of a table or view that a subject owns.
func (s *State) editRules(who rights.Subject, name string, change func(*rights.Editor) error) error {
	if ident.Equal(name, naming.AuditTable) {
		return s.editRights().EditAudit(who, change)
	}
	if naming.IsSystemTable(name) || naming.IsTemporary(name) {
		return fault.Errorf(fault.Unsupported,
			"temporary tables, and system tables other than system.audit, have no privileges, policies or tags")
	}
	if err := s.require(who, name, mayEditRules); err != nil {
		return err
	}

	if v, ok := s.Namespace.View(name); ok {
		rules, err := editedRules(s.Rights.Edit(name, v.Rules, nil), change)
		if err != nil {
			return err
		}
		s.setViewRules(v, rules)
		return nil
	}
	t, err := s.tableNamed(name)
	if err != nil {
		return err
	}
	if err := t.newest.Check(tablekind.Grant); err != nil {
		return err
	}
	rules, err := editedRules(s.Rights.Edit(name, t.rules, t.newest.Schema), change)
	if err != nil {
		return err
	}
	s.TableStore.set(t.withRules(rules))
	return nil
}

func mayEditRules(a rights.Access) bool { return a.IsOwner && a.Manages() }

func editedRules(e *rights.Editor, change func(*rights.Editor) error) (*wire.Rules, error) {
	if err := change(e); err != nil {
		return nil, err
	}
	return e.Result()
}

func (s *State) setViewRules(v *wire.View, rules *wire.Rules) {
	next := *v
	next.Rules = rules
	s.Namespace = s.Namespace.WithView(&next)
}

// withRules returns a published copy of t with other rules.
func (t tableState) withRules(rules *wire.Rules) *tableState {
	t.rules = rules
	return t.publish()
}

// editSchemaRules changes the rules of a schema that a subject owns. The schema then exists even without tables, like
// its rules.
func (s *State) editSchemaRules(who rights.Subject, name string, change func(*rights.Editor) error) error {
	if !who.Owns(s.Rights.Schema(name)) {
		return rights.Denied("permission denied: %s must be the owner of schema %q", who.User, name)
	}
	rules, err := editedRules(s.Rights.Edit(name, s.Rights.Schema(name), nil), change)
	if err != nil {
		return err
	}
	s.editRights().SetSchema(name, rules)
	if !s.Namespace.IsCreated(name) && name != wire.Public {
		s.Namespace = s.Namespace.WithSchema(name, namespace.CreatedSchema{})
	}
	return nil
}

func (s *State) dropRoles(c objdef.DropNames) error {
	for _, name := range c.Names {
		if err := s.Rights.CheckRoles(name); err != nil {
			if c.IfExists {
				continue
			}
			return err
		}
		if err := s.dropRole(name); err != nil {
			return err
		}
	}
	return nil
}

// dropRole removes a role that nothing depends on. s.Rights must be an unpublished copy.
func (s *State) dropRole(name string) error {
	if !credential.Role(name).IsUser() {
		return fault.Errorf(fault.InvalidArgument, "the built-in role %q cannot be dropped", name)
	}
	if err := checkNoDependents(s, Dependency{roleObject, name}); err != nil {
		return err
	}

	s.Rights.DropRole(name)
	for _, k := range objectKinds {
		if k.revoke != nil {
			k.revoke(s, name)
		}
	}
	return nil
}

// evenDropped returns all tables, including those that can be undropped.
func (ts *TableStore) evenDropped() []*tableState {
	all := ts.tables.Values()
	for _, d := range ts.dropped.Values() {
		all = append(all, d.tableState)
	}
	return all
}
