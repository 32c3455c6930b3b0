package expr

import (
	"fmt"
	"math"
)

// Limits on queries received from clients.
const (
	MaxDepth    = 200    // nesting depth of an expression
	MaxNodes    = 65536  // expression nodes per query; allows a long IN list
	MaxBranches = 1_000  // results of a CASE or arguments of coalesce
	MaxKeys     = 1_000  // keys in GROUP BY or ORDER BY; each key is copied for every row
	MaxJoins    = 64     // small sides of joins
	MaxColumns  = 10_000 // output columns; equals the column limit of a table
)

// Terms returns how much a copy of the node e, without its operands, counts toward MaxNodes. Long text counts as
// several terms.
func (e *Expr) Terms() int {
	const bytesPerTerm = 64
	terms := 1 + len(e.Name)/bytesPerTerm
	if e.Lit != nil {
		terms += len(e.Lit.Text) / bytesPerTerm
	}
	return terms
}

// TooLarge is the error that Check returns for a query that exceeds a limit.
type TooLarge struct {
	What string // such as "ORDER BY has 9000 keys"
	Most int
}

// Error implements error.
func (t *TooLarge) Error() string { return fmt.Sprintf("%s; the limit is %d", t.What, t.Most) }

// Check returns an error for a malformed query: a node without the operands that its Op needs, an unknown Op, or a tree
// beyond the limits. In a query that passes, no operand is nil. Names and types are not checked, because that needs the
// table schema.
func Check(q *Query) error {
	c := checker{}
	if q.Table == "" {
		return fmt.Errorf("the query names no table")
	}
	if (q.Limit != nil && *q.Limit < 0) || q.Offset < 0 {
		return fmt.Errorf("LIMIT and OFFSET must not be negative")
	}
	if q.Take != nil && len(q.Segments) == 0 {
		return fmt.Errorf("take requires segments")
	}
	for _, blocks := range q.Take {
		for _, ranks := range blocks {
			if ranks.First < 0 || ranks.First > math.MaxUint16 {
				return fmt.Errorf("rank %d is outside a block", ranks.First)
			}
		}
	}
	columns := len(q.Select)
	if columns > 0 && q.Select[0].Expr != nil && q.Select[0].Expr.Name == "tarn.rowid" {
		columns-- // an UPDATE reads the row id beside all columns of its table
	}
	c.count("SELECT has %d columns", columns, MaxColumns)
	c.count("GROUP BY has %d keys", len(q.GroupBy), MaxKeys)
	c.count("ORDER BY has %d keys", len(q.OrderBy), MaxKeys)
	c.count("the query has %d joins", len(q.Joins), MaxJoins)
	for _, it := range q.Select {
		c.check(it.Expr, 0)
	}
	for _, e := range q.GroupBy {
		c.check(e, 0)
	}
	for _, o := range q.OrderBy {
		c.check(o.Expr, 0)
	}
	if q.Where != nil {
		c.where = true
		c.check(q.Where, 0)
		c.where = false
	}
	if q.Having != nil {
		c.check(q.Having, 0)
	}
	return c.err
}

type checker struct {
	nodes int
	where bool
	err   error
}

func (c *checker) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

// count records a TooLarge error if a query clause has n items and n exceeds the limit most.
func (c *checker) count(what string, n, most int) {
	if n > most && c.err == nil {
		c.err = &TooLarge{fmt.Sprintf(what, n), most}
	}
}

func (c *checker) check(e *Expr, depth int) {
	c.nodes++
	switch {
	case c.err != nil:
	case e == nil:
		c.fail("an expression is missing")
	case depth > MaxDepth:
		c.err = &TooLarge{"an expression is nested too deeply", MaxDepth}
	case c.nodes > MaxNodes:
		c.err = &TooLarge{"the query has too many terms", MaxNodes}
	default:
		c.checkNode(e)
		for _, a := range e.Args {
			c.check(a, depth+1)
		}
	}
}

func (c *checker) checkNode(e *Expr) {
	least, most := arity(e)
	n := len(e.Args)
	lacksElse := e.Op == Case && n%2 == 0
	if n < least || n > most || lacksElse {
		c.fail("operator %q cannot have %d operands", e.Op, n)
	}
	switch e.Op {
	case Literal:
		if e.Lit == nil {
			c.fail("a literal has no value")
		}
	case Among:
		if e.Keys == nil || len(e.Keys.Bits) == 0 {
			c.fail("operator %q has no key set", e.Op)
		}
		if !c.where { // outside WHERE, expressions are compared by their text
			c.fail("operator %q is only allowed in WHERE", e.Op)
		}
	case Column, Cast, Call:
		if e.Name == "" {
			c.fail("expression node %q has no name", e.Op)
		}
	}
}

// arity returns the minimum and maximum operand count of a node; -1 for an unknown Op.
func arity(e *Expr) (least, most int) {
	switch e.Op {
	case Column, Literal, Star:
		return 0, 0
	case IsNull, Among, Not, Neg, Pos, Cast:
		return 1, 1
	case Eq, Ne, Lt, Le, Gt, Ge, NotDistinct, Like, ILike, Add, Sub, Mul, Div, IntDiv, Mod, Concat, Subscript:
		return 2, 2
	case Lookup, Match:
		return 1, MaxKeys
	case Between:
		return 3, 3
	case Case:
		return 3, MaxNodes
	case In, And, Or:
		return 2, MaxNodes
	case Call:
		return 0, MaxNodes
	}
	if n, ok := Aggregates[e.Op]; ok {
		return n, n
	}
	return -1, -1
}
