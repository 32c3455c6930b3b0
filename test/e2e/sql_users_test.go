package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestProcessPerUser: statements of each token run in a process of their own, from every port, and revoking the token
// ends it.
func TestProcessPerUser(t *testing.T) {
	t.Parallel()
	n := testproc.StartSecured(t, "--sqld", testproc.SQLD, "--postgres", "127.0.0.1:0")
	_, port, _ := net.SplitHostPort(n.Announced("PostgreSQL"))
	processes := func() int {
		dirs, _ := os.ReadDir(filepath.Join(n.Dir, "sqld")) // each has a spill directory
		return len(dirs)
	}

	for i, user := range []string{"ana", "ben"} {
		token := strings.TrimSpace(n.Tarn("token", "create", user, "--role", "reader"))
		connectTo(
			t,
			fmt.Sprintf("host=localhost port=%s user=same password=%s sslmode=require", port, token),
			"FROM range(1)",
			"SELECT * FROM pg_class",
		)
		if got := processes(); got != i+1 {
			t.Fatalf("%d processes after the statements of %s", got, user)
		}
	}

	n.Tarn("token", "revoke", "ana")
	kit.Await(t, "the end of the revoked token's process", func() bool { return processes() == 1 })
}
