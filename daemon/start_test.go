package daemon

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

// TestStartIsLogged: the log says that a node starts, what the start waits for, and its end.
func TestStartIsLogged(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	n, err := Start(t.Context(), Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	n.serving.Store(false)
	n.monitor.logWait(t.Context())
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`msg="the node is starting"`, `msg="the node is ready"`, `msg="the node is still starting" self=` + n.cfg.Name + ` waits="serving: `} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %s:\n%s", want, &log)
		}
	}
}
