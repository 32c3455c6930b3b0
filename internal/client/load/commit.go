package load

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
)

// pendingCommit is one attempt to commit some files. What they report waits for the commit, because a file may be read
// again.
type pendingCommit struct {
	*Loader
	files []*inputFile
	key   string // "": no file counts as loaded before

	columns      *arrow.Schema  // of the first batch
	source       *source.Source // of the current file; it stays open for its hash
	noncanonical []string       // see source.Source.Noncanonical
	warnings     []string
	bytes        int64
	commit       Commit
}

// commit loads files in one commit.
func (l *Loader) commit(ctx context.Context, files []*inputFile, key string) error {
	c := &pendingCommit{Loader: l, files: files, key: key, commit: Commit{Files: len(files)}}
	if !l.isTogether() && len(files) == 1 {
		c.commit.Path = files[0].path
	}

	defer c.closeFile()
	receipt, err := l.lake.LoadChanges(ctx, l.opts.Table, c.changes(), c.batches(ctx))
	if refused := l.refused(files[0].path, receipt, err); refused != nil {
		return refused
	}
	if err != nil {
		return l.withHint(err)
	}

	l.result.Bytes += c.bytes
	for _, text := range c.warnings {
		l.warn("%s", text)
	}
	c.commit.Receipt = receipt
	l.committed(c.commit)
	return nil
}

// changes returns the client options for the commit: the write mode, and how the table remembers the files.
func (c *pendingCommit) changes() rpc.Changes {
	o := c.opts
	how := rpc.Changes{Immutable: true}
	how.Noncanonical = func() []string { return c.noncanonical }
	if o.Mode != wire.ModeAppend {
		how.Mode = o.Mode
		how.Where = o.Where
	}
	if o.Mode == wire.ModeUpsert || o.Mode == wire.ModeDelete {
		how.SequenceBy = o.SequenceBy
	}

	first := c.files[0]
	switch {
	case c.hasHistory:
		how.Files = &transport.PutFiles{Count: len(c.files), Key: c.key, Replaces: c.replacedBy(first)}
	case c.key != "":
		how.Key = o.keyOf(first.path)
		how.Hash = func() (string, error) { return c.source.Hash() }
	}
	return how
}

// batches yields the rows of all files.
func (c *pendingCommit) batches(ctx context.Context) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, f := range c.files {
			if !c.yieldFile(ctx, f, yield) {
				return
			}
		}
	}
}

// yieldFile yields one file's rows. It returns false after an error, or if yield returned false.
func (c *pendingCommit) yieldFile(ctx context.Context, f *inputFile, yield func(arrow.RecordBatch, error) bool) bool {
	c.closeFile()
	src, err := c.open(ctx, f.path)
	if err != nil {
		yield(nil, err)
		return false
	}
	c.source = src
	c.reading(f.path, src)

	for batch, err := range c.warnPartitions(src, c.acceptable(src)) {
		if err == nil {
			err = c.checkColumns(f.path, batch.Schema())
		}
		if !yield(batch, err) || err != nil {
			return false
		}
	}
	end, err := c.endFile(f, src)
	if end == nil && err == nil {
		return true
	}
	return yield(end, err) && err == nil
}

func (c *pendingCommit) closeFile() {
	if c.source != nil {
		c.source.Close()
		c.source = nil
	}
}

func (c *pendingCommit) checkColumns(path string, columns *arrow.Schema) error {
	if c.columns == nil {
		c.columns = columns
	}
	if columns.Equal(c.columns) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch, "%s: has other columns than the files before it", path).
		WithHint("the files of one atomic upsert need the same columns; load them without --atomic")
}

// endFile notes a file that has been read. It returns the batch that records the file, or nil if it needs no record.
func (c *pendingCommit) endFile(f *inputFile, src *source.Source) (_ arrow.RecordBatch, err error) {
	rows, read, size := src.Progress()
	c.bytes += read
	c.warnings = append(c.warnings, src.Warnings()...)
	c.noncanonical = append(c.noncanonical, src.Noncanonical()...)
	c.commit.Comments += src.Comments()
	c.commit.Rejects += src.Rejects()
	c.result.Rejects += src.Rejects()

	hasEffect := rows > 0 || c.opts.Mode == wire.ModeReplace || c.replacedBy(f) != nil
	if !c.hasHistory || !hasEffect {
		return nil, nil
	}
	etag := ""
	if c.key != "" {
		etag, err = src.Hash()
		if err != nil {
			return nil, err
		}
	}
	return rpc.NewFileEnd(src.Schema().Arrow(), transport.LoadedFile{
		URL:     f.url,
		ETag:    etag,
		Size:    max(size, read),
		Rows:    rows,
		Rejects: src.Rejects(),
		Seen:    f.state.Number,
	}), nil
}
