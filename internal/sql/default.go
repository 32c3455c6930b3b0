package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Default is a column's parsed default: a function, a sequence, or else a constant expression.
type Default struct {
	Function string // such as schema.DefaultNow
	Sequence string // the argument of nextval
	Constant syntax.Expr
}

// ParseDefault parses the expression after DEFAULT. It rejects expressions that are neither constants nor known
// functions.
func ParseDefault(text string) (Default, error) {
	scanned, err := scanText(text)
	if err != nil {
		return Default{}, err
	}
	x, end, err := parseFragment(scanned, scanned.input.ExprAt)
	if err != nil {
		return Default{}, err
	}
	if !end.ended() {
		return Default{}, end.syntaxError()
	}
	return defaultOf(x)
}

func defaultOf(x syntax.Expr) (Default, error) {
	if name := NextvalOf(x); name != "" {
		return Default{Sequence: name}, nil
	}
	if function := defaultFunction(x); function != "" {
		return Default{Function: function}, nil
	}

	for n := range syntax.All[syntax.Node](x) {
		if name := variableName(n); name != "" {
			return Default{}, fault.Errorf(fault.Unsupported, "%s is not allowed in a default", name).
				WithHint("a default is a constant, now(), current_date, uuid() or nextval('name')")
		}
	}
	return Default{Constant: x}, nil
}

// defaultFunction returns the stored form of a default that is evaluated for each statement, or "".
func defaultFunction(x syntax.Expr) string {
	inUTC := func(zone, instant syntax.Expr) string {
		name, _ := syntax.StringValue(NameArgument(zone))
		if upper(name) == "UTC" && defaultFunction(instant) == schema.DefaultNow &&
			niladicName(instant) != "localtimestamp" {
			return schema.DefaultUTC
		}
		return ""
	}

	switch x := syntax.Unparen(x).(type) {
	case *syntax.Binary:
		if x.Op == "AT TIME ZONE" {
			return inUTC(x.Right, x.Left)
		}
	case *syntax.Call:
		if x.Name.Is("timezone") && len(x.Args) == 2 {
			return inUTC(x.Args[0], x.Args[1])
		}
	case *syntax.Cast:
		return castDefaultFunction(x)
	}
	return defaultFunctions[upper(niladicName(syntax.Unparen(x)))]
}

// castDefaultFunction is defaultFunction for a cast, such as now()::date.
func castDefaultFunction(c *syntax.Cast) string {
	function := defaultFunction(c.X)
	switch to := c.Type.Name; {
	case len(c.Type.Args)+len(c.Type.Bounds) > 0:
	case function == schema.DefaultNow && to == "date":
		return schema.DefaultToday
	case function == schema.DefaultNow && (to == "timestamp" || to == "timestamptz"),
		function == schema.DefaultUUID && (to == "text" || to == "varchar" || to == "character varying"):
		return function
	}
	return ""
}

// defaultFunctions maps the spellings of non-constant defaults, without brackets, to their stored form.
var defaultFunctions = map[string]string{
	"NOW":                   schema.DefaultNow,
	"CURRENT_TIMESTAMP":     schema.DefaultNow,
	"LOCALTIMESTAMP":        schema.DefaultNow,
	"GET_CURRENT_TIMESTAMP": schema.DefaultNow,
	"TRANSACTION_TIMESTAMP": schema.DefaultNow,
	"STATEMENT_TIMESTAMP":   schema.DefaultNow,
	"CLOCK_TIMESTAMP":       schema.DefaultNow,
	"CURRENT_DATE":          schema.DefaultToday,
	"TODAY":                 schema.DefaultToday,
	"UUID":                  schema.DefaultUUID,
	"GEN_RANDOM_UUID":       schema.DefaultUUID,
	"UUIDV4":                schema.DefaultUUID,
	"UUID_GENERATE_V4":      schema.DefaultUUID,
}

// columnDefault checks the expression after DEFAULT. The node evaluates its text; see ParseDefault.
func (d *definitionLowerer) columnDefault(x syntax.Expr) schema.Default {
	if x == nil { // it has a syntax error
		return schema.Default{}
	}
	_, err := defaultOf(x)
	d.failAt(x.Pos(), err)
	return schema.Default{SQL: x.Pos().Written()}
}

// variableName names a volatile function, subquery, parameter or session value. It returns "" for other nodes.
func variableName(n syntax.Node) string {
	switch n := n.(type) {
	case *syntax.Call:
		name := n.Name.Last().Folded()
		if isVolatile(n) || sessionValues[upper(name)] || strings.HasPrefix(name, "current_") {
			return n.Name.Last().Name + "()"
		}
	case *syntax.ColumnRef:
		if name := n.Path[0].Name; clocks[upper(name)] || sessionValues[upper(name)] {
			return name
		}
	case *syntax.Query, *syntax.Param:
		return firstToken(n.Pos().Written()).Text
	}
	return ""
}

var sessionValues = syntax.WordSet("USER SESSION_USER CURRENT_SCHEMA CURRENT_CATALOG NEXTVAL CURRVAL LASTVAL SETVAL")
