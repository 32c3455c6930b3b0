package dialect

import (
	"encoding/hex"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// castLiteral translates a string that is cast to a type with another input format in DuckDB.
func castLiteral(t *translator, c *syntax.Cast) syntax.Node {
	if list, ok := c.X.(*syntax.Array); ok && isArrayType(c.Type) {
		t.respellElements(list, value.Parameter{OID: inputOID(c.Type)})
	}
	literal := literalOf(c.X, syntax.StringLiteral)
	if literal == nil {
		return c
	}
	c.X = t.literalAs(literal, c.Type)
	if typeOID(c.Type) == value.Bytea {
		return c.X
	}
	return c
}

func (t *translator) respellElements(list *syntax.Array, to value.Parameter) {
	for i, x := range list.Elements {
		if nested, ok := x.(*syntax.Array); ok {
			t.respellElements(nested, to)
		} else if literal := literalOf(x, syntax.StringLiteral); literal != nil {
			list.Elements[i] = t.respell(literal, to)
		}
	}
}

// literalAs translates a string for a declared type.
func (t *translator) literalAs(literal *syntax.Literal, to *syntax.TypeName) syntax.Expr {
	switch {
	case isArrayType(to) && isArray(literal.Value):
		t.checkDimensions(literal.Value, len(to.Bounds))
		return t.arrayLiteral(literal.Value, inputOID(to))
	case typeOID(to) == value.Bytea:
		return t.byteaLiteral(literal.Value)
	case !isArrayType(to):
		return t.respell(literal, value.Parameter{OID: inputOID(to)})
	}
	return literal
}

// untypedString translates a string whose meaning depends on the type that its context gives it.
func untypedString(t *translator, literal *syntax.Literal) syntax.Node {
	if literal.Kind != syntax.StringLiteral || !t.isUntyped() || !t.isAmbiguous(literal.Value) {
		return literal
	}
	return t.withContextType(literal, func(to value.Parameter) syntax.Node {
		oid := to.OID
		switch text := literal.Value; {
		case oid == value.Bytea:
			return t.byteaLiteral(text)
		case value.IsArray(oid) && isArray(text):
			return t.typedArray(text, oid)
		case oid == value.JSON && t.isDocumentOperand(text):
			return castTo(literal, syntax.NewType("json"))
		case t.needsRespelling(text):
			return t.respell(literal, to)
		case oid == 0 && strings.HasPrefix(text, `\x`): // DuckDB rejects the other forms as a BLOB or a list
			return t.byteaOrText(literal)
		}
		return literal
	})
}

// isUntyped reports whether the current string has no declared type, and is not a pattern.
func (t *translator) isUntyped() bool {
	switch parent := t.Parent().(type) {
	case *syntax.Cast, *syntax.Interval, *syntax.Collate:
		return false
	case *syntax.Like:
		return t.IsAt(parent.X)
	case *syntax.Binary:
		return !regexOperators[parent.Op] || t.IsAt(parent.Left)
	case *syntax.ColumnDefault:
		for n := range t.Ancestors() {
			if column, ok := n.(*syntax.ColumnDef); ok {
				return column.Type() == nil
			}
		}
	}
	return true
}

// isAmbiguous reports whether DuckDB would not read the current string like PostgreSQL for some type.
func (t *translator) isAmbiguous(text string) bool {
	if t.needsRespelling(text) || t.isDocumentOperand(text) {
		return true
	}
	if strings.Contains(text, `\`) {
		if _, err := value.ParseBytea([]byte(text)); err == nil {
			return true
		}
	}
	if !isArray(text) {
		return false
	}
	_, err := parseArray(text)
	return err == nil
}

// isDocumentOperand reports whether the current string has a JSON document, and its operator exists for jsonb.
func (t *translator) isDocumentOperand(text string) bool {
	switch parent := t.Parent().(type) {
	case *syntax.In:
		return isDocument(text)
	case *syntax.Binary:
		return (isComparison(parent.Op) || containerOperators[parent.Op]) && isDocument(text)
	}
	return false
}

// byteaOrText makes a string such as '\x00' of unknown type text, which cannot be compared with a BLOB. It fails where
// text would be converted silently.
func (t *translator) byteaOrText(literal *syntax.Literal) syntax.Node {
	operator, isOperand := t.Parent().(*syntax.Binary)
	isConcatenated := isOperand && operator.Op == "||"
	precedesText := isConcatenated && resultTypes[rewrite.FunctionName(operator.Right)] == value.Text
	if precedesText {
		return castTo(literal, syntax.NewType("text"))
	}
	if storesValues(t.tree) || isConcatenated {
		return t.Fail(unsupported("cannot determine whether %.40s is bytea or text", syntax.Format(literal)).
			WithHint("add ::bytea or ::text"))
	}
	return castTo(literal, syntax.NewType("text"))
}

func storesValues(tree syntax.Stmt) bool {
	switch tree := tree.(type) {
	case *syntax.Query, *syntax.ExplainStmt:
		return false
	case *syntax.Utility:
		return tree.Verb != "COPY"
	}
	return true
}

func (t *translator) byteaLiteral(text string) syntax.Expr {
	bytes, err := value.ParseBytea([]byte(text))
	if err != nil {
		t.Fail(fault.Errorf(fault.BadInput, "invalid input syntax for type bytea: %.40q", text).
			WithHint(`write '\x00ff'`))
	}
	return &syntax.Literal{Kind: syntax.HexLiteral, Value: hex.EncodeToString(bytes)}
}
