package exchange

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// answers returns a scan of each kind, with a request and the frames that answer it.
func answers(t testing.TB) []answer {
	const text = `[{"id": 1, "s": "a", "tags": ["x", null], "d": "1.25"}, {"id": 2}, {"id": 3, "s": "b", "tags": []}]`
	table := blocktest.New(t, "id BIGINT", "s VARCHAR", "tags VARCHAR[]", "d DECIMAL(9,2)")
	columns := table.Schema.Arrow()
	rows, _, err := array.RecordFromJSON(eval.Mem, columns, strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}

	plain := testScan(YieldRows, 2)
	plain.Columns = columns
	stored := plain.restrictedTo(plain.Segments)
	stored.Request.Pages = format.PageAbilities | format.Masks
	pages := [][]byte{[]byte("id"), []byte("s"), []byte("tags"), []byte("a page that is never decoded")}
	sorted := testScan(YieldSorted, 2)
	sorted.Columns = columns
	run := &sorting.Rows{N: 3, Arrays: rows.Columns(), Keys: index.NewRowKeys([]byte("abc"), []int{1, 2, 3})}

	return []answer{
		answerOf(t, plain, RowsChunk(0, columns, rows.Columns(), 3), RowsChunk(1, columns, rows.Columns(), 3)),
		answerOf(t, sorted, SortedChunk(columns, run, 0, 2), SortedChunk(columns, run, 2, 3)),
		answerOf(t, stored,
			BlockChunk(0, Block{Rows: 9, Pages: pages, Dictionaries: [][]byte{nil, []byte("ab"), nil, nil}}),
			BlockChunk(1, Block{Rows: 8, Pages: pages, Mask: schema.Mask{0b1101}})),
		groupedAnswer(t, table, rows, "s", "count(*), sum(d), avg(id), sum(id / 2), min(s), max(d), count(DISTINCT d)"),
		groupedAnswer(t, table, rows, "", "count(DISTINCT s)"),
	}
}

// groupedAnswer returns the answer with the groups of some rows. key is a column, or empty.
func groupedAnswer(t testing.TB, table *blocktest.Table, rows arrow.RecordBatch, key, aggs string) answer {
	s := testScan(YieldGroups, 2)
	s.Request.Query.GroupBy = blocktest.Parse(t, key)
	var q aggregate.Query
	for _, e := range s.Request.Query.GroupBy {
		q.Keys = append(q.Keys, kit.Must(table.Binder().Result(e)))
	}
	for _, e := range blocktest.Parse(t, aggs) {
		q.Aggs = append(q.Aggs, kit.Must(aggregate.Bind(e, table.Binder(), key != "")))
	}
	s.Groups = aggregate.NewPlan(q)

	block := new(filter.Selection)
	block.Begin(t.Context(), int(rows.NumRows()), int(rows.NumCols()))
	for slot, a := range rows.Columns() {
		block.Cols[slot].Arr = a
	}
	var chunks []Chunk
	g := s.Groups.NewGrouping(blocktest.Limits(t.Context(), t))
	results := func(yield func(*aggregate.Partial, error) bool) { yield(g.AddBlock(block)) }
	err := g.Export(t.Context(), results, func(e aggregate.Exported) error {
		chunks = append(chunks, GroupsChunk(e))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return answerOf(t, s, chunks...)
}

func answerOf(t testing.TB, s *Scan, chunks ...Chunk) answer {
	s.Run = func(_ context.Context, _ []*catalog.Segment, put func(Chunk) error) error {
		for _, it := range chunks {
			if err := put(it); err != nil {
				return err
			}
		}
		return nil
	}
	a := answer{scan: s, request: kit.Must(s.fragment(1).Bytes())}
	send := func(frame []byte) error {
		a.frames = append(a.frames, frame)
		return nil
	}
	plan := func() (*Scan, error) { return s, nil }
	if err := kit.Must(ParseFragment(a.request)).Respond(t.Context(), send, plan); err != nil {
		t.Fatal(err)
	}
	return a
}

func mergeChunk(t *testing.T, p *aggregate.Plan, it *Chunk) error {
	g := p.NewGrouping(blocktest.Limits(t.Context(), t))
	_, err := g.Finish(t.Context(), func(yield func(*aggregate.Partial, error) bool) {
		yield(g.AddExported(it.groups()))
	})
	return err
}

type answer struct {
	scan    *Scan
	request []byte
	frames  [][]byte
}

// read reads frames as an answer, and makes of their items what a query does.
func (a *answer) read(t *testing.T, frames [][]byte) (ended bool, err error) {
	in := newFrameReader(a.scan, a.request)
	for _, frame := range frames {
		it, any, err := in.chunk(frame)
		if err != nil {
			return false, err
		}
		if any && a.scan.Groups != nil {
			if err := mergeChunk(t, a.scan.Groups, &it); err != nil {
				return false, err
			}
		}
		if any {
			new(rowHash).add(&it, it.rows())
		}
	}
	return in.ended, nil
}

// TestFrameErrors reads results that are damaged or belong to another request.
func TestFrameErrors(t *testing.T) {
	all := answers(t)
	for i, a := range all {
		if ended, err := a.read(t, a.frames); err != nil || !ended {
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
			if ended, err := a.read(t, frames); err == nil {
				t.Errorf("answer %d, %s: ended %v, no error; want one", i, name, ended)
			}
		}
		if ended, err := a.read(t, a.frames[:last]); ended || err != nil {
			t.Errorf("answer %d, cut off: ended %v, %v; want that it has not", i, ended, err)
		}
	}
}

func changed(frame []byte, at int) []byte {
	frame = slices.Clone(frame)
	frame[at] ^= 0x40
	return frame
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
		a.read(t, frames)
	})
}

// TestFailedFrame checks that an error keeps its code, hint and segment, and is never too long
// for a frame.
func TestFailedFrame(t *testing.T) {
	long := strings.Repeat("\x01", 1<<20)
	for _, want := range []*fault.Error{
		fault.Errorf(fault.LimitExceeded, "too much").WithHint("less"),
		fault.Errorf(fault.Corrupt, "%s", long).WithHint("%s", long),
	} {
		var frame []byte
		w := &frameWriter{send: func(b []byte) error { frame = b; return nil }}
		if err := w.end(&SegmentError{1, want}); err != nil {
			t.Fatal(err)
		}
		_, _, err := newFrameReader(testScan(YieldRows, 2), nil).chunk(frame)
		f, ok := err.(*SegmentError)
		if !ok || f.Segment != 1 || !fault.IsCode(err, want.Code) ||
			!strings.HasPrefix(want.Message, fault.FromError(err).Message) {
			t.Errorf("got %.100v; want %.100v in segment 1", err, want)
		}
	}
}
