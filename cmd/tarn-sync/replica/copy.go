package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"golang.org/x/sync/errgroup"
)

// chunkPrefix begins the positions of a hidden table. Each chunk that is still missing has a position, which its commit
// drops.
const chunkPrefix = "chunk "

// chunk is a part of a source table.
type chunk struct {
	table  *table
	number int
	mode   string
}

// toCopy returns the tables of the next copy. That waits while tables are catching up, because all hidden tables share
// one position.
func (s *session) toCopy() []*table {
	if len(s.in(objdef.SyncCatchingUp)) > 0 {
		return nil
	}
	return s.in(objdef.SyncPending, objdef.SyncCopying)
}

// copier fills hidden tables from one snapshot.
type copier struct {
	*session
	snapshot *cdc.Snapshot
	chunks   []chunk
	rows     int64    // an estimate for chunks
	failures sync.Map // the *cdc.TableError of each *table that needs another snapshot
}

// copy leaves the tables catching up, or pending if they need another snapshot.
func (s *session) copy(ctx context.Context, tables []*table) error {
	s.printf("copying %s", fault.Count(len(tables), "table"))
	snapshot, err := s.source.Snapshot(ctx, sourceNames(tables), s.Config.Jobs)
	if err != nil {
		return err
	}
	defer snapshot.Close()

	c := &copier{session: s, snapshot: snapshot}
	for _, t := range tables {
		if err := c.tolerate(t, blame(t, c.addChunks(ctx, t))); err != nil {
			return err
		}
	}
	defer s.progress.start(s.Terminal, c.rows)()
	for len(c.chunks) > 0 {
		if err := c.copyChunks(ctx); err != nil {
			return err
		}
	}
	return s.update(ctx, func(commit *commit) error {
		for _, t := range tables {
			t.State = objdef.SyncCatchingUp
			commit.save(t)
			if failed, is := c.failures.Load(t); is {
				s.fail(commit, failed.(*cdc.TableError))
			}
		}
		return nil
	})
}

// copyChunks tries each chunk once. When a chunk needs larger scales, the rest of its table is postponed, because the
// columns can only change while no chunk is written. It leaves the postponed chunks in c.chunks.
func (c *copier) copyChunks(ctx context.Context) error {
	var mu sync.Mutex
	meters := map[*table][]*scaleMeter{}
	chunks := c.chunks
	c.chunks = nil
	postpone := func(next chunk, found ...*scaleMeter) bool {
		mu.Lock()
		defer mu.Unlock()
		if len(found)+len(meters[next.table]) == 0 {
			return false
		}
		meters[next.table] = append(meters[next.table], found...)
		c.chunks = append(c.chunks, next)
		return true
	}
	err := inParallel(ctx, c.snapshot.Readers, chunks, func(ctx context.Context, reader cdc.Reader, next chunk) error {
		if _, hasFailed := c.failures.Load(next.table); hasFailed || postpone(next) {
			return nil
		}
		err := c.copyChunk(ctx, reader, next)
		if exceeded, is := errors.AsType[scaleExceeded](err); is {
			postpone(next, exceeded.scaleMeter)
			return nil
		}
		return c.tolerate(next.table, err)
	})
	if err != nil || len(meters) == 0 {
		return err
	}

	return c.update(ctx, func(commit *commit) error {
		for t, found := range meters {
			for _, meter := range found {
				if err := commit.raiseScales(t, meter); err != nil {
					return blame(t, err)
				}
			}
		}
		return nil
	})
}

// tolerate lets the other tables go on if a table needs another snapshot, unless all tables must be published together.
func (c *copier) tolerate(t *table, err error) error {
	if failed, is := errors.AsType[*cdc.TableError](err); is && failed.IsRecopy && !c.Config.Once {
		c.failures.Store(t, failed)
		return nil
	}
	return err
}

func (c *copier) addChunks(ctx context.Context, t *table) error {
	i := slices.IndexFunc(c.snapshot.Tables, func(d cdc.Table) bool { return d.Name == t.Source })
	if i < 0 {
		return cdc.Recopy(t.Source, "it was not part of the snapshot")
	}
	definition, err := c.choose(withScalesOf(t.Definition, c.snapshot.Tables[i]), excludedIn(t.Definition))
	if err != nil {
		return cdc.Recopy(t.Source, "%w", err) // the next plan stops the table
	}
	c.announceInherited(t.Name, definition)
	c.warn(definition)
	missing, err := c.beginCopy(ctx, t, definition, c.snapshot)
	if len(missing) > 0 {
		c.chunks = append(c.chunks, missing...)
		c.rows += definition.Rows * int64(len(missing)) / int64(len(t.Copy.Chunks))
	}
	return err
}

