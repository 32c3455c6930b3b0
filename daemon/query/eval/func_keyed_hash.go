package eval

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// hashBytes is the length of a keyed hash before it is written in hexadecimal.
const hashBytes = 16

// keyedHash binds keyed_hash(text, key): HMAC-SHA256 (RFC 2104), truncated. Only masks have the function, and package
// rights adds the key.
func (b *Binder) keyedHash(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	if x.Typ().ID() != arrow.STRING {
		return nil, fault.Errorf(fault.InvalidArgument, "keyed_hash needs a string, not %s", TypeText(x.Typ()))
	}
	key, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}
	return b.fold(&funcNode{x: x, t: varchar, bytes: 2 * hashBytes, apply: neverFailing(func(x, out *Vec) {
		mac := hmac.New(sha256.New, []byte(key))
		out.Strs = Convert(x.Strs, func(value string) string {
			mac.Reset()
			mac.Write([]byte(value))
			return hex.EncodeToString(mac.Sum(nil)[:hashBytes])
		})
	})})
}
