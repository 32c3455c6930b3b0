package postgres

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB infers the type of a parameter in a comparison, a cast, LIMIT or COALESCE. At any other parameter it gives up
// on the whole clause. So it gets a probe, in which each parameter is in one of these positions or is replaced by NULL:
//
//	WHERE ($1 IS NULL OR id = ANY($1)) AND qty * $2 > 5 AND name LIKE $3
//	WHERE (NULL IS NULL OR id = ($1)) AND qty * CASE WHEN $2 = qty THEN NULL END > 5 AND name LIKE NULL

// occurrence is a parameter at one position in a probe.
type occurrence struct {
	token   int
	sibling string // an expression with the parameter's type; "": DuckDB needs none
	derive  func(value.Parameter) value.Parameter
}

// maxRetries limits the probes for single parameters.
const maxRetries = 16

// inferCompared infers the unknown types of a query's parameters. bind returns the types that DuckDB infers for a
// probe.
func inferCompared(
	query syntax.Statement, types []value.Parameter, bind func(probe syntax.Statement) map[int]arrow.DataType,
) {
	blank := query
	blank.Tokens = slices.Clone(query.Tokens)
	var open []occurrence
	for i, t := range query.Tokens {
		switch {
		case t.Index() > 0 && types[t.Index()-1].OID != 0:
			blank.Tokens[i].Text = typedNull(types[t.Index()-1])
		case t.Index() > 0:
			blank.Tokens[i].Text = "NULL"
		case t.Is("greatest") || t.Is("least") || t.Is("nullif"):
			blank.Tokens[i].Text = "coalesce"
		case t.Is("length") && query.IsSymbol(i+1, "("):
			blank.Tokens[i].Text = "_pg_any_length"
		}
	}
	for i, t := range query.Tokens {
		if t.Index() == 0 || types[t.Index()-1].OID != 0 {
			continue
		}
		o, oid := classify(blank, i)
		if o != nil {
			open = append(open, *o)
		} else if oid != 0 {
			resolveType(types, t.Index(), value.Parameter{OID: oid})
			blank.Tokens[i].Text = typedNull(types[t.Index()-1])
		}
	}

	probe := func(some []occurrence) {
		for k, t := range bind(probeFor(blank, some)) {
			o := some[k-1]
			resolveType(types, query.Tokens[o.token].Index(), o.derive(value.ParameterOf(t)))
		}
	}
	if len(open) > 0 {
		probe(open)
	}

	rest := slices.DeleteFunc(slices.Clone(open), func(o occurrence) bool {
		return types[query.Tokens[o.token].Index()-1].OID != 0
	})
	for i := 0; len(open) > 1 && i < min(len(rest), maxRetries); i++ {
		probe(rest[i : i+1]) // another parameter may have hidden this one
	}
}

func typedNull(t value.Parameter) string { return "CAST(NULL AS " + t.Name() + ")" }

// probeFor returns the query with the given occurrences as its parameters.
func probeFor(blank syntax.Statement, some []occurrence) syntax.Statement {
	blank.Tokens = slices.Clone(blank.Tokens)
	for k, o := range some {
		text := "$" + strconv.Itoa(k+1)
		if o.sibling != "" {
			text = "CASE WHEN " + text + " = " + o.sibling + " THEN NULL END"
		}
		blank.Tokens[o.token].Text = text
		if isQuantified(blank, o.token) {
			blank.Tokens[o.token-2].Text = ""
		}
	}
	return syntax.First(blank.String())
}

// isQuantified reports whether token i is the array in ANY(…) or ALL(…).
func isQuantified(st syntax.Statement, i int) bool {
	return (st.Is(i-2, "any") || st.Is(i-2, "some") || st.Is(i-2, "all")) && st.IsSymbol(i-1, "(") &&
		st.IsSymbol(i+1, ")")
}

