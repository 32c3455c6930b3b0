package duck

import (
	"slices"
	"sort"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Coercion describes how DuckDB converts a string literal or parameter.
type Coercion struct {
	Type     string   // the target of its own cast; "": none
	Possible []string // the types inside the list, struct or table function arguments that it becomes a part of
}

// Coercions returns the conversions of a query's string literals and parameters, by their position. It is nil if the
// query has no plan.
func (c *Conn) Coercions(query syntax.Stmt) map[syntax.Span]Coercion {
	printed, positions := syntax.FormatMapped(query)
	plan, text := c.decodedPlan(printed)
	if member(plan, "plans") == nil {
		return nil
	}

	constants := syntax.Constants(printed)
	indexOf := c.locator(constants, text)
	found := map[int]Coercion{}
	inPlan := map[int]bool{}
	var arguments []string
	eachObject(plan, func(e map[string]any) {
		if i, ok := indexOf(e); ok {
			inPlan[i] = true
		}
		path, _ := member(e, "qname", "path").([]any)
		if e["type"] == "LOGICAL_GET" && !slices.Contains(path, scanName) {
			arguments = append(arguments, typesIn(e["parameters"])...)
		}
		if operands, _ := e["children"].([]any); e["type"] == "OPERATOR_CAST" && len(operands) == 1 {
			noteCast(found, indexOf, operands[0], typesIn(e["return_type"]))
		}
	})

	coercions := map[syntax.Span]Coercion{}
	for i, constant := range constants {
		if !inPlan[i] { // the plan has only the converted values of a table function's arguments
			found[i] = Coercion{Possible: arguments}
		}
		if position, ok := positions.Find(constant.Pos().Start()); ok {
			coercions[position] = found[i]
		}
	}
	return coercions
}

// decodedPlan returns the unoptimized plan of a query as decoded JSON, and the text that its locations refer to. The
// plan is nil after an error, which Prepare reports.
func (c *Conn) decodedPlan(query string) (plan any, text string) {
	text, err := c.bind(query)
	if err == nil {
		plan = c.boundPlan(text)
	}
	return plan, text
}

// noteCast records a cast for its operand, and for the elements of an operand that is a list, map or struct. types is
// the target type, followed by the types inside it.
func noteCast(found map[int]Coercion, indexOf func(any) (int, bool), operand any, types []string) {
	if i, ok := indexOf(operand); ok && len(types) == 1 {
		found[i] = Coercion{Type: types[0]}
	} else if ok {
		found[i] = Coercion{Possible: types}
	}

	elements, _ := member(operand, "children").([]any)
	if len(types) > 1 && len(typesIn(member(operand, "return_type"))) > 1 {
		for _, element := range elements {
			noteCast(found, indexOf, element, types)
		}
	}
}

// typesIn returns the names of all types in a part of a plan, outer types first.
func typesIn(node any) (types []string) {
	eachObject(node, func(e map[string]any) {
		if name, isType := e["id"].(string); isType {
			types = append(types, strings.Replace(name, "_SEC", "_S", 1))
		}
	})
	return types
}

// locator returns a function that finds a constant of a plan among a query's strings and parameters. The plan is that
// of text, which is the query with variables for its parameters.
func (c *Conn) locator(written []syntax.Expr, text string) func(constant any) (int, bool) {
	// Each string and each parameter is one string in text, because the name of a variable is a string.
	sent := syntax.Constants(text)

	return func(constant any) (int, bool) {
		offset, _ := member(constant, "query_location").(float64)
		n := sort.Search(len(sent), func(n int) bool { return float64(sent[n].Pos().Start()) >= offset })
		if member(constant, "type") != "VALUE_CONSTANT" || n >= min(len(sent), len(written)) {
			return 0, false
		}

		// The values must match too, because the offset may refer to the query of a view.
		_, isParameter := written[n].(*syntax.Param)
		isList := isParameter && member(constant, "value", "type", "id") == "LIST"
		return n, isList || member(constant, "value", "value") == c.stringValue(written[n])
	}
}

// stringValue returns the content of a string literal or string parameter.
func (c *Conn) stringValue(x syntax.Expr) string {
	if p, ok := x.(*syntax.Param); ok && p.Index > 0 && p.Index <= len(c.parameters) {
		return c.parameters[p.Index-1].ValueStr(0)
	}
	text, _ := syntax.StringValue(x)
	return text
}

// member returns the value at a path of keys in decoded JSON, or nil.
func member(node any, path ...string) any {
	for _, key := range path {
		object, _ := node.(map[string]any)
		node = object[key]
	}
	return node
}

// eachObject calls f for each object in decoded JSON.
func eachObject(node any, f func(map[string]any)) {
	switch node := node.(type) {
	case []any:
		for _, n := range node {
			eachObject(n, f)
		}
	case map[string]any:
		f(node)
		for _, n := range node {
			eachObject(n, f)
		}
	}
}
