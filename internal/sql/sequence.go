package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Sequence is CREATE, ALTER or DROP SEQUENCE.
type Sequence struct {
	Verb     string
	Names    []string // several only after DROP
	Optional bool     // IF EXISTS or IF NOT EXISTS
	Cascade  bool

	RenameTo string
	Options  schema.SequenceOptions
	OwnedBy  *OwnedBy
}

// OwnedBy names the column that owns a sequence. The zero value is OWNED BY NONE.
type OwnedBy struct{ Table, Column string }

// sequenceName reads the name of a sequence. Only its schema is resolved here.
func (p ddlParser) sequenceName() string { return p.objectName(NewName) }

// createSequence parses the rest of CREATE SEQUENCE [IF NOT EXISTS] name options.
func (p ddlParser) createSequence() *Change {
	s := &Sequence{Verb: "CREATE", Optional: p.accept("IF", "NOT", "EXISTS"), Names: []string{p.sequenceName()}}
	p.sequenceClauses(s)
	in, _ := wire.SplitName(s.Names[0])
	return &Change{Sequence: s, Schema: in}
}

// alterSequence parses the rest of ALTER SEQUENCE [IF EXISTS] name {options | RENAME TO name | SET SCHEMA name}.
func (p ddlParser) alterSequence() *Change {
	s := &Sequence{Verb: "ALTER", Optional: p.accept("IF", "EXISTS"), Names: []string{p.sequenceName()}}
	c := &Change{Sequence: s}
	switch in, name := wire.SplitName(s.Names[0]); {
	case p.accept("RENAME", "TO"):
		s.RenameTo = wire.JoinName(in, p.name())
	case p.accept("SET", "SCHEMA"):
		c.Schema = p.schemaName()
		s.RenameTo = wire.JoinName(c.Schema, name)
	default:
		p.sequenceClauses(s)
	}
	p.finish()
	return c
}

// dropSequence parses the rest of DROP SEQUENCE [IF EXISTS] name, … [CASCADE | RESTRICT].
func (p ddlParser) dropSequence() *Change {
	s := &Sequence{Verb: "DROP", Optional: p.accept("IF", "EXISTS")}
	s.Names = rightsParser{p}.commaList(p.sequenceName)
	s.Cascade = p.dropBehavior()
	p.finish()
	return &Change{Sequence: s}
}

func (p ddlParser) sequenceClauses(s *Sequence) {
	for !p.ended() && !p.sees(";") {
		switch {
		case p.accept("AS"):
			s.Options.Bits = p.sequenceType()
		case p.accept("OWNED", "BY", "NONE"):
			s.OwnedBy = &OwnedBy{}
		case p.accept("OWNED", "BY"):
			table, column := p.tableColumn()
			s.OwnedBy = &OwnedBy{table, column}
		default:
			p.sequenceOption(&s.Options)
		}
	}
}

func (p ddlParser) sequenceType() (bits int) {
	if t := p.typeName().Type; p.err == nil {
		bits = schema.SequenceBits(t)
	}
	if bits == 0 {
		p.fail(fault.Errorf(fault.InvalidArgument, "the type of a sequence must be SMALLINT, INTEGER or BIGINT").
			WithState(fault.InvalidValue))
	}
	return bits
}

func (p ddlParser) sequenceOption(o *schema.SequenceOptions) {
	switch {
	case p.accept("INCREMENT"):
		p.accept("BY")
		o.Increment = p.signedInteger()
	case p.accept("START"):
		p.accept("WITH")
		o.Start = p.signedInteger()
	case p.accept("RESTART"):
		o.Restart = true
		if p.accept("WITH") || p.at(0).kind == number || p.sees("-") {
			o.RestartWith = p.signedInteger()
		}
	case p.accept("MINVALUE"):
		o.Min = p.signedInteger()
	case p.accept("MAXVALUE"):
		o.Max = p.signedInteger()
	case p.accept("NO", "MINVALUE"):
		o.NoMin = true
	case p.accept("NO", "MAXVALUE"):
		o.NoMax = true
	case p.accept("CACHE"):
		o.Cache = p.signedInteger()
	case p.accept("CYCLE"):
		o.Cycle = new(true)
	case p.accept("NO", "CYCLE"):
		o.Cycle = new(false)
	default:
		p.syntaxError()
	}
}

func (p ddlParser) signedInteger() *int64 {
	sign := ""
	if p.sees("-") || p.sees("+") {
		sign = p.next().text
	}
	n, err := strconv.ParseInt(sign+p.at(0).text, 10, 64)
	if err != nil || p.at(0).kind != number {
		p.syntaxError()
	}
	p.next()
	return &n
}

var serialTypes = map[string]arrow.DataType{
	"SMALLSERIAL": arrow.PrimitiveTypes.Int16,
	"SERIAL2":     arrow.PrimitiveTypes.Int16,
	"SERIAL":      arrow.PrimitiveTypes.Int32,
	"SERIAL4":     arrow.PrimitiveTypes.Int32,
	"BIGSERIAL":   arrow.PrimitiveTypes.Int64,
	"SERIAL8":     arrow.PrimitiveTypes.Int64,
}

// serial parses SERIAL or one of its relatives as the type of a new column, and reports whether it found one.
func (p ddlParser) serial(f *schema.Field) bool {
	t := serialTypes[upper(p.at(0).text)]
	if t == nil || !p.at(0).isName() {
		return false
	}
	p.next()
	f.Type = t
	f.Nullable = false
	f.Default = schema.Default{SQL: schema.DefaultNextval, Options: &schema.SequenceOptions{}}
	return true
}

