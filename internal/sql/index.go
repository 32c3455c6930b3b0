package sql

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DropIndex is DROP INDEX.
type DropIndex struct {
	Names    []string // with their schemas, like the names of tables
	IfExists bool
	Cascade  bool // the foreign keys that depend on an index are dropped, too
}

// createIndex lowers CREATE INDEX to a change of the table.
func (d *definitionLowerer) createIndex(x *syntax.CreateIndex) *Alter {
	i := &wire.Index{IsUnique: x.Unique, IsHash: x.Hash, NullsNotDistinct: x.NullsNotDistinct}
	i.NotEnforced = x.NotEnforced
	_, i.Name = d.writtenName(x.Name) // an index is in the schema of its table
	table := d.tableName(x.Table)
	for _, key := range x.Keys {
		i.Keys = append(i.Keys, d.indexKey(key))
	}
	if x.With != (syntax.Span{}) && !d.isPostgreSQL {
		d.failAt(x.With, wordError("WITH", syntax.NoIndexOptions))
	}

	action := actionOf(wire.AlterTable{AddIndex: i})
	action.Optional = x.IfNotExists
	return &Alter{Name: table, Actions: []Action{action}}
}

func (d *definitionLowerer) indexKey(x syntax.IndexKey) wire.IndexKey {
	key := wire.IndexKey{Column: d.name(x.Column), Class: x.Class.Folded(), Desc: x.Desc, NullsFirst: x.NullsFirst}
	if key.Class != "" && !slices.Contains(wire.OperatorClasses, key.Class) {
		d.unexpected(x.Class.Span)
	}
	return key
}

// FormatIndex returns the statement that creates an index, as PostgreSQL shows it. table is SQL, and quote returns a
// name as SQL. It omits NOT ENFORCED, because ORMs match this text up to its end.
func FormatIndex(i wire.Index, table string, quote func(string) string) string {
	method := "btree"
	if i.IsHash {
		method = "hash"
	}
	keys := join(i.Keys, func(key wire.IndexKey) string {
		return quote(key.Column) + clauseIf(key.Class != "", key.Class) + clauseIf(key.Desc, "DESC") +
			clauseIf(key.NullsFirst && !key.Desc, "NULLS FIRST") + clauseIf(key.Desc && !key.NullsFirst, "NULLS LAST")
	})
	text := fmt.Sprintf("CREATE%s INDEX %s ON %s USING %s (%s)",
		clauseIf(i.IsUnique, "UNIQUE"), quote(i.Name), table, method, keys)
	return text + clauseIf(i.NullsNotDistinct, "NULLS NOT DISTINCT")
}
