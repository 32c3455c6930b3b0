package replica

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/schema"
)

// The source's snapshot lies between two commits of the lake. A verification skips the rows that differ between these
// commits, and compares all other rows. A row that changes and changes back in between would seem different, so a range
// must differ in several attempts.
const verifyAttempts = 3

// Verify compares the checksums of the published tables with the source, which may be changing. The error is
// fault.BadInput unless the lake has each row that the source's queries of these tables return.
func (r *Replication) Verify(ctx context.Context) error {
	s, err := r.openExisting(ctx)
	if err != nil {
		return err
	}
	defer s.source.Close()
	tables := slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool {
		return t.State == objdef.SyncDetached || !r.Config.Selects(t.Source)
	})
	if len(tables) == 0 {
		return fault.Errorf(fault.InvalidArgument, "no replicated table is selected").WithHint("tarn sync status")
	}
	var different, skipped int
	for _, t := range tables {
		if t.State != objdef.SyncFollowing {
			s.printf("%s: not compared, because it is %s", t.Name, t.State)
			skipped++
			continue
		}
		isEqual, err := s.verify(ctx, t, sourceNames(tables))
		_, isTable := errors.AsType[*cdc.TableError](blame(t, err))
		switch {
		case isTable, fault.IsCode(err, fault.Conflict):
			s.printf("%s: not compared: %s", t.Name, errorText(err))
			skipped++
		case err != nil:
			return err
		case !isEqual:
			different++
		}
	}
	if different+skipped > 0 {
		return fault.Errorf(fault.BadInput, "of %s, %d differed and %d could not be compared",
			fault.Count(len(tables), "table"), different, skipped).
			WithHint("tarn sync status; to copy a table again, restart tarn sync with --recopy TABLE")
	}
	return nil
}

// verify prints the result for a table. An inheritance parent differs unless its children are among the compared
// tables, which then vouch for their own rows and children.
func (s *session) verify(ctx context.Context, t *table, compared []string) (isEqual bool, _ error) {
	ranges, err := s.sampleRanges(ctx, t)
	if err != nil {
		return false, err
	}
	described, err := s.source.Describe(ctx, []string{t.Source})
	if err != nil {
		return false, err
	}
	differing := make([]int, len(ranges.bounds)+1)
	for i := range differing {
		differing[i] = i
	}
	var source, lake *checksums
	for attempt := 0; attempt < verifyAttempts && len(differing) > 0; attempt++ {
		source, lake, err = s.compare(ctx, t, ranges)
		if err != nil {
			return false, err
		}
		differing = slices.DeleteFunc(differing, func(i int) bool { return source.sums[i] == lake.sums[i] })
	}

	for _, i := range differing {
		s.printf("%s: differs in %s: %s in the source, %d in the lake",
			t.Name, ranges.text(i), fault.Count(source.sums[i].rows, "row"), lake.sums[i].rows)
	}
	var children []string
	if len(described) > 0 {
		children = described[0].Children
	}
	missing := slices.DeleteFunc(slices.Clone(children), func(c string) bool { return slices.Contains(compared, c) })
	if len(missing) > 0 {
		s.printf("%s: differs: it %s; add them to the tables of tarn sync and of this command",
			t.Name, lacksChildren(missing))
		return false, nil
	}
	if len(differing) == 0 {
		rows := int64(0)
		for _, sum := range lake.sums {
			rows += sum.rows
		}
		skipped := ""
		if len(lake.skipped) > 0 {
			skipped = fmt.Sprintf("; %d skipped because they were changing", len(lake.skipped))
		}
		result := "matches"
		if len(children) > 0 {
			result = lacksChildren(children) + ", which are compared separately; its own rows are equal"
		}
		s.printf("%s: %s, with %s%s", t.Name, result, fault.Count(rows, "row"), skipped)
	}
	return len(differing) == 0, nil
}

func (s *session) sampleRanges(ctx context.Context, t *table) (*keyRanges, error) {
	ranges := &keyRanges{layout: layoutOf(t.Definition)}
	info, err := s.Lake.Table(ctx, t.Name, noVersion)
	if err != nil || len(ranges.layout.key) == 0 {
		return ranges, err
	}
	q := &expr.Query{Table: t.Name, Select: []expr.Item{{Expr: expr.Col(ranges.layout.keyNames()[0])}}}
	return ranges, each(s.Lake.Scan(ctx, q), func(batch arrow.RecordBatch) {
		ranges.sample(batch.Column(0), min(0.01, maxRanges/float64(info.Rows+1)))
	})
}

