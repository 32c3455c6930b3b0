package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

func init() { register(&ChangeRights{}) }

// ChangeRights changes roles, privileges, owners, policies, tags or masks. It adds no table version, because rules
// apply to all versions. The proposer has validated the expressions, because the catalog cannot bind them.
type ChangeRights wire.ChangeRights

func (*ChangeRights) kind() kind { return kind{"change_rights", transactional | onFullDisk} }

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
		return Result{}, cmp.Or(all.CreateRole(*c.CreateRole), s.checkUserName(c.CreateRole.Name))
	case c.AlterRole != nil:
		return Result{}, cmp.Or(all.AlterRole(*c.AlterRole), s.checkUserName(c.AlterRole.Name))
	case c.DropRoles != nil:
		return Result{}, s.dropRoles(*c.DropRoles)
	case c.Membership != nil:
		return Result{}, all.ChangeMembers(*c.Membership)
	case c.CreateMask != nil:
		return Result{}, cmp.Or(all.CreateMask(*c.CreateMask), s.checkMasks())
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
func (s *State) checkMasks() (err error) {
	for _, t := range s.TableStore.evenDropped() {
		if !wire.IsCompanion(t.name) {
			err = cmp.Or(err, s.Rights.CheckMasks(t.name, t.rules))
		}
	}
	return err
}

func (s *State) grant(who rights.Subject, c wire.GrantOn) error {
	if err := s.Rights.CheckRoles(c.Roles...); err != nil {
		return err
	}
	i := slices.IndexFunc(c.Roles, func(role string) bool {
		return !credential.Role(role).IsUser() && role != wire.Public
	})
	if i >= 0 {
		return fault.Errorf(fault.InvalidArgument, "the privileges of the built-in role %q cannot be changed",
			c.Roles[i]).
			WithHint("CREATE ROLE, and grant privileges to that role")
	}

	change := func(e *rights.Editor) error { return e.Grant(c) }
	if c.On == wire.OnTables {
		return s.editEach(who, c.Names, change)
	}
	c.Names = slices.Clone(c.Names)
	for i, name := range c.Names {
		c.Names[i] = rights.SchemaName(name)
		err := s.checkSchemaVisible(who, c.Names[i])
		switch {
		case err != nil:
		case c.On == wire.OnSchemas:
			err = s.editSchemaRules(who, c.Names[i], change)
		case c.On == wire.OnAllTables:
			err = s.editAll(who, c.Names[i], change)
		}
		if err != nil {
			return err
		}
	}
	if c.On == wire.OnFuture || c.On == wire.OnDefault {
		return s.editRights().GrantDefault(who, c)
	}
	return nil
}

// editAll changes the rules of all tables and views of a schema, which the subject must own.
func (s *State) editAll(who rights.Subject, schema string, change func(*rights.Editor) error) error {
	names := slices.DeleteFunc(slices.Concat(s.Namespace.tables.Keys(), s.Namespace.views.Keys()),
		func(name string) bool {
			return rights.SchemaOf(name) != schema || wire.IsCompanion(name)
		})
	if err := s.checkNoneHidden(schema, names); err != nil {
		return err
	}
	return s.editEach(who, names, change)
}

func (s *State) alterRules(who rights.Subject, c wire.AlterRules) error {
	change := func(e *rights.Editor) error { return e.Alter(who, c) }
	if c.IsSchema {
		name := rights.SchemaName(c.Name)
		if err := s.checkSchemaVisible(who, name); err != nil {
			return err
		}
		return s.editSchemaRules(who, name, change)
	}
	err := s.editRules(who, c.Name, change)
	if c.IfExists && fault.IsCode(err, fault.TableNotFound) {
		return nil
	}
	return err
}

func (s *State) editEach(who rights.Subject, names []string, change func(*rights.Editor) error) error {
	for _, name := range names {
		if err := s.editRules(who, name, change); err != nil {
			return err
		}
	}
	return nil
}

