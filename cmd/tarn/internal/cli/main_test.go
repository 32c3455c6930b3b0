package cli

import (
	"os"
	"testing"

	"github.com/tarnlake/tarn/daemon/port/console"
	"github.com/tarnlake/tarn/test/kit"
)

func TestMain(m *testing.M) {
	console.RunIfLoader()
	completionTimeout = kit.Patience
	os.Exit(m.Run())
}
