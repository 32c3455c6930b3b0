package legal

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func year(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }

// TestCovers: a hold on country=DE keeps all partitions within it, and a hold on a version keeps no newer rows.
func TestCovers(t *testing.T) {
	de := schema.PartitionValue{Text: "DE"}
	null := schema.PartitionValue{Null: true}
	may := schema.PartitionValue{Text: "2026-05"}
	for _, c := range []struct {
		name string
		hold Hold
		of   []schema.PartitionValue
		want bool
	}{
		{"the table", Hold{}, []schema.PartitionValue{de}, true},
		{"a table without partitions", Hold{}, nil, true},
		{"the partition", Hold{Partition: []schema.PartitionValue{de}}, []schema.PartitionValue{de}, true},
		{"a partition within it", Hold{Partition: []schema.PartitionValue{de}}, []schema.PartitionValue{de, may}, true},
		{"another partition", Hold{Partition: []schema.PartitionValue{de}}, []schema.PartitionValue{null}, false},
		{
			"the partition around it", Hold{Partition: []schema.PartitionValue{de, may}}, []schema.PartitionValue{de},
			false,
		},
		{"a version", Hold{Version: 3}, []schema.PartitionValue{de}, false},
	} {
		if got := c.hold.Covers(c.of); got != c.want {
			t.Errorf("%s: covered: %v; want %v", c.name, got, c.want)
		}
	}
}

// TestEnds: a hold can be extended, but never gets shorter.
func TestEnds(t *testing.T) {
	for _, c := range []struct {
		name        string
		before, by  Hold
		want        fault.Code // "": it is possible
		until       time.Time
		stillLocked bool
	}{
		{"later", Hold{Until: year(2030)}, Hold{Until: year(2033)}, "", year(2033), false},
		{"earlier", Hold{Until: year(2030)}, Hold{Until: year(2029)}, fault.InvalidArgument, time.Time{}, false},
		{"never", Hold{Until: year(2030)}, Hold{}, "", time.Time{}, false},
		{"an end for an endless one", Hold{}, Hold{Until: year(2099)}, fault.InvalidArgument, time.Time{}, false},
		{"locked now", Hold{Until: year(2030)}, Hold{Until: year(2030), Locked: true}, "", year(2030), true},
		{"a locked one, later", Hold{Until: year(2030), Locked: true}, Hold{Until: year(2031)}, "", year(2031), true},
		{
			"a locked one, for ever", Hold{Until: year(2030), Locked: true}, Hold{}, fault.InvalidArgument, time.Time{},
			false,
		},
		{
			"after more than a lifetime", Hold{Until: year(2030)}, Hold{Until: year(2203)}, fault.InvalidArgument,
			time.Time{}, false,
		},
		{"other rows", Hold{}, Hold{Version: 3}, fault.InvalidArgument, time.Time{}, false},
	} {
		got, err := c.before.Extend(c.by)
		if err == nil {
			err = got.Check(now)
		}
		if c.want != "" {
			if !fault.IsCode(err, c.want) {
				t.Errorf("%s: %v; want %s", c.name, err, c.want)
			}
			continue
		}
		if err != nil || !got.Until.Equal(c.until) || got.Locked != c.stillLocked {
			t.Errorf("%s: %+v, %v; want the end %v, locked: %v", c.name, got, err, c.until, c.stillLocked)
		}
	}

	if err := (Hold{Until: now}).Check(now); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("a hold that ends now: %v", err)
	}
}

// TestRelease: a hold ends at once, unless it is locked.
func TestRelease(t *testing.T) {
	for _, h := range []Hold{{}, {Until: year(2030)}} {
		released, err := h.Release(now)
		if err != nil || !h.Active(now) || released.Active(now) {
			t.Errorf("%+v, %v; want it to end", released, err)
		}
	}
	locked := Hold{Name: "tax", Until: year(2030), Locked: true}
	if kept, err := locked.Release(now); !fault.IsCode(err, fault.Held) || !kept.Active(now) {
		t.Errorf("a locked hold: %+v, %v", kept, err)
	}
	if locked.Active(year(2030)) {
		t.Error("a locked hold has not ended on its date")
	}
}

// TestRefusal: who is refused learns which hold it was, why, who has set it, and the next command.
func TestRefusal(t *testing.T) {
	err := Hold{Name: "case-4711", Reason: "lawsuit of Miller", By: "ana"}.Refusal(`table "orders" cannot be dropped`)
	const want = "table \"orders\" cannot be dropped because of the hold \"case-4711\" (lawsuit of Miller; " +
		"set by ana; until it is released)\n  try: tarn hold list"
	if err.Error() != want || !fault.IsCode(err, fault.Held) || fault.FromError(err).Retryable() {
		t.Errorf("got %s\nwant %s", err, want)
	}
	text := (Hold{Until: year(2030), Locked: true, Reason: "tax"}).String()
	if !strings.HasPrefix(text, "until 2030-01-01, locked: tax") {
		t.Errorf("the audit log has %q", text)
	}
}