// editRules changes the rules of a table or view that a subject owns.
func (s *State) editRules(who rights.Subject, name string, change func(*rights.Editor) error) error {
	if strings.EqualFold(name, wire.AuditTable) {
		return s.editRights().EditAudit(who, change)
	}
	if wire.IsSystemTable(name) || wire.IsTemporary(name) {
		return fault.Errorf(fault.Unsupported,
			"temporary tables, and system tables other than system.audit, have no privileges, policies or tags")
	}
	if err := s.require(who, name, func(a rights.Access) bool { return a.IsOwner && a.Manages() }); err != nil {
		return err
	}
	if err := s.checkNotCompanion(name, "given its own privileges, policies or tags"); err != nil {
		return err
	}

	if v, ok := s.Namespace.views.Get(name); ok {
		rules, err := edited(s.Rights.Edit(name, v.Rules, nil), change)
		s.setViewRules(v, rules)
		return err
	}
	t, err := s.tableNamed(name)
	if err != nil {
		return err
	}
	rules, err := edited(s.Rights.Edit(name, t.rules, t.newest.Schema), change)
	s.TableStore.set(t.withRules(rules))
	return err
}

func edited(e *rights.Editor, change func(*rights.Editor) error) (*wire.Rules, error) {
	if err := change(e); err != nil {
		return nil, err
	}
	return e.Result()
}

func (s *State) setViewRules(v *wire.View, rules *wire.Rules) {
	next := *v
	next.Rules = rules
	edit(&s.Namespace.views).Set(v.Name, &next)
}

// withRules returns a published copy of t with other rules.
func (t table) withRules(rules *wire.Rules) *table {
	t.rules = rules
	return t.publish()
}

// editSchemaRules changes the rules of a schema that a subject owns. The schema then exists even without tables, like
// its rules.
func (s *State) editSchemaRules(who rights.Subject, name string, change func(*rights.Editor) error) error {
	if !who.Owns(s.Rights.Schema(name)) {
		return rights.Denied("permission denied: %s must be the owner of schema %q", who.User, name)
	}
	rules, err := edited(s.Rights.Edit(name, s.Rights.Schema(name), nil), change)
	s.editRights().SetSchema(name, rules)
	if _, created := s.Namespace.schemas.Get(name); !created && name != wire.Public {
		edit(&s.Namespace.schemas).Set(name, schemaEntry{})
	}
	return err
}

func (s *State) dropRoles(c wire.DropNames) error {
	for _, name := range c.Names {
		missing := s.Rights.CheckRoles(name)
		if missing != nil && c.IfExists {
			continue
		}
		err := cmp.Or(
			missing,
			s.Rights.DropRole(name),
			s.trust.CheckUnused(s.time, credential.Role(name)),
			s.forgetRole(name),
			s.forgetExternalRole(name),
			s.checkOwnsNoTask(name),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetRole removes a role from the rules of all tables and views, so that a later role with its name gets no
// privileges.
func (s *State) forgetRole(role string) (err error) {
	for _, v := range s.Namespace.Views() {
		err = cmp.Or(err, rights.CheckUnused(v.Rules, role, "view", v.Name))
		if rules := rights.WithoutRole(v.Rules, role); rules != v.Rules {
			s.setViewRules(v, rules)
		}
	}
	for _, t := range s.TableStore.tables.Values() {
		err = cmp.Or(err, rights.CheckUnused(t.rules, role, "table", t.name), t.checkNoWebhookRunsAs(role))
		if rules := rights.WithoutRole(t.rules, role); rules != t.rules {
			s.TableStore.set(t.withRules(rules))
		}
	}
	for _, d := range s.TableStore.dropped.Values() {
		if rules := rights.WithoutRole(d.rules, role); rules != d.rules {
			edit(&s.TableStore.dropped).Set(d.id, &droppedTable{d.withRules(rules), d.at, d.by, d.replaced})
		}
	}
	return err
}

// evenDropped returns all tables, including those that can be undropped.
func (ts *TableStore) evenDropped() []*table {
	all := ts.tables.Values()
	for _, d := range ts.dropped.Values() {
		all = append(all, d.table)
	}
	return all
}
