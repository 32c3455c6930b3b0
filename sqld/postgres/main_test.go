package postgres

import (
	"os"
	"testing"

	"github.com/tarnlake/tarn/sqld/duck"
	"github.com/tarnlake/tarn/sqld/worker"
)

// TestMain is also the tarn-sqld that the nodes of these tests start.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "--spill-dir" {
		worker.Main(duck.Options{SpillDir: os.Args[2]})
	}
	os.Exit(m.Run())
}
