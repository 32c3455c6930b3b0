package rights

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits for the rules of one object.
const (
	maxGrants   = 10_000
	maxPolicies = 200
	maxTags     = 10_000
	maxListed   = 100  // the tags of one statement, and the roles of a policy
	maxTerms    = 1000 // the terms of a policy's condition
)

// Editor changes a copy of the rules of one table, view or schema.
type Editor struct {
	wire.Rules
	state   *State
	name    string
	columns *schema.Schema // nil: not a table
}

// Edit returns an editor for the rules, which may be nil, of an object with a name. columns is nil unless the object is
// a table.
func (s *State) Edit(name string, rules *wire.Rules, columns *schema.Schema) *Editor {
	return &Editor{Rules: *cmp.Or(rules, &wire.Rules{}), state: s, name: name, columns: columns}
}

// Result returns the changed rules.
func (e *Editor) Result() (*wire.Rules, error) {
	if len(e.Grants) > maxGrants || len(e.Policies) > maxPolicies || len(e.Tags) > maxTags {
		return nil, fault.Errorf(fault.LimitExceeded, "%q may have %d grants, %d policies and %d tags",
			e.name, maxGrants, maxPolicies, maxTags)
	}
	if len(e.Public) > 0 && len(e.Tags) > 0 {
		return nil, fault.Errorf(fault.InvalidArgument,
			"%q cannot both be public and have tagged columns: anonymous reads are neither masked nor audited", e.name).
			WithHint("remove the tags, or run: tarn bucket unpublish %s", naming.BucketOf(e.name))
	}
	return new(e.Rules), e.state.CheckMasks(e.name, &e.Rules)
}

func (e *Editor) fieldID(column string) (int32, error) {
	if e.columns == nil {
		return 0, fault.Errorf(fault.Unsupported, "%q is not a table, so it has no column privileges, tags or policies",
			e.name)
	}
	i := e.columns.Index(column)
	if i < 0 {
		return 0, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s",
			e.name, column, fault.DidYouMean(column, e.columns.Names()))
	}
	return e.columns.Fields[i].ID, nil
}

// Grant grants or revokes privileges. Revoking a privilege on a table also revokes it on its columns.
func (e *Editor) Grant(c objdef.GrantOn) error {
	wanted := map[int32]wire.Privileges{0: c.Privileges} // by field
	fields := []int32{0}
	for _, column := range slices.Sorted(maps.Keys(c.Columns)) {
		field, err := e.fieldID(column)
		if err != nil {
			return err
		}
		wanted[field] |= c.Columns[column]
		fields = append(fields, field)
	}

	var grants []wire.Grant
	for _, role := range c.Roles {
		for _, field := range fields {
			grants = append(grants, wire.Grant{Role: role, Field: field, Privileges: wanted[field]})
		}
	}
	e.changeGrants(grants, c.Revoke)
	return nil
}

// changeGrants adds or removes privileges, in linear time.
func (e *Editor) changeGrants(changes []wire.Grant, revoke bool) {
	type grantKey struct {
		role  string
		field int32
	}
	pending := map[grantKey]wire.Grant{}
	for _, c := range changes {
		key := grantKey{c.Role, c.Field}
		pending[key] = mergeGrants(c, pending[key])
	}

	grants := slices.Clone(e.Grants)
	if !revoke {
		for _, c := range changes { // the first entry for a key gets the privileges, and empty entries are removed
			grants = append(grants, wire.Grant{Role: c.Role, Field: c.Field})
		}
	}
	for i, g := range grants {
		key := grantKey{g.Role, g.Field}
		if revoke {
			grants[i].Privileges &^= pending[key].Privileges | pending[grantKey{g.Role, 0}].Privileges
			continue
		}
		grants[i] = mergeGrants(g, pending[key])
		delete(pending, key)
	}
	e.Grants = withoutMatches(grants, func(g wire.Grant) bool { return g.Privileges == 0 })
}

