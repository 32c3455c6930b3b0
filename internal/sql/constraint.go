package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// unique parses what follows UNIQUE. columns is nil for a table constraint, which lists them.
func (p ddlParser) unique(name string, columns []string) wire.Index {
	i := wire.Index{Name: name, IsUnique: true, IsConstraint: true, NullsNotDistinct: p.nullsNotDistinct()}
	if columns == nil {
		columns = p.names()
	}
	for _, column := range columns {
		i.Keys = append(i.Keys, wire.IndexKey{Column: column})
	}
	i.Deferral = p.deferral()
	return i
}

// foreignKey parses REFERENCES table [(columns)] [MATCH …] [ON DELETE …] [ON UPDATE …] [deferral] [NOT VALID].
func (p ddlParser) foreignKey(name string, columns []string) wire.ForeignKey {
	p.expect("REFERENCES")
	k := wire.ForeignKey{Name: name, Columns: columns, Table: p.tableName()}
	if p.sees("(") {
		k.Referenced = p.names()
	}
	k.MatchFull = !p.accept("MATCH", "SIMPLE") && p.accept("MATCH", "FULL")
	for p.accept("ON") {
		if p.accept("DELETE") {
			k.OnDelete = p.referentialAction()
			continue
		}
		p.expect("UPDATE")
		k.OnUpdate = p.referentialAction()
	}
	k.Deferral = p.deferral()
	k.NotValid = p.accept("NOT", "VALID")
	return k
}

func (p ddlParser) referentialAction() wire.ReferentialAction {
	for _, action := range wire.ReferentialActions {
		if p.accept(strings.Fields(string(action))...) {
			return action
		}
	}
	p.expect("NO")
	p.expect("ACTION")
	return ""
}

// deferral parses [[NOT] DEFERRABLE] and [INITIALLY {DEFERRED | IMMEDIATE}], in any order.
func (p ddlParser) deferral() (d wire.Deferral) {
	for {
		switch {
		case p.accept("DEFERRABLE"):
			d.IsDeferrable = true
		case p.accept("INITIALLY", "DEFERRED"):
			d = wire.Deferral{IsDeferrable: true, IsDeferred: true}
		case p.accept("NOT", "DEFERRABLE") || p.accept("INITIALLY", "IMMEDIATE"):
		default:
			return d
		}
	}
}

// FormatUnique returns the definition of a UNIQUE constraint; see FormatIndex.
func FormatUnique(i wire.Index, quote func(string) string) string {
	return fmt.Sprintf("UNIQUE%s (%s)%s",
		clauseIf(i.NullsNotDistinct, "NULLS NOT DISTINCT"), join(i.Columns(), quote), formatDeferral(i.Deferral))
}

// FormatForeignKey returns the definition of a foreign key that refers to table; see FormatIndex.
func FormatForeignKey(k wire.ForeignKey, table string, quote func(string) string) string {
	text := fmt.Sprintf("FOREIGN KEY (%s) REFERENCES %s(%s)", join(k.Columns, quote), table, join(k.Referenced, quote))
	text += clauseIf(k.MatchFull, "MATCH FULL")
	text += clauseIf(k.OnUpdate != "", "ON UPDATE "+string(k.OnUpdate))
	text += clauseIf(k.OnDelete != "", "ON DELETE "+string(k.OnDelete))
	return text + formatDeferral(k.Deferral) + clauseIf(k.NotValid, "NOT VALID")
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
