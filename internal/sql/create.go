package sql

import (
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// create reads what follows CREATE:
//
//	[OR REPLACE] TABLE [IF NOT EXISTS] name [(columns)] [WITH (options)] [AS query]
func (p *parser) create() *Change {
	switch {
	case p.sees("VIEW") || p.sees("OR", "REPLACE", "VIEW"):
		return p.createView()
	case p.accept("SCHEMA"):
		return p.createSchema()
	case p.accept("INDEX"):
		return p.createIndex()
	case !p.sees("OR", "REPLACE", "TABLE") && !p.sees("TABLE"):
		p.fail(refuseStatement(token{kind: word, text: "CREATE"}, p.at(0)))
		return nil
	}

	c := &Create{}
	c.Table.Replace = p.accept("OR", "REPLACE")
	p.expect("TABLE")
	c.Table.IfNotExists = !c.Table.Replace && p.accept("IF", "NOT", "EXISTS")
	in, name := p.qualifiedName()
	c.Table.Name = wire.JoinName(in, name)
	if p.accept("(") {
		c.Table.Fields, c.Table.Options.PrimaryKey = p.columns()
	}
	if p.accept("WITH") {
		p.options(&c.Table)
	}

	switch {
	case len(c.Table.Fields) == 0:
		p.expect("AS")
		c.Query = p.rest()
	case p.sees("AS"):
		p.fail(unsupported("a list of columns before AS").WithHint("name them in the query: CREATE TABLE t AS SELECT x AS a, CAST(y AS BIGINT) AS b …"))
	default:
		p.finish()
	}
	return &Change{Create: c, Schema: in}
}

// columns reads name type [NOT NULL] [PRIMARY KEY], … [PRIMARY KEY (name, …)] up to the closing bracket.
func (p *parser) columns() (fields []schema.Field, key []string) {
	for more := true; more; more = p.accept(",") && !p.sees(")") { // a comma may end the list, as in DuckDB
		if p.sees("PRIMARY", "KEY", "(") {
			p.accept("PRIMARY", "KEY")
			p.oneKey(key)
			key = p.names()
			continue
		}
		f := p.columnDefinition()
		if p.accept("PRIMARY", "KEY") {
			p.oneKey(key)
			key = []string{f.Name}
			p.accept("NOT", "NULL")
		}
		if p.seesWord(constraints) {
			p.refuseConstraint()
		}
		fields = append(fields, f)
	}
	p.expect(")")
	return fields, key
}

// oneKey fails if a primary key is already defined.
func (p *parser) oneKey(key []string) {
	if key != nil {
		p.fail(fault.Errorf(fault.InvalidArgument, "a table can have only one primary key").WithHint("for a composite key: PRIMARY KEY (%s, …)", strings.Join(key, ", ")))
	}
}

// constraints are the words that may follow a column's type. Tarn knows only NULL, NOT NULL and PRIMARY KEY.
var constraints = wordSet("NOT NULL DEFAULT PRIMARY UNIQUE CHECK REFERENCES CONSTRAINT COLLATE GENERATED")

func (p *parser) columnDefinition() schema.Field {
	if p.at(1).kind == word && constraints[upper(p.at(0).text)] || p.sees("CHECK", "(") || p.sees("UNIQUE", "(") {
		p.refuseConstraint()
	}

	f := schema.Field{Name: p.name(), Nullable: true}
	f.Type = p.columnType()
	switch {
	case p.accept("NOT", "NULL"):
		f.Nullable = false
	case p.accept("NULL"):
	}

	return f
}

func (p *parser) refuseConstraint() {
	p.refuseWord("remove it: defaults are not supported, and the only constraints are NOT NULL and PRIMARY KEY")
}

// options parses a table's option list: (name = value, …).
func (p *parser) options(t *wire.CreateTable) {
	lists := map[string]*[]string{"partition_by": &t.PartitionBy, "sort_by": &t.SortBy, "lookup": &t.Options.Lookup, "text": &t.Options.Text, "primary_key": &t.Options.PrimaryKey}
	texts := map[string]*string{"profile": &t.Options.Profile, "scheme": &t.Options.Scheme, "tier": &t.Options.Tier, "storage_policy": &t.Options.StoragePolicy, "sequence_by": &t.Options.SequenceBy}
	p.expect("(")
	for {
		name := p.next()
		p.expect("=")
		value := p.next()
		list := lists[strings.ToLower(name.text)]
		text := texts[strings.ToLower(name.text)]
		switch {
		case p.err != nil:
			return
		case list == nil && text == nil:
			known := slices.Sorted(maps.Keys(lists))
			known = append(known, slices.Sorted(maps.Keys(texts))...)
			p.fail(errorAt(p.text, name.start, name.end, "unknown table option %q", name.text).
				WithHint("the options are %s; for more: tarn table alter %s set …", strings.Join(known, ", "), t.Name))
			return
		case value.kind != str:
			p.fail(errorAt(p.text, value.start, value.end, "an option value must be a string in single quotes, as in sort_by = 'id'"))
			return
		case list != nil:
			*list = SplitList(value.text)
		default:
			*text = value.text
		}
		if !p.accept(",") {
			break
		}
	}
	p.expect(")")
}

// alter reads what follows ALTER TABLE.
func (p *parser) alter() *wire.AlterTable {
	p.accept("ONLY")
	in, name := p.qualifiedName()
	a := &wire.AlterTable{Name: wire.JoinName(in, name)}
	switch {
	case p.sees("ADD", "PRIMARY", "KEY", "(") || p.sees("ADD", "CONSTRAINT") && p.at(3).is("PRIMARY") && p.at(4).is("KEY"):
		for !p.sees("(") && !p.ended() {
			p.next()
		}
		a.Options = &wire.TableOptions{PrimaryKey: p.names()}
	case p.accept("ADD"):
		p.accept("COLUMN")
		f := p.columnDefinition()
		if p.seesWord(constraints) {
			p.refuseConstraint()
		}
		a.Add = &f
	case p.accept("DROP"):
		p.accept("COLUMN")
		a.Drop = p.name()
	case p.accept("RENAME", "TO"):
		a.RenameTo = wire.JoinName(in, p.name()) // it stays in its schema
	case p.accept("SET", "SCHEMA"):
		a.RenameTo = wire.JoinName(p.name(), name)
	case p.accept("RENAME"):
		p.accept("COLUMN")
		a.Rename = &wire.Rename{From: p.name()}
		p.expect("TO")
		a.Rename.To = p.name()
	case p.accept("ALTER"):
		a.Widen = p.newType()
	default:
		p.syntaxError()
	}

	if p.sees(",") {
		p.fail(fault.Errorf(fault.Unsupported, "ALTER TABLE supports only one change per statement").WithHint("write a statement for each change"))
	}
	p.finish()
	return a
}

// newType parses the rest of ALTER TABLE … ALTER [COLUMN] name [SET DATA] TYPE type.
func (p *parser) newType() *wire.Widen {
	p.accept("COLUMN")
	w := &wire.Widen{Column: p.name()}
	if !p.accept("SET", "DATA", "TYPE") && !p.accept("SET", "TYPE") && !p.accept("TYPE") {
		p.refuseWord("only the type of a column can be altered: ALTER COLUMN a TYPE BIGINT")
		return w
	}
	if t := p.columnType(); t != nil {
		w.Type = schema.TypeText(t)
	}
	return w
}

// SplitList splits text at commas outside of brackets and quotes: "a, bucket(16, id)" has two parts.
func SplitList(text string) []string {
	var parts []string
	depth := 0
	start := 0
	inQuotes := false
	for i, r := range text {
		switch {
		case r == '"':
			inQuotes = !inQuotes
		case inQuotes:
		case strings.ContainsRune("([<", r):
			depth++
		case strings.ContainsRune(")]>", r):
			depth--
		case r == ',' && depth == 0:
			parts = append(parts, strings.TrimSpace(text[start:i]))
			start = i + 1
		}
	}
	if last := strings.TrimSpace(text[start:]); last != "" || len(parts) > 0 {
		parts = append(parts, last)
	}
	return parts
}
