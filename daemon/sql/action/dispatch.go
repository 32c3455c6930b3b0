package action

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Dispatch runs a client's action, and returns its encoded response. auth.Guard must have checked the caller's role
// against the declaration.
func (h Handlers) Dispatch(
	call context.Context, sess session.Session, e *engine.Engine, name string, body []byte,
) ([]byte, error) {
	call, sess = sess.Bind(call)
	run, known := h[name]
	if !known {
		return nil, fault.Errorf(fault.Unsupported, "no action %q; known: %s",
			name, strings.Join(slices.Sorted(maps.Keys(h)), ", "))
	}
	ctx := call
	a := wire.ActionNamed(name)
	if a.IsGatewayWrite() {
		ctx = auth.ForGatewayWrite(ctx)
	}
	res, err := run(ctx, sess, body)
	if err != nil {
		return nil, err
	}

	switch {
	case a.Role == credential.Admin && !a.Retry:
		Checkpoint(call, e, !routineActions[a.Name])
	case protectiveActions[a.Name]:
		Checkpoint(call, e, false /* wakesIdleDisks */)
	}
	return wire.EncodeResponse(res)
}

// routineActions are the administrative actions that scripts repeat. They wake no idle disk, because a recovery may
// safely undo them.
var routineActions = map[string]bool{
	wire.ActionCreateBackup.Name: true,
	wire.ActionVerifyBackup.Name: true,
	wire.ActionPruneBackups.Name: true,
	wire.ActionFollow.Name:       true,
	wire.ActionScrubDisk.Name:    true,
	wire.ActionClock.Name:        true,
	wire.ActionCreateToken.Name:  true,
	wire.ActionIssueCert.Name:    true,
}

// protectiveActions are the actions of users that end an access or set an object lock. They wake no idle disk, because
// any user can repeat them; a node always has an active disk.
var protectiveActions = map[string]bool{
	wire.ActionLogout.Name:      true,
	wire.ActionAlterBucket.Name: true,
}
