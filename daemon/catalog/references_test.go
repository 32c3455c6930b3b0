package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/manifesttest"
)

func TestPagesHaveAllFieldsOfAReference(t *testing.T) {
	manifesttest.CheckCode(t, manifesttest.Filled[segmentRef](), (*segmentRef).code)
}
