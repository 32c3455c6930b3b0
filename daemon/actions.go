package daemon

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/admin"
	"github.com/tarnlake/tarn/daemon/service/segments"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// registerActions connects the actions of package wire to their handlers. The Flight port adds wire.ActionCancel.
func (n *Node) registerActions(s *Services) {
	h := s.Actions
	s.SQL.Register(h)
	s.System.Register(h)
	segments.Register(h, n.id.Cluster, n.engine, s.SQL.Planner, s.auditor)
	admin.Register(h, n.adminConfig(s))
	action.Handle(h, wire.ActionConsoleLink, n.consoleLink)

	action.Handle(h, wire.ActionReplay, s.Topics.Replay)
	action.Handle(h, wire.ActionNextChanges, s.feeds.Next)
	action.Handle(h, wire.ActionCreateWebhook, s.webhooks.Create)
	action.Handle(h, wire.ActionDropWebhook, s.webhooks.Drop)
	action.Handle(h, wire.ActionSkipWebhook, s.webhooks.Skip)
	action.Handle(h, wire.ActionWebhooks, s.webhooks.List)

	action.Handle(h, wire.ActionCheckFiles, s.Loads.Check)
	action.Handle(h, wire.ActionListLoads, s.Loads.List)
	action.Handle(h, wire.ActionSetRemote, s.copies.SetRemote)
	action.Handle(h, wire.ActionRemoveRemote, s.copies.RemoveRemote)
	action.Handle(h, wire.ActionRemotes, s.copies.Remotes)

	action.Handle(h, wire.ActionPurge, s.purges.Begin)
	action.Handle(h, wire.ActionCountPurge, s.purges.Count)
	action.Handle(h, wire.ActionReceipts, s.purges.Receipts)
	action.Handle(h, wire.ActionAcknowledgePurge, s.purges.Acknowledge)
}

func (n *Node) adminConfig(s *Services) admin.Config {
	return admin.Config{
		Node:         n.id.Node,
		Cluster:      n.id.Cluster,
		Version:      n.cfg.Version,
		Started:      n.started,
		Logger:       n.cfg.Logger,
		Engine:       n.engine,
		Peers:        n.peers(),
		Clock:        n.clock,
		Meters:       &n.meters,
		Tables:       s.SQL.Tables,
		Auditor:      s.auditor,
		Logins:       s.logins,
		Backups:      n.backups,
		Archiver:     n.archiver,
		Buckets:      s.Buckets,
		Iceberg:      s.iceberg,
		Loads:        s.Loads,
		Ready:        n.serving.Load,
		Health:       n.monitor.health,
		Reports:      n.monitor.reports,
		NodeStates:   n.monitor.nodeStates,
		AttachDisk:   n.disks.attachDisk,
		RepairRate:   n.disks.repairRate,
		CheckStop:    n.monitor.checkStop,
		CheckRowLoss: n.leader.CheckRowLoss,
	}
}
