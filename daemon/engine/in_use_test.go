package engine

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestVersionsInUse: a version is in use while a query runs that is not a short one, and for a while
// after a reader who may come back.
func TestVersionsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u VersionsInUse
		v := func(n catalog.Version) catalog.TableVersion { return catalog.TableVersion{Table: 1, Version: n} }
		wants := func(when string, want ...catalog.TableVersion) {
			t.Helper()
			if got := u.List(catalog.NewState()); !slices.Equal(got, want) {
				t.Errorf("%s: %v; want %v", when, got, want)
			}
		}

		end := u.Begin(v(7))
		wants("a short query")
		time.Sleep(shortQuery)
		wants("a long query", v(7))
		again := u.Begin(v(7))
		end(false)
		wants("another query of the same version", v(7))
		again(true)
		u.Begin(v(3))(true)
		wants("readers who may come back", v(3), v(7))
		time.Sleep(readAgain)
		wants("readers who have not come back")
		if len(u.uses) > 0 {
			t.Errorf("%d versions are remembered; want none", len(u.uses))
		}

		defer u.Begin(v(1000))(false)
		for n := range catalog.Version(maxInUse) {
			u.Begin(v(n))(true)
		}
		time.Sleep(shortQuery)
		if !slices.Contains(u.List(catalog.NewState()), v(1000)) {
			t.Error("readers who may come back have displaced a running query")
		}
	})
}

// TestTransactionAmongManyTables: one pin keeps the versions of all tables, and no others.
func TestTransactionAmongManyTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := catalog.NewState()
		apply := func(change catalog.Change) (r catalog.Result) {
			view, r = view.Apply(catalog.Command{Change: change, Time: time.Now()}.ByNode(), view.Index()+1)
			if r.Err != nil {
				t.Fatal(r.Err)
			}
			return r
		}
		renameAll := func(from, to string) {
			for n := range 2 * maxInUse {
				apply(&catalog.AlterTable{Name: fmt.Sprint(from, n), RenameTo: fmt.Sprint(to, n)})
			}
		}
		for n := range 2 * maxInUse {
			fields := []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}}
			apply(&catalog.CreateTable{CreateTable: wire.CreateTable{Name: fmt.Sprint("a", n), Fields: fields}})
		}

		var u VersionsInUse
		renameAll("a", "b")
		release := u.Keep(view)
		renameAll("b", "c")
		renameAll("c", "d")
		time.Sleep(shortQuery)
		apply(&catalog.ExpireEarly{Before: time.Now(), InUse: u.List(view)})
		for _, table := range view.Tables() {
			if kept, err := view.History(table.Name); err != nil || len(kept) != 2 || kept[0].Version != 2 {
				t.Fatalf("table %s has %v, %v; want versions 2 and 4", table.Name, kept, err)
			}
		}
		release()
		if got := u.Running(); len(got) > 0 {
			t.Errorf("pinned after the transaction: %v", got)
		}
	})
}
