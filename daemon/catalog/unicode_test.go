package catalog

import (
	"strconv"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// TestEffectsIgnoreUnicodeTables keeps builds from two releases of Go from diverging. A character that only one of them
// knows must be treated like a letter that both know.
func TestEffectsIgnoreUnicodeTables(t *testing.T) {
	for _, name := range []string{"é", "\U00010d4a" /* a letter since Unicode 16 */, "\U00050000" /* not assigned */} {
		dated := &schema.Schema{Fields: []schema.Field{{Name: name, Type: arrow.FixedWidthTypes.Date32}}}
		kit.WantEqual(t, "a storage policy", kit.Must(tablerules.ResolvePolicy(dated, "cold")), "cold; by "+name)

		entry := (&PublishBucket{Prefix: name}).audit(nil, Result{})
		kit.WantEqual(t, "an audit entry", entry.Detail, "prefix "+strconv.QuoteToASCII(name))
	}

	view := &wire.View{Name: "v", Query: "SELECT 'é\U00010d4a'", Output: []string{"é\U00010d4a"}}
	s := NewState()
	s.Namespace = s.Namespace.WithView(view)
	kit.WantEqual(t, "the hash of a view", hashOfView(view), 0x52d3c1ff1cb8aa5f)
	kit.WantEqual(t, "its fingerprint", fingerprintOf(s, wire.ViewSource{Current: view.Name}), 0x520e0c0c84d8edd8)
}