// setDefault gives a new column its only default.
func (p ddlParser) setDefault(f *schema.Field, d schema.Default) {
	if f.HasDefault() {
		p.fail(fault.Errorf(fault.InvalidArgument, "column %q can have only one of SERIAL, DEFAULT and GENERATED",
			f.Name))
	}
	f.Default = d
	f.Nullable = f.Nullable && d.Identity == ""
}

// identity parses {ALWAYS | BY DEFAULT} AS IDENTITY [(options)], after GENERATED.
func (p ddlParser) identity() schema.Default {
	d := schema.Default{SQL: schema.DefaultNextval, Identity: p.generated(), Options: &schema.SequenceOptions{}}
	p.expect("AS")
	if p.sees("(") {
		p.fail(unsupported("a GENERATED column with an expression").WithHint("%s", noComputedColumns))
	}
	p.expect("IDENTITY")
	if !p.accept("(") {
		return d
	}
	for !p.ended() && !p.accept(")") {
		switch {
		case p.accept("SEQUENCE", "NAME"):
			_, d.Options.Name = p.writtenName()
		case p.accept("LOGGED") || p.accept("UNLOGGED"): // all sequences are durable
		default:
			p.sequenceOption(d.Options)
		}
	}
	return d
}

func (p ddlParser) generated() schema.Generated {
	if p.accept("BY", "DEFAULT") {
		return schema.GeneratedByDefault
	}
	p.expect("ALWAYS")
	return schema.GeneratedAlways
}

var identityOptions = syntax.WordSet("GENERATED INCREMENT START MINVALUE MAXVALUE NO CACHE CYCLE")

func (p ddlParser) seesIdentityOption() bool {
	return p.sees("RESTART") || (p.sees("SET") && identityOptions[upper(p.at(1).text)])
}

// alterIdentity parses {SET GENERATED … | SET option | RESTART [[WITH] n]} …, after ALTER COLUMN name.
func (p ddlParser) alterIdentity(column string) Action {
	c := &wire.AlterColumn{Name: column}
	a := actionOf(wire.AlterTable{Column: c})
	a.Identity = &schema.SequenceOptions{}
	for p.seesIdentityOption() {
		if p.accept("SET") && p.accept("GENERATED") {
			c.Identity = &wire.AlterIdentity{Generated: p.generated()}
		} else {
			p.sequenceOption(a.Identity)
		}
	}
	return a
}

func formatIdentity(d schema.Default) string {
	text := fmt.Sprintf("GENERATED %s AS IDENTITY", d.Identity)
	o := d.Options
	if o == nil || *o == (schema.SequenceOptions{}) {
		return text
	}
	var options []string
	keywords := []string{"START WITH", "INCREMENT BY", "MINVALUE", "MAXVALUE", "CACHE"}
	for i, n := range []*int64{o.Start, o.Increment, o.Min, o.Max, o.Cache} {
		if n != nil {
			options = append(options, fmt.Sprint(keywords[i], " ", *n))
		}
	}
	if o.Cycle != nil && *o.Cycle {
		options = append(options, "CYCLE")
	}
	return text + " (" + strings.Join(options, " ") + ")"
}

// NameArgument returns the argument of a function such as nextval without its casts: 's' for ('s'::text)::regclass.
func NameArgument(x syntax.Expr) syntax.Expr {
	x = syntax.Unparen(x)
	if c, ok := x.(*syntax.Cast); ok && slices.Contains([]string{"regclass", "text", "varchar"}, c.Type.Name) {
		return NameArgument(c.X)
	}
	return x
}

// NextvalOf returns the name of the sequence if x is a call of nextval with a string literal, and otherwise "".
func NextvalOf(x syntax.Expr) string {
	call, isCall := syntax.Unparen(x).(*syntax.Call)
	if !isCall || !call.Name.Is("nextval") || len(call.Args) != 1 {
		return ""
	}
	text, _ := syntax.StringValue(NameArgument(call.Args[0]))
	p, err := newParser(text)
	if err != nil {
		return text
	}
	name := wire.JoinName(p.writtenName())
	p.finish()
	if p.err != nil {
		return text
	}
	return name
}

// refuseNextval returns the error for a call of nextval that no query may evaluate, because queries have no effects.
func refuseNextval() *fault.Error {
	return unsupported("nextval in this position").WithHint("use nextval('name') as a whole value: " +
		"in a default, VALUES, SET, or the outermost select list of INSERT or of a query on the PostgreSQL port")
}

// cutNextvals replaces each nextval in the select list of INSERT … SELECT by a null, and records it in i.Nextvals.
func (i *Insert) cutNextvals() {
	query := i.Source.Unparen()
	body, isSelect := query.Body.(*syntax.Select)
	if !isSelect || body.Distinct || i.ByName {
		return
	}
	items := slices.Clone(body.Items)
	for position, item := range items {
		if !isSingleColumn(item.X) { // the later positions are unknown
			break
		}
		isKey := func(key syntax.Expr) bool { return syntax.Canonical(key) == strconv.Itoa(position+1) }
		if name := NextvalOf(item.X); name != "" && !slices.ContainsFunc(body.GroupBy, isKey) {
			i.Nextvals = append(i.Nextvals, Nextval{position, name})
			items[position] = &syntax.SelectItem{X: syntax.NewNull()}
		}
	}
	if i.Nextvals != nil {
		body = new(*body)
		body.Items = items
		i.Source = new(*query)
		i.Source.Body = body
	}
}

// isSingleColumn reports whether an item of a select list certainly does not expand to several columns.
func isSingleColumn(x syntax.Expr) bool {
	trial := &dmlLowerer{parser: &parser{}}
	trial.checkNoStar(x)
	trial.checkScalar(x)
	return trial.err == nil
}

// Nextval is a column of INSERT … SELECT that the node fills from a sequence.
type Nextval struct {
	Position int
	Sequence string
}
