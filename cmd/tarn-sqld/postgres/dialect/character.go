package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A value of char(n) has no trailing spaces in Tarn, which is right for keys, groups, sorts and most functions. The
// rules here trim what it is compared with, and pad it where PostgreSQL sees the padding:
//
//	c = 'ab  ' OR c LIKE '%b'   →   c = 'ab' OR rpad(c, 5, ' ') LIKE '%b'

// perhapsChar is the declared type of a column that is either char(n) or text; see columnFacts.behindBarrier.
const perhapsChar = "char or text"

// severalLengths is the declared length of an expression whose values come from char(n) with different n.
const severalLengths = -1

// castPadding has the characters that a cast to char(n) trims. The second space tells the cast from a call of rtrim in
// a stored view.
const castPadding = "  "

func errUnknownPadding(x syntax.Expr) error {
	return unsupported("%.60s depends on the padding of a char value whose length is unknown", syntax.Format(x)).
		WithHint("cast the value to text or to char(n)")
}

// characterComparison trims the operands of a comparison with char(n). One with text compares as text.
func characterComparison(t *translator, x syntax.Expr) syntax.Node {
	operands := comparedOperands(x)
	if !t.mayCompareWithPadding(operands) {
		return x
	}
	visible := t.scope()
	typeOf := func(x *syntax.Expr) string { return t.binder().declaredType(visible, *x).Name }
	types := map[string]bool{}
	for _, operand := range operands {
		types[typeOf(operand)] = true
	}
	if !types[schema.DeclaredChar] && !types[perhapsChar] {
		return x
	}

	call, isCall := x.(*syntax.Call)
	hasCommonType := isCall && !call.Name.Is("nullif")
	if hasCommonType && typeOf(&x) != perhapsChar {
		if typeOf(&x) == schema.DeclaredChar {
			t.trimAlternatives(call, visible)
		}
		return x
	}

	for _, operand := range operands {
		if typeOf(operand) == schema.DeclaredVarchar || t.isPaddedConstant(*operand) {
			if types[perhapsChar] {
				return t.Fail(errUnknownPadding(x))
			}
			*operand = t.withoutPadding(*operand)
		}
	}
	return x
}

// trimAlternatives converts the operands of coalesce, greatest or least to char, which is the type of the first one.
func (t *translator) trimAlternatives(call *syntax.Call, visible *scope) {
	for i, x := range call.Args {
		switch {
		case t.isPaddedConstant(x):
			call.Args[i] = t.withoutPadding(x)
		case !isConstant(x) && t.binder().declaredType(visible, x).Name != schema.DeclaredChar:
			call.Args[i] = asCharacter(x)
		}
	}
}

// asCharacter converts text to char without a length.
func asCharacter(x syntax.Expr) syntax.Expr {
	return syntax.NewCall("rtrim", x, syntax.NewString(castPadding))
}

// characterJoin refuses USING and NATURAL for char(n) and varchar, because they have no operand that could be trimmed.
func characterJoin(t *translator, join *syntax.JoinedTable) syntax.Node {
	if !join.Natural && len(join.Using) == 0 {
		return join
	}
	left := t.binder().columnsOf(join.Left)
	right := t.binder().columnsOf(join.Right)
	for _, name := range bind.CommonNames(join, left, right) {
		l := findColumnIn(left, syntax.NewColumn(name)).Value
		r := findColumnIn(right, syntax.NewColumn(name)).Value
		types := setOf(l.declared.Name, r.declared.Name)
		mayHaveChar := types[schema.DeclaredChar] || types[perhapsChar]
		if mayHaveChar && types[schema.DeclaredVarchar] {
			return t.Fail(unsupported("USING and NATURAL cannot join char(n) and varchar, as in the column %q", name).
				WithHint("use ON"))
		}
	}
	return join
}

