package syntax

import (
	"strconv"
	"strings"
)

func (p *utilityParser) drop() Definition {
	d := &Drop{Kind: p.objectKind()}
	switch d.Kind {
	case "TABLE", "VIEW", "MATERIALIZED VIEW", "SEQUENCE", "INDEX":
		if d.Kind == "INDEX" {
			p.accept("CONCURRENTLY")
		}
		d.IfExists = p.ifExists()
		d.Names = p.tableList()
	case "SCHEMA":
		d.IfExists = p.ifExists()
		d.Names = []Path{{p.name()}}
	case "POLICY":
		d.IfExists = p.ifExists()
		d.Names = []Path{{p.roleName()}}
		d.Table = p.policyTable()
	default:
		return p.dropIndependent(d)
	}
	d.Cascade = p.accept("CASCADE")
	d.Restrict = !d.Cascade && p.accept("RESTRICT")
	return d
}

// dropIndependent parses the kinds of DROP that have neither CASCADE nor RESTRICT.
func (p *utilityParser) dropIndependent(d *Drop) Definition {
	switch {
	case d.Kind == "TASK":
		d.IfExists = p.ifExists()
		d.Names = []Path{p.qualifiedName()}
	case d.Kind == "ROLE" || d.Kind == "USER" || d.Kind == "MASK":
		d.Kind = strings.Replace(d.Kind, "USER", "ROLE", 1)
		d.IfExists = p.ifExists()
		d.Names = strictList(p, func() Path { return Path{p.roleName()} })
	case d.Kind == "OWNED":
		p.unsupported("DROP OWNED", "SHOW GRANTS lists the owners; use ALTER TABLE … OWNER TO, or DROP TABLE")
	case d.Kind == "COPY" && p.accept("JOB"):
		job := &DropCopyJob{IfExists: p.ifExists(), URL: p.text().Text}
		p.expect("ON")
		job.Table = p.table(Object)
		return job
	default:
		return nil
	}
	return d
}

func (p *utilityParser) comment() *Comment {
	p.expect("ON")
	c := &Comment{Kind: p.upperText()}
	switch {
	case p.accept("MATERIALIZED", "VIEW"):
		c.Kind = "MATERIALIZED VIEW"
		c.Name = p.table(Object)
	case p.acceptAny("TABLE", "VIEW") != "":
		c.Name = p.table(Object)
	case p.accept("COLUMN"):
		c.Name = p.columnOfTable()
	default:
		p.unsupported("COMMENT ON "+c.Kind, "tables, views and their columns can have comments")
	}

	p.expect("IS")
	if !p.accept("NULL") {
		c.Text = p.text().Text
	}
	return c
}

func (p *utilityParser) truncate() *Truncate {
	p.accept("TABLE")
	t := &Truncate{}
	t.Names = strictList(p, func() Path {
		if p.isLabel(1) {
			return p.onlyTable()
		}
		return p.table(Object)
	})
	t.RestartIdentity = !p.accept("CONTINUE", "IDENTITY") && p.accept("RESTART", "IDENTITY")
	t.Cascade = p.cascade()
	return t
}

// setConstraints parses {ALL | name, …} {DEFERRED | IMMEDIATE}, after SET CONSTRAINTS.
func (p *utilityParser) setConstraints() *SetConstraints {
	s := &SetConstraints{}
	if !p.accept("ALL") {
		s.Names = strictList(p, p.qualifiedName)
	}
	s.IsDeferred = p.expectAny("DEFERRED", "IMMEDIATE") == "DEFERRED"
	return s
}

// refresh parses MATERIALIZED VIEW [CONCURRENTLY] name [WITH DATA], after REFRESH. No refresh blocks readers.
func (p *utilityParser) refresh() *Refresh {
	p.expect("MATERIALIZED", "VIEW")
	if p.isLabel(1) && !p.sees("CONCURRENTLY", "WITH") {
		p.accept("CONCURRENTLY")
	}
	r := &Refresh{Name: p.table(Object)}
	if p.sees("WITH", "NO", "DATA") {
		p.unsupported("REFRESH … WITH NO DATA", "to free the space, run DROP MATERIALIZED VIEW")
	}
	p.accept("WITH", "DATA")
	return r
}

