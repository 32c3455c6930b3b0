package mysql

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pingcap/tidb/pkg/parser/ast"
	"github.com/pingcap/tidb/pkg/parser/opcode"
	literals "github.com/pingcap/tidb/pkg/parser/test_driver"
)

// literal is a constant in DDL.
type literal struct {
	text     string
	isString bool
	isBytes  bool // such as x'ff' and b'101'
}

// fillFor returns the cell that existing rows have in a new column with a default, which may be nil. It knows only
// plainly written constants, whose conversion is beyond doubt.
func (a attribute) fillFor(value ast.ExprNode) (cell []byte, isKnown bool) {
	constant, isConstant := value.(*literals.ValueExpr)
	var l literal
	switch {
	case a.IsGenerated || a.IsAutoIncrement:
	case value == nil || (isConstant && constant.Kind() == literals.KindNull):
		if !a.IsNotNull {
			return nil, true
		}
		l, isKnown = a.implicitDefault()
	default:
		l, isKnown = literalOf(value)
	}
	if !isKnown {
		return nil, false
	}
	text, isKnown := a.convert(l)
	return append([]byte{}, text...), isKnown
}

func (t dataType) implicitDefault() (_ literal, isKnown bool) {
	switch t.Kind {
	case kindInteger, kindDecimal, kindFloat, kindDouble, kindBit:
		return literal{text: "0"}, true
	case kindEnum:
		return literal{text: t.Labels[0], isString: true}, true
	}
	return literal{isString: true}, t.is(kindChar, kindVarchar, kindText, kindSet)
}

func literalOf(value ast.ExprNode) (_ literal, ok bool) {
	switch v := value.(type) {
	case *ast.UnaryOperationExpr:
		l, ok := literalOf(v.V)
		return literal{text: "-" + l.text}, ok && v.Op == opcode.Minus && !l.isString && !l.isBytes
	case *literals.ValueExpr:
		switch v.Kind() {
		case literals.KindString: // an introducer of another character set would change its meaning
			return literal{text: v.GetString(), isString: true},
				slices.Contains([]string{"", "utf8mb4"}, v.Type.GetCharset())
		case literals.KindBinaryLiteral:
			return literal{text: string(v.GetBytes()), isBytes: true}, true
		case literals.KindInt64, literals.KindUint64, literals.KindMysqlDecimal:
			return literal{text: fmt.Sprint(v.GetValue())}, true
		}
	}
	return literal{}, false
}

var (
	plainNumber = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	plainTimes  = map[kind]*regexp.Regexp{
		kindYear:     regexp.MustCompile(`^([12]\d{3})()$`),
		kindDate:     regexp.MustCompile(`^([1-9]\d{3}-\d\d-\d\d)()$`),
		kindTime:     regexp.MustCompile(`^(\d\d:\d\d:\d\d)(?:\.(\d+))?$`),
		kindDatetime: regexp.MustCompile(`^([1-9]\d{3}-\d\d-\d\d \d\d:\d\d:\d\d)(?:\.(\d+))?$`),
	}
)

// convert returns the cell of a literal.
func (t dataType) convert(l literal) (cell string, ok bool) {
	isASCII := !strings.ContainsFunc(l.text, func(r rune) bool { return r >= utf8.RuneSelf })
	switch {
	case t.is(kindInteger, kindDecimal, kindFloat, kindDouble, kindBit):
		return t.convertNumber(l)
	case t.is(kindEnum, kindSet):
		return l.text, l.isString && (isASCII || t.Charset == "utf8mb4") &&
			(slices.Contains(t.Labels, l.text) || (t.Kind == kindSet && l.text == ""))
	case t.is(kindChar, kindVarchar, kindText):
		fits := int64(utf8.RuneCountInString(l.text)) <= t.Size
		if !t.isBinary() {
			if t.Kind == kindChar {
				l.text = strings.TrimRight(l.text, " ")
			}
			return l.text, fits && l.isString && ((isASCII && t.Charset != "swe7") || t.Charset == "utf8mb4")
		}
		size := 0
		if t.Kind == kindChar {
			size = int(t.Size)
		}
		return string(appendHex(nil, []byte(l.text), size)), fits && (l.isBytes || (l.isString && isASCII))
	case plainTimes[t.Kind] == nil || l.isBytes:
		return "", false
	}
	parts := plainTimes[t.Kind].FindStringSubmatch(l.text)
	if parts == nil || len(parts[2]) > t.Scale {
		return "", false
	}
	return strings.TrimSuffix(parts[1]+"."+(parts[2] + "000000")[:t.Scale], "."), true
}

func (t dataType) convertNumber(l literal) (cell string, ok bool) {
	if l.isBytes {
		return new(big.Int).SetBytes([]byte(l.text)).String(), t.Kind == kindBit
	}
	if !plainNumber.MatchString(l.text) || (t.Kind == kindBit && l.isString) {
		return "", false
	}
	exact, _ := new(big.Rat).SetString(l.text)
	if t.is(kindFloat, kindDouble) {
		v, err := strconv.ParseFloat(l.text, 64)
		return string(appendFloat(nil, v, t.floatBits())), err == nil && t.Size == 0 && (v != 0 || l.text[0] != '-')
	}
	digits, _ := exact.FloatPrec()
	return exact.FloatString(t.Scale), digits <= t.Scale
}
