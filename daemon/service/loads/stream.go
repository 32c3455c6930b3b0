package loads

import (
	"cmp"
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/tiering"
)

// Limits for the files of one commit, whose records are in memory.
const (
	maxFiles       = 1 << 20
	maxRecordBytes = 64 << 20
	maxURLBytes    = 16 << 10
)

// Stream records the files whose rows a client sends to a load.
type Stream struct {
	load    *ingest.Load
	history *History // when the load began
	mode    string
	first   int64 // the id of the first file
	count   int

	records []Record
	seen    []int64 // see transport.LoadedFile.Seen
	bytes   int
}

// Begin prepares a load, which has no rows yet, for the files of a request.
func (s *Service) Begin(ctx context.Context, load *ingest.Load, put *transport.Put) (*Stream, error) {
	t := load.Table()
	view := s.Engine.Catalog.ViewIn(ctx)
	files := put.Files
	if !view.CanRecordLoads(t) {
		return nil, fault.Errorf(fault.Unsupported, "table %q cannot have a load history", t.Name)
	}
	if files.Count < 1 || files.Count > maxFiles || len(files.Replaces) > maxListed {
		return nil, errManyFiles
	}
	if len(files.Key) > base.MaxKeyBytes {
		return nil, fault.Errorf(fault.InvalidArgument, "the key has more than %d bytes", base.MaxKeyBytes).
			WithHint("use a shorter --key")
	}

	first, err := s.Reserve(ctx, t.ID, files.Count)
	if err != nil {
		return nil, err
	}
	f := &Stream{load: load, history: s.History(ctx, view, t, files.Key), first: first, count: files.Count}
	f.mode = cmp.Or(put.Mode, wire.ModeLoad)
	if f.mode == wire.ModeLoad {
		f.mode = wire.ModeAppend
	}
	if len(files.Replaces) > 0 {
		f.mode = wire.LoadCorrection
		if err := s.DeleteLoads(ctx, load, files.Replaces); err != nil {
			return nil, err
		}
	}
	load.SetOriginKey(originKey(files.Key))
	load.BeginFile(first)
	load.Record = f.draft
	return f, nil
}

var errManyFiles = fault.Errorf(fault.LimitExceeded, "the commit has too many files for its load history").
	WithHint("load them without --atomic")

// DeleteLoads makes a load delete the rows of earlier loads.
func (s *Service) DeleteLoads(ctx context.Context, load *ingest.Load, ids []int64) error {
	if _, err := s.open(ctx, load.Table().Name, "", access.Changing(wire.Select|wire.Delete)); err != nil {
		return err
	}
	load.MarkUpdate()
	return s.DeleteIn(ctx, load, isIn(naming.LoadColumn, ids, number))
}

// EndFile notes that the load has all rows of a file.
func (f *Stream) EndFile(file transport.LoadedFile) error {
	if len(file.URL) > maxURLBytes {
		return fault.Errorf(fault.InvalidArgument, "the URL of a file has more than %d bytes", maxURLBytes)
	}
	const overhead = 256
	f.bytes += overhead + len(file.URL) + len(file.ETag)
	if len(f.records) == f.count || f.bytes > maxRecordBytes {
		return errManyFiles
	}

	id := f.first + int64(len(f.records))
	f.records = append(f.records, Record{
		Load:        wire.Load{ID: id, URL: file.URL, Mode: f.mode, ETag: file.ETag, Size: file.Size, Rows: file.Rows},
		RejectCount: file.Rejects,
	})
	f.seen = append(f.seen, file.Seen)
	f.load.Detail = fmt.Sprintf("load %d", id)
	if id > f.first {
		f.load.Detail = fmt.Sprintf("loads %d to %d", f.first, id)
	}
	f.load.BeginFile(min(id+1, f.first+int64(f.count)-1))
	return nil
}

// draft is the load's ingest.Load.Record. The catalog rejects the draft if the history has got other records since, so
// loaders need no lock, and conflict only over the same file.
func (f *Stream) draft(ctx context.Context, write *commit.Write) (*commit.Draft, error) {
	if len(f.records) == 0 {
		return nil, nil
	}
	h := *f.history
	view, err := h.s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	h.files = view.TableStore.Companion(h.table.ID, wire.KindLoadHistory)
	if !h.hasIDs() {
		return nil, fault.Errorf(fault.Conflict, "table %q or its load history was dropped concurrently", h.table.Name)
	}
	if err := f.checkUnseen(ctx, &h); err != nil {
		return nil, err
	}

	batch, err := h.batchOf(ctx, f.records)
	if err != nil {
		return nil, err
	}
	segment, err := write.WriteBatch(ctx, h.files, batch, tiering.ForCleanup)
	if err != nil {
		return nil, err
	}
	d := h.s.Engine.Ingester().Commits.NewDraft(h.files, wire.ModeAppend)
	d.Add(segment)
	d.KeysAt = h.files.Version
	d.IsCleanup = f.mode == wire.ModeDelete // which works on full disks
	return d, nil
}

// checkUnseen rejects a file that was loaded under the same key after the client has checked it.
func (f *Stream) checkUnseen(ctx context.Context, h *History) error {
	if h.key == "" {
		return nil
	}
	known, err := h.Files(ctx, urlsOf(f.records))
	if err != nil {
		return err
	}
	isInLoad := map[string]bool{}
	for i, r := range f.records {
		records := known[r.URL]
		if isInLoad[r.URL] || (records != nil && records[len(records)-1].Number != f.seen[i]) {
			return fault.Errorf(fault.Conflict, "%s was loaded into table %q concurrently", r.URL, h.table.Name).
				WithHint("run the command again")
		}
		isInLoad[r.URL] = true
	}
	return nil
}
