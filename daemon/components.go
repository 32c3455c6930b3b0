package daemon

import (
	"context"
	"net/http"

	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
)

// Components are the inner parts of a running node, through which the tests of a feature inspect state and run jobs.
// They belong to the node, and bypass access control.
type Components struct {
	inspector

	ID       *nodedir.Dir
	Engine   *engine.Engine
	Services *Services
	Archiver *archive.Archiver
	Backups  *backup.Service
	Clock    *clock.Guard

	// DeleteOldRows runs the retention job once.
	DeleteOldRows func(context.Context) error

	// RegistryHandler returns a handler for the schema registry, which needs no HTTP port.
	RegistryHandler func() http.Handler
}

// Components returns the node's inner parts.
func (n *Node) Components() Components {
	return Components{
		inspector:       inspector{n},
		ID:              n.id,
		Engine:          n.engine,
		Services:        n.services,
		Archiver:        n.archiver,
		Backups:         n.backups,
		Clock:           n.clock,
		DeleteOldRows:   n.deleteOldRows,
		RegistryHandler: n.registryHandler,
	}
}
