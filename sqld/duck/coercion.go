package duck

import (
	"encoding/json"
	"sort"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Coercions returns the types to which DuckDB converts the string literals and string parameters of a query, by token index.
// It is empty if the query has no plan.
func (c *Conn) Coercions(query syntax.Statement) map[int]string {
	text, err := c.bind(query.String())
	if err != nil {
		return nil
	}
	var plan any
	_ = json.Unmarshal([]byte(c.boundPlan(text)), &plan) // Prepare reports the errors of the query

	// Each string and each parameter is one string in text, because the name of a variable is a string.
	var owners []int
	for i, t := range query.Tokens {
		for range constantsIn(t.Text) {
			owners = append(owners, i)
		}
	}
	constants := constantsIn(text)

	types := map[int]string{}
	eachObject(plan, func(e map[string]any) {
		operands, _ := e["children"].([]any)
		if e["type"] != "OPERATOR_CAST" || len(operands) != 1 {
			return
		}
		offset, _ := member(operands[0], "query_location").(float64)
		n := sort.Search(len(constants), func(n int) bool { return float64(constants[n].Start()) >= offset })
		if n >= min(len(constants), len(owners)) {
			return
		}

		// The values must match too, because the offset may refer to the query of a view.
		if t := query.Tokens[owners[n]]; member(operands[0], "value", "value") == c.stringValue(t) {
			types[owners[n]], _ = member(e, "return_type", "id").(string)
		}
	})
	return types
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
