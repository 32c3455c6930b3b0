package scan

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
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
		stripe := catalog.Stripe{
			ID:    own.ID,
			Group: 1,
			Data:  []catalog.Shard{{Segment: own.ID, Bytes: own.Bytes, Hash: own.Hash}},
		}
		commit.Stripes = append(commit.Stripes, catalog.NewStripe{Stripe: stripe, Placed: []string{"d1"}})
	}
	s := catalog.NewState()
	for i, cmd := range []catalog.Command{
		{Change: &catalog.RegisterNode{
			Node:  "a",
			Name:  "a",
			Disks: []catalog.DiskFacts{{ID: "d1", Tier: "hot", Bytes: 1 << 40}},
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
	foreign := catalog.NewSegmentID(7, 7).String()
	tests := map[string]struct {
		change func(*Fragment)
		code   fault.Code // none: it is served
		text   string
	}{
		"as it is":        {func(*Fragment) {}, "", ""},
		"some segments":   {func(s *Fragment) { s.Query.Segments = s.Query.Segments[1:] }, "", ""},
		"a newer catalog": {func(s *Fragment) { s.Index = 6 }, fault.Unavailable, "is behind"},
		"another table":   {func(s *Fragment) { s.Table = 9 }, fault.TableNotFound, "table id 9"},
		"another version": {func(s *Fragment) { s.Query.At.Version = 3 }, fault.VersionNotFound, "version 3"},
		"an earlier version": {
			func(s *Fragment) { s.Query.At.Version = 1 },
			fault.InvalidArgument,
			"is not part of table t",
		},
		"a foreign segment": {
			func(s *Fragment) { s.Query.Segments[1] = foreign },
			fault.InvalidArgument,
			"is not part of table t",
		},
		"a segment twice": {
			func(s *Fragment) { s.Query.Segments[1] = s.Query.Segments[0] },
			fault.InvalidArgument,
			"not in table order",
		},
		"segments turned": {
			func(s *Fragment) { slices.Reverse(s.Query.Segments) },
			fault.InvalidArgument,
			"not in table order",
		},
		"another kind": {
			func(s *Fragment) { s.Yield = YieldGroups },
			fault.InvalidArgument,
			`result kind "groups" was requested`,
		},
		"no such column": {func(s *Fragment) { s.Query.Select[0].Expr.Name = "x" }, fault.ColumnNotFound, `"x"`},
		"a name of a segment": {
			func(s *Fragment) { s.Query.Segments[0] = "../x" },
			fault.InvalidArgument,
			"is not part of table t",
		},
	}
	for name, test := range tests {
		fragment := newFragment(p, view.Index(), 0)
		fragment.Query.Segments = slices.Clone(fragment.Query.Segments)
		fragment.Query.Select = parse(t, `SELECT id FROM t`).Select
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
func served(t *testing.T, fragment *Fragment, view *catalog.State, l *lake) (rows int64, err error) {
	t.Helper()
	request, err := fragment.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	read, err := ParseFragment(request)
	if err != nil {
		return 0, err
	}
	part, err := New(t.Context(), l.snap, parse(t, `SELECT id FROM t`), Options{})
	if err != nil {
		t.Fatal(err)
	}
	snap := *l.snap
	snap.Version = catalog.Version(fragment.Query.At.Version)
	part.snap = &snap
	in := newFrameReader(part, request, 0)
	broken := read.Serve(t.Context(), view, openLake{l}, Options{}, func(frame []byte) error {
		_, _, failed := in.chunk(frame)
		if err == nil {
			err = failed
		}
		return nil
	})
	if broken != nil || !in.ended {
		t.Fatalf("the answer ended: %v, %v; want that it does, and no error of send", in.ended, broken)
	}
	return in.rows, err
}

// TestFragmentErrors parses requests that no node of this version sends.
func TestFragmentErrors(t *testing.T) {
	l := newLake(t, "id BIGINT")
	l.addPlain(t, idRows(1))
	good, err := newFragment(mustPlan(t, l, `SELECT id FROM t WHERE id >= 0`, Options{}), 5, 0).Bytes()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseFragment(good); err != nil {
		t.Fatalf("a share as it is: %v", err)
	}
	swap := func(from, to string) []byte {
		if !bytes.Contains(good, []byte(from)) {
			t.Fatalf("%s does not contain %s", good, from)
		}
		return bytes.Replace(good, []byte(from), []byte(to), 1)
	}
	for name, b := range map[string][]byte{
		"nothing":             nil,
		"no JSON":             []byte("{"),
		"no format":           swap(`"format":1`, `"format":0`),
		"an unknown field":    swap(`"format":1`, `"format":1,"sample":0.1`),
		"no version":          swap(`"version":7`, `"version":0`),
		"no segments":         swap(`"segments":["00000001-00000001"]`, `"segments":[]`),
		"a malformed query":   swap(`"table":"t"`, `"table":""`),
		"two shares":          slices.Concat(good, good),
		"beyond every bound":  append(slices.Clone(good), bytes.Repeat([]byte(" "), MaxFragment)...),
		"a table of no table": swap(`"table":1`, `"table":"1"`),
	} {
		if _, err := ParseFragment(b); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%s: got %v; want INVALID_ARGUMENT", name, err)
		}
	}
}

func idRows(n int) arrow.RecordBatch {
	b := array.NewRecordBuilder(
		eval.Mem, arrow.NewSchema([]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64, Nullable: true}}, nil),
	)
	for i := range n {
		b.Field(0).(*array.Int64Builder).Append(int64(i))
	}
	return b.NewRecordBatch()
}

// answers returns plans of each kind of share, with a request and the frames
// that answer it.
func answers(t testing.TB) (all []answer) {
	l := newLake(t, "id BIGINT", "s VARCHAR", "tags VARCHAR[]", "d DECIMAL(9,2)")
	l.addJSON(t,
		`[{"id": 1, "s": "a", "tags": ["x", null], "d": "1.25"}, {"id": 2, "s": null, "tags": null, "d": null}]`)
	l.addJSON(t, `[{"id": 3, "s": "b", "tags": [], "d": "-7.00"}]`)
	stored := newLake(t, "id BIGINT", "s VARCHAR")
	stored.addPlain(t, texts(0, 8200))
	for _, query := range []string{
		`SELECT * FROM t`,
		`SELECT s, tags FROM t ORDER BY d`,
		`SELECT tags, id + 1 FROM t ORDER BY id DESC LIMIT 2`,
		`SELECT s, count(*), sum(d), avg(id), sum(CAST(id AS DOUBLE)), min(s), max(d), ` +
			`count(DISTINCT d) FROM t GROUP BY s`,
		`SELECT count(DISTINCT s) FROM t`,
	} {
		all = append(all, answerOf(t, l, query, 0))
	}
	for _, query := range []string{`SELECT s FROM t`, `SELECT id, s FROM t WHERE id % 50 > 0`} {
		all = append(all, answerOf(t, stored, query, format.PageAbilities|format.Masks))
	}
	return all
}

type answer struct {
	plan    *Plan
	request []byte
	pages   format.Features
	frames  [][]byte
}

func answerOf(t testing.TB, l *lake, query string, pages format.Features) answer {
	p := mustPlan(t, l, query, Options{})
	request, err := newFragment(p, 1, pages).Bytes()
	if err != nil {
		t.Fatal(err)
	}
	a := answer{plan: p, request: request, pages: pages}
	fragment, err := ParseFragment(request)
	if err != nil {
		t.Fatal(err)
	}
	send := func(frame []byte) error { a.frames = append(a.frames, slices.Clone(frame)); return nil }
	err = fragment.serve(t.Context(), openLake{l}, send, func() (*Plan, error) {
		return fragment.planOn(t.Context(), l.snap, Options{})
	})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// read reads frames as an answer, and makes of their items what a query does.
func (a *answer) read(frames [][]byte) (ended bool, err error) {
	in := newFrameReader(a.plan, a.request, a.pages)
	for _, frame := range frames {
		it, any, err := in.chunk(frame)
		if err != nil {
			return false, err
		}
		if any && a.plan.grouped {
			if err := mergeChunk(a.plan, &it); err != nil {
				return false, err
			}
		}
		if any {
			new(rowHash).add(&it, it.rows())
		}
	}
	return in.ended, nil
}

func mergeChunk(p *Plan, it *chunk) error {
	b := openQuery(context.Background(), p)
	defer b.Close()
	g := p.groups.NewGrouping(p.limits(b))
	groups := aggregate.Exported{Rows: it.batch, IsMembers: it.kind == frameMembers, Agg: it.agg}
	_, err := g.Finish(b.Context(), func(yield func(*aggregate.Partial, error) bool) { yield(g.AddExported(groups)) })
	return err
}

// TestFrameErrors reads results that are damaged or belong to another request.
func TestFrameErrors(t *testing.T) {
	all := answers(t)
	for i, a := range all {
		if ended, err := a.read(a.frames); err != nil || !ended {
			t.Fatalf("answer %d as it is: ended %v, %v", i, ended, err)
		}
		last := len(a.frames) - 1
		other := all[(i+1)%len(all)]
		for name, frames := range map[string][][]byte{
			"of another request":  other.frames,
			"without a beginning": a.frames[1:],
			"without its middle":  slices.Delete(slices.Clone(a.frames), 1, 2),
			"a frame twice":       slices.Insert(slices.Clone(a.frames), 1, a.frames[1]),
			"more behind it":      append(slices.Clone(a.frames), a.frames[last]),
			"of other contents":   {a.frames[0], other.frames[1]},
			"of another version":  {changed(a.frames[0], frameHeader+8)},
			"of more rows":        append(slices.Clone(a.frames[:last]), changed(a.frames[last], frameHeader)),
			"of no segment":       {a.frames[0], changed(a.frames[1], 11)},
			"an empty frame":      {nil},
			"a short batch":       {a.frames[0], a.frames[1][:len(a.frames[1])-16]},
		} {
			if ended, err := a.read(frames); err == nil {
				t.Errorf("answer %d, %s: ended %v, no error; want one", i, name, ended)
			}
		}
		if ended, err := a.read(a.frames[:last]); ended || err != nil {
			t.Errorf("answer %d, cut off: ended %v, %v; want that it has not", i, ended, err)
		}
	}
}

func changed(frame []byte, at int) []byte {
	frame = slices.Clone(frame)
	frame[at] ^= 0x40
	return frame
}

// FuzzFragment checks that invalid requests are rejected, whatever their bytes.
func FuzzFragment(f *testing.F) {
	for _, a := range answers(f) {
		f.Add(a.request)
	}
	l := newLake(f, "id BIGINT", "s VARCHAR", "tags VARCHAR[]", "d DECIMAL(9,2)")
	f.Fuzz(func(t *testing.T, request []byte) {
		fragment, err := ParseFragment(request)
		if err != nil {
			return
		}
		fragment.planOn(t.Context(), l.snap, Options{})
		again, err := fragment.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ParseFragment(again); err != nil {
			t.Errorf("what was read is written as %s, which cannot be read: %v", again, err)
		}
	})
}

// FuzzFrames checks that invalid frames are rejected, whatever their bytes. The input is the
// number of a result and its frames, each after its length.
func FuzzFrames(f *testing.F) {
	all := answers(f)
	for i, a := range all {
		input := []byte{byte(i)}
		for _, frame := range a.frames {
			input = binary.LittleEndian.AppendUint32(input, uint32(len(frame)))
			input = append(input, frame...)
		}
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if len(input) == 0 {
			return
		}
		a := all[int(input[0])%len(all)]
		frames := [][]byte{a.frames[0]} // the rest is what can be wrong in many ways
		for input = input[1:]; len(input) >= 4; {
			n := min(int(binary.LittleEndian.Uint32(input)), len(input)-4)
			frame := slices.Clone(input[4 : 4+n])
			input = input[4+n:]
			if n >= frameHeader && frame[0] != byte(frameBegin) {
				binary.LittleEndian.PutUint32(frame[4:], uint32(len(frames)))
				frames = append(frames, frame)
			}
		}
		a.read(frames)
	})
}

// TestFailedFrame checks that an error keeps its code, hint and segment, and is never too long
// for a frame.
func TestFailedFrame(t *testing.T) {
	l := newLake(t, "id BIGINT")
	l.addPlain(t, idRows(1))
	l.addPlain(t, idRows(1))
	p := mustPlan(t, l, `SELECT id FROM t`, Options{})
	long := strings.Repeat("\x01", 1<<20)
	for _, want := range []*fault.Error{
		fault.Errorf(fault.LimitExceeded, "too much").WithHint("less"),
		fault.Errorf(fault.Corrupt, "%s", long).WithHint("%s", long),
	} {
		var frame []byte
		w := &frameWriter{send: func(b []byte) error { frame = b; return nil }}
		if err := w.end(&failure{1, want}); err != nil {
			t.Fatal(err)
		}
		_, _, err := newFrameReader(p, nil, 0).chunk(frame)
		f, ok := err.(*failure)
		if !ok || f.nth != 1 || !fault.IsCode(err, want.Code) ||
			!strings.HasPrefix(want.Message, fault.FromError(err).Message) {
			t.Errorf("got %.100v; want %.100v in segment 1", err, want)
		}
	}
}

// TestRowHash checks that the hash depends on nothing but the rows.
func TestRowHash(t *testing.T) {
	s, err := schema.ParseType("STRUCT(a VARCHAR[], b SMALLINT)")
	if err != nil {
		t.Fatal(err)
	}
	as := arrow.NewSchema(
		[]arrow.Field{
			{Name: "x", Type: s, Nullable: true},
			{Name: "y", Type: arrow.BinaryTypes.String, Nullable: true},
			{Name: "z", Type: arrow.FixedWidthTypes.Boolean, Nullable: true},
		},
		nil,
	)
	rows := func(text string) arrow.RecordBatch {
		rec, _, err := array.RecordFromJSON(eval.Mem, as, strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return rec
	}
	hashed := func(rec arrow.RecordBatch, ends ...int64) *rowHash {
		h := &rowHash{}
		from := int64(0)
		for _, end := range append(ends, rec.NumRows()) {
			h.add(&chunk{batch: rec.NewSlice(from, rec.NumRows())}, end-from)
			from = end
		}
		return h
	}
	const text = `[{"x": {"a": ["p", null], "b": 1}, "y": "ab", "z": true}, {"x": null, "y": null, "z": null}, {"x": ` +
		`{"a": null, "b": null}, "y": "", "z": false}, {"x": {"a": [], "b": 2}, "y": "c", "z": null}]`
	want := hashed(rows(text))
	for _, ends := range [][]int64{{1}, {2}, {3}, {1, 2, 3}, {0, 4}} {
		if !hashed(rows(text), ends...).equal(want) {
			t.Errorf("cut at %v the hash is another", ends)
		}
	}
	for _, change := range [][2]string{
		{`"p", null`, `null, "p"`},
		{`["p", null]`, `["p"]`},
		{`"b": 1`, `"b": 3`},
		{`"a": []`, `"a": null`},
		{`"y": "ab"`, `"y": "a"`},
		{`"y": null`, `"y": ""`},
		{`"z": true`, `"z": false`},
		{`"z": false`, `"z": null`},
		{`"y": "", "z": false}`, `"y": "c", "z": false}`},
	} {
		other := strings.Replace(text, change[0], change[1], 1)
		if other == text || hashed(rows(other)).equal(want) {
			t.Errorf("with %s for %s the hash is the same", change[1], change[0])
		}
	}
}
