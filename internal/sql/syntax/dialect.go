package syntax

import "strings"

// Dialect selects the operators and their precedence. The tree means the same in both dialects, so a statement that is
// parsed in one and printed in the other keeps its grouping:
//
//	a ~ b || c    in PostgreSQL is    (a ~ b) || c    in DuckDB
type Dialect uint8

// The dialects.
const (
	DuckDB Dialect = iota // Tarn's own
	PostgreSQL
)

// precedence says how tightly an operator binds. The parser and the printer share this one table.
type precedence uint8

const (
	precNone  precedence = iota // not an operator
	precArrow                   // DuckDB's ->, and lambda
	precOr
	precAnd
	precNot
	precIs
	precDistinct
	precCompare
	precLike        // also IN and BETWEEN
	precOtherPrefix // @x
	precOther       // || and all operators without a level of their own
	precBitwise
	precComplement // ~x
	precSum
	precProduct
	precPower
	precCollate
	precTimeZone
	precSign
	precPostfix // casts, subscripts and fields
	precPrimary
)

// infix returns the precedence of the operator of a Binary or Logical.
func (d Dialect) infix(op string) precedence {
	switch op {
	case "OR":
		return precOr
	case "AND":
		return precAnd
	case "IS DISTINCT FROM", "IS NOT DISTINCT FROM":
		return precDistinct
	case "=", "==", "<>", "!=", "<", "<=", ">", ">=":
		return precCompare
	case "+", "-":
		return precSum
	case "*", "/", "//", "%":
		return precProduct
	case "^", "**":
		return precPower
	case "AT TIME ZONE":
		return precTimeZone
	}
	if d == PostgreSQL {
		return precOther
	}

	switch op {
	case "->":
		return precArrow
	case "~", "~*", "!~", "!~*", "~~", "~~*", "!~~", "!~~*", "~~~":
		return precLike
	case "&", "|", "<<", ">>":
		return precBitwise
	}
	return precOther
}

// prefix returns the precedence of a Unary, and the least precedence of an operand without parentheses.
func (d Dialect) prefix(op string) (own, operand precedence) {
	switch {
	case op == "NOT":
		return precNot, precNot
	case op == "-" || op == "+":
		return precSign, precSign
	case d == PostgreSQL:
		return precOther, precOther + 1
	case op == "~":
		return precComplement, precComplement
	}
	return precOtherPrefix, precOtherPrefix
}

// precedenceOf returns the precedence of the outermost operator of x.
func (d Dialect) precedenceOf(x Expr) precedence {
	switch x := x.(type) {
	case *Lambda, *NamedArg:
		return precArrow
	case *Logical:
		return d.infix(x.Op)
	case *Binary:
		return d.infix(x.Op)
	case *Unary:
		own, _ := d.prefix(x.Op)
		return own
	case *Is:
		return precIs
	case *Quantified:
		return precCompare
	case *Like, *Between, *In:
		return precLike
	case *Collate:
		return precCollate
	case *Literal:
		if x.Kind == NumberLiteral && strings.HasPrefix(x.Value, "-") {
			return precSign
		}
	}
	return precPostfix
}

// The parser accepts a keyword as a name wherever that is unambiguous, because columns such as end, left and at are
// common. The printer adds the quotes that DuckDB needs.
var (
	// structuralWords are names only after AS or a dot.
	structuralWords = WordSet(`
		ALL AND AS ASC BY CASE DESC DISTINCT ELSE EXCEPT FALSE FROM GROUP HAVING ILIKE IN INTERSECT IS JOIN LIKE LIMIT
		NOT NULL ON OR ORDER SELECT THEN TRUE UNION WHEN WHERE`)

	// reservedWords are neither columns nor functions in DuckDB.
	reservedWords = WordSet(`
		ALL ANALYSE ANALYZE AND ANY ARRAY AS ASC ASYMMETRIC BOTH CASE CAST CHECK COLLATE COLUMN CONSTRAINT CREATE
		DEFAULT DEFERRABLE DESC DESCRIBE DISTINCT DO ELSE END EXCEPT FALSE FETCH FOR FOREIGN FROM GROUP HAVING IN
		INITIALLY INTERSECT INTO LAMBDA LATERAL LEADING LIMIT NOT NULL OFFSET ON ONLY OR ORDER PIVOT PIVOT_LONGER
		PIVOT_WIDER PLACING PRIMARY QUALIFY REFERENCES RETURNING SELECT SHOW SOME SUMMARIZE SYMMETRIC TABLE THEN TO
		TRAILING TRUE UNION UNIQUE UNPIVOT USING VARIADIC WHEN WHERE WINDOW WITH`)

	// functionWords can name a function or a type in DuckDB, but not a column or a table.
	functionWords = WordSet(`
		ANTI ASOF AUTHORIZATION BINARY BY COLLATION CONCURRENTLY CROSS FREEZE FULL GLOB ILIKE INNER IS ISNULL JOIN LEFT
		LIKE NATURAL NOTNULL OUTER OVERLAPS POSITIONAL RIGHT SEMI SIMILAR TABLESAMPLE UNPACK VERBOSE`)
)

// isRestricted reports whether a word in upper case needs quotes as the name of a column or table.
func isRestricted(word string) bool { return reservedWords[word] || functionWords[word] }

// WordSet returns the set of the words in a text.
func WordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}