// CheckGrantSize rejects a GRANT or REVOKE on some objects with too many combinations, because their number is the
// product of its lists, and no other command commits meanwhile.
func CheckGrantSize(c objdef.GrantOn, objects int) error {
	limit := 10 * maxGrants
	switch {
	case c.On == objdef.OnFuture || c.On == objdef.OnDefault:
		limit = maxGrants / 10 // each searches the defaults
	case len(c.Columns) > 0:
		limit = maxGrants // each searches the columns
	case c.On == objdef.OnAllTables && len(c.Roles) == 1:
		return nil // it cannot be split
	}

	combinations := 1
	for _, length := range []int{objects, len(c.Roles), len(c.Columns), len(c.Creators)} {
		combinations *= max(1, length)
		if combinations > limit {
			return fault.Errorf(fault.LimitExceeded,
				"the statement changes more than %d combinations of objects, columns and roles", limit).
				WithHint("split it into several statements")
		}
	}
	return nil
}

// mergeGrants returns a with the privileges of both grants.
func mergeGrants(a, b wire.Grant) wire.Grant {
	selectsExplicitly := func(g wire.Grant) bool { return !g.IsDefault && g.Privileges&wire.Select != 0 }
	a.IsDefault = (a.IsDefault || b.IsDefault) && !selectsExplicitly(a) && !selectsExplicitly(b)
	a.Privileges |= b.Privileges
	return a
}

// Alter changes the owner, the row-level security or the tags.
func (e *Editor) Alter(who Subject, c objdef.AlterRules) error {
	switch {
	case c.Owner != "":
		return e.setOwner(who, c.Owner)
	case e.columns == nil:
		_, err := e.fieldID("")
		return err
	case c.Tags != nil:
		return e.changeTags(*c.Tags)
	case c.RowSecurity == nil:
		return e.changePolicy(c)
	case !*c.RowSecurity && len(e.Policies) > 0:
		return invalid("table %q has policies, which always apply", e.name).
			WithHint("DROP POLICY %s ON %s", e.Policies[0].Name, naming.SQLName(e.name))
	}
	e.RowSecurity = *c.RowSecurity
	return nil
}

// setOwner gives the object to a role of the subject. Only administrators may give it to others, who would then bypass
// its rules.
func (e *Editor) setOwner(who Subject, role string) error {
	switch {
	case role == wire.Public || role == Reader:
		return invalid("the role %q cannot own %q", role, e.name)
	case !who.IsAdmin() && !who.Is(role):
		return Denied("permission denied: %s must be a member of the new owner %q", who.User, role)
	case role == Admin:
		e.Owner = ""
	default:
		e.Owner = role
	}
	return e.state.CheckRoles(role)
}

func (e *Editor) changeTags(c objdef.ColumnTags) error {
	if len(c.Names) > maxListed {
		return fault.Errorf(fault.LimitExceeded, "a statement may change %d tags", maxListed)
	}
	field, err := e.fieldID(c.Column)
	if err != nil {
		return err
	}

	// A mask hides values, but not the names in the column's type.
	if f := e.columns.Fields[e.columns.ByID(field)]; !c.Unset && hasNamesFromData(f) {
		return e.withHidingHint(f, invalid("column %q of table %q cannot get a tag: its field names come from its "+
			"values, and a mask would not hide them", f.Name, e.name))
	}

	for _, name := range c.Names {
		tag := wire.Tag{Field: field, Name: name}
		isSame := func(other wire.Tag) bool { return other.Field == field && other.Name == name }
		if c.Unset && !slices.ContainsFunc(e.Tags, isSame) {
			return invalid("column %q of table %q has no tag %q", c.Column, e.name, name).
				WithHint("SHOW TAGS ON %s", naming.SQLName(e.name))
		}
		e.Tags = withoutMatches(e.Tags, isSame)
		if !c.Unset {
			e.Tags = append(e.Tags, tag)
		}
	}
	return nil
}

