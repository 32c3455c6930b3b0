package eval

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/schema"
)

// tokenNode computes has_token(x, token): whether token is one of the words of x.
type tokenNode struct {
	x     Node
	token string
}

// bindHasToken binds has_token(text, 'word').
func (b *Binder) bindHasToken(e *expr.Expr) (Node, error) {
	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	lit := literalOf(e.Args[1])
	switch {
	case x.Typ().ID() != arrow.STRING:
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %s is a %s, but has_token needs a string", e, e.Args[0], schema.TypeText(x.Typ())).
			WithHint("has_token(CAST(%s AS string), …)", e.Args[0])
	case lit != nil && lit.Kind == expr.Null:
		return &ConstNode{Nulls(arrow.FixedWidthTypes.Boolean, 1)}, nil
	case lit == nil || lit.Kind != expr.String:
		return nil, fault.Errorf(fault.Unsupported, "%s: the word of has_token must be a string literal", e)
	}

	tokens := index.Tokens(lit.Text)
	if len(tokens) != 1 {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: has_token searches for one word, but %s has %d", e, lit, len(tokens)).
			WithHint("%s", tokenHint(e.Args[0], tokens))
	}

	return fold(&tokenNode{x, tokens[0]}, x)
}

// tokenHint returns the error hint for a has_token argument that is not exactly one word.
func tokenHint(x *expr.Expr, tokens []string) string {
	if len(tokens) == 0 {
		return "a word consists of letters, combining marks and digits; use LIKE to search for arbitrary text"
	}
	all := make([]string, len(tokens))
	for i, t := range tokens {
		all[i] = (&expr.Expr{Op: expr.Call, Name: "has_token", Args: []*expr.Expr{x, expr.Str(t)}}).String()
	}
	return strings.Join(all, " AND ")
}

func (t *tokenNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (t *tokenNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := t.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	x = x.Expand()
	return boolVec(x.N, Fill(x.N, func(i int) bool { return index.TokenIn(x.Strs[i], t.token) }), x.Valid), nil
}

func (t *tokenNode) pred() *index.Pred {
	if col, ok := t.x.(*ColNode); ok {
		return col.leaf(index.HasToken, []byte(t.token))
	}
	return unknown
}
