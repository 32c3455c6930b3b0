package node_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

func TestParseWatermarks(t *testing.T) {
	t.Parallel()
	w, reserve, err := daemon.ParseWatermarks("85, 90,93,95")
	if err != nil || w != tiering.DefaultWatermarks || reserve != daemon.DefaultLogReserve {
		t.Errorf("got %v, %d, %v; want the defaults", w, reserve, err)
	}
	if w, reserve, err := daemon.ParseWatermarks("none"); err != nil || w != (tiering.Watermarks{}) || reserve != 0 {
		t.Errorf("got %v, %d, %v; want none", w, reserve, err)
	}
	for _, bad := range []string{
		"", "85", "85,90,93", "85,90,93,95,96", "90,85,93,95", "85,90,93,101", "0,1,2,3", "NaN,90,93,95", "x,90,93,95",
	} {
		if w, _, err := daemon.ParseWatermarks(bad); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%q: got %v, %v; want INVALID_ARGUMENT", bad, w, err)
		}
	}
}

// TestFullDisks expects errors with a hint for rows above the last watermark, while reads
// and drops work. With free space, rows are accepted again.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	makeTable(t, r.Client)
	appendRows(r, 0, 20)
	for _, m := range r.Engine.Shards.LocalDisks() {
		m.SetWatermarks(tiering.Watermarks{1e-9, 1e-9, 1e-9, 1e-9}) // every disk is fuller than that
	}
	_, err := r.Client.Append(t.Context(), "t", tenFrom(20))
	if e := new(fault.Error); !fault.IsCode(err, fault.DiskFull) || !errors.As(err, &e) || e.Hint == "" {
		t.Errorf("got %v; want DISK_FULL and what to do", err)
	}
	checkRows(r, 20)
	for _, m := range r.Engine.Shards.LocalDisks() {
		m.SetWatermarks(tiering.Watermarks{})
	}
	appendRows(r, 20, 30)
	checkRows(r, 30)
}

// TestFailedDisk expects a disk to be suspect after a failed fsync, and down after
// another one.
func TestFailedDisk(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 3)
	makeTable(t, r.Client)
	m := r.Engine.Shards.LocalDisks()[0]
	for _, want := range []topology.DiskState{topology.DiskSuspect, topology.DiskDown} {
		m.SetSuspect(errors.New("fsync: input/output error"))
		r.CheckDisks(t.Context())
		d, _ := r.Engine.Catalog.View().Topology.Disk(m.ID())
		if d.State != want || !strings.Contains(d.Reason, "input/output error") {
			t.Errorf("the disk is %s (%s); want %s", d.State, d.Reason, want)
		}
	}
	appendRows(r, 0, 20)
	if got, want := firstRow(r, "SELECT count(*) FROM t"), "[20]"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	r.CheckDisks(t.Context())
	if d, _ := r.Engine.Catalog.View().Topology.Disk(m.ID()); d.State != topology.DiskDown {
		t.Errorf("the disk is %s; want down", d.State)
	}
}