// CheckHidesNames rejects a change that hides rows while a column's type has field names from all rows.
func (e *Editor) CheckHidesNames(c objdef.AlterRules) error {
	if e.columns == nil || !HidesRows(c) {
		return nil
	}
	i := slices.IndexFunc(e.columns.Fields, hasNamesFromData)
	if i < 0 {
		return nil
	}
	f := e.columns.Fields[i]
	return e.withHidingHint(f, invalid("table %q cannot get row security: the field names of column %q come from "+
		"the values of all rows, and a policy would not hide them", e.name, f.Name))
}

// HidesRows reports whether a change creates a policy, or enables row-level security.
func HidesRows(c objdef.AlterRules) bool {
	return c.CreatePolicy != nil || (c.RowSecurity != nil && *c.RowSecurity)
}

func hasNamesFromData(f schema.Field) bool { return f.IsInferred && schema.HasFieldNames(f.Type) }

func (e *Editor) withHidingHint(f schema.Field, err *fault.Error) error {
	return err.WithHint("hide the names: tarn table alter %s widen %s JSON; or declare them, with the current type "+
		"in place of JSON", fault.ShellWord(e.name), fault.ShellWord(f.Name))
}

func (e *Editor) changePolicy(c objdef.AlterRules) error {
	p := *cmp.Or(c.CreatePolicy, c.AlterPolicy, &wire.Policy{Name: c.DropPolicy})
	i := slices.IndexFunc(e.Policies, func(old wire.Policy) bool { return old.Name == p.Name })
	switch {
	case i >= 0 && c.CreatePolicy != nil:
		return invalid("policy %q of table %q already exists", p.Name, e.name).WithState(fault.DuplicateObject).
			WithHint("ALTER POLICY %s ON %s …", p.Name, naming.SQLName(e.name))
	case i < 0 && c.CreatePolicy == nil && !c.IfExists:
		return invalid("policy %q of table %q does not exist", p.Name, e.name).WithState(fault.UndefinedObject).
			WithHint("SHOW POLICIES ON %s", naming.SQLName(e.name))
	}

	var err error
	p.Using, err = e.withFields(p.Using)
	if err != nil {
		return err
	}
	p.Check, err = e.withFields(p.Check)
	if err != nil {
		return err
	}
	if c.AlterPolicy != nil && i >= 0 {
		p = alteredPolicy(e.Policies[i], p)
	}
	if err := checkClauses(p); err != nil {
		return err
	}
	if err := e.state.CheckRoles(RolesOf(p)...); err != nil {
		return err
	}

	e.Policies = withoutMatches(e.Policies, func(old wire.Policy) bool { return old.Name == p.Name })
	if c.DropPolicy == "" {
		e.Policies = append(e.Policies, p)
	}
	return nil
}

func alteredPolicy(old, change wire.Policy) wire.Policy {
	keepsUsing := old.Using != nil && change.Using == nil
	keepsCheck := old.Check != nil && change.Check == nil
	if !keepsUsing && !keepsCheck {
		old.Stopped = ""
	}
	old.Using = cmp.Or(change.Using, old.Using)
	old.Check = cmp.Or(change.Check, old.Check)
	if change.Roles != nil {
		old.Roles = change.Roles
	}
	return old
}

// checkClauses rejects a condition that a policy's command would ignore.
func checkClauses(p wire.Policy) error {
	switch {
	case len(p.Roles) > maxListed:
		return fault.Errorf(fault.LimitExceeded, "a policy may name %d roles", maxListed).
			WithHint("make them members of one role")
	case p.Commands == wire.Insert && p.Using != nil:
		return invalid("a policy for INSERT has only WITH CHECK, not USING")
	case (p.Commands == wire.Select || p.Commands == wire.Delete) && p.Check != nil:
		return invalid("a policy for %s has only USING, not WITH CHECK", p.Commands)
	}
	return nil
}

// WithFields returns the stored form of a condition on a table's columns; see WithNames.
func (s *State) WithFields(table string, condition *expr.Expr, columns *schema.Schema) (*expr.Expr, error) {
	return s.Edit(table, nil, columns).withFields(condition)
}

