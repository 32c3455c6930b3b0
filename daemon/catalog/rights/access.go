package rights

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// Access is what one subject may do with one table or view.
type Access struct {
	Who     Subject
	IsOwner bool // administrators count as owners

	HasRawRecords bool // see wire.Rules.RawRecords

	table    wire.Privileges
	columns  map[int32]wire.Privileges // maps field ids to privileges in addition to those on the table
	noUsage  bool                      // the subject may not use the schema, so its privileges have no effect
	filtered bool                      // row-level security applies
	policies []wire.Policy             // the policies that name a role of the subject
	masks    map[int32]objdef.Mask     // maps field ids to the masks that apply to the subject

	needsGrant, hasTooManyTags bool // as in wire.Rules, but false for an owner
}

// Access returns the access of a subject to the table or view with a name and rules, which may be nil. The internal
// tables of a replication exist only for the subjects that manage them.
func (s *State) Access(who Subject, name string, rules *wire.Rules) Access {
	a := Access{Who: who, IsOwner: who.Owns(rules), table: who.usable(grantedPrivileges(who, rules, 0))}
	a.noUsage = who.Rank == "" && s.OnSchema(who, SchemaOf(name))&wire.Usage == 0
	a.needsGrant = rules != nil && rules.NeedsGrant && !a.IsOwner
	switch {
	case a.needsGrant && rules.HasTooManyTags:
		return Access{Who: who, needsGrant: true, hasTooManyTags: true}
	case a.needsGrant: // a built-in role adds nothing
	case a.IsOwner || who.Rank == credential.Writer:
		a.table = wire.TablePrivileges
	case who.Rank == credential.Reader:
		a.table |= wire.Select
	}

	if rules != nil && !a.IsOwner {
		a.addRules(s, rules)
	}
	a.HasRawRecords = rules != nil && rules.RawRecords
	if len(a.masks) > 0 && a.HasRawRecords {
		a.masks = nil
		a.filtered = true
	}
	if naming.IsSyncInternal(name) && !a.Manages() {
		return Access{Who: who}
	}
	return a
}

func (a *Access) addRules(s *State, rules *wire.Rules) {
	for _, g := range rules.Grants {
		if g.Field != 0 && a.Who.Is(g.Role) {
			a.columns = setByField(a.columns, g.Field, a.columns[g.Field]|a.Who.usable(g.Privileges))
		}
	}

	a.filtered = rules.RowSecurity || len(rules.Policies) > 0
	isForOthers := func(p wire.Policy) bool { return !slices.ContainsFunc(p.Roles, a.Who.Is) }
	a.policies = withoutMatches(rules.Policies, isForOthers)

	for _, tag := range rules.Tags {
		if m, ok := s.MaskOf(tag.Name); ok && !slices.ContainsFunc(m.Except, a.Who.Is) {
			m.Key += rules.Owner                                                         // see pseudonym.go
			if other, isMasked := a.masks[tag.Field]; isMasked && other.Name != m.Name { // see CheckMasks
				m.Using = expr.Lit(expr.Null, "")
			}
			a.masks = setByField(a.masks, tag.Field, m)
		}
	}
}

// usable returns those of the granted privileges that the subject's credential can use.
func (who Subject) usable(granted wire.Privileges) wire.Privileges {
	if who.readOnly {
		return granted & wire.Select
	}
	return granted
}

func setByField[V any](m map[int32]V, key int32, value V) map[int32]V {
	if m == nil {
		m = map[int32]V{}
	}
	m[key] = value
	return m
}

// Has reports whether the subject has privileges on the whole table.
func (a Access) Has(p wire.Privileges) bool { return !a.noUsage && a.table&p == p }

// HasOn reports whether the subject has privileges on a column.
func (a Access) HasOn(field int32, p wire.Privileges) bool {
	return !a.noUsage && (a.table|a.columns[field])&p == p
}

// onAnyColumn returns the privileges on the table or on any of its columns.
func (a Access) onAnyColumn() wire.Privileges {
	p := a.table
	for _, more := range a.columns {
		p |= more
	}
	return p
}

// HasSome reports whether the subject has privileges on at least some columns.
func (a Access) HasSome(p wire.Privileges) bool { return !a.noUsage && a.onAnyColumn()&p == p }

// IsVisible reports whether listings have the table.
func (a Access) IsVisible() bool { return !a.noUsage && a.onAnyColumn() != 0 }