// comparedOperands returns the places of the values that an expression compares with each other.
func comparedOperands(x syntax.Expr) (operands []*syntax.Expr) {
	switch x := x.(type) {
	case *syntax.Binary:
		if isComparison(x.Op) {
			return []*syntax.Expr{&x.Left, &x.Right}
		}
	case *syntax.Between:
		return []*syntax.Expr{&x.X, &x.Low, &x.High}
	case *syntax.In:
		return append(placesOf(x.List), &x.X, asScalar(x.Query))
	case *syntax.Quantified:
		if isComparison(x.Op) {
			return []*syntax.Expr{&x.X, &x.Array, asScalar(x.Query)}
		}
	case *syntax.Case:
		if x.X == nil {
			return nil
		}
		for _, when := range x.Whens {
			operands = append(operands, &when.Condition)
		}
		return append(operands, &x.X)
	case *syntax.Call:
		if x.Name.Is("nullif", "greatest", "least", "coalesce") {
			return placesOf(x.Args)
		}
	}
	return operands
}

func placesOf(list []syntax.Expr) (places []*syntax.Expr) {
	for i := range list {
		places = append(places, &list[i])
	}
	return places
}

// asScalar returns a place with a subquery that shares a query, or with nil.
func asScalar(query *syntax.Query) *syntax.Expr {
	var x syntax.Expr
	if query != nil {
		x = &syntax.Subquery{Query: query}
	}
	return &x
}

// mayCompareWithPadding saves the lookup of the tables for conditions such as id = $1.
func (t *translator) mayCompareWithPadding(operands []*syntax.Expr) bool {
	variables := 0
	for _, place := range operands {
		x := syntax.Unparen(*place)
		c, isCast := x.(*syntax.Cast)
		if isCast && characterType(c.Type).Name == schema.DeclaredVarchar && isConstant(c.X) {
			x = c.X
		}
		if t.isPaddedConstant(x) {
			return true
		}
		if mayBeCharacter(x) {
			variables++
		}
	}
	return variables > 1
}

func mayBeCharacter(x syntax.Expr) bool {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.ColumnRef, *syntax.Subquery:
		return true
	case *syntax.Cast:
		return characterType(x.Type).Name != ""
	}
	return slices.ContainsFunc(alternativesOf(x), mayBeCharacter)
}

// isPaddedConstant reports whether x is a string or a parameter that ends with a space.
func (t *translator) isPaddedConstant(x syntax.Expr) bool {
	text, _ := syntax.StringValue(x)
	return strings.HasSuffix(text, " ") || hasPadding(t.parameter(x))
}

// hasPadding reports whether a parameter value, which may be nil, has a string that ends with a space.
func hasPadding(values arrow.Array) bool {
	switch values := values.(type) {
	case *array.List:
		return hasPadding(values.ListValues())
	case *array.String:
		for i := range values.Len() {
			if strings.HasSuffix(values.Value(i), " ") {
				return true
			}
		}
	}
	return false
}

// withoutPadding trims a string, the elements of an array parameter, or the result of a subquery.
func (t *translator) withoutPadding(x syntax.Expr) syntax.Expr {
	if text, ok := syntax.StringValue(x); ok {
		return syntax.NewString(strings.TrimRight(text, " "))
	}
	if _, ok := t.parameter(x).(*array.List); ok {
		return eachElement(x, trimSpaces)
	}
	if sub, ok := x.(*syntax.Subquery); ok {
		rows := syntax.SelectAll(&syntax.DerivedTable{Query: new(*sub.Query), Alias: syntax.NewAlias("_rows", "_s")})
		rows.Items[0].X = trimSpaces(syntax.NewColumn("_s"))
		*sub.Query = syntax.Query{Body: rows}
		return sub
	}
	return trimSpaces(x)
}

func trimSpaces(x syntax.Expr) syntax.Expr { return syntax.NewCall("rtrim", x, syntax.NewString(" ")) }

// eachElement applies a function to the elements of an array.
func eachElement(list syntax.Expr, f func(syntax.Expr) syntax.Expr) syntax.Expr {
	return syntax.NewCall("list_transform", list,
		&syntax.Lambda{Params: []syntax.Ident{syntax.NewIdent("_s")}, Body: f(syntax.NewColumn("_s"))})
}

