package engine

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestVersionsInUse: a version is in use while a query runs that is not a short one, and for a while
// after a reader who may come back.
func TestVersionsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u VersionsInUse
		v := func(n catalog.Version) catalog.TableVersion { return catalog.TableVersion{Table: 1, Version: n} }
		wants := func(when string, want ...catalog.TableVersion) {
			t.Helper()
			if got := u.List(); !slices.Equal(got, want) {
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
		if len(u.all) > 0 {
			t.Errorf("%d versions are remembered; want none", len(u.all))
		}

		defer u.Begin(v(1000))(false)
		for n := range catalog.Version(maxInUse) {
			u.Begin(v(n))(true)
		}
		time.Sleep(shortQuery)
		if !slices.Contains(u.List(), v(1000)) {
			t.Error("readers who may come back have displaced a running query")
		}
	})
}
