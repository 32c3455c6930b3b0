package admin

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/crypt"
)

// encryption shows and rotates the keys for encryption at rest.
type encryption struct{ engine *engine.Engine }

func (s *encryption) register(h action.Handlers) {
	action.Handle(h, wire.ActionKeyStatus, s.status)
	action.Handle(h, wire.ActionKeyRotate, s.rotate)
	action.Handle(h, wire.ActionKeyConfirm, s.confirm)
}

var errNotEncrypted = fault.Errorf(fault.InvalidArgument, "the lake was created without encryption, so it has no keys").
	WithHint("take a backup, and restore it in a new lake that has --master-key")

func (s *encryption) status(ctx context.Context, _ wire.None) (wire.KeyStatus, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil || !view.Keys.IsEncrypted() {
		return wire.KeyStatus{}, err
	}

	keys := view.Keys
	status := wire.KeyStatus{
		Encrypted: true,
		MasterKey: keys.Ring.MasterText(),
		Saved:     keys.CheckSaved(keys.Ring) == nil,
		Revision:  keys.Ring.Revision,
		Changed:   keys.Changed,
		LakeKeys:  len(keys.Ring.Keys),
		ActiveKey: keys.Active.String(),
		Outdated:  append(outdatedNodes(view), outdatedVaults(view)...),
	}
	if keys.Active != keys.Ring.Newest {
		status.NextKey = keys.Ring.Newest.String()
	}
	for _, file := range crypt.Files(s.engine.Keys.Master()) {
		path, err := filepath.Abs(file)
		if err != nil {
			return status, err
		}
		status.KeyFiles = append(status.KeyFiles, path)
	}
	return status, nil
}

func outdatedNodes(view *catalog.State) (all []wire.OldRing) {
	for _, n := range view.Topology.Nodes() {
		if note := view.Keys.Nodes[n.ID]; note.Revision != view.Keys.Ring.Revision && !n.LockedOut() {
			all = append(all, wire.OldRing{
				Place:  "node " + n.Name,
				Reason: cmp.Or(note.Problem, "the node is "+string(n.State)+", and has not stored the key ring yet"),
			})
		}
	}
	return all
}

// outdatedVaults returns the vaults with backups or archived rows that have an earlier revision of the key ring.
func outdatedVaults(view *catalog.State) (all []wire.OldRing) {
	named := view.Vaults.All()
	for _, v := range named {
		if revision, isArchive := view.Keys.Archives[v.Name]; isArchive && revision != view.Keys.Ring.Revision {
			all = append(all, wire.OldRing{
				Place:  "vault " + v.Name,
				Reason: "to store the key ring, run: tarn vault verify " + v.Name,
			})
		}
	}
	for _, last := range view.Vaults.LastBackups() {
		if last.KeyRing == view.Keys.Ring.Revision {
			continue
		}
		place := "the vault with backup " + last.Backup.Name
		if i := slices.IndexFunc(named, func(v vaults.Vault) bool { return v.ID == last.Vault }); i >= 0 {
			place = "vault " + named[i].Name
		}
		all = append(all, wire.OldRing{
			Place:  place,
			Reason: "the next backup stores the key ring, if the node has the master keys of all rings in the vault",
		})
	}
	return all
}

func (s *encryption) rotate(ctx context.Context, _ wire.None) (wire.KeyStatus, error) {
	if s.engine.Keys.Keys == nil {
		return wire.KeyStatus{}, errNotEncrypted
	}
	if err := s.engine.Keys.Rotate(ctx, rekeyStep); err != nil {
		return wire.KeyStatus{}, err
	}
	return s.status(ctx, wire.None{})
}

// confirm accepts the master key of the key ring, or the key that the next rotation on this node would use.
func (s *encryption) confirm(ctx context.Context, req wire.ConfirmKey) (wire.None, error) {
	if s.engine.Keys.Keys == nil {
		return wire.None{}, errNotEncrypted
	}
	given := crypt.Fingerprint(req.Proof)
	if given != s.engine.Keys.Ring().Master {
		current, err := crypt.CurrentMaster(ctx, s.engine.Keys.Master())
		if err != nil {
			return wire.None{}, err
		}
		if given != current {
			return wire.None{}, fault.Errorf(fault.InvalidArgument,
				"the copy is master key %s, but the node's master key is %s", given, current).
				WithHint("save the first key of the node's key file again")
		}
	}
	_, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ConfirmMasterKey{Fingerprint: given}})
	return wire.None{}, err
}
