package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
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
	byQualifier := map[string][]int{}
	byTable := map[string][]int{}  // without an alias
	hasSchema := map[string]bool{} // a column is named like s.t.a
	for _, t := range u.tables {
		qualifier := qualifierOf(t)
		byQualifier[qualifier] = append(byQualifier[qualifier], u.numbers[t])
		if t.Alias.Name == "" {
			byTable[nameOf(t)] = append(byTable[nameOf(t)], u.numbers[t])
		}
	}
	for m := range u.prefixes {
		if m.qualifier != "" && byTable[wire.JoinName(m.qualifier, m.name)] != nil {
			hasSchema[m.name] = true
		}
	}

	names := map[string]bool{}
	for _, t := range u.tables {
		qualifier := qualifierOf(t)
		hasNamesake := u.countInScope(t, byQualifier[qualifier]) > u.countInScope(t, byTable[nameOf(t)])
		needsShortName := u.mentions[columnMention{"", qualifier}] != nil && !hasSchema[qualifier]
		if t.Alias.Name == "" && hasNamesake && !needsShortName {
			names[nameOf(t)] = true
		}
	}
	return names
}

// fullNameAlias returns the alias that a table gets if it is one of the FullNameAliases.
func fullNameAlias(t *syntax.TableRef) string {
	return cmp.Or(t.Schema(), wire.DefaultSchema) + "." + t.Name()
}
