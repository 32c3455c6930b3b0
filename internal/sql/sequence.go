package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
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

func (d *definitionLowerer) createSequence(x *syntax.CreateSequence) *Change {
	s := &Sequence{Verb: "CREATE", Optional: x.IfNotExists, Names: []string{d.sequenceName(x.Name)}}
	s.Options = d.sequenceOptions(x.Options)
	s.OwnedBy = d.ownedBy(x.Options.OwnedBy)
	in, _ := wire.SplitName(s.Names[0])
	return &Change{Sequence: s, Schema: in}
}

func (d *definitionLowerer) alterSequence(x *syntax.Alter) *Change {
	s := &Sequence{Verb: "ALTER", Optional: x.IfExists, Names: []string{d.sequenceName(x.Name)}}
	c := &Change{Sequence: s}
	in, name := wire.SplitName(s.Names[0])
	switch action := x.Actions[0]; action.Kind {
	case syntax.RenameTo:
		s.RenameTo = naming.JoinName(in, d.name(action.NewName))
	case syntax.SetSchema:
		c.Schema = d.schemaName(action.NewName)
		s.RenameTo = naming.JoinName(c.Schema, name)
	default:
		s.Options = d.sequenceOptions(action.Sequence)
		s.OwnedBy = d.ownedBy(action.Sequence.OwnedBy)
	}
	return c
}

func (d *definitionLowerer) ownedBy(path syntax.Path) *OwnedBy {
	switch {
	case path == nil:
		return nil
	case len(path) == 0:
		return &OwnedBy{}
	}
	table, column := d.tableColumn(path)
	return &OwnedBy{table, column}
}

func (d *definitionLowerer) sequenceOptions(x syntax.SequenceOptions) schema.SequenceOptions {
	o := schema.SequenceOptions{
		Increment:   x.Increment,
		Start:       x.Start,
		Min:         x.Min,
		Max:         x.Max,
		NoMin:       x.NoMin,
		NoMax:       x.NoMax,
		Cache:       x.Cache,
		Cycle:       x.Cycle,
		Restart:     x.Restart,
		RestartWith: x.RestartWith,
	}
	_, o.Name = d.writtenName(x.Name)

	if t := d.columnType(x.Type); t != nil {
		o.Bits = schema.SequenceBits(t)
	}
	if x.Type != nil && o.Bits == 0 {
		d.failAt(x.Type[0].Span, fault.Errorf(fault.InvalidArgument,
			"the type of a sequence must be SMALLINT, INTEGER or BIGINT").WithState(fault.InvalidValue))
	}
	return o
}

var serialTypes = map[string]arrow.DataType{
	"SMALLSERIAL": arrow.PrimitiveTypes.Int16,
	"SERIAL2":     arrow.PrimitiveTypes.Int16,
	"SERIAL":      arrow.PrimitiveTypes.Int32,
	"SERIAL4":     arrow.PrimitiveTypes.Int32,
	"BIGSERIAL":   arrow.PrimitiveTypes.Int64,
	"SERIAL8":     arrow.PrimitiveTypes.Int64,
}

// serial lowers SERIAL or one of its relatives as the type of a new column, and reports whether x has such a type.
func (d *definitionLowerer) serial(x *syntax.Column, f *schema.Field) bool {
	if x.Type == nil || serialTypes[upper(x.Type[0].Text)] == nil {
		return false
	}
	d.rejectWords(x.Type[1:])
	if x.Inferred != (syntax.Span{}) {
		d.unexpected(x.Inferred)
	}

	f.Type = serialTypes[upper(x.Type[0].Text)]
	f.Nullable = false
	f.Default = schema.Default{SQL: schema.DefaultNextval, Options: &schema.SequenceOptions{}}
	return true
}

// setDefault gives a new column its only default.
func setDefault(f *schema.Field, d schema.Default) error {
	if f.HasDefault() {
		return fault.Errorf(fault.InvalidArgument, "column %q can have only one of SERIAL, DEFAULT and GENERATED",
			f.Name)
	}
	f.Default = d
	f.Nullable = f.Nullable && d.Identity == ""
	return nil
}

func (d *definitionLowerer) identity(x *syntax.Identity) schema.Default {
	options := d.sequenceOptions(x.Options)
	return schema.Default{SQL: schema.DefaultNextval, Identity: schema.Generated(x.Generated), Options: &options}
}

func (d *definitionLowerer) alterIdentity(x *syntax.AlterAction) Action {
	c := &wire.AlterColumn{Name: d.name(x.Name.Last())}
	if x.Identity.Generated != "" {
		c.Identity = &wire.AlterIdentity{Generated: schema.Generated(x.Identity.Generated)}
	}
	a := actionOf(wire.AlterTable{Column: c})
	a.Identity = new(d.sequenceOptions(x.Identity.Options))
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
	scanned, err := scanText(text)
	if err != nil {
		return text
	}
	name := scanned.input.ParseName()
	if name == nil || checkSchema(name.Qualifier(1).Name) != nil {
		return text
	}
	return naming.JoinName(name.Qualifier(1).Name, name.Last().Name)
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
	trial := &dmlLowerer{statementLowerer: &statementLowerer{}}
	trial.checkNoStar(x)
	trial.checkScalar(x)
	return trial.err == nil
}

// Nextval is a column of INSERT … SELECT that the node fills from a sequence.
type Nextval struct {
	Position int
	Sequence string
}