func each(batches iter.Seq2[arrow.RecordBatch, error], visit func(arrow.RecordBatch)) error {
	for batch, err := range batches {
		if err != nil {
			return err
		}
		visit(batch)
	}
	return nil
}

// compare returns the checksums of both sides.
func (s *session) compare(ctx context.Context, t *table, ranges *keyRanges) (source, lake *checksums, _ error) {
	tx, err := s.Lake.Begin(ctx) // keeps the version before the snapshot
	if err != nil {
		return nil, nil, err
	}
	defer rollBack(ctx, tx)
	before, err := s.Lake.Table(tx.In(ctx), t.Name, noVersion)
	if err != nil {
		return nil, nil, err
	}
	snapshot, err := s.source.Snapshot(ctx, []string{t.Source}, s.Config.Jobs)
	if err != nil {
		return nil, nil, err
	}
	defer snapshot.Close()
	definition, err := withChoices(snapshot, t)
	if err != nil {
		return nil, nil, err
	}
	changing, err := s.changedUntil(ctx, snapshot.Position, before, ranges)
	if err != nil {
		return nil, nil, err
	}

	lake = ranges.newChecksums(changing)
	if err := each(s.Lake.Scan(tx.In(ctx), &expr.Query{Table: t.Name}), lake.add); err != nil {
		return nil, nil, err
	}
	source = ranges.newChecksums(changing)
	chunks, err := snapshot.Readers[0].Chunks(ctx, definition, s.Config.ChunkBytes)
	if err != nil {
		return nil, nil, err
	}
	err = inParallel(ctx, snapshot.Readers, chunks, func(ctx context.Context, reader cdc.Reader, chunk string) error {
		return each(s.read(ctx, reader, t, definition, chunk), source.add)
	})
	if _, isExceeded := errors.AsType[scaleExceeded](err); isExceeded {
		return nil, nil, changedInSource(t)
	}
	return source, lake, err
}

// withChoices returns a table's definition in a snapshot, with the column choices of the replication.
func withChoices(snapshot *cdc.Snapshot, t *table) (cdc.Table, error) {
	isSame := func(a, b cdc.Column) bool { return a.Name == b.Name && a.Type == b.Type }
	if len(snapshot.Tables) == 0 {
		return cdc.Table{}, changedInSource(t)
	}
	definition := withScalesOf(t.Definition, snapshot.Tables[0])
	if !slices.EqualFunc(definition.Columns, t.Definition.Columns, isSame) {
		return cdc.Table{}, changedInSource(t)
	}
	definition.Columns = t.Definition.Columns
	definition.Key = t.Definition.Key
	return definition, nil
}

func changedInSource(t *table) error {
	return fault.Errorf(fault.Conflict, "the definition of %s has changed in the source", t.Source).
		WithHint("wait until tarn sync has followed, and verify again")
}

// awaitPosition waits until the lake includes a position. It gives up for good if the replication is not running.
func (s *session) awaitPosition(ctx context.Context, position string) error {
	commits := int64(0)
	for heard := time.Now(); !s.status.IsOnce && !s.isDown; retry.Sleep(ctx, commitInterval) {
		now, err := loadState(ctx, s.Lake, s.schema)
		if err != nil || (now.status.Position != "" && s.source.Includes(now.status.Position, position)) {
			return err
		}
		if now.status.Commits != commits && now.status.Error == "" {
			commits = now.status.Commits
			heard = time.Now()
		}
		if time.Since(heard) > 5*objdef.SyncHeartbeat {
			s.printf("the replication is not running, so later changes of the source count as differences")
			s.isDown = true
		}
	}
	return nil
}

// changedUntil returns the identities of the rows that have changed between a version and a position.
func (s *session) changedUntil(
	ctx context.Context, position string, before wire.TableInfo, ranges *keyRanges,
) (map[schema.RowHash]bool, error) {
	if err := s.awaitPosition(ctx, position); err != nil {
		return nil, err
	}
	diff, err := s.Lake.Diff(ctx, before.Name, before.At(), noVersion)
	if err != nil {
		return nil, err
	}
	hasType := func(a arrow.Field, b schema.Field) bool { return schema.TypeText(a.Type) == schema.TypeText(b.Type) }
	if !slices.EqualFunc(diff.Schema().Fields()[1:], ranges.layout.fields, hasType) {
		return nil, fault.Errorf(fault.Conflict, "the columns of %s have changed during the verification", before.Name).
			WithHint("verify again")
	}
	changed := map[schema.RowHash]bool{}
	return changed, each(diff.Batches(), func(batch arrow.RecordBatch) {
		for _, identity := range ranges.identities(batch.Columns()[1:]) {
			changed[identity] = true
		}
	})
}
