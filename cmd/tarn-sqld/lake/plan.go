package lake

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// DuckDB's JSON plan shows which rows of its tables a statement needs:
//
//	{"type": "LOGICAL_FILTER", "expressions": […], "children": [{"type": "LOGICAL_GET", "qname": …, …}]}
//
// filter.go reads conditions on a single table, and join.go those of joins. The JSON is not a stable interface:
// anything unexpected is ignored, and then DuckDB gets all rows.

// planNode is an operator in DuckDB's JSON query plan.
type planNode struct {
	Type        string      `json:"type"`
	Function    planName    `json:"qname"` // of a LOGICAL_GET
	Children    []planNode  `json:"children"`
	Expressions planExprs   `json:"expressions"`
	Parameters  []planValue `json:"parameters"`
	Columns     []struct {
		Index    uint64            `json:"index"`
		Children []json.RawMessage `json:"child_indexes"` // not empty: a field of the column
	} `json:"column_indexes"`
	Projection []int `json:"projection_ids"`

	// Of joins.
	Join       string          `json:"join_type"`
	Conditions []joinCondition `json:"conditions"`
	Left       []int           `json:"left_projection_map"` // columns of the left side that are passed on; empty: all
	Right      []int           `json:"right_projection_map"`
	Distinct   []planExpr      `json:"duplicate_eliminated_columns"` // for each LOGICAL_DELIM_GET on the other side
	Flipped    bool            `json:"delim_flipped"`                // Distinct are columns of the right side

	Map          []int             `json:"projection_map"` // of a filter
	Groups       []planExpr        `json:"groups"`
	GroupingSets []json.RawMessage `json:"grouping_sets"`
	Groupings    []json.RawMessage `json:"grouping_functions"`
	TableIndex   int               `json:"table_index"`
	CTE          int               `json:"cte_index"`
}

type joinCondition struct {
	Left       planExpr `json:"left"`
	Right      planExpr `json:"right"`
	Comparison string   `json:"comparison"`
}

// planExpr is an expression in DuckDB's JSON query plan. Its column references index the child operator's output.
type planExpr struct {
	Class    string     `json:"expression_class"`
	Type     string     `json:"type"`
	Function planName   `json:"qname"` // BOUND_FUNCTION, which includes comparisons and casts
	Index    int        `json:"index"` // BOUND_REF
	Returns  planType   `json:"return_type"`
	Children []planExpr `json:"children"`
	Value    planValue  `json:"value"` // BOUND_CONSTANT
	Child    struct {
		Value planValue `json:"value"`
	} `json:"child"` // BOUND_UNNEST of a constant

	Data json.RawMessage `json:"function_data"` // its form depends on the function
}

// planExprs are an operator's expressions. For VALUES, each is a row, with the values as Children.
type planExprs []planExpr

// UnmarshalJSON implements json.Unmarshaler.
func (e *planExprs) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte("[[")) {
		return json.Unmarshal(text, (*[]planExpr)(e))
	}
	var rows [][]planExpr
	err := json.Unmarshal(text, &rows)
	for _, row := range rows {
		*e = append(*e, planExpr{Children: row})
	}
	return err
}

// planName is a qualified function name, such as system.main.contains.
type planName struct {
	Path []string `json:"path"`
}

func (n planName) name() string { return at(n.Path, len(n.Path)-1) }

type planType struct {
	ID   string `json:"id"`
	Info *struct {
		Scale   int      `json:"scale"`
		Element planType `json:"child_type"` // of a LIST
	} `json:"type_info"`
}

func (t planType) isInteger() bool {
	return isOne(t.ID, "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT")
}

// isScalar reports whether t is a type whose values the nodes compare as DuckDB does, and without errors.
func (t planType) isScalar() bool {
	return t.isInteger() ||
		isOne(t.ID, "DECIMAL", "FLOAT", "DOUBLE", "VARCHAR", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE")
}

type planValue struct {
	Type  planType        `json:"type"`
	Null  bool            `json:"is_null"`
	Value json.RawMessage `json:"value"`
}

// parsePlan returns the operators at the top of a plan, or nil if its form is unknown.
func parsePlan(text string) []planNode {
	var root struct {
		Plans []planNode `json:"plans"`
	}
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		return nil
	}
	return root.Plans
}

// table returns the number under which the scanned table is registered in DuckDB, if the plan operator is a Tarn table
// scan.
func (n *planNode) table() (number int64, ok bool) {
	if n.Type != "LOGICAL_GET" || n.Function.name() != duck.StandIn || len(n.Parameters) == 0 {
		return 0, false
	}
	err := json.Unmarshal(n.Parameters[len(n.Parameters)-1].Value, &number)
	return number, err == nil
}

// reads counts each table's scans in a plan operator and its descendants.
func (n *planNode) reads(count map[int64]int) {
	if number, ok := n.table(); ok {
		count[number]++
	}
	for i := range n.Children {
		n.Children[i].reads(count)
	}
}

// pick returns the values at the given indexes, or all values if there are none. An index out of range yields the zero
// value.
func pick[T any](values []T, places []int) []T {
	if len(places) == 0 {
		return values
	}
	out := make([]T, len(places))
	for i, place := range places {
		out[i] = at(values, place)
	}
	return out
}

func at[T any](values []T, place int) (v T) {
	if place >= 0 && place < len(values) {
		v = values[place]
	}
	return v
}

// isOne reports whether text equals any of the words.
func isOne(text string, words ...string) bool { return slices.Contains(words, text) }
