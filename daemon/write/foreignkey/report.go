package foreignkey

import (
	"context"
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// IsViolation reports whether an error is the violation of a foreign key.
func IsViolation(err error) bool {
	return err != nil && fault.FromError(err).State == fault.ForeignKeyViolation
}

// report builds the errors of a key. They have PostgreSQL's words, which some drivers parse, and only the names and
// values that the writer may see.
type report struct {
	catalog.Reference
	child, parent rights.Access
}

func (c *Checker) reportOf(ctx context.Context, r catalog.Reference) report {
	view := c.Commits.Catalog.ViewIn(ctx)
	who := view.SubjectOf(audit.CallersOf(ctx))
	return report{r, view.AccessTo(who, r.Child.After.Name), view.AccessTo(who, r.Parent.After.Name)}
}

func (r report) missingParent(values []string) error {
	err := r.violation("insert or update on %s violates %s: %s is not present in %s",
		r.childName(), r.keyName(), keyText(r.child, r.Key.Columns, values), r.parentName())
	if !r.IsNew || !r.parent.IsVisible() {
		return err.WithHint("correct the row, or insert the referenced row first")
	}
	return err.WithHint("correct or delete the rows without a parent; to list them: %s", r.orphansQuery())
}

// orphansQuery returns the query for the children without a parent.
func (r report) orphansQuery() string {
	var conditions, equalities []string
	for i, name := range r.Key.Columns {
		conditions = append(conditions, fmt.Sprintf("c.%s IS NOT NULL", expr.Col(name)))
		equalities = append(equalities, fmt.Sprintf("p.%s = c.%s", expr.Col(r.Key.Referenced[i]), expr.Col(name)))
	}
	return fmt.Sprintf("SELECT * FROM %s c WHERE %s AND NOT EXISTS (SELECT 1 FROM %s p WHERE %s)",
		naming.SQLName(r.Child.After.Name), strings.Join(conditions, " AND "),
		naming.SQLName(r.Parent.After.Name), strings.Join(equalities, " AND "))
}

func (r report) mixedNulls() error {
	return r.violation("insert or update on %s violates %s: MATCH FULL does not allow a key that is partly null",
		r.childName(), r.keyName())
}

func (r report) remainingChild(values []string) error {
	return r.violation("update or delete on %s violates %s on %s: %s is still referenced",
		r.parentName(), r.keyName(), r.childName(), keyText(r.parent, r.Key.Referenced, values)).
		WithHint("delete or change the referencing rows first; TRUNCATE can list their table, or take CASCADE")
}

func (r report) unsupported(action string) error {
	return fault.Errorf(fault.Unsupported, "the change needs %s of %s on %s, and Tarn does not run that action",
		action, r.keyName(), r.childName()).
		WithHint("change the referencing rows yourself first")
}

func (r report) violation(format string, args ...any) *fault.Error {
	e := fault.Errorf(fault.CheckViolation, format, args...).WithState(fault.ForeignKeyViolation)
	if r.child.IsVisible() {
		return e.WithConstraint(r.Key.Name)
	}
	return e
}

func (r report) childName() string  { return tableName(r.child, r.Child.After) }
func (r report) parentName() string { return tableName(r.parent, r.Parent.After) }

func (r report) keyName() string {
	if !r.child.IsVisible() {
		return "a foreign key constraint"
	}
	return fmt.Sprintf("foreign key constraint %q", r.Key.Name)
}

func tableName(a rights.Access, t *catalog.Snapshot) string {
	if !a.IsVisible() {
		return "another table"
	}
	return fmt.Sprintf("table %q", t.Name)
}

func keyText(a rights.Access, columns, values []string) string {
	if !a.ReadsAll() {
		return "a key"
	}
	return fmt.Sprintf("key (%s)=(%.200s)", strings.Join(columns, ", "), strings.Join(values, ", "))
}

// ActionError returns the error for a key whose action has failed, without what the writer may not see of the child.
func (c *Checker) ActionError(ctx context.Context, r catalog.Reference, err error) error {
	report := c.reportOf(ctx, r)
	if report.child.ReadsAll() {
		return err
	}
	cause := fault.FromError(err)
	return fault.Errorf(cause.Code, "ON DELETE %s of %s on %s has failed", r.Key.OnDelete, report.keyName(),
		report.childName()).
		WithState(cause.State).
		WithHint("a user who may read that table gets the reason")
}
