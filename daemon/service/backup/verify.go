package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/tiering/vault"
)

// maxLostFiles limits the files that a report names.
const maxLostFiles = 1000

// verification collects the problems of some backups.
type verification struct {
	vault  Vault
	needs  Needs
	report wire.VaultReport
	rows   int64 // of the files, for the progress meter

	lost        []lostFile
	lostIndexes map[vault.Ref]int
	hasMoreLost bool
}

// lostFile is a missing or damaged file.
type lostFile struct {
	problem string
	backups int    // that need it
	newest  string // of these backups
}

func (v Vault) newVerification() *verification {
	return &verification{vault: v, needs: newNeeds(), lostIndexes: map[vault.Ref]int{}}
}

// VerifyBackups reads back the pages and files of one backup, or of all backups if name is "", and reports those that
// are missing or damaged. It repairs a page from its second copy, and makes the next backup copy lost files again.
// If the error satisfies vault.IsUnreadable, the report covers only the volumes that could be read.
func (v Vault) VerifyBackups(ctx context.Context, name string, meter *progress.Meter) (wire.VaultReport, error) {
	names, err := Names(v.Vault)
	if err != nil {
		return wire.VaultReport{}, err
	}
	names = slices.DeleteFunc(names, func(other string) bool { return name != "" && other != name })

	c := v.newVerification()
	if err := c.addBackups(ctx, names, v.Lists); err != nil {
		return c.report, err
	}
	err = errors.Join(c.readErasures(ctx), c.readFiles(ctx, meter), c.repairPages(ctx))
	c.reportLost(ctx, names)
	if len(c.report.Problems) > 0 {
		err = errors.Join(err, v.DiscardBaseline())
	}
	if vault.IsReadOnly(err) && ctx.Err() == nil {
		c.addProblem("the vault is write-protected, so its damage will not be repaired: " +
			"repeat this command when it can be written")
		return c.report, nil
	}
	return c.report, err
}

// ScrubResult is the outcome of Vault.Scrub.
type ScrubResult struct {
	vault.Scrubbed
	Problems      []string // of the newest backup; the next backup will not have them
	OlderProblems []string // of the other backups, if the newest has none
}

// Scrub verifies a part of a locked vault, and repairs pages; see vault.Vault.Scrub for the cursors.
func (v Vault) Scrub(ctx context.Context, after string, budgetBytes int64) (r ScrubResult, err error) {
	r.Scrubbed, err = v.Vault.Scrub(ctx, after, budgetBytes)
	if err != nil {
		return r, err
	}
	names, err := Names(v.Vault)
	if err != nil || len(names) == 0 {
		return r, err
	}
	baseline, err := v.ReadBaseline()
	if err != nil {
		return r, err
	}
	newest, err := v.readRestorable(ctx, names[0], nil)
	isComplete := err == nil && newest.digest == baseline.Backup
	if isComplete && r.Next != "" { // the end of a pass does not rely on the baseline
		return r, nil
	}

	c := v.newVerification()
	if err := c.findKnownDamage(ctx, names[0]); err != nil {
		return r, err
	}
	r.Problems = slices.Clone(c.report.Problems)
	if len(r.Problems) > 0 {
		if err := v.DiscardBaseline(); err != nil {
			return r, err
		}
	}
	if err := c.addBackups(ctx, names[1:], v.Has); err != nil { // their pages are repaired too
		return r, err
	}
	if len(r.Problems) == 0 {
		c.reportLost(ctx, names[1:])
		r.OlderProblems = c.report.Problems
	}
	return r, c.repairPages(ctx)
}

// readRestorable calls readExcept, and checks that the vault has the key ring that another lake needs for it.
func (v Vault) readRestorable(ctx context.Context, name string, except vault.Set) (*Backup, error) {
	b, err := v.readExcept(ctx, name, except)
	if err != nil || b.key == 0 {
		return b, err
	}
	return b, keystore.CheckVault(v.Vault, b.key)
}

func (c *verification) addProblem(format string, args ...any) {
	c.report.Problems = append(c.report.Problems, fmt.Sprintf(format, args...))
}

func (c *verification) addLost(file vault.Ref, problem string) {
	if _, isKnown := c.lostIndexes[file]; isKnown {
		return
	}
	if len(c.lost) == maxLostFiles {
		c.hasMoreLost = true
		return
	}
	c.lostIndexes[file] = len(c.lost)
	c.lost = append(c.lost, lostFile{problem: problem})
}

