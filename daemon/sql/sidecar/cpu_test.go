package sidecar

import (
	"testing"

	"github.com/tarnlake/tarn/internal/progress"
)

func TestStatementIsChargedForItsProcess(t *testing.T) {
	var meter progress.Meter
	_, err := ask(progress.With(t.Context(), &meter), newSidecar(t), "one")
	if err != nil || meter.Usage().CPU == 0 {
		t.Errorf("got CPU time %v, %v", meter.Usage().CPU, err)
	}
}
