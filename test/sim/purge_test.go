package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/service/purge"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/bank"
	"github.com/tarnlake/tarn/test/kit/purgetest"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// TestPurgeSeeds purges a person during the faults of a seed, and cuts the power after steps of the purge. It has the
// variables of TestSeeds.
func TestPurgeSeeds(t *testing.T) {
	if runIfChild(t, (*cluster).runPurge) {
		return
	}
	runSeeds(t, selectSeeds(shortPurgeSeeds, 6), "make sim PURGE=1")
}

const (
	people = "people"
	person = "zq7Zk3marker9XwPv@example.com" // of the ids that are multiples of 17
)

var peopleFields = append(slices.Clone(bankFields), schema.Field{Name: "email", Type: arrow.BinaryTypes.String})

func isPerson(row bank.Row) bool { return row.ID%17 == 0 }

func (l *process) newPurges() *purge.Service {
	return purge.New(purge.Config{
		Engine: l.eng.Load(), Cluster: l.c.id, Node: l.node.id, Places: l.place, SaveReads: func() error { return nil },
		RemoveOldCatalogs: func() error { return nil },
		Rebuild: func(ctx context.Context, view *catalog.Snapshot) error {
			return l.views().Rebuild(ctx, view)
		},
	})
}

// purgeWork has the model of a purge: the rows that must stay.
type purgeWork struct {
	*work
	rng      *rand.Rand
	versions map[catalog.TableVersion][]bank.Row
	backups  map[string][]bank.Row // of the table people
}

func (c *cluster) runPurge(plan []disturbance) {
	ctx, cancel := context.WithCancel(auth.AsNode(context.Background()))
	defer cancel()
	c.ctx = ctx
	c.cfg.vaults = false
	if c.cfg.nodes*c.cfg.disks > 3 { // so that the rows are in stripes with parity
		c.cfg.target = maxStriped / 2
	}
	if !c.start() || !c.check.must("tables", c.createTables()) {
		return
	}
	w := &purgeWork{
		newWork(c), rand.New(rand.NewPCG(c.seed, 51)), map[catalog.TableVersion][]bank.Row{}, map[string][]bank.Row{},
	}
	if !c.check.must("writing people", w.fill(c.leader())) {
		return
	}
	stale := maps.Clone(c.vaults[backupPlace].objects)
	if c.filesWithPerson() == nil {
		c.check.fail("I38", "the search does not find the person before the purge")
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() { c.supervise(ctx) })
	replaced := make(chan []string, 1)
	watching.Go(func() { replaced <- c.replacedParity(ctx) })
	disturbing, calm := context.WithCancel(ctx)
	var cutting sync.WaitGroup
	cutting.Go(func() { c.cutAfterPurgeSteps(disturbing) })
	w.wg.Go(w.changeOthers)
	w.wg.Go(w.beginPurge)
	c.runPlan(plan)
	calm()
	cutting.Wait()
	c.heal()
	close(w.last)
	w.wg.Wait()

	if c.awaitPurges() {
		w.checkVersions()
		c.checkErased(c.vaults[backupPlace].objects)
		c.checkParity(<-replaced)
		w.checkRestore(stale)
	}
}

// upsert writes rows with a new amount.
func (w *purgeWork) upsert(ctx context.Context, l *process, table string, amount int64, ids ...int64) error {
	var rows []bank.Row
	emails := array.NewStringBuilder(memory.DefaultAllocator)
	for _, id := range ids {
		rows = append(rows, bank.Row{ID: id, Amount: amount})
		emails.Append(map[bool]string{true: person, false: fmt.Sprint("user", id)}[isPerson(rows[len(rows)-1])])
	}
	batch := bankRecord(int(min(w.c.cfg.target, maxStriped))/segmentRows, rows...)
	columns := arrow.NewSchema(
		append(batch.Schema().Fields(), arrow.Field{Name: "email", Type: arrow.BinaryTypes.String}), nil,
	)
	_, err := l.eng.Load().Ingester().Change(
		ctx,
		transport.Put{Table: table, Mode: wire.ModeUpsert},
		array.NewRecordBatch(columns, append(batch.Columns(), emails.NewArray()), int64(len(ids))),
		wire.Sent{},
	)
	return err
}