// LacksGrant reports whether the subject's built-in role would give it access, but for wire.Rules.NeedsGrant.
func (a Access) LacksGrant() bool { return a.needsGrant && a.Who.Rank != "" && !a.IsVisible() }

// IsMasked reports whether a mask hides a column's values.
func (a Access) IsMasked(field int32) bool { return a.masks[field].Using != nil }

// IsRestricted reports whether row-level security or a mask applies.
func (a Access) IsRestricted() bool { return a.filtered || len(a.masks) > 0 }

// ReadsAll reports whether the subject may read all stored values, and thus statistics.
func (a Access) ReadsAll() bool { return a.Has(wire.Select) && !a.IsRestricted() }

// Manages reports whether the subject may alter, roll back and drop the table.
func (a Access) Manages() bool {
	isUnrestrictedWriter := a.Who.Rank == credential.Writer && !a.IsRestricted() && !a.needsGrant
	return !a.noUsage && (a.IsOwner || isUnrestrictedWriter)
}

// Restriction returns the part of a table version that the subject may read, or nil for all of it.
func (a Access) Restriction(s *schema.Schema, now time.Time) *expr.Restriction {
	if a.ReadsAll() {
		return nil
	}
	r := &expr.Restriction{Where: a.Using(s, wire.Select), Masks: map[string]*expr.Expr{}, Now: now}
	for _, f := range s.Fields {
		if !a.HasOn(f.ID, wire.Select) {
			r.Denied = append(r.Denied, f.Name)
		} else if a.IsMasked(f.ID) {
			r.Masks[f.Name] = a.Who.Masked(a.masks[f.ID], f.Name)
		}
	}
	return r
}

// Using returns the condition for the existing rows that all of the commands may use, or nil for all rows.
func (a Access) Using(s *schema.Schema, commands wire.Privileges) *expr.Expr {
	return a.condition(s, commands, 0)
}

// Check returns the condition for the new rows of the commands, or nil for all rows. Add wire.Select if the statement
// reads rows.
func (a Access) Check(s *schema.Schema, commands wire.Privileges) *expr.Expr {
	return a.condition(s, commands, wire.Insert|wire.Update)
}

// condition combines the policies of commands: for each command, one permissive policy and all restrictive policies
// must hold. It prefers WITH CHECK to USING for the commands in checked.
func (a Access) condition(s *schema.Schema, commands, checked wire.Privileges) *expr.Expr {
	if !a.filtered {
		return nil
	}

	var all []*expr.Expr
	for command := wire.Select; command <= wire.Delete; command <<= 1 {
		if commands&command == 0 {
			continue
		}
		var permissive []*expr.Expr
		for _, p := range a.policies {
			e := p.Using
			if checked&command != 0 && p.Check != nil {
				e = p.Check
			}
			e = falseIfUnbound(e, s)
			switch {
			case p.Commands&command == 0 || e == nil:
			case p.Restrictive:
				all = append(all, e)
			default:
				permissive = append(permissive, e)
			}
		}
		all = append(all, cmp.Or(expr.AnyOf(permissive), boolLiteral(false)))
	}
	return a.Who.Substitute(WithNames(expr.AllOf(all), s))
}

// falseIfUnbound replaces a policy's condition, which may be nil, by false if it reads a column that a schema lacks, as
// in a clone of an old version. Null in the place of the column could satisfy the condition.
func falseIfUnbound(condition *expr.Expr, s *schema.Schema) *expr.Expr {
	isMissing := func(e *expr.Expr) bool { return e.Op == expr.Column && s.ByID(FieldOf(e)) < 0 }
	if condition != nil && expr.Contains(condition, isMissing) {
		return boolLiteral(false)
	}
	return condition
}

func boolLiteral(value bool) *expr.Expr { return expr.Lit(expr.Bool, strconv.FormatBool(value)) }

// WithNames replaces the field ids in a stored condition by column names. A column that the schema lacks is null.
func WithNames(condition *expr.Expr, s *schema.Schema) *expr.Expr {
	return expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		if e.Op != expr.Column {
			return e
		}
		if i := s.ByID(FieldOf(e)); i >= 0 {
			return expr.Col(s.Fields[i].Name)
		}
		return expr.Lit(expr.Null, "")
	})
}

// FieldOf returns the field id of a column in a stored condition.
func FieldOf(column *expr.Expr) int32 {
	id, _ := strconv.ParseInt(column.Name, 10, 32) // no field has the id 0
	return int32(id)
}