// addBackups reads the pages of backups, and looks for their files.
func (c *verification) addBackups(ctx context.Context, names []string, isPresent func(vault.Ref) bool) error {
	visit := func(file vault.Ref, of *catalog.Segment) {
		switch {
		case isPresent(file):
		case of.IsArchived(): // it may be in other vaults
			return
		case c.vault.Lists(file):
			c.addLost(file, file.Base+" is damaged")
		default:
			c.addLost(file, file.Base+" is missing")
		}
		if !c.needs.Files.Has(file) {
			c.report.Files++
			c.rows += of.LiveRows()
		}
	}
	for _, name := range names {
		b, err := c.vault.readRestorable(ctx, name, c.needs.complete)
		if err == nil {
			err = c.needs.add(ctx, b, visit)
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, keystore.ErrLocked) || vault.IsUnreadable(err):
			return err
		case err != nil:
			c.addProblem("%v", err)
		}
	}
	if len(c.lost) > 0 {
		return c.vault.CheckIndex()
	}
	return nil
}

// readErasures reads the records of purges, which every restore needs.
func (c *verification) readErasures(ctx context.Context) error {
	_, err := c.vault.erasures(ctx)
	if err == nil || vault.IsUnreadable(err) {
		return err
	}
	c.addProblem("%v", err)
	return nil
}

// findKnownDamage reports the problems of a backup without reading its files.
func (c *verification) findKnownDamage(ctx context.Context, name string) error {
	names := []string{name}
	if err := c.addBackups(ctx, names, c.vault.Has); err != nil {
		return err
	}
	c.reportLost(ctx, names)
	return c.readErasures(ctx)
}

func (c *verification) readFiles(ctx context.Context, meter *progress.Meter) error {
	meter.Expect(c.rows)
	damaged, err := c.vault.Verify(c.needs.Files.Has, func(f vault.File) error {
		meter.Done(c.rows / int64(max(1, c.report.Files)))
		c.report.Bytes += f.Size
		return ctx.Err()
	})
	for _, d := range damaged {
		if d.Name == "" {
			c.addProblem("volume %s cannot be read: %v", d.Volume, d.Err)
		} else if !c.vault.Has(d.Ref()) {
			c.addLost(d.Ref(), fmt.Sprintf("%s in volume %s is damaged: %v", d.Name, d.Volume, d.Err))
		}
	}
	return err
}

func (c *verification) repairPages(ctx context.Context) error {
	return c.vault.RepairPages(c.needs.Pages, func(vault.File) error { return ctx.Err() })
}

// reportLost adds a problem for each lost file, with the backups that need it. names is sorted newest first.
func (c *verification) reportLost(ctx context.Context, names []string) {
	if len(c.lost) > 0 {
		c.countAffectedBackups(ctx, names)
	}
	for _, f := range c.lost {
		switch f.backups {
		case 0: // the manifests could not be read again
			c.addProblem("%s", f.problem)
		case 1:
			c.addProblem("%s; backup %s needs it", f.problem, f.newest)
		default:
			c.addProblem("%s; %d backups need it, the newest is %s", f.problem, f.backups, f.newest)
		}
	}
	slices.Sort(c.report.Problems)
	if c.hasMoreLost {
		c.addProblem("more files are missing or damaged; only the first %d are listed", maxLostFiles)
	}
}

func (c *verification) countAffectedBackups(ctx context.Context, names []string) {
	byPage := map[string]*roaring.Bitmap{}
	for _, name := range slices.Backward(names) {
		b, err := c.vault.read(ctx, name)
		if err != nil { // addBackups has reported it
			continue
		}
		lost := roaring.New()
		for _, t := range b.allTables() {
			lost.Or(c.lostIn(ctx, &t, t.root, byPage))
		}
		for _, i := range lost.ToArray() {
			c.lost[i].backups++
			c.lost[i].newest = name
		}
	}
}

// lostIn returns the indexes of the lost files that a subtree refers to. byPage caches the results.
func (c *verification) lostIn(
	ctx context.Context, t *Table, s subtree, byPage map[string]*roaring.Bitmap,
) *roaring.Bitmap {
	if known := byPage[s.page.Hash]; known != nil {
		return known
	}
	lost := roaring.New()
	byPage[s.page.Hash] = lost
	n, err := t.readNode(ctx, s)
	if err != nil { // addBackups has reported it
		return lost
	}
	for _, child := range n.children {
		lost.Or(c.lostIn(ctx, t, child, byPage))
	}
	for _, e := range n.entries {
		for _, file := range filesOf(e) {
			if i, isLost := c.lostIndexes[vaultcopy.RefOf(file.File, file.Hash)]; isLost {
				lost.AddInt(i)
			}
		}
	}
	return lost
}
