package commit

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Validator compares the read set of a write with the commits that have overtaken it. Each attempt to commit reads only
// the versions since the attempt before. It is not safe for concurrent use.
type Validator struct {
	c       *Committer
	reads   map[catalog.TableID][]readset.Read
	checked map[catalog.TableID]catalog.Version
}

// NewValidator returns the Validator of some reads.
func (c *Committer) NewValidator(reads []readset.Read) *Validator {
	v := &Validator{c: c}
	if len(reads) == 0 {
		return v
	}
	v.reads = map[catalog.TableID][]readset.Read{}
	v.checked = map[catalog.TableID]catalog.Version{}
	for _, r := range reads {
		v.reads[r.Table] = append(v.reads[r.Table], r)
	}
	return v
}

// Tables returns the tables that were read, in order.
func (v *Validator) Tables() []catalog.TableID { return slices.Sorted(maps.Keys(v.reads)) }

// Validate returns fault.Conflict if a commit in now has invalidated a read. Otherwise it returns what the catalog must
// check, so that no later commit does.
func (v *Validator) Validate(ctx context.Context, now *catalog.State) (all []catalog.Validation, _ error) {
	for _, table := range v.Tables() {
		validation, err := v.validateTable(ctx, now, table)
		if err != nil {
			return nil, err
		}
		v.checked[table] = validation.Version
		all = append(all, validation)
	}
	return all, nil
}

// AddTo is Validate in the cluster's newest state, for a draft whose writer has read its table. Until an upgrade is
// finalized, the catalog cannot repeat the check.
func (v *Validator) AddTo(ctx context.Context, d *Draft) error {
	now := v.c.Catalog.View()
	d.IsDerived = now.Protocol() >= 2
	if len(v.reads) == 0 {
		return nil
	}
	now, err := v.c.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	validations, err := v.Validate(ctx, now)
	if err != nil || !d.IsDerived {
		return err
	}

	d.Validations = append(d.Validations, validations...)
	for _, validation := range validations {
		d.ReadAt = max(d.ReadAt, validation.Version)
	}
	return nil
}

func (v *Validator) validateTable(
	ctx context.Context, now *catalog.State, table catalog.TableID,
) (validation catalog.Validation, _ error) {
	t, commits, entries, err := now.Entries("", fmt.Sprint(table))
	if err != nil {
		return validation, fault.Errorf(fault.Conflict,
			"write conflict: a table that was read has been dropped or replaced since; nothing was committed").
			WithHint("run it again")
	}

	validation = catalog.Validation{Table: table, Version: t.Version}
	oldest := v.reads[table][0]
	for _, r := range v.reads[table] {
		validation.Against |= r.Against
		if r.Version < oldest.Version {
			oldest = r
		}
	}
	steps, ok := mvcc.StepsAfter(commits, max(oldest.Version, v.checked[table]), validation.Against)
	if !ok {
		return validation, staleRead(t, oldest, fmt.Sprintf("version %d was read, and has expired", oldest.Version))
	}
	mvcc.FindRows(steps, entries)

	for _, step := range steps {
		for _, r := range v.reads[table] {
			if err := v.checkStep(ctx, t, commits, &step, r); err != nil {
				return validation, err
			}
		}
	}
	return validation, nil
}

