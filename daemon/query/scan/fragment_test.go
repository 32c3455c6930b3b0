package scan

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/tiering"
)

// catalogOf returns a catalog that has the lake's table at version 2, and is
// at entry 5.
func catalogOf(t testing.TB, l *lake) *catalog.State {
	t.Helper()
	commit := &catalog.CommitSegments{Txn: "1", Epoch: 1, Table: l.snap.ID, SchemaID: 1}
	for _, seg := range l.snap.Segments() {
		own := *seg
		own.Hash = strings.Repeat("0", 32)
		commit.Segments = append(commit.Segments, own)
		stripe := topology.Stripe{
			ID:    own.ID,
			Group: 1,
			Data:  []topology.Shard{{Segment: own.ID, Bytes: own.Bytes, Hash: own.Hash}},
		}
		commit.Stripes = append(commit.Stripes, topology.NewStripe{Stripe: stripe, Placed: []string{"d1"}})
	}
	s := catalog.NewState()
	for i, cmd := range []catalog.Command{
		{Change: &catalog.RegisterNode{
			Node:  "a",
			Name:  "a",
			Disks: []topology.DiskFacts{{ID: "d1", Tier: "hot", Bytes: 1 << 40}},
		}},
		{Change: &catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d1"}}},
		{Change: &catalog.OpenEpoch{Node: "a"}},
		{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: l.snap.Schema.Fields}}},
		{Change: commit},
	} {
		cmd.Time = time.Unix(1, 0)
		next, result := s.Apply(cmd.ByNode(), uint64(i+1))
		if result.Err != nil {
			t.Fatalf("command %d: %v", i, result.Err)
		}
		s = next
	}
	return s
}

// TestFragmentServe runs fragments on a catalog, and rejects those that do not match it.
func TestFragmentServe(t *testing.T) {
	l := newLake(t, "id BIGINT", "s VARCHAR")
	for i := range 3 {
		l.addPlain(t, texts(10*i, 10))
	}
	view := catalogOf(t, l)
	snap, err := view.Table("t")
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(t.Context(), snap, parse(t, `SELECT id FROM t`), Options{})
	if err != nil {
		t.Fatal(err)
	}
	foreign := base.NewSegmentID(7, 7).String()
	tests := map[string]struct {
		change func(*exchange.Fragment)
		code   fault.Code // none: it is served
		text   string
	}{
		"as it is":        {func(*exchange.Fragment) {}, "", ""},
		"some segments":   {func(s *exchange.Fragment) { s.Query.Segments = s.Query.Segments[1:] }, "", ""},
		"a newer catalog": {func(s *exchange.Fragment) { s.Index = 6 }, fault.Unavailable, "is behind"},
		"another table":   {func(s *exchange.Fragment) { s.Table = 9 }, fault.TableNotFound, "table id 9"},
		"another version": {func(s *exchange.Fragment) { s.Query.At.Version = 3 }, fault.VersionNotFound, "version 3"},
		"an earlier version": {
			func(s *exchange.Fragment) { s.Query.At.Version = 1 },
			fault.InvalidArgument,
			"is not part of table t",
		},
		"a foreign segment": {
			func(s *exchange.Fragment) { s.Query.Segments[1] = foreign },
			fault.InvalidArgument,
			"is not part of table t",
		},
		"a segment twice": {
			func(s *exchange.Fragment) { s.Query.Segments[1] = s.Query.Segments[0] },
			fault.InvalidArgument,
			"not in table order",
		},
		"segments turned": {
			func(s *exchange.Fragment) { slices.Reverse(s.Query.Segments) },
			fault.InvalidArgument,
			"not in table order",
		},
		"another kind": {
			func(s *exchange.Fragment) { s.Yield = exchange.YieldGroups },
			fault.InvalidArgument,
			`result kind "groups" was requested`,
		},
		"no such column": {
			func(s *exchange.Fragment) { s.Query.Select[0].Expr.Name = "x" },
			fault.ColumnNotFound,
			`"x"`,
		},
		"a name of a segment": {
			func(s *exchange.Fragment) { s.Query.Segments[0] = "../x" },
			fault.InvalidArgument,
			"is not part of table t",
		},
	}
	for name, test := range tests {
		fragment := requestFor(t, l, p, view.Index())
		test.change(fragment)
		rows, err := served(t, fragment, view, l)
		switch {
		case test.code == "" && (err != nil || rows != int64(10*len(fragment.Query.Segments))):
			t.Errorf("%s: %d rows, %v; want those of %d segments", name, rows, err, len(fragment.Query.Segments))
		case test.code != "" && (!fault.IsCode(err, test.code) || !strings.Contains(err.Error(), test.text)):
			t.Errorf("%s: %d rows, %v; want %s with %q", name, rows, err, test.code, test.text)
		}
	}
}

// served has a share served and returns its rows.
func served(t *testing.T, fragment *exchange.Fragment, view *catalog.State, l *lake) (rows int64, err error) {
	t.Helper()
	request, err := fragment.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	read, err := exchange.ParseFragment(request)
	if err != nil {
		return 0, err
	}
	var last []byte
	err = Serve(t.Context(), read, view, openLake{l}, Options{}, func(frame []byte) error {
		last = frame
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	const frameEnd, header = 6, 16
	if last[0] == frameEnd {
		return int64(binary.LittleEndian.Uint64(last[header:])), nil
	}
	failed := new(fault.Error)
	if err := json.Unmarshal(last[header:], failed); err != nil {
		t.Fatal(err)
	}
	return 0, failed
}

// requestFor returns the fragment that p sends to a node with all segments.
func requestFor(t testing.TB, l *lake, p *Plan, index uint64) (fragment *exchange.Fragment) {
	t.Helper()
	all := newNodes(l, Options{}, func(*catalog.Segment) string { return "n1" })
	all.fault = func(_ string, request []byte) nodeFault {
		fragment, _ = exchange.ParseFragment(request)
		return nodeFault{kind: breaks}
	}
	_, err := textRows(p, p.RunExchange(t.Context(), openLake{l}, 0, exchange.Cluster{Nodes: all, Index: index}))
	if err != nil || fragment == nil {
		t.Fatalf("got the fragment %v, %v; want one", fragment, err)
	}
	return fragment
}

// FuzzFragment checks that invalid requests are rejected, whatever their bytes.
func FuzzFragment(f *testing.F) {
	l := newLake(f, "id BIGINT", "s VARCHAR", "tags VARCHAR[]", "d DECIMAL(9,2)")
	l.addJSON(f, `[{"id": 1, "s": "a", "tags": ["x", null], "d": "1.25"}]`)
	for _, query := range []string{
		`SELECT * FROM t WHERE id % 50 > 0`,
		`SELECT s, tags FROM t ORDER BY d`,
		`SELECT tags, id + 1 FROM t ORDER BY id DESC LIMIT 2`,
		`SELECT s, count(*), sum(d), avg(id), min(s), count(DISTINCT d) FROM t GROUP BY s`,
	} {
		request, err := requestFor(f, l, mustPlan(f, l, query, Options{}), 1).Bytes()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(request)
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		fragment, err := exchange.ParseFragment(request)
		if err != nil {
			return
		}
		planFragmentOn(t.Context(), fragment, l.snap, Options{})
		again, err := fragment.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := exchange.ParseFragment(again); err != nil {
			t.Errorf("what was read is written as %s, which cannot be read: %v", again, err)
		}
	})
}
