package cli

import (
	"os"
	"testing"

	"github.com/tarnlake/tarn/console"
)

func TestMain(m *testing.M) {
	console.RunIfLoader()
	os.Exit(m.Run())
}