// fill writes versions, clones, a dropped table and backups, and records their other rows.
func (w *purgeWork) fill(l *process) error {
	ctx := w.c.ctx
	create := wire.CreateTable{
		Name:    people,
		Fields:  peopleFields,
		Options: wire.TableOptions{PrimaryKey: []string{"id"}, RetainVersions: 1 << 30, Scheme: w.c.cfg.scheme},
	}
	if w.rng.IntN(2) == 0 {
		create.PartitionBy = []string{"bucket(2, id)"}
	}
	if err := w.writeSwappedTable(l, create); err != nil {
		return err
	}
	err := l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}})
	names := []string{people}
	for step := int64(0); step < 16 && err == nil; step++ {
		table := names[w.rng.IntN(len(names))]
		switch first := 6 * step; {
		case step == 7 || step == 9:
			names = append(names, fmt.Sprint("clone", step))
			err = l.must(ctx, catalog.Command{Change: &catalog.CloneTable{Name: table, As: names[len(names)-1]}})
		case step == 12:
			t, _ := l.catalog().View().Table(people)
			err = l.must(ctx, catalog.Command{Change: &catalog.RollbackTable{Name: people, To: t.Version - 2}})
		default:
			err = w.upsert(
				ctx, l, table, step, first, first+1, first+2, first+3, first+4, first+5, first-1-w.rng.Int64N(first+1),
			)
		}
		if step%8 == 6 && err == nil {
			err = w.backUp(l)
		}
		pause(w.rng, time.Second)
	}

	view := l.catalog().View()
	for _, name := range names {
		history, _ := view.History(name)
		for _, commit := range history {
			t, _ := view.Snapshot(name, expr.At{Version: int64(commit.Version)})
			if err == nil {
				w.versions[catalog.TableVersion{Table: t.ID, Version: t.Version}], err = othersIn(ctx, l, t)
			}
		}
	}
	if err != nil {
		return err
	}
	return l.must(ctx, catalog.Command{Change: &catalog.DropTable{Name: "clone9"}})
}

// writeSwappedTable leaves the person in a table that was renamed and then dropped, as dbt does.
func (w *purgeWork) writeSwappedTable(l *process, create wire.CreateTable) error {
	const renamed = people + "__backup"
	ctx := w.c.ctx
	if err := l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}}); err != nil {
		return err
	}
	if err := w.upsert(ctx, l, people, 0, 16, 17); err != nil {
		return err
	}
	if err := l.must(ctx, catalog.Command{Change: &catalog.AlterTable{Name: people, RenameTo: renamed}}); err != nil {
		return err
	}
	return l.must(ctx, catalog.Command{Change: &catalog.DropTable{Name: renamed}})
}

func rowsIn(ctx context.Context, l *process, t *catalog.Snapshot) ([]bank.Row, error) {
	rows, err := selectAmounts(ctx, l.eng.Load().Readers, t, "id", nil)
	slices.SortFunc(rows, func(a, b bank.Row) int { return int(a.ID - b.ID) })
	return rows, err
}

func othersIn(ctx context.Context, l *process, t *catalog.Snapshot) ([]bank.Row, error) {
	rows, err := rowsIn(ctx, l, t)
	return slices.DeleteFunc(rows, isPerson), err
}

func (w *purgeWork) backUp(l *process) error {
	made, err := l.backups().Create(w.c.ctx, wire.CreateBackup{Vault: backupPlace})
	if err == nil {
		t, _ := l.catalog().View().Table(people)
		w.backups[made.Name], err = othersIn(w.c.ctx, l, t)
	}
	return err
}

