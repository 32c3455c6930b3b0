package rights

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// ForSchema returns a table's rules with the field ids that their columns have in one of its schemas; see
// schema.Field.Origin. all has the table's schemas. It returns its argument, which may be nil, if no id differs.
func ForSchema(rules *wire.Rules, all map[int]*schema.Schema, to *schema.Schema) *wire.Rules {
	if rules == nil {
		return nil
	}
	ids := fieldMappingTo(all, to)
	if len(ids) == 0 {
		return rules
	}

	next := *rules
	next.Grants = slices.Clone(rules.Grants)
	for i, g := range next.Grants {
		next.Grants[i].Field = ids.field(g.Field)
	}
	next.Tags = slices.Clone(rules.Tags)
	for i, tag := range next.Tags {
		next.Tags[i].Field = ids.field(tag.Field)
	}
	next.Policies = slices.Clone(rules.Policies)
	for i, p := range next.Policies {
		next.Policies[i].Using = ids.condition(p.Using)
		next.Policies[i].Check = ids.condition(p.Check)
	}
	return &next
}

// ConditionForSchema is ForSchema for a stored condition, which may be nil.
func ConditionForSchema(condition *expr.Expr, all map[int]*schema.Schema, to *schema.Schema) *expr.Expr {
	return fieldMappingTo(all, to).condition(condition)
}

// fieldMapping maps the other field ids of columns to their ids in one schema.
type fieldMapping map[int32]int32

func fieldMappingTo(all map[int]*schema.Schema, to *schema.Schema) fieldMapping {
	ids := fieldMapping{}
	for _, s := range all {
		for _, f := range s.Fields {
			if f.Origin == 0 || ids[f.ID] != 0 {
				continue
			}
			if i := to.ByIdentity(f.Origin); i >= 0 {
				ids[f.ID] = to.Fields[i].ID
				ids[f.Origin] = to.Fields[i].ID
			}
		}
	}
	return ids
}

func (ids fieldMapping) field(id int32) int32 { return cmp.Or(ids[id], id) }

func (ids fieldMapping) condition(condition *expr.Expr) *expr.Expr {
	return expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		if e.Op == expr.Column {
			e.Name = strconv.Itoa(int(ids.field(FieldOf(e))))
		}
		return e
	})
}

// WithPolicy returns a copy of the rules with another policy at index i.
func WithPolicy(rules *wire.Rules, i int, p wire.Policy) *wire.Rules {
	next := *rules
	next.Policies = slices.Clone(rules.Policies)
	next.Policies[i] = p
	return &next
}

// StopPolicy returns rules in which the policy at index i has stopped. Its conditions become false, so it denies
// wherever it is evaluated, copied or dumped. columns is the last schema in which they were valid.
func StopPolicy(rules *wire.Rules, i int, columns *schema.Schema, reason string) *wire.Rules {
	p := rules.Policies[i]
	p.Stopped = reason + "; the policy was"
	if p.Using != nil {
		p.Stopped += " USING (" + policySQL(WithNames(p.Using, columns)) + ")"
		p.Using = boolLiteral(false)
	}
	if p.Check != nil {
		p.Stopped += " WITH CHECK (" + policySQL(WithNames(p.Check, columns)) + ")"
		p.Check = boolLiteral(false)
	}
	return WithPolicy(rules, i, p)
}