// classify returns how to probe the parameter at token i. If DuckDB cannot help, it returns the parameter's type
// instead, or 0.
func classify(st syntax.Statement, i int) (*occurrence, uint32) {
	o := &occurrence{token: i, derive: func(t value.Parameter) value.Parameter { return t }}
	before := spelling(st, i-1)
	after := spelling(st, i+1)
	switch {
	case after == "::" && st.Is(i+2, "oid") && st.IsSymbol(i+3, "["): // DuckDB's oid is a BIGINT
		return nil, value.ArrayOf(value.OID)
	case (after == "::" || after == "AS") && strings.HasPrefix(st.Word(i+2), "REG"):
		// an object's name, as in $1::regclass
		o.derive = func(value.Parameter) value.Parameter { return value.Parameter{OID: value.Text} }
	case after == "::" || (before == "(" && st.Is(i-2, "cast")):
	case isQuantified(st, i):
		o.derive = func(element value.Parameter) value.Parameter {
			return value.Parameter{OID: value.ArrayOf(element.OID)}
		}
	case st.Is(i+1, "at", "time", "zone") || ((after == "+" || after == "-") && st.Is(i+2, "interval")):
		return nil, value.TimestampTZ
	case st.IsSymbol(i-2, "#"): // a path after #> or #>>
		return nil, value.TextArray
	case before == "[" && after == "]" && !st.Is(i-2, "array"):
		return nil, value.Int4
	case isArithmetic(before) || isArithmetic(after):
		return classifyOperand(st, o)
	case after == "IS" && !st.Is(i+2, "distinct") && !st.Is(i+3, "distinct"), isTextOperator(before),
		isTextOperator(after):
		return nil, 0
	case (before == "(" || before == ",") && (after == ")" || after == ","):
		return classifyItem(st, o)
	case (before == "SELECT" || before == ",") &&
		slices.Contains([]string{"", ",", ")", "AS", "FROM", "WHERE", "UNION"}, after):
		return nil, 0
	}
	return o, 0
}

// spelling returns token i if it is a symbol or a word, the latter in upper case, and otherwise "".
func spelling(st syntax.Statement, i int) string {
	if i < 0 || i >= len(st.Tokens) || (st.Tokens[i].Kind != syntax.Symbol && st.Tokens[i].Kind != syntax.Word) {
		return ""
	}
	return strings.ToUpper(st.Tokens[i].Text)
}

func isArithmetic(operator string) bool {
	return slices.Contains([]string{"+", "-", "*", "/", "%", "&", "|"}, operator)
}

func isTextOperator(operator string) bool {
	return slices.Contains(
		[]string{"||", "LIKE", "ILIKE", "ESCAPE", "ZONE", "TO", "~", "~*", "!~", "!~*", "->", "->>"}, operator,
	)
}

// classifyOperand gives an arithmetic operand the type of the other operand, as PostgreSQL does, except in date and
// time arithmetic.
func classifyOperand(st syntax.Statement, o *occurrence) (*occurrence, uint32) {
	operator := spelling(st, o.token-1)
	sibling := operandBefore(st, o.token-1)
	next := spelling(st, o.token+1)
	if !isArithmetic(operator) || next == "*" || next == "/" {
		operator = next
		sibling = operandAfter(st, o.token+1)
	}

	o.sibling = sibling.String()
	o.derive = func(t value.Parameter) value.Parameter {
		switch {
		case t.OID == value.Interval && (operator == "*" || operator == "/"):
			t.OID = value.Float8
		case t.OID == value.Date && operator == "+":
			t.OID = value.Int4
		case (t.OID == value.Timestamp || t.OID == value.TimestampTZ || t.OID == value.Time) &&
			(operator == "+" || operator != next):
			t.OID = value.Interval
		}
		return t
	}
	return o, 0
}

// operandBefore returns the constant, column, call or bracketed expression that ends before token end.
func operandBefore(st syntax.Statement, end int) syntax.Statement {
	end = max(end, 0)
	i := max(end-1, 0)
	if st.IsSymbol(i, ")") {
		i = max(opening(st, i), 0)
		if isCall(st, i) {
			i--
		}
	} else if st.Is(i-1, "interval") || st.Is(i-1, "date") || st.Is(i-1, "timestamp") {
		i--
	}
	if st.IsSymbol(i-1, ".") || st.IsSymbol(i-1, "::") {
		i -= 1 + len(operandBefore(st, i-1).Tokens)
	}
	return st.Until(end).From(i)
}