// changeOthers deletes rows of the segments that the purge rewrites, and feeds merges.
func (w *purgeWork) changeOthers() {
	rng := rand.New(rand.NewPCG(w.c.seed, 52))
	for amount := int64(100); !w.ended(); amount++ {
		id := 17*rng.Int64N(5) + 1 + rng.Int64N(16)
		w.until(rng, func(ctx context.Context, l *process) error { return w.upsert(ctx, l, people, amount, id) })
		pause(rng, 2*time.Second)
	}
}

func (w *purgeWork) beginPurge() {
	rng := rand.New(rand.NewPCG(w.c.seed, 53))
	pause(rng, w.c.cfg.faults/2)
	w.until(rng, func(ctx context.Context, l *process) error {
		_, err := l.purges.Begin(ctx, wire.Purge{Table: people, Column: "email", Values: []string{person}})
		return err
	})
}

// cutAfterPurgeSteps makes a node crash soon after a third of the changes of a purge.
func (c *cluster) cutAfterPurgeSteps(ctx context.Context) {
	rng := rand.New(rand.NewPCG(c.seed, 54))
	var seen *purges.Purge
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		l := c.leader()
		if l == nil || len(l.catalog().View().Purges()) == 0 || l.catalog().View().Purges()[0] == seen {
			continue
		}
		seen = l.catalog().View().Purges()[0]
		if all := c.serving(); len(all) > 0 && rng.IntN(3) == 0 {
			[]*process{l, all[rng.IntN(len(all))]}[rng.IntN(2)].power.cutAfter(rng.IntN(1 << rng.IntN(8)))
			c.check.note(fmt.Sprint("crashes in stage ", seen.Stage, " of a purge"))
		}
	}
}

// awaitPurges waits until all purges are done, except for disks that no longer exist. Like an operator, it restarts the
// nodes if the receipt asks for that.
func (c *cluster) awaitPurges() bool {
	var open []string
	isDone := func() bool {
		l := c.leader()
		if l == nil {
			return false
		}
		open = nil
		for _, p := range l.catalog().View().Purges() {
			for _, step := range catalog.ReceiptOf(l.catalog().View(), p).Steps {
				if step.Done.IsZero() && !c.isReplaced(step) {
					open = append(open, fmt.Sprintf("stage %d, %s: %s", p.Stage, step.Place, step.Problem))
				}
			}
		}
		return open == nil && len(l.catalog().View().Purges()) > 0
	}
	if !c.until(3*time.Minute, isDone) && strings.Contains(fmt.Sprint(open), "uncommitted files") {
		c.check.note("restarts for uncommitted files")
		for _, n := range c.nodes {
			n.stop()
			n.start()
		}
	}
	if !c.until(5*time.Minute, isDone) {
		c.check.fail("I38", "the purge does not finish: %v", open)
	}
	return !c.check.failed() && c.check.must("starting", c.awaitAll(2*time.Minute))
}

func (c *cluster) isReplaced(step wire.PurgeStep) bool {
	words := strings.Fields(step.Place)
	return words[0] == "disk" && c.drive(words[1]) == nil
}

func (w *purgeWork) checkVersions() {
	l := w.c.leader()
	w.c.check.must("undrop", l.must(w.c.ctx, catalog.Command{Change: &catalog.UndropTable{Name: "clone9"}}))
	view := l.catalog().View()
	w.c.check.must("the catalog", view.Check())
	for v, want := range w.versions {
		t, err := view.Snapshot("", expr.At{Table: fmt.Sprint(v.Table), Version: int64(v.Version)})
		var got []bank.Row
		if err == nil {
			got, err = rowsIn(w.c.ctx, l, t)
		}
		if err != nil || !slices.Equal(got, want) || t.Commit.TotalRows != int64(len(want)) {
			w.c.check.fail("I38", "%+v has %v, %v; want %v", v, got, err, want)
		}
	}

	t, _ := view.Table(people)
	rows, err := rowsIn(w.c.ctx, l, t)
	if err != nil || slices.ContainsFunc(rows, isPerson) ||
		len(slices.CompactFunc(rows, func(a, b bank.Row) bool { return a.ID == b.ID })) != int(t.Commit.TotalRows) {
		w.c.check.fail("I38", "the newest version has %v, %v; want %d distinct rows", rows, err, t.Commit.TotalRows)
	}
}

