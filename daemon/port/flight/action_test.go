package flight

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine"
)

func TestEveryActionHasAHandler(t *testing.T) {
	registered := New(Config{Engine: &engine.Engine{}, Metrics: prometheus.NewRegistry()}).service.handlers
	for _, a := range wire.Actions() {
		if registered[a.Name] == nil {
			t.Errorf("action %s has no handler: add it to the register method of a part", a.Name)
		}
	}
	if len(registered) != len(wire.Actions()) {
		t.Errorf("%d handlers for %d declared actions", len(registered), len(wire.Actions()))
	}
}
