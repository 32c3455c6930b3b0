package postgres

import (
	"cmp"
	"os"
	"testing"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/worker"
)

// sqldPath is the tarn-sqld of the nodes. By default it is the test binary, so the tests need no earlier build.
var sqldPath = cmp.Or(os.Getenv("TARN_SQLD_BIN"), os.Args[0])

// TestMain is also the tarn-sqld that the nodes of these tests start.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "--spill-dir" {
		worker.Main(duck.Options{SpillDir: os.Args[2]})
	}
	os.Exit(m.Run())
}