// inParallel calls do for each task, with one task at a time for each reader.
func inParallel[T any](
	ctx context.Context, readers []cdc.Reader, tasks []T, do func(context.Context, cdc.Reader, T) error,
) error {
	queue := make(chan T, len(tasks))
	for _, task := range tasks {
		queue <- task
	}
	close(queue)
	g, ctx := errgroup.WithContext(ctx)
	for _, reader := range readers {
		g.Go(func() error {
			for task := range queue {
				if err := do(ctx, reader, task); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// beginCopy creates a table's hidden table, or continues an interrupted copy, and returns the missing chunks.
func (s *session) beginCopy(
	ctx context.Context, t *table, definition cdc.Table, snapshot *cdc.Snapshot,
) (_ []chunk, err error) {
	if t.Copy != nil && !s.Config.Once {
		missing, err := s.missingChunks(ctx, t, wire.ModeUpsert)
		switch {
		case err != nil || len(missing) == 0:
			return nil, err
		case len(definition.Key) > 0 && bytes.Equal(definition.Detail, t.Definition.Detail) &&
			hasSameColumns(definition, t.Definition):
			s.printf("%s: resuming; %d of %s remain", t.Name, len(missing), fault.Count(len(t.Copy.Chunks), "chunk"))
			return missing, s.update(ctx, func(c *commit) error {
				t.Copy.Last = snapshot.Position
				c.save(t)
				return nil
			})
		}
	}

	copy := &tableCopy{ID: rand.Text(), First: cmp.Or(snapshot.Start, snapshot.Position), Last: snapshot.Position}
	copy.Chunks, err = snapshot.Readers[0].Chunks(ctx, definition, s.Config.ChunkBytes)
	if err == nil {
		err = s.update(ctx, func(c *commit) error { return c.createCopy(t, definition, copy) })
	}
	if err != nil {
		return nil, err
	}
	return s.missingChunks(ctx, t, wire.ModeLoad)
}

func (c *commit) createCopy(t *table, definition cdc.Table, copy *tableCopy) error {
	if !t.IsPublished {
		if err := c.checkFree(c.ctx, t.Name); err != nil {
			return err
		}
	}
	if err := c.dropCopy(t); err != nil {
		return err
	}
	t.State = objdef.SyncCopying
	t.Definition = definition
	t.Copy = copy
	c.save(t)

	l := layoutOf(definition)
	options := wire.TableOptions{}
	if len(l.key) > 0 {
		options.PrimaryKey = l.keyNames()
	}
	_, err := c.lake.CreateTable(c.ctx, wire.CreateTable{Name: t.target(), Fields: l.fields, Options: options})
	for i := 0; err == nil && i < len(copy.Chunks); i++ {
		err = c.lake.MovePosition(c.ctx, wire.MovePosition{
			Table: t.target(),
			Name:  chunkPrefix + strconv.Itoa(i),
			To:    copy.ID,
		})
	}
	return err
}

func (s *session) missingChunks(ctx context.Context, t *table, mode string) (missing []chunk, _ error) {
	positions, err := s.Lake.Positions(ctx, t.target())
	if fault.IsCode(err, fault.TableNotFound) {
		return nil, cdc.Recopy(t.Source, "the hidden table was dropped")
	}
	for _, p := range positions {
		n, err := strconv.Atoi(strings.TrimPrefix(p.Name, chunkPrefix))
		if err == nil && n >= 0 && n < len(t.Copy.Chunks) {
			missing = append(missing, chunk{t, n, mode})
		}
	}
	slices.SortFunc(missing, func(a, b chunk) int { return cmp.Compare(a.number, b.number) })
	return missing, err
}

func (s *session) copyChunk(ctx context.Context, reader cdc.Reader, c chunk) error {
	t := c.table
	tx, err := s.Lake.BeginAs(ctx, fmt.Sprint(t.target(), " ", c.number))
	if err != nil {
		return err
	}
	defer rollBack(ctx, tx)
	ctx = tx.In(ctx)
	err = s.Lake.MovePosition(ctx, wire.MovePosition{
		Table: t.target(),
		Name:  fmt.Sprint(chunkPrefix, c.number),
		From:  t.Copy.ID,
	})
	if err != nil {
		return err
	}
	batches := s.read(ctx, reader, t, t.Definition, t.Copy.Chunks[c.number])
	_, err = s.Lake.LoadChanges(ctx, t.target(), rpc.Changes{Mode: c.mode, Immutable: true}, batches)
	if err != nil {
		return blameRows(t, err)
	}
	return blame(t, tx.Commit(ctx))
}

// batchBytes is the size of a copy's record batches.
const batchBytes = 2 << 20

var errEnough = errors.New("the consumer has stopped")

// read yields the rows of a chunk in the lake's types. It ends with scaleExceeded if they need other types.
func (s *session) read(
	ctx context.Context, reader cdc.Reader, t *table, definition cdc.Table, chunk string,
) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		l := layoutOf(definition)
		b := s.builder(t, l)
		meter := newScaleMeter(l)
		flush := func() bool {
			batch := b.take()
			s.progress.add(batch.NumRows())
			return yield(batch, nil)
		}
		err := reader.Read(ctx, definition, chunk, func(row cdc.Row) error {
			meter.observe(row)
			if meter.isExceeded { // the remaining rows are only measured
				return nil
			}
			if b.bytes >= batchBytes && !flush() {
				return errEnough
			}
			return b.append(row)
		})
		switch {
		case errors.Is(err, errEnough):
		case err != nil:
			yield(nil, err)
		case meter.isExceeded:
			yield(nil, scaleExceeded{meter})
		case b.bytes > 0:
			flush()
		}
	}
}

// copyOnce copies all tables from one snapshot, and publishes them together.
func (s *session) copyOnce(ctx context.Context) error {
	for _, t := range s.in(objdef.SyncStopped) {
		if !t.HasProblem {
			return fault.Errorf(fault.InvalidArgument, "%s cannot be copied, so no table was changed: %s",
				t.Source, t.Error)
		}
	}
	tables := s.in(objdef.SyncPending, objdef.SyncCopying, objdef.SyncCatchingUp)
	if len(tables) == 0 {
		return nil
	}
	if err := s.copy(ctx, tables); err != nil {
		return err
	}
	return s.publish(ctx, tables)
}
