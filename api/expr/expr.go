// Package expr represents expressions and single-table queries as plain data. The parser builds them, and the scan
// executes them. Their JSON form is part of the wire format.
package expr

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Op is the operator of an expression node. The values are part of the wire format: they may be added, but never
// changed.
type Op string

// Operators of leaf nodes, which have no operands.
const (
	Column  Op = "col"  // Name is the column
	Literal Op = "lit"  // Lit is the value; a parameter also has its Name, such as $1
	Star    Op = "star" // the argument of count(*), and nothing else
)

// Predicates. Three-valued, as in SQL: an unknown operand makes an unknown
// result, and a filter keeps a row only where the result is true. Floats
// compare in total order: NaN equals itself and is above every number, and
// -0 equals 0 (as in DuckDB and PostgreSQL).
const (
	Eq      Op = "="
	Ne      Op = "!="
	Lt      Op = "<"
	Le      Op = "<="
	Gt      Op = ">"
	Ge      Op = ">="
	In      Op = "in"      // Args[0] IN (Args[1:]…)
	Among   Op = "among"   // Args[0] is in the integer set Keys; has no SQL syntax
	Between Op = "between" // Args[0] BETWEEN Args[1] AND Args[2]
	IsNull  Op = "isnull"
	Like    Op = "like"  // Args[0] LIKE Args[1]; % and _, backslash escapes
	ILike   Op = "ilike" // case-insensitive Like
	And     Op = "and"   // two or more Args
	Or      Op = "or"    // two or more Args
	Not     Op = "not"

	NotDistinct Op = "is not distinct from" // like Eq, but null is an ordinary value
)

// Scalar arithmetic and functions.
const (
	Add  Op = "+"
	Sub  Op = "-"
	Mul  Op = "*"
	Div  Op = "/"
	Mod  Op = "%"
	Neg  Op = "neg"
	Pos  Op = "pos"  // unary plus
	Case Op = "case" // Args are pairs of a condition and a value, followed by the value of ELSE
	Cast Op = "cast" // Name is the target type as text
	Call Op = "call" // Name is a function of Functions, in lower case

	IntDiv Op = "//" // division of integers, rounded toward zero
	Concat Op = "||"

	Subscript Op = "[]" // Args[0][Args[1]]: an element of a list, the value of a map's key, or a field of a struct
)

// Joins to a small side. Table names an entry of Query.Joins, and Args are the join keys. They have no SQL syntax.
const (
	Lookup Op = "lookup" // the column Name in the row with these keys; null if there is no such row
	Match  Op = "match"  // whether a row has these keys; null if a key is null
)

// Aggregates. Sum of integers and decimals is exact. All except count(*) ignore the rows whose first argument is null.
// For empty input, Count and ApproxCountDistinct are 0, and the other aggregates are null.
const (
	Count   Op = "count" // Args[0] is Star or an expression; Distinct allowed
	Sum     Op = "sum"
	Min     Op = "min"
	Max     Op = "max"
	Avg     Op = "avg"
	CountIf Op = "count_if"
	BoolAnd Op = "bool_and"
	BoolOr  Op = "bool_or"

	ArgMin Op = "arg_min" // Args[0] of the row with the smallest Args[1]
	ArgMax Op = "arg_max"

	VarPop     Op = "var_pop"
	VarSamp    Op = "var_samp"
	StddevPop  Op = "stddev_pop"
	StddevSamp Op = "stddev_samp"

	Median       Op = "median"
	QuantileCont Op = "quantile_cont" // Args[1] is a constant from 0 to 1
	QuantileDisc Op = "quantile_disc"

	ApproxCountDistinct Op = "approx_count_distinct"
)

// The aggregates into which the PostgreSQL port translates. They have PostgreSQL's types, and are exact for integers
// and decimals.
const (
	PgSum        Op = "pg_sum"
	PgAvg        Op = "pg_avg"
	PgVarPop     Op = "pg_var_pop"
	PgVarSamp    Op = "pg_var_samp"
	PgStddevPop  Op = "pg_stddev_pop"
	PgStddevSamp Op = "pg_stddev_samp"
)

// PostgresAggregates maps each aggregate of the PostgreSQL port to its counterpart in Tarn's dialect.
var PostgresAggregates = map[Op]Op{
	PgSum: Sum, PgAvg: Avg, PgVarPop: VarPop, PgVarSamp: VarSamp, PgStddevPop: StddevPop, PgStddevSamp: StddevSamp,
}

// Native returns the counterpart of one of PostgresAggregates, and any other operator unchanged.
func (op Op) Native() Op { return cmp.Or(PostgresAggregates[op], op) }

