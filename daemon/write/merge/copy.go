package merge

import (
	"bytes"
	"cmp"
	"context"
	"io"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

// copyPart copies a partition's only input segment without re-encoding it, if that gives the same result. That holds
// for most moves into a stripe or to another storage tier, and saves most of the CPU time.
func (m *Merger) copyPart(ctx context.Context, job *Job, out *output, p Part) (copied bool, err error) {
	if _, files := split(p, out.target); len(p.Inputs) != 1 || files != 1 || p.Inputs[0].Deleted != nil {
		return false, nil
	}
	in, o, err := m.open(ctx, job.Table, p.Inputs[0])
	if err != nil {
		return false, failed(ctx, &InputError{p.Inputs[0].ID, err})
	}
	if !segment.IsAsNew(job.Table, in.segment, in.reader) {
		return false, nil
	}

	in.number = len(out.inputs)
	made := len(out.segments)
	out.took([]*input{in})
	out.begin(p, []mvcc.Input{{ID: in.segment.ID, Merged: o.Merged}})
	throttle := func(int64) error { return m.pauseForMemory(ctx) }
	if m.Throttle != nil && m.movesTo(out.class.Tier, p) {
		throttle = func(bytes int64) error { return m.Throttle(ctx, 2*bytes) }
	}
	if err := out.copy(ctx, in, throttle); err != nil {
		return true, err
	}
	return true, out.finishPart(ctx, made, func(segments int, bytes int64) int {
		return Policy{Target: m.Target}.levelOf(job.Table, job.Tier, segments, bytes)
	})
}

// copy copies a single input segment to the output without re-encoding it.
func (o *output) copy(ctx context.Context, in *input, throttle func(bytes int64) error) error {
	f, file, err := o.newFile()
	if err != nil {
		return err
	}
	to := &throttled{Writer: file, wait: throttle}
	summary, err := segment.Copy(ctx, to, o.table, o.table.Origin(o.part.Values, o.merged), f.id, in.reader)
	if err != nil && to.err == nil {
		return failed(ctx, &InputError{in.segment.ID, err})
	}
	if err != nil {
		return err
	}
	for left := int(o.rows); left > 0; left -= sourceRows {
		o.sources.add(bytes.Repeat([]byte{byte(in.number)}, min(left, sourceRows)))
	}
	o.rows = 0
	return o.commitSegment(ctx, summary)
}

// throttled is a writer that waits before each write, and keeps the first error.
type throttled struct {
	io.Writer
	wait func(bytes int64) error
	err  error
}

func (t *throttled) Write(p []byte) (n int, err error) {
	err = t.wait(int64(len(p)))
	if err == nil {
		n, err = t.Writer.Write(p)
	}
	t.err = cmp.Or(t.err, err)
	return n, err
}
