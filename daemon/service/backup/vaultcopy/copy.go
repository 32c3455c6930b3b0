package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Copier copies segments of a catalog state to the volumes of a vault. It skips files that the vault already has.
type Copier struct {
	Engine *engine.Engine
	Vault  *vault.Vault
	View   *catalog.State

	Archive bool // the rows will be in vaults only

	Files int // files copied
	Bytes int64

	volume *vault.Volume      // nil: none has begun
	copied map[vault.Ref]bool // the files in volume
}

// ExpiredError reports that a table version expired while it was being copied.
type ExpiredError struct{ id catalog.SegmentID }

// Error names the segment that expired before it was copied.
func (e *ExpiredError) Error() string {
	return fmt.Sprintf("segment %s has expired before it was copied: raise retain-for of its table", e.id)
}

// SourceError reports that a segment cannot be read from the cluster's disks. The Copier remains usable.
type SourceError struct{ error }

// Unwrap returns the reason.
func (e *SourceError) Unwrap() error { return e.error }

// RefOf returns the vault reference of a segment file or deletion file.
func RefOf(id catalog.SegmentID, hash string) vault.Ref {
	return vault.Ref{Base: topology.SegmentFile(id).String(), Hash: hash}
}

// Copy copies a segment or deletion file into a folder of the volume, unless the vault has it. After an error other
// than ExpiredError or SourceError, only Abort may be called.
func (c *Copier) Copy(ctx context.Context, id catalog.SegmentID, folder string) error {
	has := c.Vault.Has
	if c.Archive {
		has = c.Vault.HasArchived
	}
	if at, ok := c.View.Topology.Locate(id); ok && has(RefOf(id, at.Data[at.DataIndex()].Hash)) {
		return nil
	}
	return c.CopyMissing(ctx, id, folder)
}

// CopyMissing is Copy for a file that no finished volume has. It does not load the vault's index.
func (c *Copier) CopyMissing(ctx context.Context, id catalog.SegmentID, folder string) (err error) {
	at, ok := c.View.Topology.Locate(id)
	if !ok {
		return &ExpiredError{id}
	}
	shard := at.Data[at.DataIndex()]
	ref := RefOf(id, shard.Hash)
	if c.copied[ref] { // shared with another entry
		return nil
	}
	if c.volume == nil {
		c.volume, err = c.Vault.Begin(c.Archive)
		if err != nil {
			return err
		}
	}
	src, err := c.Engine.Shards.Open(c.View, id, c.Engine.ReportDamage)
	if err != nil {
		if !c.Engine.Catalog.View().TableStore.IsReferenced(id) {
			return &ExpiredError{id}
		}
		return &SourceError{err}
	}
	defer src.Close()
	if err := c.add(
		ctx, vault.File{Name: path.Join(folder, ref.Base), Size: shard.Bytes, Hash: shard.Hash}, src,
	); err != nil {
		return err
	}
	if c.copied == nil {
		c.copied = map[vault.Ref]bool{}
	}
	c.copied[ref] = true
	c.Files++
	c.Bytes += shard.Bytes
	if c.volume.IsFull() {
		return c.End()
	}
	return nil
}

// FolderOf returns a segment's folder within a vault's tar archive, such as "orders/country=DE". In an encrypted lake
// it has only the table id, because partition names are values of rows.
func FolderOf(view *catalog.State, t *catalog.Snapshot, seg *catalog.Segment) string {
	if view.Keys.IsEncrypted() {
		return fmt.Sprintf("table-%d", t.ID)
	}
	t = t.PartitionedAs(seg)
	folders := []string{folderName(t.Name)}
	for i, v := range seg.Partition {
		folders = append(folders, folderName(t.PartitionBy[i].Name(t.Schema)+"="+v.Text))
	}
	return path.Join(folders...)
}

func folderName(text string) string {
	name := url.PathEscape(text)
	return name[:min(len(name), maxFolder)]
}

// maxFolder is the maximum length of a folder name in bytes, which all common filesystems accept.
const maxFolder = 200

// add writes a segment file to the current vault volume, trying each replica until the hash matches.
func (c *Copier) add(ctx context.Context, f vault.File, src *shards.Segment) error {
	var errs []error
	for n := range src.Copies() {
		err := c.volume.Add(f, untilDone{ctx, io.NewSectionReader(copyOf{src, n}, 0, f.Size)})
		if err == nil {
			return nil
		}
		if !errors.Is(err, vault.ErrWrongBytes) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		errs = append(errs, err)
	}
	return &SourceError{
		fault.Errorf(fault.Corrupt, "no copy of %s can be read: %w", f.Name, errors.Join(errs...)).
			WithHint("tarn status"),
	}
}

// End finishes the current vault volume (tar archive) and makes it durable. Without End, the files in this volume are
// lost.
func (c *Copier) End() error {
	if c.volume == nil {
		return nil
	}
	w := c.volume
	c.volume = nil
	c.copied = nil
	return w.Close()
}

// Abort removes an unfinished volume. After End it does nothing.
func (c *Copier) Abort() {
	if c.volume != nil {
		_ = c.volume.Abort() // the next exclusive lock holder removes leftovers
	}
}

// copyOf is an io.ReaderAt for the nth replica of a segment.
type copyOf struct {
	*shards.Segment
	n int
}

func (c copyOf) ReadAt(p []byte, off int64) (int, error) { return c.ReadCopy(c.n, p, off) }

// untilDone is a reader that fails once ctx is canceled.
type untilDone struct {
	ctx context.Context
	r   io.Reader
}

func (u untilDone) Read(p []byte) (int, error) {
	if u.ctx.Err() != nil {
		return 0, context.Cause(u.ctx)
	}
	return u.r.Read(p)
}