// withFields is the inverse of WithNames.
func (e *Editor) withFields(condition *expr.Expr) (_ *expr.Expr, err error) {
	terms := 0
	stored := expr.Rewrite(condition, func(n *expr.Expr) *expr.Expr {
		terms += n.Terms()
		if n.Op != expr.Column {
			return n
		}
		field, missing := e.fieldID(n.Name)
		err = cmp.Or(err, missing)
		return expr.Col(strconv.Itoa(int(field)))
	})
	if terms > maxTerms {
		err = fault.Errorf(fault.LimitExceeded, "a condition of a policy may have %d terms", maxTerms)
	}
	return stored, err
}

// WithoutDropped returns rules without the privileges on columns that a schema lacks. It returns its argument, which
// may be nil, if there are no such privileges. Tags remain, because older versions have these columns.
func WithoutDropped(rules *wire.Rules, s *schema.Schema) *wire.Rules {
	isDropped := func(g wire.Grant) bool { return g.Field != 0 && s.ByID(g.Field) < 0 }
	if rules == nil || !slices.ContainsFunc(rules.Grants, isDropped) {
		return rules
	}
	next := *rules
	next.Grants = withoutMatches(rules.Grants, isDropped)
	return &next
}

// Carry returns the rules of a table for the table that replaces it, in which columns with the same names have other
// ids. It fails if a policy reads a column that the new table lacks.
func (s *State) Carry(name string, rules *wire.Rules, from, to *schema.Schema) (_ *wire.Rules, err error) {
	if rules == nil {
		return nil, nil
	}
	e := s.Edit(name, rules, to)
	e.Grants = nil
	e.Tags = nil
	e.Policies = nil
	e.Public = nil

	ids := map[int32]int32{0: 0}
	for _, f := range from.Fields {
		if i := to.Index(f.Name); i >= 0 {
			ids[f.ID] = to.Fields[i].ID
		}
	}

	for _, g := range rules.Grants {
		if id, ok := ids[g.Field]; ok {
			g.Field = id
			e.Grants = append(e.Grants, g)
		}
	}
	for _, tag := range rules.Tags {
		if id, ok := ids[tag.Field]; ok {
			tag.Field = id
			e.Tags = append(e.Tags, tag)
		}
	}
	for _, p := range rules.Policies {
		p.Using, err = e.withFields(WithNames(falseIfUnbound(p.Using, from), from))
		if err != nil {
			return nil, err
		}
		p.Check, err = e.withFields(WithNames(falseIfUnbound(p.Check, from), from))
		if err != nil {
			return nil, err
		}
		e.Policies = append(e.Policies, p)
	}
	return e.Result()
}

// CarryBack returns the rules of a table for a table that it has replaced, and that had the rules own. Columns that the
// successor lacks keep their tags. If a policy or tag has no column of the same name, only the owner has access,
// because the column may have been renamed. The same holds for a view whose successor may have other sources.
func (s *State) CarryBack(rules, own *wire.Rules, from, to *schema.Schema) *wire.Rules {
	if rules == nil && own == nil {
		return nil
	}
	rules = cmp.Or(rules, &wire.Rules{})
	carried, err := s.Carry("", rules, from, to)
	hadProtectedSource := own != nil && own.NeedsGrant
	if err != nil || hadProtectedSource || len(carried.Tags) < len(rules.Tags) {
		return OwnerOnly(rules, own)
	}

	for _, tag := range cmp.Or(own, &wire.Rules{}).Tags {
		if i := to.ByID(tag.Field); i < 0 || from.Index(to.Fields[i].Name) < 0 {
			carried.Tags = append(carried.Tags, tag)
		}
	}
	return carried
}