// Aggregates maps the aggregates to their argument counts. Each Op is also the function's name in SQL.
var Aggregates = map[Op]int{
	Count: 1, Sum: 1, Min: 1, Max: 1, Avg: 1, CountIf: 1, BoolAnd: 1, BoolOr: 1, ArgMin: 2, ArgMax: 2,
	VarPop: 1, VarSamp: 1, StddevPop: 1, StddevSamp: 1, Median: 1, QuantileCont: 2, QuantileDisc: 2,
	ApproxCountDistinct: 1, PgSum: 1, PgAvg: 1, PgVarPop: 1, PgVarSamp: 1, PgStddevPop: 1, PgStddevSamp: 1,
}

// Expr is one node of an expression tree. Op determines which other fields are used. A tree is never changed
// after it was built.
type Expr struct {
	Op       Op      `json:"op"`
	Name     string  `json:"name,omitempty"`
	Table    string  `json:"table,omitempty"` // qualifies a Column, so that it cannot mean an output column
	Lit      *Value  `json:"lit,omitempty"`
	Args     []*Expr `json:"args,omitempty"`
	Distinct bool    `json:"distinct,omitempty"`
	Keys     *Keys   `json:"keys,omitempty"`
}

// Kind is the syntactic form of a literal. As in DuckDB, the type of an integer, a string or NULL depends on the other
// operands.
type Kind string

// Literal kinds (part of the wire format).
const (
	Null      Kind = "null"
	Bool      Kind = "bool"      // Text is true or false
	Number    Kind = "number"    // Text is the number as written, never rounded to a float
	String    Kind = "string"    // Text is the string; also reads as a date, time or timestamp
	Date      Kind = "date"      // Text is 2006-01-02
	Timestamp Kind = "timestamp" // Text is 2006-01-02 15:04:05[.fraction][zone]
	Bytes     Kind = "bytes"     // Text is hexadecimal
	Typed     Kind = "typed"     // a parameter value: Type is its type, and Text its lossless text (schema.TextOf)
)

// Value is a literal as text, so that a decimal never passes through a float.
type Value struct {
	Kind Kind   `json:"kind"`
	Text string `json:"text,omitempty"`
	Type string `json:"type,omitempty"` // of a parameter value, which may be Null; see schema.ParseType
}

// Functions maps the names of the scalar functions that a table scan supports to their argument counts. Date parts of a
// timestamp with a time zone are computed in Query.TimeZone.
var Functions = map[string]Arity{
	"now":          {0, 0},
	"date":         {1, 1},
	"date_trunc":   {2, 2},
	"date_diff":    {3, 3},
	"time_bucket":  {2, 2},
	"year":         {1, 1},
	"quarter":      {1, 1},
	"month":        {1, 1},
	"week":         {1, 1},
	"day":          {1, 1},
	"dayofyear":    {1, 1},
	"dayofweek":    {1, 1},
	"isodow":       {1, 1},
	"hour":         {1, 1},
	"minute":       {1, 1},
	"second":       {1, 1},
	"epoch":        {1, 1},
	"to_timestamp": {1, 1},
	"strftime":     {2, 2},

	"lower":          {1, 1},
	"upper":          {1, 1},
	"length":         {1, 1},
	"decode":         {1, 1},
	"substr":         {2, 3},
	"left":           {2, 2},
	"right":          {2, 2},
	"split_part":     {3, 3},
	"contains":       {2, 2},
	"starts_with":    {2, 2},
	"ends_with":      {2, 2},
	"regexp_matches": {2, 2},
	"regexp_extract": {2, 3},
	"concat":         {1, MaxBranches},
	"regexp_replace": {3, 3},
	"replace":        {3, 3},
	"trim":           {1, 2},
	"ltrim":          {1, 2},
	"rtrim":          {1, 2},
	"has_token":      {2, 2}, // whether a text contains a word, given as a string literal
	BM25:             {2, 3},

	"array_distance":                {2, 2},
	"array_cosine_distance":         {2, 2},
	"array_negative_inner_product":  {2, 2},
	"array_cosine_similarity":       {2, 2},
	"array_inner_product":           {2, 2},
	"approx_distance":               {2, 2},
	"approx_cosine_distance":        {2, 2},
	"approx_negative_inner_product": {2, 2},

	"h3_cell_to_parent": {2, 2},
	"h3_get_resolution": {1, 1},
	"h3_h3_to_string":   {1, 1},
	"h3_string_to_h3":   {1, 1},

	"abs":      {1, 1},
	"round":    {1, 2},
	"floor":    {1, 1},
	"ceil":     {1, 1},
	"coalesce": {1, MaxNodes},
	"nullif":   {2, 2},
	"if":       {3, 3},
	"greatest": {1, MaxBranches},
	"least":    {1, MaxBranches},

	"cardinality":         {1, 1},
	"json_extract_string": {2, 2},
	"json_valid":          {1, 1},
	"struct_extract":      {2, 2},

	// PostgreSQL's arithmetic; see package pgmath.
	"pg_multiply":   {2, 2},
	"pg_divide":     {2, 2},
	"pg_modulo":     {2, 2},
	"pg_div":        {2, 2},
	"pg_numeric":    {1, 1},
	"pg_cast":       {2, 2},
	"pg_fractional": {1, 1},
	"pg_epoch":      {1, 1},
	"pg_float":      {1, 1},
	"pg_narrow":     {1, 1},

	// The PostgreSQL port translates to these macros of tarn-sqld where PostgreSQL's results differ from DuckDB's.
	"pg_round":         {1, 1},
	"pg_date_trunc":    {2, 2},
	"pg_year_part":     {1, 1},
	"pg_epoch_part":    {1, 1},
	"pg_strftime":      {3, 3},
	"pg_time_text":     {1, 1},
	"pg_input":         {3, 3},
	"pg_json_get":      {2, 2},
	"pg_json_get_text": {2, 2},
	"pg_jsonb":         {1, 1},
	"pg_convert_from":  {2, 2},
}

