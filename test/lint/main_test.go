package lint

import (
	"log"
	"os"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// TestMain makes all paths relative to the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir(kit.Path()); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
