package admin

import (
	"context"
	"log/slog"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// status reports the health, clock and protocol of the cluster.
type status struct {
	catalog *replica.Catalog
	node    wire.Status // the fields that never change
	health  func(context.Context) wire.Health
	ready   func() bool
	clock   *clock.Guard
	logger  *slog.Logger
}

func (s *status) register(h action.Handlers) {
	action.Handle(h, wire.ActionStatus, s.status)
	action.Handle(h, wire.ActionWhoAmI, s.whoAmI)
	action.Handle(h, wire.ActionClock, s.setClock)
	action.Handle(h, wire.ActionFinalize, s.finalize)
}

func (s *status) status(ctx context.Context, _ wire.None) (wire.Status, error) {
	h := s.health(ctx)
	vaults := &s.catalog.View().Vaults
	return wire.Status{
		Version:      s.node.Version,
		Node:         s.node.Node,
		Cluster:      s.node.Cluster,
		Started:      s.node.Started,
		Ready:        s.ready() && h.Votes.Leader != "",
		Tables:       len(slices.DeleteFunc(access.Listed(ctx, s.catalog.View(), access.Describe), isCompanion)),
		Redundancy:   h.Summary,
		Health:       h,
		Protocol:     int(s.catalog.View().Protocol()),
		Standby:      s.standby(),
		Upgrade:      s.catalog.View().PendingUpgrade(),
		LastBackup:   vaults.LastBackup(),
		LastVerified: vaults.LastVerifiedBackup(),
		Schedules:    len(vaults.Schedules()),
		Maintenance:  s.maintenance(),
	}, nil
}

func (s *status) maintenance() (all []wire.Maintenance) {
	for _, n := range s.catalog.View().Topology.Nodes() {
		if n.InMaintenance(s.catalog.Now()) {
			all = append(all, wire.Maintenance{Node: n.Name, Until: n.MaintenanceUntil})
		}
	}
	return all
}

func (s *status) standby() *wire.Standby {
	f := s.catalog.View().Following()
	if f == nil {
		return nil
	}
	return &wire.Standby{Vault: f.Vault, Backup: f.Backup, Time: f.Time}
}

func (s *status) whoAmI(ctx context.Context, _ wire.None) (wire.User, error) {
	who := access.Caller(ctx, s.catalog.View())
	return wire.User{
		ID:      auth.UserOf(ctx).Credential,
		Name:    access.CurrentUser(ctx, s.catalog.View()),
		Admin:   who.IsAdmin(),
		Cluster: s.node.Cluster,
		Standby: s.standby() != nil,
	}, nil
}

// setClock returns the time of the catalog's commit clock. With req.Set, it first resets that clock to wall-clock time.
func (s *status) setClock(ctx context.Context, req wire.SetClock) (wire.Clock, error) {
	if req.Set {
		_, err := s.catalog.Change(ctx, catalog.Command{Change: &catalog.SetClock{To: s.clock.Accept()}})
		if err != nil {
			return wire.Clock{}, err
		}
		s.logger.Info("the time of the catalog was set", "to", s.catalog.View().Time())
	}
	return wire.Clock{Catalog: s.catalog.View().Time(), Nodes: s.clock.Wall()}, nil
}

// finalize raises the cluster's protocol to the newest that all nodes support.
func (s *status) finalize(ctx context.Context, _ wire.None) (wire.Finalized, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.Finalized{}, err
	}
	from := int(view.Protocol())
	upgrade := view.PendingUpgrade()
	if upgrade == nil {
		return wire.Finalized{From: from, To: from}, nil
	}

	change := &catalog.FinalizeUpgrade{To: protocols.Protocol(upgrade.Protocol)}
	if _, err := s.catalog.Change(ctx, catalog.Command{Change: change}); err != nil {
		return wire.Finalized{}, err
	}
	s.logger.Info("the upgrade was finalized", "from", from, "to", upgrade.Protocol)
	return wire.Finalized{From: from, To: upgrade.Protocol}, nil
}

func isCompanion(t *catalog.Snapshot) bool { return t.Traits().IsCompanion() }
