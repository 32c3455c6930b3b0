package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/icebergfile"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/zeebo/xxh3"
)

// keyOf returns the idempotency key of a write. It follows from the files, because a restarted job commits them with another snapshot id.
func keyOf(w *wire.IcebergWrite) string {
	var files []string
	for _, f := range w.Files {
		files = append(files, fmt.Sprintf("%q %d %d", f.URL, f.Bytes, f.Offset))
	}
	if files == nil {
		return fmt.Sprint("iceberg snapshot ", w.Snapshot.ID)
	}
	slices.Sort(files)
	return fmt.Sprintf("iceberg files %x", xxh3.HashString128(fmt.Sprint(files)).Bytes())
}

// write applies a snapshot to a table, within a transaction.
type write struct {
	*Service
	*wire.IcebergWrite
	ctx       context.Context
	table     *catalog.Snapshot // before the rows change
	reader    icebergfile.Reader
	positions icebergfile.Positions
}

func (s *Service) write(ctx context.Context, c wire.IcebergChange) error {
	t, err := resolveForWrite(ctx, s.Engine.Catalog.ViewIn(ctx), c.Name, "")
	if err != nil {
		return err
	}
	snapshot := &catalog.NewSnapshot{IcebergSnapshot: c.Write.Snapshot}
	if c.Write.IsOrdered {
		snapshot.After = catalog.Version(c.Write.Parent)
	}
	if err := cmp.Or(snapshot.Check(t), t.CheckNotTopic("an Iceberg commit"), s.CheckSpace()); err != nil {
		return err
	}

	w := &write{Service: s, IcebergWrite: c.Write, ctx: ctx, table: t}
	if !w.Snapshot.IsCompaction && len(w.Files)+len(w.Removed) > 0 {
		if err := w.changeRows(); err != nil {
			return err
		}
	}
	moves, err := w.checkpointMoves()
	if err == nil {
		cmd := catalog.CommitSegments{Table: t.ID, SchemaID: t.Schema.ID, Key: keyOf(c.Write), Content: fmt.Sprint(snapshot.ID), Snapshot: snapshot, Positions: moves}
		_, err = s.Engine.Ingester().Commit(ctx, cmd)
	}
	return err
}

// changeRows applies the files in the order of Iceberg's sequence numbers: equality deletes affect only older data files.
func (w *write) changeRows() error {
	uploads, err := w.OpenBucket(inUploads(w.ctx), wire.UploadsBucket)
	if err != nil {
		return err
	}
	defer uploads.Close()
	w.reader = icebergfile.Reader{Memory: uploads.Memory(), Open: func(url string) (source.File, error) {
		key, err := uploadKey(w.ctx, fmt.Sprint(w.table.ID), url)
		if err != nil {
			return nil, err
		}
		return uploads.Open(key, url)
	}}

	files, err := w.readPositions()
	if err == nil {
		err = w.deleteRows(files)
	}
	slices.SortStableFunc(files, func(a, b wire.IcebergFile) int {
		return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(b.Content, a.Content))
	})
	for len(files) > 0 && err == nil {
		n := 1
		for n < len(files) && files[n].Content == files[0].Content {
			n++
		}
		err = w.load(files[:n])
		files = files[n:]
	}
	return uploads.Explain(err)
}

// readPositions reads the position deletes, and returns the other files.
func (w *write) readPositions() (others []wire.IcebergFile, _ error) {
	for _, f := range w.Files {
		if f.Content != wire.IcebergPositionDeletes {
			others = append(others, f)
		} else if err := w.reader.ReadPositions(w.ctx, f, &w.positions); err != nil {
			return nil, err
		}
	}
	return others, nil
}

// load applies data files, or equality deletes.
func (w *write) load(files []wire.IcebergFile) error {
	put := wire.Put{Table: w.table.Name, Mode: wire.ModeLoad}
	if files[0].Content == wire.IcebergEqualityDeletes {
		put.Mode = wire.ModeDelete
	}
	if put.Mode == wire.ModeDelete && len(w.table.Options.PrimaryKey) == 0 {
		return w.errNotKey(files[0])
	}
	load, _, err := w.Engine.Ingester().NewChange(w.ctx, put)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := w.loadFile(load, f); err != nil {
			load.Abort()
			return err
		}
	}
	_, err = load.Commit()
	return err
}

func (w *write) loadFile(load *ingest.Load, f wire.IcebergFile) error {
	columns := icebergfile.Columns{Want: w.table.Schema, Names: w.Columns}
	if f.Content == wire.IcebergEqualityDeletes {
		keys, ok := columns.Only(f.EqualityIDs)
		if !ok || !slices.Equal(slices.Sorted(slices.Values(keys.Want.Names())), slices.Sorted(slices.Values(w.table.Options.PrimaryKey))) {
			return w.errNotKey(f)
		}
		columns = keys
	}
	for batch, err := range w.reader.Rows(w.ctx, f, columns, w.positions.ByFile[f.URL]) {
		if err == nil {
			err = load.Write(w.ctx, batch, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *write) errNotKey(f wire.IcebergFile) error {
	return fault.Errorf(fault.Unsupported, "%s: equality deletes must compare exactly the primary key of table %q", f.URL, w.table.Name).
		WithHint("ALTER TABLE %s ADD PRIMARY KEY (…), and use its columns as the equality fields", w.table.Name)
}

// maxCheckpoints limits the streaming jobs that a table remembers. A Flink job gets a new id with each start from a savepoint.
const maxCheckpoints = 100

// checkpointMoves records the progress of a streaming job, and forgets the job that has been idle longest if there are too many.
func (w *write) checkpointMoves() (moves []catalog.MovePosition, _ error) {
	c := w.Checkpoint
	if c == nil {
		return nil, nil
	}
	if !strings.HasPrefix(c.Name, wire.CheckpointPrefix) || c.To == "" {
		return nil, fault.Errorf(fault.InvalidArgument, "position %.80q is not a checkpoint of a streaming job", c.Name)
	}
	tables := &w.Engine.Catalog.ViewIn(w.ctx).TableStore
	from := tables.Position(w.table.ID, c.Name).Value
	if all := tables.PositionsWith(w.table.ID, wire.CheckpointPrefix); from == "" && len(all) >= maxCheckpoints {
		oldest := slices.MinFunc(all, func(a, b wire.Position) int { return a.Moved.Compare(b.Moved) })
		moves = append(moves, catalog.MovePosition{Name: oldest.Name, From: oldest.Value})
	}
	return append(moves, catalog.MovePosition{Name: c.Name, From: from, To: c.To}), nil
}
