package daemon

import (
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/tiering"
)

// vaultMeter measures the filesystems of vaults. A network mount may hang, so health reports only read the last result.
// It is safe for concurrent use.
type vaultMeter struct {
	guards sync.Map // a *tiering.Guard for each path, so that at most one call hangs there
	last   atomic.Pointer[[]health.DirReport]
}

const vaultMeasureTimeout = time.Second

// measure covers the directory vaults that have a name or a schedule, and that this node reaches.
func (m *vaultMeter) measure(view *catalog.State) {
	names := map[string]string{} // by location
	for _, s := range view.Vaults.Schedules() {
		names[s.Vault] = s.Vault
	}
	for _, v := range view.Vaults.All() {
		names[v.Place] = v.Name
	}

	var all []health.DirReport
	for _, path := range slices.Sorted(maps.Keys(names)) {
		if space, ok := m.spaceOf(path); ok {
			all = append(all, health.DirReport{Name: "vault " + names[path], Path: path, Space: space, IsVault: true})
		}
	}
	m.last.Store(&all)
}

func (m *vaultMeter) spaceOf(path string) (_ tiering.Space, ok bool) {
	if !filepath.IsAbs(path) {
		return tiering.Space{}, false
	}
	stored, _ := m.guards.LoadOrStore(path, tiering.NewGuard(tiering.Host, vaultMeasureTimeout))
	guard := stored.(*tiering.Guard)
	if entries, err := guard.ReadDir(path); err != nil || len(entries) == 0 {
		return tiering.Space{}, false // an empty mount point has the space of another filesystem
	}
	space, err := guard.Space(path)
	return space, err == nil
}

func (m *vaultMeter) reports() []health.DirReport {
	if last := m.last.Load(); last != nil {
		return *last
	}
	return nil
}
