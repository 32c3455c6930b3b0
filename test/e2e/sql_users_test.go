package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestProcessPerUser: statements of each token run in a process of their own, from every port, and revoking the token ends it.
func TestProcessPerUser(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "lake")
	admin := filepath.Join(dir, "admin.pem")
	(&node{t: t}).tarn("cluster", "init", "--dir", dir)
	program, err := sqldPath()
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, dir, "--sqld", program, "--gossip", "127.0.0.1:0", "--postgres", "127.0.0.1:0")
	_, port, _ := net.SplitHostPort(n.announced("PostgreSQL"))
	processes := func() int {
		dirs, _ := os.ReadDir(filepath.Join(dir, "sqld")) // each has a spill directory
		return len(dirs)
	}

	for i, user := range []string{"ana", "ben"} {
		token := strings.TrimSpace(n.tarn("token", "create", user, "--role", "reader", "--cert", admin))
		connectTo(t, fmt.Sprintf("host=localhost port=%s user=same password=%s sslmode=require", port, token), "FROM range(1)", "SELECT * FROM pg_class")
		if got := processes(); got != i+1 {
			t.Fatalf("%d processes after the statements of %s", got, user)
		}
	}

	n.tarn("token", "revoke", "ana", "--cert", admin)
	for deadline := time.Now().Add(time.Minute); processes() != 1; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d processes after a token was revoked; want 1", processes())
		}
	}
}
