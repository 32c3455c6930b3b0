package commit

import (
	"context"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
	"github.com/tarnlake/tarn/tiering"
)

// answer is a scripted answer of the catalog to a proposal.
type answer struct {
	result catalog.Result
	err    error
}

func (c *Committer) answerWith(answers ...answer) {
	c.propose = func(context.Context, catalog.Command) (catalog.Result, error) {
		next := answers[0]
		answers = answers[1:]
		return next.result, next.err
	}
}

// TestFilesFollowTheOutcome proposes a draft alone, and in a transaction. A file that no command refers to is always
// freed.
func TestFilesFollowTheOutcome(t *testing.T) {
	type want struct {
		code  fault.Code
		stays bool
	}
	silence := answer{err: errNoAnswer}
	conflict := answer{result: catalog.Result{Err: fault.Errorf(fault.Conflict, "overtaken")}}
	fenced := answer{result: catalog.Result{Err: catalog.ErrFenced}}
	duplicate := answer{result: catalog.Result{Duplicate: true}}
	tooLarge := answer{err: fault.Errorf(fault.LimitExceeded, "too large")}
	committed := want{"", true}
	unknown := want{fault.OutcomeUnknown, true}

	c, node := newCommitter(t)
	for name, test := range map[string]struct {
		answers              []answer
		alone, inTransaction want
	}{
		"applied":            {[]answer{{}}, committed, committed},
		"rejected":           {[]answer{conflict}, want{fault.Conflict, false}, want{fault.Conflict, false}},
		"never proposed":     {[]answer{tooLarge}, want{fault.LimitExceeded, false}, want{fault.LimitExceeded, false}},
		"duplicate":          {[]answer{duplicate}, want{"", false}, committed},
		"silence, applied":   {[]answer{silence, tooLarge, {}}, committed, committed},
		"silence, duplicate": {[]answer{silence, duplicate}, committed, committed},
		"silence, rejected":  {[]answer{silence, conflict}, unknown, unknown},
		"silence, fenced":    {[]answer{silence, fenced}, want{catalog.ErrFenced.Code, true}, unknown},
	} {
		for i, want := range []want{test.alone, test.inTransaction} {
			w, d := writeOneRow(c, node)
			table := node.Table("t")
			unused := kit.Must(w.WriteBatch(c.ctx, table, testwrite.Numbers(table.Schema, 1), tiering.ForData))
			cmd := d.Command()
			if i == 1 {
				cmd = catalog.Command{Change: &catalog.Transaction{Changes: []catalog.Command{cmd}}}
			}

			c.answerWith(test.answers...)
			_, err := w.Propose(c.ctx, cmd)
			w.End()
			if (err != nil || want.code != "") && !fault.IsCode(err, want.code) {
				t.Errorf("%s, %T: got %v; want %q", name, cmd.Change, err, want.code)
			}
			kit.WantEqual(t, name+": the proposed file exists", exists(c, d.Stripes[0]), want.stays)
			kit.WantEqual(t, name+": the unused file exists", exists(c, unused.Stripe), false)
		}
	}
}

func TestPanicKeepsProposedFiles(t *testing.T) {
	c, node := newCommitter(t)
	c.propose = func(context.Context, catalog.Command) (catalog.Result, error) { panic("after the proposal") }
	w, d := writeOneRow(c, node)
	func() {
		defer func() { _ = recover() }()
		defer w.End()
		_, _ = w.Propose(c.ctx, d.Command())
	}()
	kit.WantEqual(t, "the file exists", exists(c, d.Stripes[0]), true)
}

// TestCommitBuildsAgain lets another write delete from the same segment during the first attempt.
func TestCommitBuildsAgain(t *testing.T) {
	c, node := newCommitter(t)
	addRows := func(w *Write, n int) segment.Durable {
		table := node.Table("t")
		return kit.Must(w.WriteBatch(c.ctx, table, testwrite.Numbers(table.Schema, n), tiering.ForData))
	}
	deleteRow := func(w *Write, row uint32) *Draft {
		table := node.Table("t")
		d := c.NewDraft(table, "delete")
		d.ReadAt = table.Version
		kit.NoError(t, w.DeleteRows(c.ctx, d, table, map[int]*roaring.Bitmap{0: roaring.BitmapOf(row)}, nil))
		return d
	}
	other := c.Begin()
	first := c.NewDraft(node.Table("t"), "append")
	first.Add(addRows(other, 10))
	kit.Must(other.Propose(c.ctx, first.Command()))

	w := c.Begin()
	added := addRows(w, 5)
	var drafts []*Draft
	kit.Must(w.Commit(c.ctx, node.Table("t").ID, func(context.Context) (*Draft, error) {
		d := deleteRow(w, 1)
		d.Add(added)
		if drafts == nil {
			kit.Must(other.Propose(c.ctx, deleteRow(other, 2).Command()))
		} else {
			kit.WantEqual(t, "the rejected deletion file exists", exists(c, drafts[0].Stripes[0]), false)
		}
		drafts = append(drafts, d)
		return d, nil
	}))
	w.End()

	kit.WantEqual(t, "attempts", len(drafts), 2)
	kit.WantEqual(t, "rows", node.Table("t").Commit.TotalRows, 13)
	for _, st := range drafts[1].Stripes {
		kit.WantEqual(t, "a committed file exists", exists(c, st), true)
	}
}