// Substitute replaces current_user, user_attribute and pg_has_role by their values for the subject. A missing attribute
// is null.
func (who Subject) Substitute(condition *expr.Expr) *expr.Expr {
	return expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		switch {
		case e.Op != expr.Call:
		case e.Name == wire.CurrentUser:
			return expr.Str(who.User)
		case len(e.Args) == 0 || e.Args[0].Lit == nil:
		case e.Name == wire.HasRole:
			return boolLiteral(who.Is(e.Args[0].Lit.Text))
		case e.Name == wire.UserAttribute:
			if value, ok := who.attributes[e.Args[0].Lit.Text]; ok {
				return expr.Str(value)
			}
			return expr.Lit(expr.Null, "")
		}
		return e
	})
}

// Masked returns the value of a masked column for the subject.
func (who Subject) Masked(m objdef.Mask, column string) *expr.Expr {
	return expr.Rewrite(who.Substitute(m.Using), func(e *expr.Expr) *expr.Expr {
		switch {
		case e.Op == expr.Column:
			return expr.Col(column)
		case e.Op == expr.Call && e.Name == wire.KeyedHash:
			e.Args = append(e.Args, expr.Str(m.Key))
		}
		return e
	})
}

// Hidden returns the error for a table or view that the subject cannot see. It is the same whether or not the object
// exists.
func (who Subject) Hidden(name string) error {
	return fault.Errorf(fault.TableNotFound, "table %q does not exist, or %s has no privilege on it", name, who.User).
		WithHint("tarn table list")
}

// Lacks returns the error for missing privileges on a table or view, or on one of its columns if column is not "".
func (a Access) Lacks(name string, p wire.Privileges, column string) error {
	switch {
	case a.LacksGrant() && a.hasTooManyTags:
		return Denied("permission denied for %q: it would inherit more than %d tags, so only its owner can read it",
			name, maxInheritedTags)
	case a.LacksGrant():
		return a.Who.LacksExplicitGrant(name)
	case a.onAnyColumn() == 0:
		return a.Who.Hidden(name)
	case a.noUsage:
		return a.Who.LacksOnSchema(SchemaOf(name), wire.Usage)
	case column != "":
		return Denied("permission denied for table %q: %s lacks the privilege %s on column %q",
			name, a.Who.User, p, column).
			WithHint("the owner can run: GRANT %s (%s) ON %s TO %s",
				p, expr.Col(column), naming.SQLName(name), expr.Col(a.Who.User))
	}
	p &^= a.table
	return Denied("permission denied for table %q: %s lacks the privilege %s", name, a.Who.User, p).
		WithHint("the owner can run: GRANT %s ON %s TO %s", p, naming.SQLName(name), expr.Col(a.Who.User))
}

// LacksExplicitGrant returns the error for a view that only wire.Rules.NeedsGrant keeps the subject from reading.
func (who Subject) LacksExplicitGrant(name string) error {
	role := who.User
	if len(who.Roles) > 0 {
		role = who.Roles[0]
	}
	return Denied("permission denied for %q: it has rows of a table with a policy or tag, "+
		"so %s needs an explicit grant", name, who.User).
		WithHint("the owner can run: GRANT SELECT ON %s TO %s", naming.SQLName(name), expr.Col(role))
}

// LacksOnSchema returns the error for missing privileges on a schema.
func (who Subject) LacksOnSchema(name string, p wire.Privileges) error {
	return Denied("permission denied for schema %q: %s lacks the privilege %s", name, who.User, p).
		WithHint("the owner can run: GRANT %s ON SCHEMA %s TO %s", p, expr.Col(name), expr.Col(who.User))
}

// NeedsAll returns the error for an operation that row-level security or a mask rules out.
func (a Access) NeedsAll(name string) error {
	return Denied("permission denied for table %q: the operation needs all rows and values, "+
		"but a row policy or mask applies to %s", name, a.Who.User).
		WithHint("tarn access explain %s %s", a.Who.User, fault.ShellWord(name))
}

// NeedsOwner returns the error for a subject that may not change a table or view.
func (a Access) NeedsOwner(name string) error {
	if !a.IsVisible() {
		return a.Lacks(name, 0, "")
	}
	return Denied("permission denied: %s must be the owner of %q", a.Who.User, name).
		WithHint("SHOW GRANTS ON %s", naming.SQLName(name))
}

// Denied returns a fault.PermissionDenied.
func Denied(format string, args ...any) *fault.Error {
	return fault.Errorf(fault.PermissionDenied, format, args...)
}
