package lifecycle

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/tiering/policy"
)

// TestRoom: a partition of 10 bytes a day arrives on tiers of 100, 200 and 1,000 bytes. The policy would keep all of
// them on the first one.
func TestRoom(t *testing.T) {
	by, err := policy.Parse("hot for 90 days, warm until 180 days, then cold")
	if err != nil {
		t.Fatal(err)
	}
	size := map[string]float64{"hot": 100, "warm": 200, "cold": 1000}
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var all []*tierMember
	moves := 0
	step := func(used map[string]float64) {
		for _, m := range all {
			m.Group = &Group{Newest: m.Newest, Decision: policy.Decision{Tier: "hot"}}
		}
		moved := demoteToFit(all, used, size)
		for _, m := range all {
			if m.currentTier != m.Tier {
				moves++
			}
			if to := moved[m.partitionKey]; to != "" != (m.Tier != "hot") {
				t.Errorf("a group of %s is on %s, but moved to %q", m.Newest, m.Tier, to)
			}
			m.currentTier = m.Tier
		}
	}
	places := func() string {
		text := ""
		for _, m := range all {
			text += m.currentTier[:1]
		}
		return text
	}

	for day := range 40 {
		all = slices.Insert(all, 0, &tierMember{
			Group:        &Group{Newest: begin.AddDate(0, 0, day)},
			partitionKey: readKey{partition: begin.AddDate(0, 0, day).String()},
			policy:       by,
			currentTier:  "hot",
			bytes:        10,
		})
		step(map[string]float64{})
	}
	if want := strings.Repeat("h", 7) + strings.Repeat("w", 15) + strings.Repeat("c", 18); places() != want {
		t.Errorf("from new to old: %s; want %s", places(), want)
	}
	if moves != 33+18 {
		t.Errorf("%d moves; want one for each group that left a tier", moves)
	}

	moves = 0
	all = all[1:] // room for one group is not enough to fetch one back
	step(map[string]float64{})
	if moves != 0 {
		t.Errorf("%d groups moved after another one was dropped", moves)
	}
	step(map[string]float64{"hot": 40}) // of a table without a policy
	if want := strings.Repeat("h", 3) + strings.Repeat("w", 15) + strings.Repeat("c", 21); places() != want {
		t.Errorf("beside another table: %s; want %s", places(), want)
	}
	size["hot"] = 10_000
	step(map[string]float64{})
	if want := strings.Repeat("h", 39); places() != want {
		t.Errorf("with new disks: %s; want %s", places(), want)
	}
}
