package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Scopes have no types. A rule that needs types is deferred to the end of its pass, where one probe answers all such
// rules. The probe is the statement with a parameter for each question, whose type Session.Infer finds:
//
//	SELECT length(f(a))               FROM t WHERE b = '\x00'
//	SELECT length(coalesce(f(a), $1)) FROM t WHERE b = $2

// deferredRules has the rules of a pass that wait for types. An unknown type has the OID 0.
type deferredRules struct {
	rules     map[syntax.Node][]func() syntax.Node
	questions map[syntax.Node]*value.Parameter // where the probe puts the type of each expression
	byText    map[string]*value.Parameter      // a select item and its copy in GROUP BY must get the same translation
}

// withTypes defers the rest of a rule until the types of some operands are known. The rule returns its result, and no
// other rule of the pass may replace the node or its operands, except by being deferred too. So finish must read the
// operands from the node again.
func (t *translator) withTypes(operands []syntax.Expr, finish func(types []uint32) syntax.Node) syntax.Node {
	answers := make([]*value.Parameter, len(operands))
	t.deferRule(func() syntax.Node {
		var types []uint32
		for _, answer := range answers {
			types = append(types, answer.OID)
		}
		return finish(types)
	})

	for i, x := range operands {
		if oid, ok := t.evidentType(x); ok {
			answers[i] = &value.Parameter{OID: oid}
			continue
		}
		text := syntax.Canonical(x)
		answers[i] = cmp.Or(t.deferred.byText[text], new(value.Parameter))
		t.deferred.byText[text] = answers[i]
		t.deferred.questions[x] = answers[i]
	}
	return t.Node()
}

// withQueryTypes is withTypes for the rules of common operators, which leave an expression alone unless it isEvaluated.
func (t *translator) withQueryTypes(operands []syntax.Expr, finish func(types []uint32) syntax.Node) syntax.Node {
	if !t.isEvaluated() {
		return t.Node()
	}
	return t.withTypes(operands, finish)
}

// withOperandTypes is withTypes for the first rule of an operator that DuckDB may be unable to bind. If the types are
// evident, it finishes at once, so that the operator does not spoil the probe for the other rules.
func (t *translator) withOperandTypes(b *syntax.Binary, finish func(types []uint32) syntax.Node) syntax.Node {
	left, hasLeft := t.evidentType(b.Left)
	right, hasRight := t.evidentType(b.Right)
	if hasLeft && hasRight {
		return finish([]uint32{left, right})
	}
	return t.withTypes([]syntax.Expr{b.Left, b.Right}, finish)
}

// Patterns for DuckDB's names of the types on which the rules depend; see guarded.
const (
	textTypes      = `^VARCHAR`
	byteaTypes     = `^BLOB`
	jsonTypes      = `^JSON$`
	intervalTypes  = `^INTERVAL`
	timeTypes      = `^(DATE|TIME)$|TIME ZONE$|TZ_NS$`
	formattedTypes = `^(FLOAT|DOUBLE|DECIMAL|BLOB|JSON|INTERVAL|DATE|TIMESTAMP|STRUCT|TUPLE)`
	arrayTypes     = `\]$`
	nonTextTypes   = `^[^V]|` + arrayTypes
)

const typeGuard = "pg_unless_type"

// guarded returns an operand, given the type that a rule has got for it. If the probe has failed, the result fails for
// the types that the rule would have translated. Failing at once would hide the node's error for an invalid statement,
// and would refuse harmless types too.
func (t *translator) guarded(x syntax.Expr, oid uint32, translatedTypes string) syntax.Expr {
	if oid != 0 || !t.isEvaluated() || rewrite.Arguments(x, typeGuard) != nil {
		return x
	}
	if evident, ok := t.evidentType(x); ok && evident == 0 {
		return x
	}
	return syntax.NewCall(typeGuard, x, syntax.NewString(translatedTypes))
}

// guardResult applies guarded to a result column of a query, after a failed probe. The column keeps its name.
func (t *translator) guardResult(query syntax.Node, column *syntax.Expr, translatedTypes string) {
	guarded := t.guarded(*column, 0, translatedTypes)
	if guarded == *column {
		return
	}
	for item := range syntax.All[*syntax.SelectItem](query) {
		if name := outputName(item); &item.X == column && name != "" {
			item.Alias = exactIdent(name)
		}
	}
	*column = guarded
}

// guardOperands applies guarded to both operands of an operator.
func (t *translator) guardOperands(b *syntax.Binary, types []uint32, translatedTypes string) *syntax.Binary {
	b.Left = t.guarded(b.Left, types[0], translatedTypes)
	b.Right = t.guarded(b.Right, types[1], translatedTypes)
	return b
}

// isEvaluated is false for the expressions of DDL that only describe something, such as options and partition keys.
func (t *translator) isEvaluated() bool { return !isDefinition(t.tree) || t.isInConstraint() }

// isInConstraint reports whether the current expression is in a check or a default, which only the node's engine
// computes.
func (t *translator) isInConstraint() bool {
	return t.isInCheck() || t.isInDefault()
}

func (t *translator) isInCheck() bool   { return rewrite.Within[*syntax.Check](t) }
func (t *translator) isInDefault() bool { return rewrite.Within[*syntax.ColumnDefault](t) }

// isUserQuery reports whether a statement is or has a query or a write, and does not read only system catalogs. These
// have no columns of char(n), JSON or rows, and their arrays have one dimension.
func isUserQuery(tree syntax.Stmt) bool {
	if isDefinition(tree) {
		return false
	}
	readsCatalog := false
	ctes := syntax.CTEs(tree)
	for table := range syntax.All[*syntax.TableRef](tree) {
		isSystem := strings.HasPrefix(table.Name(), "pg_") || table.Schema() == "information_schema"
		if !isSystem && ctes[table] == nil {
			return true
		}
		readsCatalog = readsCatalog || isSystem
	}
	return !readsCatalog
}

