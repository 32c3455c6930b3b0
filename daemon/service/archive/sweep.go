package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

// usesVaults reports whether a table's storage policy may archive rows, or expire archived rows.
func usesVaults(t *catalog.Snapshot) bool {
	by := tablerules.PolicyOf(t.Options)
	return by != nil && (by.Vaults != nil || (by.Delete > 0 && t.Totals().Archived > 0))
}

// sweepLargeTables archives one window of each large table. After progress, the next run starts at once.
func (a *Archiver) sweepLargeTables(ctx context.Context) (err error) {
	a.windows.Step(a.Engine.Catalog.View, time.Now(), func(view *catalog.State, window *catalog.Snapshot) bool {
		copied, copying := a.copyWindow(ctx, view, window)
		view, window = a.refresh(window)
		err = errors.Join(err, a.commit(ctx, view, window))
		if _, left := a.refresh(window); copied || left.SegmentCount() < window.SegmentCount() {
			a.Wake()
			return true
		}
		return copying
	})
	return err
}

// maxBusy is how long a sweep waits for a vault to copy a window. After that the vault may hang, and must not stop the
// other vaults.
const maxBusy = time.Hour

// copyWindow copies a window's missing segments to the vaults. It reports whether it made progress, and whether a copy
// is still running.
func (a *Archiver) copyWindow(
	ctx context.Context, view *catalog.State, window *catalog.Snapshot,
) (copied, copying bool) {
	before := a.missing(ctx, view, window)
	used := slices.DeleteFunc(slices.Clone(view.Vaults.All()), func(v vaults.Vault) bool {
		return before[v.Name].isEmpty()
	})
	if len(used) == 0 {
		return false, false
	}
	a.serveAll(ctx, view, used, before)
	copying = slices.ContainsFunc(used, a.isBusy)

	view, window = a.refresh(window)
	after := a.missing(ctx, view, window)
	return slices.ContainsFunc(used, func(v vaults.Vault) bool {
		return after[v.Name].count() < before[v.Name].count()
	}), copying
}

func (a *Archiver) isBusy(v vaults.Vault) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.busy[v]) < maxBusy
}

// refresh returns the newest state, and its entries for the segments of a window. There are none unless the table is
// still large.
func (a *Archiver) refresh(window *catalog.Snapshot) (*catalog.State, *catalog.Snapshot) {
	view := a.Engine.Catalog.View()
	t, err := view.TableByID(window.ID)
	if err != nil || !t.IsLarge() {
		return view, window.Subset(nil)
	}
	if t == window.Whole() {
		return view, window
	}

	var live []*catalog.Segment
	for old := range window.All() {
		if seg := t.Segment(old.ID); seg != nil {
			live = append(live, seg)
		}
	}
	return view, t.Subset(live)
}

// waitingBytes returns the size of the segments that have yet to be copied, by vault name.
func (a *Archiver) waitingBytes(ctx context.Context, view *catalog.State) map[string]int64 {
	bytes := map[string]int64{}
	for _, t := range view.Tables() {
		if !usesVaults(t) {
			continue
		}
		for window := range t.Windows {
			for name, m := range a.missing(ctx, view, window) {
				bytes[name] += bytesOf(m.segments)
			}
		}
	}
	return bytes
}
