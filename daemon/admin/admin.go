// Package admin handles the actions that manage a lake: its nodes, disks, tiers, vaults, buckets, credentials and keys.
// It knows no port.
//
// Each file has one subject, as a type with only the dependencies that it needs. Its register method connects the
// actions of package wire to their handlers. Handlers get tables only from package access, which checks the caller.
package admin

import (
	"context"
	"log/slog"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/history"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/service/system"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
)

// Config has the dependencies of the handlers. All fields are required, unless they say otherwise.
type Config struct {
	Node, Cluster string // UUIDs
	Version       string // of this build
	Started       time.Time
	Logger        *slog.Logger

	Engine   *engine.Engine
	Peers    *peer.Client // nil without a cluster
	Clock    *clock.Guard
	Meters   *activity.Meters
	Tables   *ddl.Tables
	Auditor  *system.Auditor
	Logins   *Logins
	Backups  *backup.Service
	Archiver *archive.Archiver
	Buckets  *bucket.Service
	Iceberg  *iceberg.Service
	Loads    *loads.Service

	Ready      func() bool // reports whether the node has started
	Health     func(context.Context) wire.Health
	Reports    func(context.Context, *catalog.State) map[string]health.Report // by node UUID
	NodeStates func() (votes, gossip, held map[string]string)                 // fields of wire.Node, by node UUID
	AttachDisk func(peer.AttachDisk) (topology.DiskFacts, error)              // attaches a directory to this node
	RepairRate func() int64                                                   // in bytes per second

	// CheckStop returns an error if stopping a node would interrupt reads or writes.
	CheckStop func(context.Context, *catalog.State, *topology.Node) error

	// CheckRowLoss rejects an eviction that would lose rows.
	CheckRowLoss func(cmd catalog.Command, hint string) (*catalog.State, error)
}

// part is a group of related actions, such as those on disks, that registers their handlers.
type part interface{ register(action.Handlers) }

// Register adds the administrative actions.
func Register(h action.Handlers, c Config) {
	for _, p := range parts(c) {
		p.register(h)
	}
}

func parts(c Config) []part {
	e := c.Engine
	node := wire.Status{Version: c.Version, Node: c.Node, Cluster: c.Cluster, Started: c.Started}
	return []part{
		&status{catalog: e.Catalog, node: node, health: c.Health, ready: c.Ready, clock: c.Clock, logger: c.Logger},
		&nodes{
			engine:       e,
			self:         c.Node,
			peers:        c.Peers,
			checkStop:    c.CheckStop,
			states:       c.NodeStates,
			reports:      c.Reports,
			checkRowLoss: c.CheckRowLoss,
		},
		&disks{
			engine:       e,
			self:         c.Node,
			peers:        c.Peers,
			attachDisk:   c.AttachDisk,
			reports:      c.Reports,
			checkRowLoss: c.CheckRowLoss,
		},
		&stripes{engine: e},
		&retention{engine: e, self: c.Node, peers: c.Peers},
		versionLeases{e.Catalog},
		&tiers{engine: e, auditor: c.Auditor, archiver: c.Archiver, clock: c.Clock, repairRate: c.RepairRate},
		&vaultActions{catalog: e.Catalog, backups: c.Backups, archiver: c.Archiver, meters: c.Meters},
		&holds{catalog: e.Catalog},
		grants{e.Catalog},
		&tokens{catalog: e.Catalog, self: c.Node, peers: c.Peers},
		c.Logins,
		&rotation{catalog: e.Catalog, peers: c.Peers},
		&encryption{e},
		&laterRows{e, c.Buckets, c.Loads},
		&buckets{Service: c.Buckets, tables: c.Tables, archiver: c.Archiver, uploads: c.Iceberg},
		icebergWrites{c.Iceberg, history.Service{Cluster: c.Cluster}},
	}
}
