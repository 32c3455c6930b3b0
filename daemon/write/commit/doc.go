// Package commit makes durable files visible, the second step of every write. It is the one place that builds a
// catalog.CommitSegments, proposes files, and decides whether they may be freed:
//
//	w := committer.Begin()
//	defer w.End()                                  // trashes the files that are certainly not committed
//	s, err := w.WriteBatch(ctx, t, rows, purpose)  // or Adopt, for other files of package segment
//	d := committer.NewDraft(t, "update")
//	d.Add(s)
//	err = w.DeleteRows(ctx, d, t, deleted, nil)
//	r, err := w.Propose(ctx, d.Command())          // or Commit, which builds a new draft after a write conflict
//
// A transaction or a bucket proposes several drafts in one catalog.Transaction. Purges and restores have commands of
// their own, and propose them in the same way. [Places], [Range] and [Validator] compare a write with the commits
// that have overtaken it.
//
// The design is described in docs/internals/writes.md#one-way-to-commit.
//
// # Invariants
//
//   - A command with an unknown outcome is proposed again unchanged, so under the same id.
//   - A file is freed only if every command that refers to it was rejected at its first proposal.
//   - Every error except fault.OutcomeUnknown means that the command has no effect, and never will.
//   - The catalog validates every commit. Table locks and the leases of package conflict affect only progress.
package commit
