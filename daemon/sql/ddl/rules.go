package ddl

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// CheckAccessRules validates a new policy or tag, and returns the change with the exact names of its columns.
func CheckAccessRules(ctx context.Context, view *catalog.State, c objdef.AlterRules) (_ *objdef.AlterRules, err error) {
	t, unusable := access.Resolve(ctx, view, c.Name, expr.At{}, access.Alter)
	if unusable != nil { // the catalog reports it, unless the name is a view or a schema
		return &c, nil
	}
	if err := view.Rights.Edit(t.Name, t.Rules, t.Schema).CheckHidesNames(c); err != nil {
		return nil, err
	}

	switch {
	case c.CreatePolicy != nil:
		c.CreatePolicy, err = checkPolicy(ctx, t, *c.CreatePolicy)
	case c.AlterPolicy != nil:
		c.AlterPolicy, err = checkPolicy(ctx, t, *c.AlterPolicy)
	case c.Tags != nil && !c.Tags.Unset && t.Schema.Index(c.Tags.Column) >= 0:
		for _, tag := range c.Tags.Names {
			m, isMasked := view.Rights.MaskOf(tag)
			if !isMasked {
				continue
			}
			if err := checkMask(ctx, t, t.Schema.Fields[t.Schema.Index(c.Tags.Column)].Name, m); err != nil {
				return nil, err
			}
		}
	}
	return &c, err
}

func checkPolicy(ctx context.Context, t *catalog.Snapshot, p wire.Policy) (_ *wire.Policy, err error) {
	for _, condition := range []**expr.Expr{&p.Using, &p.Check} {
		names := eval.Resolver{Table: t.Name, Schema: t.Schema}
		*condition, err = names.Resolve(*condition)
		if err != nil {
			return nil, err
		}
		err = forAnyUser(*condition, func(e *expr.Expr) error {
			return bind(ctx, t, expr.Num("1"), expr.Restriction{Where: rights.Superuser.Substitute(e)})
		})
		if err != nil {
			return nil, err
		}
	}
	return &p, nil
}

// CheckTagged validates a mask for the columns of a table that have its tag.
func CheckTagged(ctx context.Context, t *catalog.Snapshot, m objdef.Mask) error {
	for _, f := range t.Schema.Fields {
		if t.Rules == nil || !slices.Contains(t.Rules.Tags, wire.Tag{Field: f.ID, Name: m.Tag}) {
			continue
		}
		if err := checkMask(ctx, t, f.Name, m); err != nil {
			return err
		}
	}
	return nil
}

// checkMasksAcceptIn rejects new types for some columns of a table, matched by name, if a mask that works now would
// fail.
func checkMasksAcceptIn(ctx context.Context, state *catalog.State, t *catalog.Snapshot, columns []schema.Field) error {
	next := &schema.Schema{ID: 1, Fields: slices.Clone(columns)}
	for i := range next.Fields {
		next.Fields[i].ID = int32(i + 1)
	}
	future := &catalog.Snapshot{Name: t.Name, Schema: next, Schemas: map[int]*schema.Schema{next.ID: next}}

	for _, tag := range cmp.Or(t.Rules, &wire.Rules{}).Tags {
		m, isMasked := state.Rights.MaskOf(tag.Name)
		old := t.Schema.ByID(tag.Field)
		if !isMasked || tag.IsInherited || old < 0 {
			continue
		}
		name := t.Schema.Fields[old].Name
		i := next.Index(name)
		if i < 0 || checkMask(ctx, t, name, m) != nil {
			continue
		}
		if f := next.Fields[i]; checkMask(ctx, future, f.Name, m) != nil {
			return fault.Errorf(fault.InvalidArgument,
				"the change of table %q would break the mask of column %q (it does not accept the type %.200s)",
				t.Name, name, schema.TypeText(f.Type)).
				WithState(fault.DependentObjects).
				WithHint("change the mask of tag %s first; or ALTER TABLE … CASCADE, so that masked reads fail",
					tag.Name)
		}
	}
	return nil
}

func checkMask(ctx context.Context, t *catalog.Snapshot, column string, m objdef.Mask) error {
	return forAnyUser(m.Using, func(e *expr.Expr) error {
		sample := objdef.Mask{Using: e} // without the key, which an error may quote
		return bind(ctx, t, expr.Col(column), expr.Restriction{Masks: map[string]*expr.Expr{
			column: rights.Superuser.Masked(sample, column),
		}})
	})
}

// sampleAttributes has a text for each kind of value that an attribute may stand for.
var sampleAttributes = []string{"1", "2000-01-01", "00:00:00", "00000000-0000-0000-0000-000000000000", "UTC", "day"}

// forAnyUser validates an expression whose attributes are not known yet. Each use of an attribute must be valid for one
// of the samples. Null would prove nothing, because a comparison with null is bound without its other operand.
func forAnyUser(e *expr.Expr, validate func(*expr.Expr) error) error {
	if validate(withAttributes(e, func(int) *expr.Expr { return expr.Str(sampleAttributes[0]) })) == nil {
		return nil
	}

	var values []*expr.Expr
	withNulls := withAttributes(e, func(int) *expr.Expr {
		values = append(values, expr.Lit(expr.Null, ""))
		return values[len(values)-1]
	})
	if err := validate(withNulls); err != nil {
		return err
	}
	for use := range values {
		err := findSample(func(sample string) error {
			values[use] = expr.Str(sample)
			return validate(withAttributes(e, func(use int) *expr.Expr { return values[use] }))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// findSample calls try with each sample until one is valid. If none is, it prefers the error of a sample that has the
// right type.
func findSample(try func(sample string) error) (cause error) {
	for _, sample := range sampleAttributes {
		err := try(sample)
		if err == nil {
			return nil
		}
		if cause == nil || errors.Is(err, scan.ErrMayFail) {
			cause = err
		}
	}
	return cause
}

// withAttributes replaces the calls of user_attribute, which are numbered from 0.
func withAttributes(e *expr.Expr, value func(use int) *expr.Expr) *expr.Expr {
	use := -1
	return expr.Rewrite(e, func(e *expr.Expr) *expr.Expr {
		if e.Op != expr.Call || e.Name != wire.UserAttribute {
			return e
		}
		use++
		return value(use)
	})
}

// bind plans a query of one value under a restriction.
func bind(ctx context.Context, t *catalog.Snapshot, value *expr.Expr, r expr.Restriction) error {
	r.Now = time.Now()
	_, err := scan.New(
		ctx,
		t.WithSegments(nil),
		&expr.Query{Table: t.Name, Select: []expr.Item{{Expr: value}}, Restriction: &r},
		scan.Options{Validate: true},
	)
	return err
}