// OwnerOnly returns rules that hide all rows from everyone but the owner in owned, with the tags of tagged. Both may be
// nil.
func OwnerOnly(owned, tagged *wire.Rules) *wire.Rules {
	return &wire.Rules{
		Owner:       cmp.Or(owned, &wire.Rules{}).Owner,
		RowSecurity: true,
		NeedsGrant:  owned != nil && owned.NeedsGrant,
		Tags:        cmp.Or(tagged, &wire.Rules{}).Tags,
	}
}

// ForNew returns the rules of a table or view that a subject creates. inherited has the rules of a clone's source, or
// is nil.
func (s *State) ForNew(who Subject, name string, inherited *wire.Rules) *wire.Rules {
	e := s.Edit(name, inherited, nil)
	if !who.IsAdmin() || inherited == nil {
		e.Owner = who.Owner
	}
	var defaults []wire.Grant
	for _, d := range s.Defaults {
		byCreator := d.Creator == "" || d.Creator == cmp.Or(who.Owner, Admin)
		inSchema := d.Schema == "" || d.Schema == SchemaOf(name)
		if byCreator && inSchema && !naming.IsTemporary(name) && !naming.IsSystemTable(name) {
			d.IsDefault = true
			defaults = append(defaults, d.Grant)
		}
	}
	e.changeGrants(defaults, false)
	if inherited == nil && e.Owner == "" && e.Grants == nil {
		return nil
	}
	return new(e.Rules)
}

// Redefined returns the rules of a view that a subject replaces or renames. A writer who is not its owner becomes the
// owner, because it could otherwise choose a query that runs with the rights of another owner. rules may be nil.
func Redefined(who Subject, rules *wire.Rules) *wire.Rules {
	if who.Owns(rules) {
		return rules
	}
	next := *cmp.Or(rules, &wire.Rules{})
	next.Owner = who.Owner
	return &next
}

// OwnerOf returns the name and the role of the credential with which a view runs as its owner. rules may be nil.
func OwnerOf(rules *wire.Rules) (name string, role credential.Role) {
	owner := cmp.Or(cmp.Or(rules, &wire.Rules{}).Owner, Admin)
	if name, ok := strings.CutPrefix(owner, wire.CredentialOwner); ok {
		return name, credential.Writer
	}
	return owner, credential.Role(owner)
}

// GrantDefault changes the privileges on the tables and views that are created later.
func (s *State) GrantDefault(who Subject, c objdef.GrantOn) error {
	creators := c.Creators
	switch {
	case c.On == objdef.OnFuture:
		creators = []string{""}
	case creators == nil:
		creators = []string{cmp.Or(who.Owner, Admin)}
	}
	schemas := c.Names
	if schemas == nil {
		schemas = []string{""}
	}

	s.Defaults = slices.Clone(s.Defaults)
	for _, creator := range creators {
		if !who.IsAdmin() && !who.actsAs(creator) {
			return Denied("permission denied: %s may only set the default privileges of its own tables", who.User).
				WithHint("ALTER DEFAULT PRIVILEGES GRANT …")
		}
		for _, schema := range schemas {
			for _, role := range c.Roles {
				s.changeDefault(Default{creator, schema, wire.Grant{Role: role, Privileges: c.Privileges}}, c.Revoke)
			}
		}
	}
	if len(s.Defaults) == 0 {
		s.Defaults = nil // as in a decoded snapshot
	}
	if len(s.Defaults) > maxGrants {
		return fault.Errorf(fault.LimitExceeded, "the cluster may have %d default privileges", maxGrants)
	}
	return s.CheckRoles(c.Creators...)
}

// changeDefault edits s.Defaults in place.
func (s *State) changeDefault(c Default, revoke bool) {
	before := wire.Privileges(0)
	s.Defaults = slices.DeleteFunc(s.Defaults, func(d Default) bool {
		same := d.Creator == c.Creator && d.Schema == c.Schema && d.Role == c.Role
		if same {
			before = d.Privileges
		}
		return same
	})
	if revoke {
		c.Privileges = before &^ c.Privileges
	} else {
		c.Privileges |= before
	}
	if c.Privileges != 0 {
		s.Defaults = append(s.Defaults, c)
	}
}
