package duck

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Parameter values are stored in variables of the connection, and statements read those:
//
//	SELECT * FROM orders WHERE country = $1
//	SELECT * FROM orders WHERE country = getvariable('$1')
//
// DuckDB binds a variable as a constant. So plans and result types are known before the statement runs, which is not so
// for the parameters of a prepared statement.

// SetParameters sets the values of $1, $2 and so on for later statements, which need not use them all. Each array has
// one element. A string is coerced like a string literal, and other values keep their types.
func (c *Conn) SetParameters(values []arrow.Array) {
	c.altered = c.altered || len(c.variables) > 0
	c.parameters = values
	c.variables = map[int]string{}
}

// withVariables replaces the parameters in a statement by variables, and sets these. Parameters without a value remain.
func (c *Conn) withVariables(text string) (string, error) {
	if len(c.parameters) == 0 {
		return text, nil
	}

	var b strings.Builder
	done := 0
	for _, constant := range syntax.Constants(text) {
		p, ok := constant.(*syntax.Param)
		if !ok || p.Index < 1 || p.Index > len(c.parameters) {
			continue
		}
		variable, err := c.variable(p.Index)
		if err != nil {
			return "", err
		}
		b.WriteString(text[done:p.Start()] + " " + variable)
		done = p.End()
	}
	return b.String() + text[done:], nil
}

// variable returns the expression that reads a parameter, as DuckDB prints it. It sets the variable on first use.
func (c *Conn) variable(number int) (string, error) {
	if c.variables[number] != "" {
		return c.variables[number], nil
	}

	name := variableName(number)
	value := c.parameters[number-1]
	if err := c.setVariable(name, value); err != nil {
		c.altered = true // an interrupted SET may have taken effect
		return "", &Error{Kind: "Invalid Input", Message: fmt.Sprintf("parameter %s: %v", name, err)}
	}

	variable := syntax.NewCall("getvariable", syntax.NewString(name))
	if arrow.IsInteger(value.DataType().ID()) {
		// a bare integer constant would adopt the type of the other operand
		variable = syntax.NewCall("COALESCE", variable, syntax.NewNull())
	}
	c.variables[number] = syntax.Format(variable)
	return c.variables[number], nil
}

// setVariable reads a value into a variable from a table with one row, so that it is converted exactly like a column.
func (c *Conn) setVariable(name string, value arrow.Array) error {
	if length, ok := untypedList(value); ok {
		return c.assignVariable(name, &syntax.Array{Elements: slices.Repeat([]syntax.Expr{syntax.NewNull()}, length)})
	}

	columns := arrow.NewSchema([]arrow.Field{{Name: name, Type: value.DataType(), Nullable: true}}, nil)
	scan := func(Scan) iter.Seq2[arrow.RecordBatch, error] {
		return func(yield func(arrow.RecordBatch, error) bool) {
			yield(array.NewRecordBatch(columns, []arrow.Array{value}, 1), nil)
		}
	}
	s, err := c.newSource(name, Table{Schema: columns, Rows: func() int64 { return 1 }, Scan: scan})
	if err != nil {
		return err
	}

	defer s.close()
	if arrow.IsInteger(value.DataType().ID()) && value.IsValid(0) { // digits are exact, and much cheaper than a scan
		digits := syntax.NewString(value.ValueStr(0))
		return c.assignVariable(name, syntax.NewCast(digits, syntax.NewType(s.columns[0].typeName)))
	}
	return c.assignVariable(name, &syntax.Subquery{Query: s.query()})
}

func (c *Conn) assignVariable(name string, value syntax.Expr) error {
	return run(c.conn, syntax.Format(syntax.NewStatement("SET VARIABLE $1 = $2", syntax.NewColumn(name), value)))
}

// variableName returns the name of the variable for a parameter.
func variableName(number int) string { return "$" + strconv.Itoa(number) }

// untypedList reports whether a value is a string list without any string. A list whose element type the client could
// not infer arrives that way, and must match elements of any type, like the literal [].
func untypedList(value arrow.Array) (length int, ok bool) {
	list, isList := value.(*array.List)
	if !isList || list.IsNull(0) || list.ListValues().DataType().ID() != arrow.STRING {
		return 0, false
	}
	start, end := list.ValueOffsets(0)
	elements := array.NewSlice(list.ListValues(), start, end)
	defer elements.Release()
	return elements.Len(), elements.NullN() == elements.Len()
}

// withParameters restores the parameters in a column name or message that DuckDB derived from a statement with
// variables.
func (c *Conn) withParameters(text string) string {
	if !strings.Contains(text, "getvariable") {
		return text
	}
	var pairs []string
	for number, variable := range c.variables {
		pairs = append(pairs, variable, "$"+strconv.Itoa(number))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// failure converts the text of a statement's error. It omits the position if variables have shifted it.
func (c *Conn) failure(text string) error {
	c.altered = true // the state after an error or an interrupt is unknown
	if err := c.canceled(); err != nil {
		return err
	}
	e := parseError(text)
	if len(c.variables) > 0 {
		e.Message, _, _ = strings.Cut(e.Message, "\n\nLINE ")
		e.Message = c.withParameters(e.Message)
	}
	return e
}
