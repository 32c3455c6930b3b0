package catalog

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

func TestPositionRetainsVersions(t *testing.T) {
	m := newMachine()
	want := func(code fault.Code, c Change) {
		t.Helper()
		if r := m.apply(Command{Change: c}); (r.Err == nil) != (code == "") || (r.Err != nil && r.Err.Code != code) {
			t.Fatalf("%+v: got %v; want %q", c, r.Err, code)
		}
	}
	expireAfter := func(d time.Duration, lost bool, kept ...Version) {
		t.Helper()
		m.now = m.now.Add(d)
		want("", &ExpireVersions{})
		m.s, _ = DecodeState(bytes.NewReader(encoded(t, m.s)))
		history, _ := m.s.History("t")
		if p := m.s.TableStore.Positions(1); !slices.Equal(versionsOf(history), kept) || p[0].Lost != lost {
			t.Fatalf("versions %v and positions %+v; want versions %v, lost: %v", versionsOf(history), p, kept, lost)
		}
	}

	epoch := m.apply(Command{Change: &OpenEpoch{Node: "n"}}).Epoch
	create := wire.CreateTable{
		Name:    "t",
		Fields:  fields(),
		Options: wire.TableOptions{RetainVersions: 1, RetainFor: 24 * time.Hour},
	}
	table := m.apply(Command{Change: &CreateTable{CreateTable: create}}).Table
	for n := range uint32(4) {
		want("", commitOf(epoch, table, n+1).Change)
	}

	want(fault.InvalidArgument, &MovePosition{Table: 1, Name: "feed"})
	want(fault.InvalidArgument, &MovePosition{Table: 1, Name: "feed", To: strings.Repeat("x", maxPositionBytes+1)})
	want(fault.VersionNotFound, &MovePosition{Table: 1, Name: "feed", To: "a", Retain: 6})
	want("", &MovePosition{Table: 1, Name: "feed", To: "a", Retain: 2})
	want(fault.InvalidArgument, &MovePosition{Table: 1, Name: "feed", From: "a", To: "b"})
	expireAfter(time.Hour, false, 2, 3, 4, 5)
	want("", &MovePosition{Table: 1, Name: "feed", From: "a", To: "b", Retain: 4})
	expireAfter(time.Hour, false, 4, 5)

	expireAfter(24*time.Hour, true, 5)
	want(fault.VersionNotFound, &MovePosition{Table: 1, Name: "feed", From: "b", To: "c", Retain: 5})
	want("", &MovePosition{Table: 1, Name: "feed", From: "b"})
	want("", &MovePosition{Table: 1, Name: "feed", To: "c", Retain: 5})
	expireAfter(48*time.Hour, false, 5)
}
