package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
)

// TestStateOfRelease1 has the state in format version 1, which every later release must continue.
func TestStateOfRelease1(t *testing.T) {
	const log = `{"format_version":1,"source":"postgres://db/shop","position":"0/16B3748","lag_ns":5,"held_bytes":6,` +
		`"owner":"o","commits":7,"name":"tarn_shop_x","identity":"i","current_at":"2027-01-01T00:00:00Z",` +
		`"copy_position":"0/16B0000"}`
	s := new(state)
	if err := s.decodeStatus(log); err != nil || jsonText(s.status) != log {
		t.Errorf("got %s, %v; want %s", jsonText(s.status), err, log)
	}
}

func TestNewerState(t *testing.T) {
	err := (&state{schema: "shop"}).decodeStatus(`{"format_version":2,"position":{"lsn":7}}`)
	isNamed := err != nil && strings.Contains(err.Error(), "replication state has format version 2")
	if !isNamed || strings.Contains(err.Error(), "drop") {
		t.Errorf("got %v; want the version, and no advice to drop the state", err)
	}
}

func TestBlameAny(t *testing.T) {
	tables := []*table{
		{SyncTable: objdef.SyncTable{Name: "shop.order", Source: "order"}},
		{SyncTable: objdef.SyncTable{Name: "shop.orders", Source: "orders"}},
	}
	for _, c := range []struct {
		tables []*table
		err    error
		want   string
	}{
		{tables, fault.Errorf(fault.InvalidArgument, `table "shop.orders" is refused`), "orders, recopy: false"},
		{tables, fault.Errorf(fault.InvalidArgument, "refused"), "order, recopy: true"},
		{tables[1:], fault.Errorf(fault.InvalidArgument, "refused"), "orders, recopy: false"},
		{tables, fault.Errorf(fault.Unavailable, `table "shop.orders" has no owner`), ""},
	} {
		got := ""
		if failed, is := errors.AsType[*cdc.TableError](blameAny(c.tables, c.err)); is {
			got = fmt.Sprintf("%s, recopy: %t", failed.Table, failed.IsRecopy)
		}
		if got != c.want {
			t.Errorf("%v: got %q; want %q", c.err, got, c.want)
		}
	}
}
