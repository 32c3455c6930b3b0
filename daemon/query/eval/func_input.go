package eval

import (
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// maxRespelledBytes is more than the text of any number, timestamp or interval that package convert prints.
const maxRespelledBytes = 80

// postgresInput binds pg_input(x, type, order); see convert.PostgresInput.
func (b *Binder) postgresInput(e *expr.Expr, x Node) (Node, error) {
	typeName, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}
	order, err := b.textArgument(e, 2)
	if err != nil {
		return nil, err
	}
	respell, err := convert.PostgresInput(typeName, order)
	if err != nil {
		return nil, err
	}

	apply := func(x, out *Vec, live Bits) error {
		out.Strs = make([]string, len(x.Strs))
		for i, text := range x.Strs {
			if x.Null(i) {
				continue
			}
			spelled, err := respell(text)
			if err != nil && isLive(x, i, live) {
				return err
			}
			out.Strs[i] = spelled
		}
		return nil
	}
	return b.fold(&funcNode{x: x, t: varchar, apply: apply, mayFail: true, bytes: textBytes(x) + maxRespelledBytes})
}
