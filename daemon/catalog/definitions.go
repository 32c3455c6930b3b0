package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// Definitions identifies the names, definitions and access rules of all tables and views within one process. States
// with equal Definitions differ at most in rows. Commits of rows do not change it.
type Definitions struct {
	names   namespace.Namespace
	altered *bool
	rights  *rights.State
}

// Definitions returns the identity of the state's definitions, in constant time.
func (s *State) Definitions() Definitions {
	return Definitions{s.Namespace, s.TableStore.altered, s.Rights}
}

// WithoutTemporary returns a read-only state in which system tables and temporary tables, views and schemas have no
// names, for a backup.
func (s *State) WithoutTemporary() *State {
	next := *s
	next.Namespace = s.Namespace.WithoutTemporary()
	return &next
}
