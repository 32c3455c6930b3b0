package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// FullNameAliases returns the tables of a query, in lower case, whose names without their schemas would be ambiguous as
// aliases:
//
//	SELECT * FROM s.t, t                                       s.t and t
//	SELECT 1 FROM s.t WHERE EXISTS (FROM t WHERE s.t.a = t.a)  s.t
//	SELECT s.t.a FROM s.t UNION SELECT t.a FROM t              none
func FullNameAliases(query syntax.Node) map[string]bool {
	return newColumnUsage(query).fullNameAliases()
}

func (u *columnUsage) fullNameAliases() map[string]bool {
	nameOf := func(t *syntax.TableRef) string { return ident.Fold(sourceName(t)) }
	isUnaliased := map[string]bool{}
	hasNamesake := map[*syntax.TableRef]bool{}
	for _, other := range u.tables {
		isUnaliased[nameOf(other)] = isUnaliased[nameOf(other)] || other.Alias.Name == ""
		if !u.binder.SpendOn(u.scopes[other]) {
			continue
		}
		for gap := range u.scopes[other].Visible(qualifierOf(other)) {
			t := gap.Value
			if qualifierOf(t) == qualifierOf(other) && (other.Alias.Name != "" || nameOf(other) != nameOf(t)) {
				hasNamesake[t] = true
			}
		}
	}

	beginsPath := map[string]bool{}
	hasSchema := map[string]bool{} // a column is named like s.t.a
	for m := range u.mentions {
		if m.qualifier == "" {
			beginsPath[m.name] = true
		} else if !m.isLast && isUnaliased[naming.JoinName(m.qualifier, m.name)] {
			hasSchema[m.name] = true
		}
	}

	names := map[string]bool{}
	for _, t := range u.tables {
		needsShortName := beginsPath[qualifierOf(t)] && !hasSchema[qualifierOf(t)]
		if t.Alias.Name == "" && (hasNamesake[t] || !u.binder.Spend(0)) && !needsShortName {
			names[nameOf(t)] = true
		}
	}
	return names
}

// fullNameAlias returns the alias that a table gets if it is one of the FullNameAliases.
func fullNameAlias(t *syntax.TableRef) string {
	return cmp.Or(t.Schema(), wire.DefaultSchema) + "." + t.Name()
}
