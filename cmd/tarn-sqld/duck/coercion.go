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

// Coercions returns the conversions of a query's string literals and parameters, by token index. It is nil if the query
// has no plan.
func (c *Conn) Coercions(query syntax.Statement) map[int]Coercion {
	plan, text := c.decodedPlan(query.String())
	if member(plan, "plans") == nil {
		return nil
	}

	tokenOf := c.locator(query, text)
	found := map[int]Coercion{}
	inPlan := map[int]bool{}
	var arguments []string
	eachObject(plan, func(e map[string]any) {
		if i, ok := tokenOf(e); ok {
			inPlan[i] = true
		}
		path, _ := member(e, "qname", "path").([]any)
		if e["type"] == "LOGICAL_GET" && !slices.Contains(path, StandIn) {
			arguments = append(arguments, typesIn(e["parameters"])...)
		}
		if operands, _ := e["children"].([]any); e["type"] == "OPERATOR_CAST" && len(operands) == 1 {
			noteCast(found, tokenOf, operands[0], typesIn(e["return_type"]))
		}
	})

	for i := range query.Tokens {
		if !inPlan[i] { // the plan has only the converted values of a table function's arguments
			found[i] = Coercion{Possible: arguments}
		}
	}
	return found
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
func noteCast(found map[int]Coercion, tokenOf func(any) (int, bool), operand any, types []string) {
	if i, ok := tokenOf(operand); ok && len(types) == 1 {
		found[i] = Coercion{Type: types[0]}
	} else if ok {
		found[i] = Coercion{Possible: types}
	}

	elements, _ := member(operand, "children").([]any)
	if len(types) > 1 && len(typesIn(member(operand, "return_type"))) > 1 {
		for _, element := range elements {
			noteCast(found, tokenOf, element, types)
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

// locator returns a function that finds the token of a constant in the plan of text, which is query with variables for
// its parameters.
func (c *Conn) locator(query syntax.Statement, text string) func(constant any) (int, bool) {
	// Each string and each parameter is one string in text, because the name of a variable is a string.
	var owners []int
	for i, t := range query.Tokens {
		for range constantsIn(t.Text) {
			owners = append(owners, i)
		}
	}
	constants := constantsIn(text)

	return func(constant any) (int, bool) {
		offset, _ := member(constant, "query_location").(float64)
		n := sort.Search(len(constants), func(n int) bool { return float64(constants[n].Start()) >= offset })
		if member(constant, "type") != "VALUE_CONSTANT" || n >= min(len(constants), len(owners)) {
			return 0, false
		}

		// The values must match too, because the offset may refer to the query of a view.
		t := query.Tokens[owners[n]]
		isList := t.Kind == syntax.Parameter && member(constant, "value", "type", "id") == "LIST"
		return owners[n], isList || member(constant, "value", "value") == c.stringValue(t)
	}
}

// constantsIn returns the string literals and parameters in text.
func constantsIn(text string) (constants []syntax.Token) {
	for t := range syntax.Scan(text) {
		if t.Kind == syntax.Text || t.Kind == syntax.Parameter {
			constants = append(constants, t)
		}
	}
	return constants
}

// stringValue returns the content of a string literal or string parameter.
func (c *Conn) stringValue(t syntax.Token) string {
	if n := t.Index(); n > 0 && n <= len(c.parameters) {
		return c.parameters[n-1].ValueStr(0)
	}
	return t.Value()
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
