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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/sync/cdc"
	"golang.org/x/sync/errgroup"
)

// chunkPrefix begins the positions of a hidden table. Each chunk that is still missing has a position, which its commit drops.
const chunkPrefix = "chunk "

// chunk is a part of a source table.
type chunk struct {
	table      *table
	definition cdc.Table
	number     int
	mode       string
}

// toCopy returns the tables of the next copy. That waits while tables are catching up, because all hidden tables share one position.
func (s *session) toCopy() []*table {
	if len(s.in(wire.SyncCatchingUp)) > 0 {
		return nil
	}
	return s.in(wire.SyncPending, wire.SyncCopying)
}

// copy fills the hidden tables from one snapshot, and leaves the tables catching up.
func (s *session) copy(ctx context.Context, tables []*table) error {
	s.printf("copying %s", fault.Count(len(tables), "table"))
	snapshot, err := s.source.Snapshot(ctx, sourceNames(tables), s.Config.Jobs)
	if err != nil {
		return err
	}
	defer snapshot.Close()

	var chunks []chunk
	rows := int64(0)
	for _, t := range tables {
		some, err := s.beginCopy(ctx, t, snapshot)
		if err != nil {
			return blame(t, err)
		}
		chunks = append(chunks, some...)
		if len(some) > 0 {
			rows += some[0].definition.Rows * int64(len(some)) / int64(len(t.Copy.Chunks))
		}
	}
	defer s.progress.start(s.Terminal, rows)()
	var failures sync.Map // by table; the other tables go on, unless they must all be published together
	err = inParallel(ctx, snapshot.Readers, chunks, func(ctx context.Context, reader cdc.Reader, c chunk) error {
		if _, hasFailed := failures.Load(c.table); hasFailed {
			return nil
		}
		err := s.copyChunk(ctx, reader, c)
		if failed, is := errors.AsType[*cdc.TableError](err); is && failed.IsRecopy && !s.Config.Once {
			failures.Store(c.table, failed)
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.update(ctx, func(c *commit) error {
		for _, t := range tables {
			t.State = wire.SyncCatchingUp
			c.save(t)
			if failed, is := failures.Load(t); is {
				s.fail(c, failed.(*cdc.TableError))
			}
		}
		return nil
	})
}

// inParallel calls do for each task, with one task at a time for each reader.
func inParallel[T any](ctx context.Context, readers []cdc.Reader, tasks []T, do func(context.Context, cdc.Reader, T) error) error {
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
func (s *session) beginCopy(ctx context.Context, t *table, snapshot *cdc.Snapshot) ([]chunk, error) {
	i := slices.IndexFunc(snapshot.Tables, func(d cdc.Table) bool { return d.Name == t.Source })
	if i < 0 {
		return nil, errReplan
	}
	definition, err := s.choose(snapshot.Tables[i], t.Definition)
	if err != nil {
		return nil, errReplan
	}

	if t.Copy != nil && !s.Config.Once {
		missing, err := s.missingChunks(ctx, t, definition, wire.ModeUpsert)
		switch {
		case err != nil || len(missing) == 0:
			return nil, err
		case len(definition.Key) > 0 && bytes.Equal(definition.Detail, t.Definition.Detail) && hasSameColumns(definition, t.Definition):
			s.printf("%s: continuing with %d of %s", t.Name, len(missing), fault.Count(len(t.Copy.Chunks), "chunk"))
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
	return s.missingChunks(ctx, t, definition, wire.ModeLoad)
}

func (c *commit) createCopy(t *table, definition cdc.Table, copy *tableCopy) error {
	if _, err := c.lake.Table(c.ctx, t.Name, noVersion); err == nil && !t.IsPublished {
		return fault.Errorf(fault.TableExists, "the lake already has a table or view %q", t.Name).WithHint("drop or rename it, and restart tarn sync")
	}
	if err := c.dropCopy(t); err != nil {
		return err
	}
	t.State = wire.SyncCopying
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
		err = c.lake.MovePosition(c.ctx, wire.MovePosition{Table: t.target(), Name: chunkPrefix + strconv.Itoa(i), To: copy.ID})
	}
	return err
}

func (s *session) missingChunks(ctx context.Context, t *table, definition cdc.Table, mode string) (missing []chunk, _ error) {
	positions, err := s.Lake.Positions(ctx, t.target())
	if fault.IsCode(err, fault.TableNotFound) {
		return nil, cdc.Recopy(t.Source, "the hidden table was dropped")
	}
	for _, p := range positions {
		if n, err := strconv.Atoi(strings.TrimPrefix(p.Name, chunkPrefix)); err == nil && n >= 0 && n < len(t.Copy.Chunks) {
			missing = append(missing, chunk{t, definition, n, mode})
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
	if err := s.Lake.MovePosition(ctx, wire.MovePosition{Table: t.target(), Name: fmt.Sprint(chunkPrefix, c.number), From: t.Copy.ID}); err != nil {
		return err
	}
	batches := s.read(ctx, reader, t, c.definition, t.Copy.Chunks[c.number])
	if _, err := s.Lake.LoadChanges(ctx, t.target(), client.Changes{Mode: c.mode, Immutable: true}, batches); err != nil {
		return blame(t, err)
	}
	return blame(t, tx.Commit(ctx))
}

// batchBytes is the size of a copy's record batches.
const batchBytes = 2 << 20

var errEnough = errors.New("the consumer has stopped")

// read yields the rows of a chunk in the lake's types.
func (s *session) read(ctx context.Context, reader cdc.Reader, t *table, definition cdc.Table, chunk string) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		b := s.builder(t, layoutOf(definition))
		flush := func() bool {
			batch := b.take()
			s.progress.add(batch.NumRows())
			return yield(batch, nil)
		}
		err := reader.Read(ctx, definition, chunk, func(row cdc.Row) error {
			if b.bytes >= batchBytes && !flush() {
				return errEnough
			}
			return b.append(row)
		})
		switch {
		case errors.Is(err, errEnough):
		case err != nil:
			yield(nil, err)
		case b.bytes > 0:
			flush()
		}
	}
}

// copyOnce copies all tables from one snapshot, and publishes them together.
func (s *session) copyOnce(ctx context.Context) error {
	for _, t := range s.in(wire.SyncStopped) {
		if !t.HasProblem {
			return fault.Errorf(fault.InvalidArgument, "%s cannot be copied, so no table was changed: %s", t.Source, t.Error)
		}
	}
	tables := s.in(wire.SyncPending, wire.SyncCopying, wire.SyncCatchingUp)
	if len(tables) == 0 {
		return nil
	}
	if err := s.copy(ctx, tables); err != nil {
		return err
	}
	return s.publish(ctx, tables)
}
