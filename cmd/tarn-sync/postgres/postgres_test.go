package postgres

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

func TestUnsupportedParameters(t *testing.T) {
	for _, name := range unsupportedParameters {
		_, err := Connect(t.Context(), cdc.Options{URL: "postgres:///shop?host=" + t.TempDir() + "&" + name + "=1"})
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), name+" is not supported") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
