package scan

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/naming"
)

// A query's expr.Restriction is applied when the query is bound:
//
//	SELECT email FROM t WHERE CAST(code AS INT) > 5
//	SELECT keyed_hash(email) FROM t WHERE country = 'DE' AND CAST(code AS INT) > 5
//
// The policy precedes the caller's conditions, and filterRows keeps the order of conditions that can fail. So no error
// comes from a hidden row. A masked column is an expression, for which the scan uses no zone maps, indexes or stored
// pages.

// restrictionBinder returns the binder for policies and masks, which depends on no setting of the caller.
func (c *compiler) restrictionBinder(s step) *eval.Binder {
	return &eval.Binder{
		Ctx:    c.names.Ctx,
		Now:    c.p.q.Restriction.Now,
		Column: c.columns(s),
		Mask:   func(name string) (eval.Node, error) { return c.content(s, name) },
	}
}

// applyPolicy puts the row policy in front of the filter.
func (c *compiler) applyPolicy() error {
	r := c.p.q.Restriction
	if r == nil || r.Where == nil {
		return nil
	}
	policy, err := c.restrictionBinder(forFilter).Condition(r.Where)
	if err == nil && eval.MayFail(policy) {
		err = ErrMayFail
	}
	switch {
	case err != nil:
		return c.unusable("the row policy", err)
	case c.p.filter == nil:
		c.p.filter = policy
	default:
		c.p.filter = &eval.AllNode{Args: []eval.Node{policy, c.p.filter}}
	}
	return nil
}

// mask returns the value of a masked column, or nil for a column that the caller may read.
func (c *compiler) mask(s step, name string) (eval.Node, error) {
	r := c.p.q.Restriction
	t := c.p.snap
	if slices.Contains(r.Denied, name) {
		return nil, fault.Errorf(fault.PermissionDenied,
			"permission denied for table %q: the privilege SELECT on column %q is missing", t.Name, name).
			WithHint("select only the granted columns: SHOW GRANTS ON %s", naming.SQLName(t.Name))
	}
	if r.Masks[name] == nil {
		return nil, nil
	}

	if _, isRepeated := c.slots[name]; isRepeated {
		if _, err := c.names.Repeat(r.Masks[name]); err != nil {
			return nil, err
		}
	}

	b := c.restrictionBinder(s)
	want := t.Schema.Fields[t.Schema.Index(name)].Type
	n, err := b.Bind(r.Masks[name])
	if err == nil && eval.IsNull(n) {
		return &eval.ConstNode{V: eval.Nulls(want, 1)}, nil
	}
	if err == nil {
		n, err = b.Cast(n, want)
	}
	if err == nil && eval.MayFail(n) {
		err = ErrMayFail
	}
	if err != nil {
		return nil, c.unusable("the mask of column "+expr.Col(name).String(), err)
	}
	return n, nil
}

// ErrMayFail is why a policy or mask that can fail for some value is invalid. Only Options.Validate reveals it.
var ErrMayFail = fault.Errorf(fault.InvalidArgument, "it can fail for some values, and the error would reveal them").
	WithHint("arithmetic, narrowing casts and date_trunc can overflow; compare the column with a constant, or use CASE")

// unusable returns the error for a policy or mask that cannot be bound. The cause may quote the key of a mask, so only
// Options.Validate adds it. The code keeps the query from being tried in tarn-sqld.
func (c *compiler) unusable(what string, cause error) error {
	if c.p.opts.Validate {
		return fault.Errorf(fault.InvalidArgument, "%s is invalid for table %q: %w", what, c.p.snap.Name, cause)
	}
	return fault.Errorf(fault.PermissionDenied, "%s of table %q cannot be evaluated for this user and table version",
		what, c.p.snap.Name).
		WithHint(
			"an administrator can compare the column types with the user's attributes: tarn access explain USER %s",
			c.p.snap.Name)
}

// IsRestricted reports whether the caller may not read all of the table. Counts of rows and segments must then stay on
// the node.
func (p *Plan) IsRestricted() bool { return p.q.Restriction != nil || p.isStreamed() }