// operandAfter is like operandBefore, for the operand after token start.
func operandAfter(st syntax.Statement, start int) syntax.Statement {
	st = skip(st, start+1)
	last := 0
	if st.IsSymbol(1, "(") || (len(st.Tokens) > 1 && st.Tokens[1].Kind == syntax.Text) {
		last++
	}
	end := st.Closing(last) + 1
	if st.IsSymbol(end, ".") || st.IsSymbol(end, "::") {
		end += 1 + len(operandAfter(st, end).Tokens)
	}
	return st.Until(min(end, len(st.Tokens)))
}

// isCall reports whether the bracket at token i starts the arguments of a function.
func isCall(st syntax.Statement, i int) bool {
	keywords := []string{
		"", "AND", "BY", "ELSE", "HAVING", "IN", "LIMIT", "NOT", "OFFSET", "ON", "OR", "ROW", "SELECT", "THEN", "WHEN",
		"WHERE",
	}
	return i > 0 && !slices.Contains(keywords, st.Word(i-1))
}

// signatures has the argument types of common functions that do not take only text.
var signatures = map[string][]uint32{
	"LEFT":                {0, value.Int4},
	"RIGHT":               {0, value.Int4},
	"LPAD":                {0, value.Int4},
	"RPAD":                {0, value.Int4},
	"REPEAT":              {0, value.Int4},
	"SUBSTR":              {0, value.Int4, value.Int4},
	"SUBSTRING":           {0, value.Int4, value.Int4},
	"SPLIT_PART":          {0, 0, value.Int4},
	"ROUND":               {value.Numeric, value.Int4},
	"TRUNC":               {value.Numeric, value.Int4},
	"POWER":               {value.Float8, value.Float8},
	"ABS":                 {value.Float8},
	"SQRT":                {value.Float8},
	"TO_TIMESTAMP":        {value.Float8},
	"DATE_TRUNC":          {0, value.TimestampTZ},
	"LAG":                 {0, value.Int4},
	"LEAD":                {0, value.Int4},
	"NTILE":               {value.Int4},
	"NTH_VALUE":           {0, value.Int4},
	"GENERATE_SERIES":     {value.Int8, value.Int8, value.Int8},
	"MAKE_DATE":           {value.Int4, value.Int4, value.Int4},
	"PG_JSONB_EXISTS_ANY": {0, value.TextArray},
	"PG_JSONB_EXISTS_ALL": {0, value.TextArray},
	"SET_CONFIG":          {0, 0, value.Bool},
	"FORMAT_TYPE":         {value.OID, value.Int4},
}

// classifyItem classifies a parameter that is a whole function argument or list element.
func classifyItem(st syntax.Statement, o *occurrence) (*occurrence, uint32) {
	open := opening(st, o.token)
	if open < 0 || st.Is(open+1, "select") || !st.IsSymbol(open, "(") {
		return nil, 0
	}
	position := len(items(st.Until(o.token+1).From(open+1))) - 1
	if fields := firstRow(st, open); position < len(fields) && fields[position].String() != "NULL" {
		o.sibling = fields[position].String()
		return o, 0
	}
	if st.Is(open-1, "in") || st.Is(open-1, "coalesce") || (!isCall(st, open) && st.Closing(open) == open+2) {
		return o, 0
	}
	if isCall(st, open) {
		if signature := signatures[st.Word(open-1)]; position < len(signature) {
			return nil, signature[position]
		}
		return nil, 0
	}

	// A field of a row, as in (a, b) > ($1, $2) or (a, b) IN (($1, $2), …).
	operator := open - 1
	if list := opening(st, open); st.Is(list-1, "in") {
		operator = list - 1
	}
	if st.Is(operator-1, "not") {
		operator--
	}
	if fields := items(inside(operandBefore(st, operator), 0)); st.IsSymbol(operator-1, ")") && position < len(fields) {
		o.sibling = fields[position].String()
		return o, 0
	}
	return nil, 0
}

// firstRow returns the first row of the VALUES list in which the bracket at token open starts a later row, or nil.
func firstRow(st syntax.Statement, open int) []syntax.Statement {
	first := open
	for st.IsSymbol(first-1, ",") && st.IsSymbol(first-2, ")") {
		first = opening(st, first-2)
	}
	if first == open || !st.Is(first-1, "values") {
		return nil
	}
	return items(inside(st, first))
}
