package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// constraint adds a key or a check on some columns to o.
func (d *definitionLowerer) constraint(c *syntax.Constraint, columns []string, o *wire.TableOptions) {
	name := d.name(c.Name)
	deferral := wire.Deferral{IsDeferrable: c.Deferrable, IsDeferred: c.Deferred}
	switch c.Kind {
	case syntax.PrimaryKeyConstraint:
		d.failAt(c.Span, setKey(o, name, columns))
	case syntax.UniqueConstraint:
		i := wire.Index{Name: name, IsUnique: true, IsConstraint: true, NullsNotDistinct: c.NullsNotDistinct}
		i.Deferral = deferral
		i.NotEnforced = c.NotEnforced
		for _, column := range columns {
			i.Keys = append(i.Keys, wire.IndexKey{Column: column})
		}
		o.Indexes = append(o.Indexes, i)
	case syntax.ForeignKeyConstraint:
		o.ForeignKeys = append(o.ForeignKeys, wire.ForeignKey{
			Name:        name,
			Columns:     columns,
			Table:       d.tableName(c.References.Table),
			Referenced:  d.names(c.References.Columns),
			MatchFull:   c.References.MatchFull,
			OnDelete:    wire.ReferentialAction(c.References.OnDelete),
			OnUpdate:    wire.ReferentialAction(c.References.OnUpdate),
			Deferral:    deferral,
			NotValid:    c.References.NotValid,
			NotEnforced: c.NotEnforced,
		})
	case syntax.CheckConstraint:
		check := wire.Check{Name: name}
		d.lowerRule("check", c.X, func(l *lowerer) { check.Condition = l.checkCondition(c.X, d.namesTable) })
		o.Checks = append(o.Checks, check)
	}
}

func setKey(o *wire.TableOptions, name string, columns []string) error {
	if o.PrimaryKey != nil {
		return fault.Errorf(fault.InvalidArgument, "a table can have only one primary key").
			WithHint("for a composite key: PRIMARY KEY (%s, …)", joinNames(o.PrimaryKey))
	}
	o.PrimaryKey = columns
	o.PrimaryKeyName = name
	return nil
}

// checkCondition lowers the condition of a check constraint, which must not depend on the time.
func (l *lowerer) checkCondition(x syntax.Expr, isTable func(string) bool) *expr.Expr {
	condition := l.expr(x)
	l.refuseAggregate(condition, "in CHECK")
	expr.Walk(condition, func(e *expr.Expr) bool {
		if (e.Op == expr.Call && e.Name == "now") || (e.Op == expr.Column && expr.Clock(e.Name) != nil) {
			l.fail(Lacks(strings.ToLower(e.Name) + "()"))
		}
		if path := l.paths[e]; len(path) > 1 && !isTable(path[len(path)-2]) {
			l.fail(unsupported(strings.Join(path, ".")+" in a check").
				WithHint("for a struct field: struct_extract(%s, '%s')", path[len(path)-2], e.Name))
		}
		return true
	})
	return condition
}

// namesTable reports whether the statement creates or alters a table with this name.
func (d *definitionLowerer) namesTable(name string) bool {
	return slices.ContainsFunc(d.written, func(written Name) bool {
		_, table := wire.SplitName(written.Text)
		return ident.Equal(table, name)
	})
}

// FormatUnique returns the definition of a UNIQUE constraint; see FormatIndex.
func FormatUnique(i wire.Index, quote func(string) string) string {
	return fmt.Sprintf("UNIQUE%s (%s)%s%s", clauseIf(i.NullsNotDistinct, "NULLS NOT DISTINCT"),
		join(i.Columns(), quote), formatDeferral(i.Deferral), clauseIf(i.NotEnforced, "NOT ENFORCED"))
}

// FormatForeignKey returns the definition of a foreign key that refers to table; see FormatIndex.
func FormatForeignKey(k wire.ForeignKey, table string, quote func(string) string) string {
	text := fmt.Sprintf("FOREIGN KEY (%s) REFERENCES %s(%s)", join(k.Columns, quote), table, join(k.Referenced, quote))
	text += clauseIf(k.MatchFull, "MATCH FULL")
	text += clauseIf(k.OnUpdate != "", "ON UPDATE "+string(k.OnUpdate))
	text += clauseIf(k.OnDelete != "", "ON DELETE "+string(k.OnDelete))
	text += formatDeferral(k.Deferral)
	return text + clauseIf(k.NotEnforced, "NOT ENFORCED") + clauseIf(k.NotValid && !k.NotEnforced, "NOT VALID")
}

// FormatAddForeignKey returns the statement that adds a foreign key to a table. It omits an unknown action, because k
// may come from a vault, which is not trusted.
func FormatAddForeignKey(table string, k wire.ForeignKey) string {
	for _, action := range []*wire.ReferentialAction{&k.OnDelete, &k.OnUpdate} {
		if !slices.Contains(wire.ReferentialActions, *action) {
			*action = ""
		}
	}
	definition := FormatForeignKey(k, FormatTableName(k.Table), formatName)
	return fmt.Sprintf("ALTER TABLE %s ADD CONSTRAINT %s %s", FormatTableName(table), formatName(k.Name), definition)
}

func formatDeferral(d wire.Deferral) string {
	return clauseIf(d.IsDeferrable, "DEFERRABLE") + clauseIf(d.IsDeferred, "INITIALLY DEFERRED")
}

// clauseIf returns a clause after a space, or "".
func clauseIf(isPresent bool, clause string) string {
	if !isPresent {
		return ""
	}
	return " " + clause
}

// SetConstraints is SET CONSTRAINTS.
type SetConstraints struct {
	Names      []ConstraintName // nil: ALL
	IsDeferred bool
}

// ConstraintName names the constraints of any tables.
type ConstraintName struct {
	Schema, Name string
	IsQualified  bool // otherwise the schema does not matter
}

func (d *definitionLowerer) setConstraints(x *syntax.SetConstraints) *SetConstraints {
	s := &SetConstraints{IsDeferred: x.IsDeferred}
	for _, path := range x.Names {
		in, name := d.qualifiedName(NewName, path)
		in, _ = wire.SplitName(naming.JoinName(in, name))
		s.Names = append(s.Names, ConstraintName{Schema: in, Name: name, IsQualified: len(path) > 1})
	}
	return s
}