// characterPadding pads a value of char(n) for the operators and functions that do not cast it to text first.
func characterPadding(t *translator, x syntax.Expr) syntax.Node {
	if rewrite.Is[*syntax.Paren](x) || !t.seesPadding() || !mayBeCharacter(x) {
		return x
	}
	declared := t.binder().declaredType(t.scope(), x)
	hasSeveralLengths := declared == schema.DeclaredType{Name: schema.DeclaredChar, Length: severalLengths}
	if declared.Name == perhapsChar || hasSeveralLengths {
		return t.Fail(errUnknownPadding(x))
	}
	if declared.Name != schema.DeclaredChar || declared.Length == 0 {
		return x
	}
	return syntax.NewCall("rpad", x, syntax.NewInt(declared.Length), syntax.NewString(" "))
}

// seesPadding reports whether the parent's result would depend on trailing spaces of the current value.
func (t *translator) seesPadding() bool {
	switch parent := t.Parent().(type) {
	case *syntax.Like:
		pattern, _ := syntax.StringValue(parent.Pattern)
		ignoresEnd := strings.HasSuffix(pattern, "%") && !strings.ContainsAny(pattern, ` _\|[`) && parent.Escape == nil
		return t.IsAt(parent.X) && !ignoresEnd
	case *syntax.Binary:
		return t.IsAt(parent.Left) && (regexOperators[parent.Op] || likeKeywords[parent.Op] != "")
	case *syntax.Quantified:
		return t.IsAt(parent.X) && !isComparison(parent.Op)
	case *syntax.Array, *syntax.Row:
		return t.isPrintedElement()
	case *syntax.OrderItem: // with DISTINCT, a key must stay equal to the argument
		call, isCall := slices.Collect(t.Ancestors())[1].(*syntax.Call)
		return isCall && call.Distinct && call.Name.Is("array_agg") && t.isPrintedElement()
	case *syntax.Call:
		isFirst := len(parent.Args) > 0 && t.IsAt(parent.Args[0])
		switch name := strings.TrimPrefix(rewrite.FunctionName(parent), "pg_"); name {
		case "array_agg":
			return isFirst && t.isPrintedElement()
		case "concat_ws", "format":
			return !isFirst
		default:
			return name == "concat" || name == "octet_length" || buildsJSON(name)
		}
	}
	return false
}

// isPrintedElement reports whether the array or row that the parent builds becomes text or JSON.
func (t *translator) isPrintedElement() bool {
	for n := range t.Ancestors() {
		name := strings.TrimPrefix(rewrite.FunctionName(n), "pg_")
		isContainer := rewrite.Is[*syntax.Array](n) || rewrite.Is[*syntax.Row](n) || name == "array_agg"
		if n == t.Parent() || isContainer {
			continue
		}
		if c, isCast := n.(*syntax.Cast); isCast {
			return typeOID(c.Type) == value.Text
		}
		return name == "array_to_string" || name == "concat" || buildsJSON(name)
	}
	return false
}

// buildsJSON reports whether a function converts its arguments to JSON. The other JSON functions take keys as text.
func buildsJSON(function string) bool {
	collects := strings.Contains(function, "_build_") || strings.HasSuffix(function, "_agg")
	return strings.Contains(function, "to_json") || (strings.HasPrefix(function, "json") && collects)
}

// declaredType returns the type of an expression if it is char(n) or varchar(n).
func (b *scopeBinder) declaredType(visible *scope, x syntax.Expr) (declared schema.DeclaredType) {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.ColumnRef:
		return findColumn(visible, x).Value.declared
	case *syntax.Cast:
		return characterType(x.Type)
	case *syntax.Call:
		if padding, _ := stringArgument(x, 1); x.Name.Is("rtrim") && padding == castPadding {
			declared.Name = schema.DeclaredChar
			if left := rewrite.Arguments(x.Args[0], "left"); len(left) == 2 {
				declared.Length, _ = strconv.Atoi(syntax.Canonical(left[1]))
			}
			return declared
		}
	case *syntax.Subquery:
		if x.Kind == syntax.ScalarSubquery {
			return b.onlyColumn(x).declared
		}
	}

	// As in PostgreSQL, the first alternative with a type decides. It keeps its length only if all agree.
	alternatives := slices.DeleteFunc(alternativesOf(x), func(x syntax.Expr) bool { return x == nil || isNull(x) })
	lengths := map[int]bool{}
	for _, other := range slices.Backward(alternatives) {
		own := b.declaredType(visible, other)
		lengths[own.Length] = true
		if !isConstant(other) {
			declared = own
		}
	}
	if len(lengths) > 1 {
		declared.Length = severalLengths
	}
	return declared
}

