package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

// worldWithCompanions has the bucket bkt, and the typed topics t and other with change feeds.
func worldWithCompanions(t *testing.T) *world {
	w := newWorld(t)
	options := wire.TableOptions{Changes: "1 day", Topic: wire.TopicOptions{Format: "json"}}
	for _, c := range []wire.CreateTable{
		{Name: "t", Fields: fields(), Options: options},
		{Name: "other", Fields: fields(), Options: options},
		{Name: "bkt.objects", Options: wire.TableOptions{Bucket: &wire.BucketOptions{}}},
	} {
		w.must(Command{Change: &CreateTable{CreateTable: c}})
	}
	return w
}

func inOneTransaction(changes ...Change) Command {
	tx := &Transaction{}
	for _, c := range changes {
		tx.Changes = append(tx.Changes, Command{Change: c})
	}
	return Command{Change: tx}
}

func (w *world) newestOf(name string) *Snapshot {
	w.t.Helper()
	t, err := w.s.Table(name)
	if err != nil {
		w.t.Fatal(err)
	}
	return t
}

func TestCompanionIsProtectedWithoutParentName(t *testing.T) {
	w := worldWithCompanions(t)
	w.refuse(inOneTransaction(
		&DropTable{Name: "bkt.objects"},
		&AlterTable{Name: "bkt.objects$versions", Drop: "content"},
		&AlterTable{Name: "bkt.objects$versions", Options: &wire.TableOptions{Changes: "1 day"}},
	), fault.Unsupported)

	for _, change := range []Change{
		&AlterTable{Name: "t$changes", Drop: "_commit_version"},
		&AlterTable{Name: "t$log", RenameTo: "stolen"},
		&DropTable{Name: "t$rejects"},
		&RollbackTable{Name: "t$changes", To: 1},
		&NoteFiles{Table: w.newestOf("t$rejects").ID},
	} {
		away := &AlterTable{Name: "t", RenameTo: "u"}
		back := &AlterTable{Name: "u", RenameTo: "t"}
		w.refuse(inOneTransaction(away, change, back), fault.Unsupported)
	}
}

func TestCompanionIsHeldWithRenamedParent(t *testing.T) {
	w := worldWithCompanions(t)
	epoch := w.must(openEpoch("storage")).Epoch
	rejects := w.newestOf("t$rejects")
	w.must(commitOf(epoch, rejects, 1))
	w.must(Command{Change: &SetHold{Name: "case", Table: "t", For: time.Hour}})

	remove := commitOf(epoch, rejects).Change.(*CommitSegments)
	remove.Remove = []SegmentID{base.NewSegmentID(epoch, 1)}
	w.refuse(inOneTransaction(&AlterTable{Name: "t", RenameTo: "u"}, remove), fault.Held)
}

func TestCompanionsFollowParentID(t *testing.T) {
	w := worldWithCompanions(t)
	feed := w.newestOf("t$changes")
	wantFeed := func(name string) {
		t.Helper()
		w.s = reencoded(t, w.s)
		got := w.s.TableStore.Companion(w.newestOf(name).ID, wire.KindFeed)
		if got == nil || got.ID != feed.ID || got != w.newestOf(name+"$changes") {
			t.Fatalf("the feed of %s is %+v; want table %d", name, got, feed.ID)
		}
	}

	w.must(inOneTransaction(
		&AlterTable{Name: "t", RenameTo: "u"},
		&AlterTable{Name: "other", RenameTo: "t"},
		&AlterTable{Name: "u", RenameTo: "other"},
	))
	wantFeed("other")

	// Both parents are dropped at the same time, under a name that neither feed has.
	w.must(inOneTransaction(
		&AlterTable{Name: "other", RenameTo: "u"}, &DropTable{Name: "u"},
		&AlterTable{Name: "t", RenameTo: "u"}, &DropTable{Name: "u"},
	))
	w.s = reencoded(t, w.s)
	w.must(Command{Change: &UndropTable{Name: fmt.Sprint(feed.Parent), As: "back"}})
	wantFeed("back")

	log := w.must(Command{Change: &UndropTable{Name: "t$log", As: "records"}}).Table
	if log.Kind != wire.KindTopic || log.Parent != 0 {
		t.Errorf("a log under its own name has the kind %q and the parent %d", log.Kind, log.Parent)
	}
}

func TestTableKindLimitsCommits(t *testing.T) {
	w := worldWithCompanions(t)
	epoch := w.must(openEpoch("storage")).Epoch
	for _, name := range []string{"t$log", "bkt.objects", "bkt.objects$versions", "bkt.objects$chunks"} {
		w.refuse(commitOf(epoch, w.newestOf(name), 1), fault.Unsupported)
	}
	objects := commitOf(epoch, w.newestOf("t"), 1)
	objects.Change.(*CommitSegments).Operation = OperationObjects
	w.refuse(objects, fault.Unsupported)
}

func TestTableKindChangesOnlyAsDeclared(t *testing.T) {
	w := worldWithCompanions(t)
	reset := &wire.TableOptions{Topic: wire.TopicOptions{Format: wire.Auto}}
	if got := w.must(Command{Change: &AlterTable{Name: "t", Options: reset}}).Table.Kind; got != wire.KindTable {
		t.Errorf("a former topic has the kind %q", got)
	}
	for _, alter := range []*AlterTable{
		{Name: "t", Options: &wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}}},
		{Name: "t", Options: &wire.TableOptions{Bucket: &wire.BucketOptions{}}},
		{Name: "t", RenameTo: "system.t"},
		{Name: "t", RenameTo: naming.SyncStateName("shop")},
	} {
		w.refuse(Command{Change: alter}, fault.Unsupported)
	}
}

func TestTableKindMustMatchStoredDefinition(t *testing.T) {
	w := worldWithCompanions(t)
	for _, table := range w.s.Tables() {
		for _, kind := range append(tablekind.All(), tablekind.Of("undeclared")) {
			d := w.s.TableStore.Definition(table.ID)
			d.Kind = kind.Kind
			if _, err := d.RestoredTable(1); (err == nil) != (d.Kind == table.Kind) {
				t.Errorf("table %q with the kind %q: got %v", d.Name, d.Kind, err)
			}
		}
	}
}
