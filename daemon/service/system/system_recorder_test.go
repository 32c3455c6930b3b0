package system

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
)

func TestStartingNodeKeepsItsSystemRows(t *testing.T) {
	r := &recorder{engine: new(engine.Engine), samples: []systable.Sample{{Name: "queries_per_second"}}}
	r.flushForReader(t.Context(), naming.MetricsTable)
	kit.WantEqual(t, "the buffered samples", len(r.samples), 1)
}
