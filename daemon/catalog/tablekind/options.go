package tablekind

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/tiering/policy"
)

// Override returns a table option's new value: changed, or old if changed is empty. wire.Auto resets the option to "".
func Override(old, changed string) string {
	switch changed {
	case "":
		return old
	case wire.Auto:
		return ""
	}
	return changed
}

// RemovesRows reports whether the storage policy in a table's options deletes or archives rows.
func RemovesRows(o wire.TableOptions) bool {
	p := ParsePolicy(o.StoragePolicy)
	return p != nil && (p.Delete != 0 || len(p.Vaults) > 0)
}

// ParsePolicy returns a stored storage policy, or nil if there is none or it is invalid.
func ParsePolicy(text string) *policy.Policy {
	if text == "" || text == wire.Auto {
		return nil
	}
	p, err := policy.Parse(text)
	if err != nil {
		return nil
	}
	return p
}
