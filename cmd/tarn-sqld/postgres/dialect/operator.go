package dialect

import (
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// likeOperators maps the spellings of LIKE to the regular expression operator with the same negation and case.
var likeOperators = map[string]string{"like": "~", "ilike": "~*", "~~": "~", "~~*": "~*", "!~~": "!~", "!~~*": "!~*"}

// likeKeywords maps the operators for LIKE to the keywords, which alone accept ESCAPE.
var likeKeywords = map[string]string{"~~": " LIKE ", "~~*": " ILIKE ", "!~~": " NOT LIKE ", "!~~*": " NOT ILIKE "}

func (o *outline) isRegexOperator(i int) bool { return o.isOneOf(i, "~", "~*", "!~", "!~*") }

// leftOperand returns the chain before the operator at token i and its NOT, and the first token of the operator.
func (o *outline) leftOperand(i int) (left span, operator int) {
	if o.isKind(i, syntax.Word) && o.Is(i-1, "not") {
		i--
	}
	return o.chainUpTo(i), i
}

// quantifiedPatterns translates LIKE ANY(…) and ~ ANY(…), and likewise ALL.
func quantifiedPatterns(e *editor, i int) {
	like, isLike := likeOperators[e.keyword(i)]
	if (!isLike && !e.isRegexOperator(i)) || !e.isQuantifier(i+1) || e.isOneOf(i+3, "pg_likes", "pg_regexes") {
		return
	}
	patterns := e.inside(i + 2)
	if text, isText := e.text(patterns); isText {
		e.replace(patterns.start, patterns.end, e.arrayLiteral(text, syntax.QuoteText))
	}
	if !isLike {
		e.wrap(patterns, "pg_regexes(", ")")
		return
	}

	_, operator := e.leftOperand(i)
	if operator < i {
		like = "!" + like
	}
	e.replace(operator, i+1, like)
	e.wrap(patterns, "pg_likes(", ")")
}

// matchOperators translates LIKE, SIMILAR TO and the regular expression operators.
func matchOperators(e *editor, i int) {
	_, isLike := likeOperators[e.keyword(i)]
	if (!isLike && !e.isRegexOperator(i) && !e.Is(i, "similar", "to")) || e.isQuantifier(i+1) {
		return
	}
	left, operator := e.leftOperand(i)
	switch {
	case left.len() == 0: // a bitwise NOT, or CREATE TABLE t (LIKE u)
	case e.Is(i+1, "pg_similar"): // already translated
	case !isLike && e.isInCheck(i):
		e.err = unsupported("regular expressions are not supported in a check").WithHint("use LIKE")
	case e.Is(i, "similar"):
		e.similarTo(operator, i+2)
	case e.isKind(i, syntax.Word):
		e.escapeLike(e.chainFrom(i + 1))
	case isLike:
		e.group(left, e.termFrom(i+1))
		e.set(i, likeKeywords[e.spelling(i)])
		e.escapeLike(e.termFrom(i + 1))
	default:
		e.group(left, e.termFrom(i+1))
		e.translateRegex(e.termFrom(i + 1))
	}
}

func (o *outline) isInCheck(i int) bool {
	for o.isOneOf(0, "create", "alter") && o.parent[i] >= 0 {
		i = o.parent[i]
		if o.Is(i-1, "check") {
			return true
		}
	}
	return false
}

// group keeps PostgreSQL's precedence for an operator that has the precedence of || there, and a lower one in DuckDB.
func (e *editor) group(left, right span) {
	if whole := (span{left.start, right.end}); !e.IsSymbol(whole.start-1, "(") || !e.IsSymbol(whole.end, ")") {
		e.wrap(whole, "(", ")")
	}
}

// escapeLike makes the backslash the escape character of a pattern that may have one.
func (e *editor) escapeLike(pattern span) {
	text, isText := e.text(pattern)
	if !e.Is(pattern.end, "escape") && (!isText || strings.Contains(text, `\`)) {
		e.wrap(pattern, "", ` ESCAPE '\'`)
	}
}

func (e *editor) translateRegex(pattern span) {
	text, isText := e.text(pattern)
	isPortable := isText && !strings.ContainsAny(text, `\.`) && !strings.Contains(text, "(?") &&
		!strings.Contains(text, "[:") && !strings.Contains(text, "[=")
	if !isPortable && !e.Is(pattern.start, "pg_regex") {
		e.wrap(pattern, "pg_regex(", ")")
	}
}

// similarTo translates [NOT] SIMILAR TO, which is the tokens from operator to start.
func (e *editor) similarTo(operator, start int) {
	pattern := e.chainFrom(start)
	e.replace(operator, start, map[bool]string{false: "~", true: "!~"}[e.Is(operator, "not")])
	e.wrap(pattern, "pg_similar(", ")")
	if !e.Is(pattern.end, "escape") {
		return
	}

	clause := e.termFrom(pattern.end + 1)
	escape, isConstant := e.text(clause)
	text, isText := e.text(pattern)
	switch {
	case !isConstant || utf8.RuneCountInString(escape) > 1 || (!isText && escape != `\`):
		e.err = unsupported("SIMILAR TO … ESCAPE needs a constant pattern and one constant character").
			WithHint("escape with backslashes")
	case escape != `\`:
		e.replace(pattern.start, pattern.end, syntax.QuoteText(withBackslashes(text, escape)))
	}
	e.replace(pattern.end, clause.end, "")
}

// withBackslashes changes the escape character of a pattern to the backslash.
func withBackslashes(pattern, escape string) string {
	if escape == "" {
		return strings.ReplaceAll(pattern, `\`, `\\`)
	}
	return strings.NewReplacer(escape+escape, `\`+escape, escape+`\`, `\\`, escape, `\`, `\`, `\\`).Replace(pattern)
}

// nullArrays makes ANY and ALL over a null array null. DuckDB takes it for an empty array.
func nullArrays(e *editor, i int, parameters wire.Parameters) {
	if !e.isQuantifier(i) || !e.isOneOf(i-1, "=", "<>", "!=", "<", "<=", ">", ">=") {
		return
	}
	list := e.inside(i + 1)
	if p := e.parameter(list, parameters); p != nil && p.IsValid(0) {
		return // the session turns ANY($1) into an IN list
	}
	isDone := e.Is(list.start, "coalesce") && e.Is(list.end-3, "null") && e.IsSymbol(list.end-2, "]")
	if !isDone && !e.isOneOf(list.start, "array", "[") {
		e.wrap(list, "coalesce(", ", [NULL])")
	}
}

// lockingClauses rejects FOR UPDATE and FOR SHARE.
func lockingClauses(e *editor, i int) {
	if e.Is(i, "for") && (e.isOneOf(i+1, "update", "share") || e.Is(i+1, "no", "key") || e.Is(i+1, "key", "share")) {
		e.err = unsupported("FOR UPDATE and FOR SHARE are not supported, because rows cannot be locked").
			WithHint("omit the clause: concurrent changes of a row fail with SQLSTATE 40001; retry them")
	}
}
