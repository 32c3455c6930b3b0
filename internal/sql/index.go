package sql

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// DropIndex is DROP INDEX.
type DropIndex struct {
	Names    []string // with their schemas, like the names of tables
	IfExists bool
	Cascade  bool // the foreign keys that depend on an index are dropped, too
}

// createIndex parses what follows CREATE, as a change of the table:
//
//	[UNIQUE] INDEX [CONCURRENTLY] [IF NOT EXISTS] [name] ON table [USING method] (key, …) [NULLS [NOT] DISTINCT]
func (p ddlParser) createIndex() *Change {
	i := &wire.Index{IsUnique: p.accept("UNIQUE")}
	p.expect("INDEX")
	p.accept("CONCURRENTLY")
	action := actionOf(wire.AlterTable{AddIndex: i})
	action.Optional = p.accept("IF", "NOT", "EXISTS")
	if !p.sees("ON") {
		_, i.Name = p.writtenName() // an index is in the schema of its table
	}
	p.expect("ON")
	p.accept("ONLY")
	table := p.tableName()

	i.IsHash = p.accept("USING", "HASH")
	if p.accept("USING") && !p.accept("BTREE") && !p.accept("ART") {
		p.fail(unsupported("the index method " + p.at(0).text).
			WithHint("omit USING for point lookups; for words: ALTER TABLE t SET (text = 'note')"))
	}
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		i.Keys = append(i.Keys, p.indexKey())
	}
	p.expect(")")
	i.NullsNotDistinct = p.nullsNotDistinct()
	if p.isPostgreSQL && p.accept("WITH") {
		p.options(true, func(_, _ string) error { return nil }) // they tune PostgreSQL's pages
	}
	if p.sees("WHERE") {
		p.fail(unsupported("a partial index").WithHint("remove WHERE: an index covers all rows"))
	}
	p.refuse(indexClauses)
	p.finish()

	// A unique index cannot be skipped, because ON CONFLICT could depend on it.
	if p.isPostgreSQL && !i.IsUnique && fault.IsCode(p.err, fault.Unsupported) {
		reason := fault.FromError(p.err).Message
		p.err = nil
		return &Change{Skipped: "the index was not created: " + reason}
	}
	return &Change{Alter: &Alter{Name: table, Actions: []Action{action}}}
}

var indexClauses = map[string]string{
	"INCLUDE":    otherConstraints["INCLUDE"],
	"COLLATE":    otherConstraints["COLLATE"],
	"WITH":       "remove it: indexes have no options",
	"TABLESPACE": "remove it: an index is stored with its rows",
}

// indexKey parses column [class] [ASC | DESC] [NULLS {FIRST | LAST}].
func (p ddlParser) indexKey() wire.IndexKey {
	if p.sees("(") || p.at(1).is("(") {
		p.fail(unsupported("an index on an expression").WithHint("only columns can be indexed"))
	}
	key := wire.IndexKey{Column: p.name()}
	p.refuse(indexClauses)
	if i := slices.IndexFunc(wire.OperatorClasses, p.at(0).is); i >= 0 {
		key.Class = wire.OperatorClasses[i]
		p.next()
	}
	key.Desc = !p.accept("ASC") && p.accept("DESC")
	if !p.accept("NULLS", "LAST") {
		key.NullsFirst = p.accept("NULLS", "FIRST") || key.Desc
	}
	return key
}

// nullsNotDistinct parses [NULLS [NOT] DISTINCT].
func (p ddlParser) nullsNotDistinct() bool {
	return !p.accept("NULLS", "DISTINCT") && p.accept("NULLS", "NOT", "DISTINCT")
}

// dropIndex parses the rest of DROP INDEX [CONCURRENTLY] [IF EXISTS] name, … [CASCADE | RESTRICT].
func (p ddlParser) dropIndex() *Change {
	p.accept("CONCURRENTLY")
	d := &DropIndex{IfExists: p.accept("IF", "EXISTS")}
	for more := true; more; more = p.accept(",") {
		d.Names = append(d.Names, wire.JoinName(p.writtenName()))
	}
	d.Cascade = p.dropBehavior()
	p.finish()
	return &Change{DropIndex: d}
}

// FormatIndex returns the statement that creates an index, as PostgreSQL shows it. table is SQL, and quote returns a
// name as SQL.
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
