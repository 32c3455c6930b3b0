package objdef

import "github.com/tarnlake/tarn/api/expr"

// Mask replaces the values of all columns with a tag. A tag has at most one mask.
type Mask struct {
	Name   string     `json:"name"`
	Tag    string     `json:"tag"`
	Using  *expr.Expr `json:"using"`            // over the column MaskedValue
	Except []string   `json:"except,omitempty"` // roles that see the values
	Key    string     `json:"key,omitempty"`    // of keyed_hash; the node generates it
}
