package relay

import (
	"context"
	"iter"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/sidecar"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
)

// TestFind expects a search that starts at the node that had a tarn-sqld last.
func TestFind(t *testing.T) {
	dir := t.TempDir()
	with := &Relay{Own: sidecar.New(sidecar.Config{Path: dir})}
	without := &Relay{Own: sidecar.New(sidecar.Config{Path: filepath.Join(dir, "missing")})}
	if node, ok := with.Find(t.Context()); node != "" || !ok {
		t.Errorf("with a local tarn-sqld: got %q, %v", node, ok)
	}

	r := &Relay{Own: without.Own, Others: func() []string { return []string{"a", "b", "c"} }}
	for _, step := range []struct{ installed, asked, want string }{
		{"", "abc", ""}, {"c", "abc", "c"}, {"ac", "c", "c"}, {"b", "cb", "b"},
	} {
		asked := ""
		r.Ask = func(ctx context.Context, node string, request []byte) iter.Seq2[[]byte, error] {
			asked += node
			other := map[bool]*Relay{true: with, false: without}[strings.Contains(step.installed, node)]
			return func(yield func([]byte, error) bool) {
				if err := other.Answer(ctx, session.Session{}, request, nil, nil); err != nil {
					yield(nil, err)
				}
			}
		}
		if node, ok := r.Find(t.Context()); node != step.want || ok != (node != "") || asked != step.asked {
			t.Errorf("%+v: found %q, %v after asking %q", step, node, ok, asked)
		}
	}
}

func TestModeForArchivedRowsIsRelayed(t *testing.T) {
	other := &Relay{Own: sidecar.New(sidecar.Config{Path: t.TempDir()})}
	var relayed session.Session
	inSnapshot := func(_ context.Context, sess session.Session, _ string, _ session.Func) error {
		relayed = sess
		return nil
	}
	r := &Relay{Ask: func(ctx context.Context, _ string, request []byte) iter.Seq2[[]byte, error] {
		kit.NoError(t, other.Answer(ctx, session.Session{}, request, inSnapshot, nil))
		return func(func([]byte, error) bool) {}
	}}

	sess := session.Session{Archived: wire.ArchivedSkip}
	kit.NoError(t, r.QueryInSnapshot(t.Context(), sess, "other", transport.Forward("FROM t"), nil))
	kit.WantEqual(t, "the mode", relayed.Archived, wire.ArchivedSkip)
}
