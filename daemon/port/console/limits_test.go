package console

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestConsoleLimits(t *testing.T) {
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	b.post("/sql", "sql", strings.Repeat("SELECT 1;", maxStatements+1), "view", "table").has("1 to 100 statements")
	b.post("/sql", "sql", strings.Repeat("x", maxFormBytes)).has("a form may have 1024 KiB")

	kit.Long(t)
	b.upload("large.csv", strings.Repeat("x", maxUploadBytes)).has("may have up to 256")
}