// BM25 is the function bm25(column, 'words' [, 'options']): the relevance of a text for the words.
const BM25 = "bm25"

// Rankings are the ranking functions. They depend on all rows of a table or on its indexes, so a top-N that calls one
// belongs in the node's engine.
var Rankings = []string{BM25, "approx_distance", "approx_cosine_distance", "approx_negative_inner_product"}

// IsRanking reports whether e calls one of Rankings.
func IsRanking(e *Expr) bool { return e.Op == Call && slices.Contains(Rankings, e.Name) }

// IsDistance reports whether one of Functions compares two vectors.
func IsDistance(name string) bool {
	return strings.HasPrefix(name, "array_") || strings.HasPrefix(name, "approx_")
}

// FunctionNames returns the sorted names of the scalar functions and aggregates, without the macros of the PostgreSQL
// port.
func FunctionNames() []string {
	names := slices.Collect(maps.Keys(Functions))
	for op := range Aggregates {
		names = append(names, string(op))
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "pg_") })
}

// Arity is the range of a function's argument count.
type Arity struct{ Least, Most int }

// Allows reports whether a call may have n arguments.
func (a Arity) Allows(n int) bool { return a.Least <= n && n <= a.Most }

// Col returns a reference to the named column.
func Col(name string) *Expr { return &Expr{Op: Column, Name: name} }

// Clock returns the meaning of current_timestamp or current_date, or nil for other names. As in DuckDB, a column with
// such a name takes precedence.
func Clock(name string) *Expr {
	now := &Expr{Op: Call, Name: "now"}
	switch strings.ToLower(name) {
	case "current_timestamp":
		return now
	case "current_date":
		return &Expr{Op: Cast, Name: "DATE", Args: []*Expr{now}}
	}
	return nil
}

// Lit returns a literal with the given kind and text.
func Lit(kind Kind, text string) *Expr {
	return &Expr{Op: Literal, Lit: &Value{Kind: kind, Text: text}}
}

// Num returns a number literal.
func Num(text string) *Expr { return Lit(Number, text) }

// Str returns a string literal.
func Str(text string) *Expr { return Lit(String, text) }

// New returns an expression node that applies op to args.
func New(op Op, args ...*Expr) *Expr { return &Expr{Op: op, Args: args} }

// AllOf returns the conjunction of conditions, or nil if there is none. It keeps the slice.
func AllOf(conditions []*Expr) *Expr { return combine(And, conditions) }

// AnyOf is like AllOf for the disjunction.
func AnyOf(conditions []*Expr) *Expr { return combine(Or, conditions) }

func combine(op Op, operands []*Expr) *Expr {
	switch len(operands) {
	case 0:
		return nil
	case 1:
		return operands[0]
	}
	return New(op, operands...)
}

// IsInteger reports whether e is an integer literal, which GROUP BY and ORDER BY read as the position of an output
// column.
func (e *Expr) IsInteger() bool {
	return e.Op == Literal && e.Lit.Kind == Number && !strings.ContainsAny(e.Lit.Text, ".eE")
}

// IsAggregate reports whether op is an aggregate.
func (op Op) IsAggregate() bool { return Aggregates[op] > 0 }

// Contains reports whether f is true for e or one of its descendants. e may be nil.
func Contains(e *Expr, f func(*Expr) bool) (found bool) {
	Walk(e, func(e *Expr) bool {
		found = found || f(e)
		return !found
	})
	return found
}

// Walk calls f for e and its descendants in preorder. If f returns false, Walk skips the children of that node. e may
// be nil.
func Walk(e *Expr, f func(*Expr) bool) {
	if e == nil || !f(e) {
		return
	}
	for _, a := range e.Args {
		Walk(a, f)
	}
}

var mirrored = map[Op]Op{Eq: Eq, Ne: Ne, Lt: Gt, Le: Ge, Gt: Lt, Ge: Le}

// Mirrored returns the comparison with the same result for swapped operands, or "" if op is not one of =, <>, <, <=, >
// and >=.
func (op Op) Mirrored() Op { return mirrored[op] }