// isDefinition reports whether a statement is DDL without a query.
func isDefinition(tree syntax.Stmt) bool {
	u, ok := tree.(*syntax.Utility)
	return ok && u.Body() == nil
}

// withContextType is like withTypes, for the type that the current string gets from its context.
func (t *translator) withContextType(literal *syntax.Literal, finish func(value.Parameter) syntax.Node) syntax.Node {
	var answer value.Parameter
	t.deferRule(func() syntax.Node { return finish(answer) })
	t.deferred.questions[literal] = &answer
	return literal
}

func (t *translator) deferRule(finish func() syntax.Node) {
	if t.deferred.rules == nil {
		t.deferred = deferredRules{
			rules:     map[syntax.Node][]func() syntax.Node{},
			questions: map[syntax.Node]*value.Parameter{},
			byText:    map[string]*value.Parameter{},
		}
	}
	t.deferred.rules[t.Node()] = append(t.deferred.rules[t.Node()], finish)
}

// runDeferred finishes the deferred rules, from the leaves up. The first rule that replaces a node is its last.
func (t *translator) runDeferred() error {
	deferred := t.deferred
	t.deferred = deferredRules{}
	if len(deferred.rules) == 0 {
		return nil
	}
	if err := t.answer(deferred.questions); err != nil {
		return err
	}

	t.tree = rewrite.Apply(t, t.tree, func(_ *translator, n syntax.Node) syntax.Node {
		rules := deferred.rules[n]
		delete(deferred.rules, n)
		for _, finish := range rules {
			if replacement := finish(); replacement != n {
				return replacement
			}
		}
		return n
	})
	if err := t.Err(); err != nil {
		return err
	}
	if len(deferred.rules) > 0 || len(deferred.questions) > 0 {
		return fault.Errorf(fault.Internal, "a translation rule has replaced an expression that waits for its type")
	}
	return nil
}

// answer finds the types of expressions with one probe, and removes the questions that it has asked.
func (t *translator) answer(questions map[syntax.Node]*value.Parameter) error {
	if len(questions) == 0 {
		return nil
	}
	b := &probeBuilder{open: questions, answers: map[int]*value.Parameter{}, parameters: CountParameters(t.tree)}
	b.arrayOperands = t.arrayOperands
	types, err := t.session.Infer(definitionAsQuery(groupByColumns(syntax.CloneWith(t.tree, b.replace))))
	if err != nil {
		return err
	}
	for i, found := range types {
		if answer := b.answers[i+1]; answer != nil && answer.OID == 0 {
			*answer = found
		}
	}
	return nil
}

// probeBuilder turns a copy of a statement into a probe.
type probeBuilder struct {
	open       map[syntax.Node]*value.Parameter // the questions that have no parameter yet
	answers    map[int]*value.Parameter         // by parameter number
	parameters int                              // the highest number so far

	arrayOperands map[*syntax.Binary]*syntax.Expr // see translator
}

// replace returns the probe's form of a node, or nil if that is a plain copy.
func (b *probeBuilder) replace(n syntax.Node) syntax.Node {
	if answer := b.open[n]; answer != nil {
		delete(b.open, n)
		b.parameters++
		b.answers[b.parameters] = answer
		parameter := &syntax.Param{Index: b.parameters}
		if rewrite.Is[*syntax.Literal](n) {
			return parameter
		}
		return syntax.NewCall("coalesce", b.copyOf(n.(syntax.Expr)), parameter)
	}

	// DuckDB infers nothing from these operators, whose operands have the same type.
	x, ok := n.(*syntax.Binary)
	if ok && containerOperators[x.Op] && (b.isOpenContainer(x.Left) || b.isOpenContainer(x.Right)) {
		return syntax.NewCall("coalesce", b.copyOf(x.Left), b.copyOf(x.Right))
	}

	// DuckDB cannot bind array || element. This CASE has both operands, and the type of the array.
	if list := b.arrayOperands[x]; list != nil {
		other := x.Left
		if list == &x.Left {
			other = x.Right
		}
		test := &syntax.Is{X: b.copyOf(other), Value: "NULL"}
		return &syntax.Case{Whens: []*syntax.When{{Condition: test, Result: b.copyOf(*list)}}}
	}
	return nil
}

func (b *probeBuilder) copyOf(x syntax.Expr) syntax.Expr { return syntax.CloneWith(x, b.replace) }

// isOpenContainer reports whether x is a string of unknown type with an array or a JSON document.
func (b *probeBuilder) isOpenContainer(x syntax.Expr) bool {
	text, _ := syntax.StringValue(x)
	return b.open[syntax.Unparen(x)] != nil && (isArray(text) || isDocument(text))
}

// groupByColumns adds the columns in each grouping key of a probe as keys. The copies of a key have different
// parameters, and so no longer match it.
func groupByColumns(probe syntax.Stmt) syntax.Stmt {
	for _, query := range slices.Collect(syntax.All[*syntax.Select](probe)) {
		for _, key := range query.GroupBy {
			key = *selectedBy(&key, query.Items)
			if !syntax.Has[*syntax.Param](key) || syntax.Has[*syntax.Query](key) {
				continue
			}
			for column := range syntax.All[*syntax.ColumnRef](key) {
				query.GroupBy = append(query.GroupBy, syntax.Clone(column))
			}
		}
	}
	return probe
}