func (c *cluster) filesWithPerson(vaults ...map[string][]byte) []string {
	files := c.filesAfterCrash()
	for _, objects := range vaults {
		maps.Copy(files, objects)
	}
	return purgetest.Find(files, c.leader().keys, person[:17])
}

// replacedParity waits until the rewrites have ended, and returns the parity files that must then disappear. Later
// merges may leave other parity.
func (c *cluster) replacedParity(ctx context.Context) []string {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if l := c.leader(); l != nil && len(catalog.PurgedIn(l.catalog().View())) > 0 {
			return purgetest.OldParity(c.filesAfterCrash(), l.catalog().View())
		}
	}
	return nil
}

func (c *cluster) filesAfterCrash() map[string][]byte {
	files := map[string][]byte{}
	for _, n := range c.nodes {
		for i, d := range append([]*drive{n.raftDrive}, n.drives...) {
			addFiles(files, d.fs.Load().Image(rand.New(rand.NewPCG(c.seed, 55))), fmt.Sprint(n.id, "/", i), "/")
		}
		n.volume.mu.Lock()
		for index, entry := range n.volume.logs {
			files[fmt.Sprint(n.id, "/log/", index)] = entry.Data
		}
		for _, s := range n.volume.snapshots {
			files[fmt.Sprint(n.id, "/snapshot/", s.meta.ID)] = s.data
		}
		n.volume.mu.Unlock()
	}
	return files
}

func addFiles(files map[string][]byte, disk *crashfs.FS, prefix, dir string) {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			addFiles(files, disk, prefix, name)
		} else if f, err := disk.Open(name); err == nil {
			files[prefix+name], _ = io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		}
	}
}

func (c *cluster) checkErased(vaults ...map[string][]byte) {
	if found := c.filesWithPerson(vaults...); found != nil {
		c.check.fail("I38", "the person is in %v", found)
	}
}

func (c *cluster) checkParity(replaced []string) {
	for _, name := range purgetest.OldParity(c.filesAfterCrash(), c.leader().catalog().View()) {
		if slices.Contains(replaced, name) {
			c.check.fail("I38", "parity %s of a replaced stripe is left", name)
		}
	}
}

// checkRestore restores a backup in another cluster. In half of the seeds, the vault has the hashes, but was not
// rewritten.
func (w *purgeWork) checkRestore(stale map[string][]byte) {
	c := w.c
	vault := c.vaults[backupPlace]
	isStale := w.rng.IntN(2) == 0
	if isStale {
		vault.mu.Lock()
		maps.DeleteFunc(vault.objects, func(name string, _ []byte) bool { return !strings.HasPrefix(name, "purges/") })
		maps.Copy(vault.objects, stale)
		vault.mu.Unlock()
	}
	site := c.startSite("restorer")
	if site == nil {
		return
	}
	defer c.stopSite(site)

	l := site.nodes[0].running()
	name := slices.Sorted(maps.Keys(w.backups))[w.rng.IntN(len(w.backups))]
	req := wire.RestoreBackup{Vault: backupPlace, Backup: name}
	review, _ := l.backups().Review(c.ctx, wire.ReviewBackup{RestoreBackup: req}) // the restore repeats its error
	req.Confirm = review.Digest
	_, err := l.backups().Restore(c.ctx, req)
	if !site.check.must("restoring", err) {
		return
	}
	t, _ := l.catalog().View().Table(people)
	if got, err := rowsIn(c.ctx, l, t); err != nil || !slices.Equal(got, w.backups[name]) {
		site.check.fail("I38", "backup %s has %v, %v; want %v", name, got, err, w.backups[name])
	}
	if !isStale || site.awaitPurges() {
		site.checkErased()
	}
}
