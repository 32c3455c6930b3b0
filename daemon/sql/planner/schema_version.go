package planner

import (
	"context"
	"crypto/rand"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// schemaVersions names the definitions of the catalog for clients; see wire.ActionSchemaVersion. The zero value is
// ready for use.
type schemaVersions struct {
	mu          sync.Mutex
	definitions catalog.Definitions
	version     string
}

// of returns the schema version of a state. No version is used for two different definitions, on any node.
func (v *schemaVersions) of(state *catalog.State) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if definitions := state.Definitions(); definitions != v.definitions {
		v.definitions = definitions
		v.version = rand.Text()
	}
	return v.version
}

// schemaVersion handles wire.ActionSchemaVersion.
func (s *Planner) schemaVersion(ctx context.Context, sess session.Session, _ wire.None) (wire.SchemaVersion, error) {
	state, err := sess.State(ctx, s.engine.Catalog)
	if err != nil {
		return wire.SchemaVersion{}, err
	}
	return wire.SchemaVersion{Version: s.schemaVersions.of(state)}, nil
}

// checkSchemaVersion rejects a statement that was planned for another schema version. "" matches all versions.
func (s *Planner) checkSchemaVersion(ctx context.Context, sess session.Session, planned string) error {
	if planned == "" {
		return nil
	}
	current, err := s.schemaVersion(ctx, sess, wire.None{})
	if err == nil && current.Version != planned {
		return fault.Errorf(fault.InvalidArgument, "tables or views have changed since the statement was planned").
			WithState(wire.StalePlan)
	}
	return err
}
