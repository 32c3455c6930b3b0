package fuse

import (
	"bytes"
	"context"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/parquetfile"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/naming"
)

// viewsName is the directory in which NAME.parquet has the rows of the SQL view NAME. It lists nothing, so that no walk
// of the mount runs a query.
const viewsName = ".views"

// viewsNode is the inode of .views.
type viewsNode struct{ unlistedDir }

var _ fs.NodeLookuper = (*viewsNode)(nil)

// Lookup returns the file of a view. The kernel may not cache the entry, because each process has its own result.
func (n *viewsNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	view, ok := n.m.viewOf(name)
	if !ok {
		return nil, syscall.ENOENT
	}

	key := resultKey{view, n.m.threads.callerOf(ctx).process}
	r := n.m.results.reuse(key)
	if r == nil {
		content, err := callCluster(ctx, n.m, func(ctx context.Context) ([]byte, error) {
			return n.m.computeView(ctx, view)
		})
		if err != nil {
			return nil, n.m.fail("lookup", "/"+viewsName+"/"+name, err)
		}
		r = n.m.results.add(key, content, max(n.m.opts.Refresh, time.Second)) // it must last until the open
	}

	file := &viewNode{baseNode{m: n.m}, r}
	n.m.attr(&out.Attr, fileMode, r.size, r.computed)
	id := strings.Join([]string{viewsName, view, r.computed.String()}, "\x00")
	return n.NewInode(ctx, file, stableAttr(syscall.S_IFREG, id)), 0
}

// viewOf returns the name of the view for the name of a file, which is escaped like the directory of a table.
func (m *lakeFS) viewOf(file string) (view string, ok bool) {
	name, isParquet := strings.CutSuffix(file, extension(part.Parquet))
	dir, isInScope := m.opts.Scope.tableDir(name)
	view, err := url.PathUnescape(dir)
	return view, isParquet && isInScope && err == nil && name != "" && part.TableDir(view) == dir
}

// computeView returns the rows of a view as a Parquet file.
func (m *lakeFS) computeView(ctx context.Context, view string) ([]byte, error) {
	m.results.computing.Lock()
	defer m.results.computing.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	result, err := m.opts.Views.SQL(ctx, "SELECT * FROM "+naming.SQLName(view))
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	w, err := parquetfile.NewWriter(&file, result.Schema())
	if err != nil {
		return nil, err
	}
	w.OneRowGroup = true // an engine cannot divide it among processes, which would each get another result

	limit := min(m.opts.MemoryBytes/4, 1<<30)
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		if err := w.Write(batch); err != nil {
			return nil, err
		}
		if w.Buffered()+m.results.bytes() > limit {
			return nil, errViewTooLarge(view, limit)
		}
	}
	err = w.Close()
	return file.Bytes(), err
}

func errViewTooLarge(view string, limit int64) error {
	return fault.Errorf(fault.LimitExceeded,
		"the rows of view %q exceed the %s that views may take in the mount: %w",
		view, bytesize.Format(limit), syscall.EFBIG).
		WithHint("read a materialized view instead: CREATE MATERIALIZED VIEW name AS FROM %s", naming.SQLName(view))
}

// viewNode is the inode of one result of a view.
type viewNode struct {
	baseNode
	result *viewResult
}

var (
	_ fs.NodeGetattrer = (*viewNode)(nil)
	_ fs.NodeOpener    = (*viewNode)(nil)
)

// Getattr returns the size of the result, and the time of its query. If it begins the next query, it fails with ESTALE,
// and the kernel repeats the lookup.
func (n *viewNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	if !n.m.results.stat(n.result) {
		return syscall.ESTALE
	}
	n.m.attr(&out.Attr, fileMode, n.result.size, n.result.computed)
	return 0
}

// Open keeps the result until the file is released.
func (n *viewNode) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if opensForWriting(flags) {
		return nil, 0, syscall.EROFS
	}
	content, release := n.m.results.open(n.result)
	if content == nil {
		return nil, 0, syscall.ESTALE
	}
	return &viewHandle{content, release}, fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH, 0
}

// viewHandle is an open file of a view.
type viewHandle struct {
	memoryHandle
	release func()
}

var _ fs.FileReleaser = (*viewHandle)(nil)

// Release is called when the file is neither open nor mapped any more.
func (h *viewHandle) Release(context.Context) syscall.Errno {
	h.release()
	return 0
}
