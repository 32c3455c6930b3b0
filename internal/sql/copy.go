package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Copy is COPY between a table or query and files in a bucket. Exactly one of Table and Query is set.
type Copy struct {
	Table   string // the target of COPY … FROM
	Query   string // the source of COPY … TO
	URL     string
	Options map[string]string // by name in lower case; an option without a value is "true"
}

// DropCopyJob is DROP COPY JOB [IF EXISTS] 'url' ON table.
type DropCopyJob struct {
	Table    string
	URL      string
	IfExists bool
}

// copyFiles parses what follows COPY:
//
//	table FROM 'url' [[WITH] (name [value], …)]
//	{table [(columns)] | (query)} TO 'url' [[WITH] (name [value], …)]
func (p ddlParser) copyFiles() *Change {
	c := &Copy{}
	in := ""
	if p.sees("(") && !p.at(1).is(")") {
		end := p.input.Closing(p.pos)
		c.Query = p.input.Until(end).From(p.pos + 1).String() // it is parsed when it runs
		p.pos = end
		p.expect(")")
		p.expect("TO")
	} else {
		in = p.copiedTable(c)
	}

	c.URL = p.stringLiteral()
	if !wire.IsURL(c.URL) {
		p.fail(unsupported("COPY without an s3:// URL").WithHint("%s", instead["COPY"]))
	}
	if p.accept("WITH") || p.sees("(") {
		c.Options = p.copyOptions()
	}
	p.finish()
	return &Change{Copy: c, Schema: in}
}

// copiedTable parses table [(columns)] {FROM | TO}. It returns the schema of a target table.
func (p ddlParser) copiedTable(c *Copy) string {
	in, name := p.qualifiedName()
	table := wire.JoinName(in, name)
	var columns []string
	if p.sees("(") {
		columns = p.names()
	}
	if p.accept("TO") {
		c.Query = syntax.Format(selectColumns(table, columns))
		return ""
	}

	p.expect("FROM")
	if columns != nil {
		p.fail(unsupported("a column list in COPY from a bucket").
			WithHint("remove it: columns are matched by name, or else by position"))
	}
	c.Table = table
	return in
}

// selectColumns returns the query for some columns of a table, or for all if names is nil.
func selectColumns(table string, names []string) *syntax.Query {
	s := syntax.SelectAll(syntax.NewTable(wire.SplitName(table)))
	if names != nil {
		s.Items = nil
	}
	for _, name := range names {
		s.Items = append(s.Items, &syntax.SelectItem{X: quotedColumn(name)})
	}
	return syntax.NewQuery(s)
}

func (p ddlParser) copyOptions() map[string]string {
	options := map[string]string{}
	p.expect("(")
	for more := true; more && p.err == nil; more = p.accept(",") {
		if !p.at(0).isName() {
			p.syntaxError()
		}
		name := strings.ToLower(p.next().text)
		if _, isRepeated := options[name]; isRepeated {
			p.fail(fault.Errorf(fault.InvalidArgument, "COPY option %s is repeated", upper(name)))
		}
		options[name] = "true"
		if !p.sees(",") && !p.sees(")") {
			p.accept("=")
			options[name] = p.optionValue()
		}
	}
	p.expect(")")
	return options
}

func (p ddlParser) dropCopyJob() *DropCopyJob {
	d := &DropCopyJob{IfExists: p.accept("IF", "EXISTS"), URL: p.stringLiteral()}
	p.expect("ON")
	d.Table = p.tableName()
	p.finish()
	return d
}
