package node_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestStartIsLogged: the log says that a node starts, what the start waits for, and its end.
func TestStartIsLogged(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	n := testnode.Start(t, daemon.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	n.SetServing(false)
	n.LogWait(t.Context())
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`msg="the node is starting"`, `msg="the node is ready"`,
		`msg="the node is still starting" self=` + n.RunningConfig().Name + ` waits="serving: `,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %s:\n%s", want, &log)
		}
	}
}
