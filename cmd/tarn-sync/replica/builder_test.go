package replica

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestStoredErrorsHaveNoValues(t *testing.T) {
	b := newBuilder([]schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int32}}, nil)
	b.table = "shop.t"
	misfit := b.append(cdc.Row{[]byte("Zed")})
	duplicate := fault.Errorf(fault.KeyExists, "key %s", "Zed").WithHint("delete Zed")
	shortened := fault.Errorf(fault.BadInput, "invalid name: %s", "Zed").WithRedacted("invalid name")
	cases := map[string]error{"try: --text-columns shop.t.n": misfit, "duplicate": duplicate, "invalid name": shortened}
	for want, err := range cases {
		if printed := errorText(err); !strings.Contains(printed, "Zed") {
			t.Errorf("printed %q; want the value", printed)
		}
		if stored := storedText(err); strings.Contains(stored, "Zed") || !strings.Contains(stored, want) {
			t.Errorf("stored %q; want %q and no value", stored, want)
		}
	}
}