func isConstant(x syntax.Expr) bool {
	x = syntax.Unparen(x)
	return rewrite.Is[*syntax.Literal](x) || rewrite.Is[*syntax.Param](x)
}

// alternativesOf returns a new list of the operands that an expression may return unchanged. Some may be nil.
func alternativesOf(x syntax.Expr) (alternatives []syntax.Expr) {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Case:
		alternatives = append(alternatives, x.Else)
		for _, when := range x.Whens {
			alternatives = append(alternatives, when.Result)
		}
	case *syntax.Call:
		if x.Name.Is("coalesce", "greatest", "least") {
			return slices.Clone(x.Args)
		}
		if len(x.Args) > 0 && x.Name.Is("nullif", "min", "max", "lag", "lead", "first_value", "last_value") {
			return []syntax.Expr{x.Args[0]}
		}
	}
	return alternatives
}

// characterType returns a type, which may be nil, if it is char(n) or varchar(n).
func characterType(n *syntax.TypeName) schema.DeclaredType {
	if n == nil || isArrayType(n) {
		return schema.DeclaredType{}
	}
	name := pgfunc.InternalTypeName(n)
	if name != schema.DeclaredChar && name != schema.DeclaredVarchar {
		return schema.DeclaredType{}
	}
	length, _ := pgfunc.TypeModifier(n)
	return schema.DeclaredType{Name: name, Length: length}
}

// nationalString gives N'ab ' its type, which is char. That matters only if the string has trailing spaces.
func nationalString(_ *translator, literal *syntax.Literal) syntax.Node {
	if !IsPaddedNational(literal) {
		return literal
	}
	return syntax.NewCast(syntax.NewString(literal.Value), syntax.NewType(schema.DeclaredChar))
}

// IsPaddedNational reports whether a literal has the prefix N and ends with a space.
func IsPaddedNational(literal *syntax.Literal) bool {
	return strings.HasSuffix(literal.Value, " ") && strings.IndexAny(literal.Written(), "Nn") == 0
}

// characterCast honours the length in a cast to varchar(n) or char(n), which DuckDB ignores.
func characterCast(_ *translator, c *syntax.Cast) syntax.Node {
	length, isLimited := characterLength(c)
	isTrimmed := pgfunc.InternalTypeName(c.Type) == schema.DeclaredChar
	fit := func(x syntax.Expr) syntax.Expr {
		if isLimited {
			x = syntax.NewCall("left", x, syntax.NewInt(length))
		}
		if isTrimmed {
			x = asCharacter(x)
		}
		return x
	}

	text, isText := syntax.StringValue(c.X)
	switch {
	case !isLimited && !isTrimmed:
		return c
	case isArrayType(c.Type):
		return eachElement(castTo(c.X, arrayType("text")), fit)
	case isText && !isLimited: // pg_dump writes the constants of defaults and checks like this
		return castTo(syntax.NewString(strings.TrimRight(text, " ")), syntax.NewType("text"))
	}
	return fit(castTo(c.X, syntax.NewType("text")))
}

// characterLength returns the length to which a cast truncates text. x::char means char(1), but char 'abc' does not.
func characterLength(c *syntax.Cast) (length int, isLimited bool) {
	if name := pgfunc.InternalTypeName(c.Type); name != "varchar" && name != "bpchar" {
		return 0, false
	}
	if length, ok := pgfunc.TypeModifier(c.Type); ok {
		return length, true
	}
	return 1, (c.Type.Name == "char" || c.Type.Name == "character") && c.Style != syntax.CastPrefix
}
