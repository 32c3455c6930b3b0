package offline

import (
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// checkManifests checks the manifests beside the Raft log and on the disks. state is nil if the catalog is unreadable.
func (c *FsckReport) checkManifests(n offlineNode, disks []*tiering.Disk, state *catalog.State) {
	dirs := append(manifest.On(disks...), manifestDir(n.dir))
	check := manifestCheck{report: c, keys: n.keys, store: manifest.Offline(n.keys, dirs...)}
	if state != nil {
		check.current = state.Manifests().Names()
	}
	for _, d := range manifest.On(disks...) {
		names, err := recovery.ManifestsOn(n.keys, d.Disk())
		if err != nil {
			c.problem(recovery.Problem{
				Kind:  recovery.Damaged,
				Where: d.Disk().Dir(),
				What:  err.Error(),
				Next:  "start the node: new checkpoints replace the file",
			})
		}
		check.checkDirectory(d, names)
	}
	check.checkDirectory(manifestDir(n.dir), check.current)
}

type manifestCheck struct {
	report  *FsckReport
	keys    *crypt.Keyring
	store   *manifest.Store
	current []string // manifests of the newest catalog state
}

// checkDirectory verifies all copies in a directory, and reports missing copies of the required manifests.
func (m manifestCheck) checkDirectory(d manifest.Dir, required []string) {
	names, err := d.Names()
	if err != nil {
		m.report.problem(recovery.Problem{
			Kind:  recovery.Unreadable,
			Where: d.Path,
			What:  err.Error(),
			Next:  "check the directory's permissions and its disk",
		})
	}
	names = append(names, required...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		err := d.Verify(m.keys, name)
		if err == nil {
			continue
		}
		p := recovery.Problem{
			Kind:  recovery.Damaged,
			Where: filepath.Join(d.Path, name),
			What:  err.Error(),
			Next:  m.advice(name),
		}
		if tiering.IsNotExist(err) {
			p.Kind = recovery.Missing
		}
		m.report.problem(p)
	}
}

// advice returns the next step for a manifest with a damaged or missing copy.
func (m manifestCheck) advice(name string) string {
	if m.report.Catalog.Intact && !slices.Contains(m.current, name) {
		return "start the node: the catalog does not need this manifest, and new checkpoints replace it"
	}
	if _, err := m.store.Content(name); err == nil {
		return "start the node: a scrub replaces the copy"
	}
	return "start the node, which fetches a copy in a cluster, and replaces damaged checkpoints; " +
		"if the problem remains: tarn recover --from-checkpoint FILE, or restore a backup"
}
