package replica

import (
	"context"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
)

// TestReadDuringApply reads on a single node while a command is applied, which takes long if it is large.
func TestReadDuringApply(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.skipsDryRun = true // so that the entry is committed while the state machine is locked
	c := openCatalog(t, cfg)
	defer closeCatalog(t, c)
	propose(t, c, createTable("before"))
	if _, err := c.Read(t.Context()); err != nil { // by now all that is older is applied
		t.Fatal(err)
	}

	committed := c.raft.CommitIndex()
	c.fsm.applying.Lock()
	proposed := make(chan error, 1)
	go func() {
		_, err := c.Propose(auth.AsNode(t.Context()), createTable("during"))
		proposed <- err
	}()
	for c.raft.CommitIndex() == committed {
		time.Sleep(time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	s, err := c.Read(ctx)
	c.fsm.applying.Unlock()
	if err != nil {
		t.Fatalf("a read waited for a command that nobody has acknowledged: %v", err)
	}
	if _, err := s.Table("before"); err != nil {
		t.Error(err)
	}

	if err := <-proposed; err != nil {
		t.Fatal(err)
	}
	s, err = c.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Table("during"); err != nil {
		t.Error(err)
	}
}