func (p *utilityParser) optimize() *Optimize {
	p.accept("TABLE")
	o := &Optimize{Name: p.table(Object)}
	if p.accept("WHERE") {
		p.strict(func() {
			o.Where = p.expr()
			p.add(o.Where)
		})
	}
	p.refuseAny(map[string]string{
		"FINAL":  "remove it: OPTIMIZE merges as far as it can",
		"ZORDER": "set a sort key instead: ALTER TABLE t SET SORTED BY (columns)",
	})
	return o
}

// revert parses LOAD id ON [TABLE] name, after REVERT.
func (p *utilityParser) revert() *Revert {
	p.expect("LOAD")
	id, err := strconv.ParseInt(p.upperText(), 10, 64)
	if err != nil || id < 1 {
		p.unexpected()
	}
	p.next()
	p.expect("ON")
	p.accept("TABLE")
	return &Revert{Load: id, Name: p.table(Object)}
}

func (p *utilityParser) restore() *Restore {
	p.accept("TABLE")
	r := &Restore{Name: p.table(Object)}
	p.accept("TO")
	r.To = p.pointInTime("AS", "OF")
	return r
}

func (p *utilityParser) undrop() *Undrop {
	if !p.accept("TABLE") {
		p.unsupported("UNDROP "+p.upperText(), "only tables can be restored: UNDROP TABLE t")
	}
	u := &Undrop{Name: p.table(Object)}
	if p.accept("AS") {
		u.As = p.table(Created)
	}
	return u
}

func (p *utilityParser) copyFiles() *CopyFiles {
	c := &CopyFiles{}
	if p.sees("(") && p.key(1) != ")" {
		c.Query = p.copiedQuery()
		p.expect("TO")
	} else {
		c.Table = p.table(Object)
		if p.sees("(") {
			c.Columns = p.names()
		}
		c.IsInput = p.expectAny("FROM", "TO") == "FROM"
	}
	if c.IsInput && c.Columns != nil {
		p.unsupported("a column list in COPY from a bucket",
			"remove it: columns are matched by name, or else by position; see the options COLUMNS and RENAME")
	}

	c.URL = p.text()
	if p.accept("WITH") || p.sees("(") {
		c.Options = map[string]string{}
		p.eachInParens(func() { p.copyOption(c.Options) })
	}
	return c
}

// copiedQuery parses (query). As in body, a syntax error within it is not an error of the definition.
func (p *utilityParser) copiedQuery() (b Body) {
	end := min(p.pos+p.after(0), len(p.tokens))
	p.next()
	b.Text = Join(*p.source, p.tokens[p.pos:max(p.pos, end-1)])
	p.strict(func() {
		tree := p.rowStatement()
		p.expect(")")
		if p.err == nil {
			b.Tree = tree
			p.add(tree)
		}
	})
	p.resume()
	p.pos = end
	return b
}

// copyOption parses name [[=] value].
func (p *utilityParser) copyOption(options map[string]string) {
	if !p.isLabel(0) {
		p.unexpected()
	}
	name := p.optionName().Name
	if _, isRepeated := options[name]; isRepeated {
		p.refuse(Invalid, "COPY option "+strings.ToUpper(name)+" is repeated", "")
	}
	options[name] = "true"
	if !p.seesAny(",", ")") {
		p.accept("=")
		options[name] = p.copyValue()
	}
}

// CopyListSeparator joins the values of an option of CopyFiles that are given as a list, as in NULL ('NA', '-').
const CopyListSeparator = "\n"

func (p *utilityParser) copyValue() string {
	if !p.sees("(") {
		return p.optionValue().Text
	}
	var values []string
	p.eachInParens(func() { values = append(values, p.optionValue().Text) })
	return strings.Join(values, CopyListSeparator)
}
