package mysql

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/test/kit/valuetest"
)

// TestEveryTypeIsReplicated checks that replication has no conversions of its own.
func TestEveryTypeIsReplicated(t *testing.T) {
	rules := convert.Load
	replicate := func(b array.Builder) func([]byte) error { return new(source).Appender(cdc.Column{}, b) }
	for _, c := range valuetest.Columns() {
		for _, text := range c.Texts {
			if arrow.IsNested(c.Type.ID()) {
				continue // the source has no such values
			}
			if got, want := c.Append(replicate, text), c.Want(rules, text); got != want {
				t.Errorf("%s, %q: got %s; want %s", c.Name, text, got, want)
			}
		}
	}
}
