package offline

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/test/kit"
)

func TestCheckReplica(t *testing.T) {
	state := catalog.NewState()
	for name, c := range map[string]struct {
		replica replica.Contents
		want    fault.Code
	}{
		"usable":        {replica.Contents{State: state, Node: "n", Cluster: "c", Last: 1}, ""},
		"damaged":       {replica.Contents{Problems: []error{errors.New("gap")}}, fault.Corrupt},
		"other node":    {replica.Contents{State: state, Node: "x", Cluster: "c", Last: 1}, fault.Conflict},
		"other cluster": {replica.Contents{State: state, Node: "n", Cluster: "x", Last: 1}, fault.Conflict},
		"empty":         {replica.Contents{State: state, Node: "n", Cluster: "c"}, fault.InvalidArgument},
	} {
		err := checkReplica(&c.replica, nodedir.Identity{Node: "n", Cluster: "c"})
		if (err == nil) != (c.want == "") || (err != nil && !fault.IsCode(err, c.want)) {
			t.Errorf("%s: got %v; want code %q", name, err, c.want)
		}
	}
}

func TestConfirmationNeedsClusterID(t *testing.T) {
	for typed, ok := range map[string]bool{"c1": true, "c": false, "": false, "yes": false} {
		err := checkConfirmation(func(RecoveryPlan) (string, error) { return typed, nil }, RecoveryPlan{Cluster: "c1"})
		if (err == nil) != ok {
			t.Errorf("%q: %v", typed, err)
		}
	}
}

// A file that root had replaced would keep the node from starting.
func TestRootChangesNoNodeOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	ctx := t.Context()
	dir := t.TempDir()
	logger := slog.New(slog.DiscardHandler)
	kit.Must(InitCluster(ctx, nil, dir, logger))
	kit.NoError(t, os.Chown(filepath.Join(dir, nodedir.IdentityName), 54321, -1))

	errs := map[string]error{}
	decline := func(RecoveryPlan) (string, error) { return "", nil }
	_, errs["InitCluster"] = InitCluster(ctx, nil, dir, logger)
	_, errs["Rejoin"] = Rejoin(ctx, nil, dir, true, decline)
	_, errs["RecoverFromDisks"] = RecoverFromDisks(ctx, nil, dir, nil, decline)

	empty := t.TempDir()
	kit.NoError(t, os.Chown(empty, 54321, -1))
	_, errs["InitCluster in an empty directory"] = InitCluster(ctx, nil, empty, logger)
	_, errs["RecoverFromDisks in an empty directory"] = RecoverFromDisks(ctx, nil, empty, nil, decline)
	for command, err := range errs {
		if err == nil || !strings.Contains(fault.FromError(err).Hint, "sudo -u") {
			t.Errorf("%s: got %v; want the advice to run it as the node's user", command, err)
		}
	}
	kit.Must(Fsck(ctx, nil, dir, nil))
}

// TestRecoveryKeepsAFinalization recovers a state from before the protocol's marker, as the next release would.
func TestRecoveryKeepsAFinalization(t *testing.T) {
	n := offlineNode{dir: t.TempDir(), id: nodedir.Identity{Node: "n", Cluster: "c"}}
	marker := filepath.Join(nodedir.RaftDir(n.dir), fmt.Sprint("protocol-", protocols.NewestProtocol+1))
	kit.NoError(t, os.Mkdir(filepath.Dir(marker), 0o700))
	kit.NoError(t, os.WriteFile(marker, nil, 0o600))

	r := &catalogRecoverer{offlineNode: n, base: catalog.NewState()}
	kit.Must(r.run(t.Context(), func(p RecoveryPlan) (string, error) { return p.Cluster, nil }))
	if _, err := n.inspect(nil); !errors.Is(err, compat.ErrNewer) {
		t.Errorf("reading the recovered catalog: %v; want that it has the newer protocol", err)
	}
}