// checkStep returns fault.Conflict if a step of table t invalidates a read.
func (v *Validator) checkStep(
	ctx context.Context, t *catalog.Snapshot, commits []catalog.Commit, step *mvcc.Step, r readset.Read,
) error {
	isConcurrent := step.To.Version > r.Version && (r.Until == 0 || step.From.Version < r.Until)
	if !isConcurrent {
		return nil
	}

	changes := step.Changes & r.Against
	verb := "read"
	if r.Replaces {
		verb = "replaced"
	}
	var reason string
	switch {
	case changes&mvcc.Deletions != 0 && v.hasRows(ctx, t, r, withoutLater(step.Lost, commits, r.Version)):
		reason = "has changed rows that were " + verb
	case changes&mvcc.Additions != 0 && (r.IsWhole() || v.addsRows(ctx, t, r, step)):
		reason = "has added rows to those that were " + verb
	default:
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return staleRead(t, r, describeStep(step)+" "+reason)
}

// withoutLater leaves out the segments whose rows were all written after a version, and so were not read.
func withoutLater(entries []*catalog.Segment, commits []catalog.Commit, read catalog.Version) []*catalog.Segment {
	return slices.DeleteFunc(slices.Clone(entries), func(seg *catalog.Segment) bool {
		i, isRetained := mvcc.FindVersion(commits, seg.Added)
		return seg.Added > read && isRetained && commits[i].Operation != mvcc.OperationMerge
	})
}

// hasRows reports whether some entries may have rows of a read. A failure, as of a cast in the condition, counts as
// yes.
func (v *Validator) hasRows(ctx context.Context, t *catalog.Snapshot, r readset.Read, in []*catalog.Segment) bool {
	if r.IsWhole() {
		return len(in) > 0
	}
	rows, err := v.count(ctx, t, r, in)
	return err != nil || rows > 0
}

// addsRows is like hasRows for the rows that a step has added. If it has deleted none, those that it has lost were only
// moved by merges.
func (v *Validator) addsRows(ctx context.Context, t *catalog.Snapshot, r readset.Read, step *mvcc.Step) bool {
	gained, err := v.count(ctx, t, r, step.Gained)
	if err != nil || gained == 0 || step.Changes&mvcc.Deletions != 0 {
		return err != nil || gained > 0
	}
	moved, err := v.count(ctx, t, r, step.Lost)
	return err != nil || gained > moved
}

// count returns how many rows of some entries a read describes.
func (v *Validator) count(
	ctx context.Context, t *catalog.Snapshot, r readset.Read, in []*catalog.Segment,
) (rows int64, _ error) {
	isSameSchema := r.SchemaID == t.Schema.ID // otherwise names and partitions may have another meaning
	if r.Partitions != nil && !t.FormerPartitions.ChangesBetween(r.SchemaID, t.Schema.ID) {
		in = slices.DeleteFunc(slices.Clone(in), func(seg *catalog.Segment) bool {
			return !r.Partitions[schema.PartitionKey(seg.Partition)]
		})
	}
	if len(in) == 0 {
		return 0, nil
	}

	var q expr.Query
	if r.Filter != nil && isSameSchema {
		q = *r.Filter
	}
	q.Table = t.Name
	q.Select = []expr.Item{{Expr: &expr.Expr{Op: expr.Count, Args: []*expr.Expr{{Op: expr.Star}}}}}
	plan, err := scan.New(ctx, t.WithSegments(in), &q, scan.Options{Pool: v.c.Scans})
	if err != nil {
		return 0, err
	}
	for batch, err := range plan.Run(ctx, opener(v.c.Open)) {
		if err != nil {
			return 0, err
		}
		rows += batch.Column(0).(*array.Int64).Value(0)
	}
	return rows, nil
}

// opener implements scan.Opener.
type opener func(context.Context, *catalog.Segment) (*format.Reader, error)

// OpenSegment implements scan.Opener.
func (open opener) OpenSegment(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	return open(ctx, seg)
}

// describeStep names the concurrent commit of a step, as in "version 8 (update)".
func describeStep(step *mvcc.Step) string {
	if step.IsOneCommit() {
		return fmt.Sprintf("version %d (%s)", step.To.Version, step.To.Operation)
	}
	return fmt.Sprintf("one of the versions %d to %d", step.From.Version+1, step.To.Version)
}

func staleRead(t *catalog.Snapshot, r readset.Read, reason string) error {
	if r.IsHidden {
		return fault.Errorf(fault.Conflict,
			"write conflict: the rows of a view have changed since they were read; nothing was committed").
			WithHint("run it again")
	}
	advice := "run it again"
	if r.Replaces {
		advice = "pause the other writers, and run it again"
	}
	return fault.Errorf(fault.Conflict, "write conflict in table %q: %s; nothing was committed", t.Name, reason).
		WithHint("%s; the other commit is in: tarn table history %s", advice, fault.ShellWord(t.Name))
}
