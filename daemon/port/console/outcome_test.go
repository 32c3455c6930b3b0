package console

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOutcomesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all outcomes
		want := func(count int) {
			t.Helper()
			if len(all.latest) != count {
				t.Fatalf("%d outcomes are kept; want %d", len(all.latest), count)
			}
		}
		for range maxOutcomes + 1 {
			all.keep(page{}, 1)
		}
		want(maxOutcomes)
		all.keep(page{}, maxOutcomeBytes+1)
		want(maxOutcomes)
		id, _ := all.keep(page{name: "large"}, maxOutcomeBytes-1)
		want(2)
		if p, _ := all.find(id); p.name != "large" {
			t.Errorf("found the page %q", p.name)
		}

		time.Sleep(outcomeLife)
		synctest.Wait()
		want(0)
	})
}
