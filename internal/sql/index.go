package sql

// Index is CREATE INDEX, which requests fast point lookups on the listed columns.
type Index struct {
	Table   string
	Columns []string
}

// createIndex parses the rest of CREATE INDEX [CONCURRENTLY] [IF NOT EXISTS] [name] ON table [USING method] (column,
// …). The name is ignored, because a column has at most one index.
func (p ddlParser) createIndex() *Change {
	p.accept("CONCURRENTLY")
	p.accept("IF", "NOT", "EXISTS")
	if !p.sees("ON") {
		p.writtenName()
	}
	p.expect("ON")
	p.accept("ONLY")
	i := &Index{}
	i.Table = p.tableName()
	if p.accept("USING") && !p.accept("BTREE") && !p.accept("HASH") && !p.accept("ART") {
		p.fail(unsupported("the index method " + p.at(0).text).
			WithHint("omit USING for point lookups; for words: ALTER TABLE t SET (text = 'note')"))
	}
	i.Columns = p.indexedColumns()
	p.refuse(indexClauses)
	p.finish()
	return &Change{Index: i}
}

var indexClauses = map[string]string{
	"WHERE":      "remove it: an index covers all rows",
	"INCLUDE":    otherConstraints["INCLUDE"],
	"COLLATE":    otherConstraints["COLLATE"],
	"WITH":       "remove it: indexes have no options",
	"TABLESPACE": "remove it: an index is stored with its rows",
	"NULLS":      "remove it: an index finds values, and does not order rows",
}

// indexedColumns parses CREATE INDEX's column list: (name [ASC | DESC], …). Both orders find the same rows.
func (p ddlParser) indexedColumns() []string {
	var names []string
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		names = append(names, p.name())
		if p.sees("(") {
			p.refuseWord("only columns can be indexed, not expressions")
		}
		if !p.accept("ASC") {
			p.accept("DESC")
		}
		p.refuse(indexClauses)
	}
	p.expect(")")
	return names
}

// dropIndex parses the rest of DROP INDEX [CONCURRENTLY] IF EXISTS name. Indexes have no names, so nothing is dropped.
func (p ddlParser) dropIndex() *Change {
	p.accept("CONCURRENTLY")
	if !p.accept("IF", "EXISTS") {
		p.fail(unsupported("DROP INDEX").WithHint(
			"indexes are set by a table option: tarn table alter t set lookup=id,email",
		))
	}
	p.writtenName()
	p.finish()
	return &Change{Index: &Index{}}
}
