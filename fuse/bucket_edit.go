package fuse

import (
	"context"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// beginEdit admits a change to the directory.
func (n *folderNode) beginEdit(ctx context.Context) (objectStore, error) {
	if no := n.m.admitWriter(ctx); no != 0 {
		return objectStore{}, no
	}
	table, err := n.m.bucket(ctx, n.bucket)
	return objectStore{n.m, table}, err
}

// beginEntry admits a change to an entry of the directory, and returns its key. suffix is "/" for a subdirectory.
func (n *folderNode) beginEntry(ctx context.Context, name, suffix string) (_ objectStore, key string, _ error) {
	store, err := n.beginEdit(ctx)
	if err != nil {
		return store, "", err
	}
	key, err = n.keyOf(name, suffix)
	return store, key, err
}

// keyOf returns the key for a name. A new name must be one that a listing would return for its key.
func (n *folderNode) keyOf(name, suffix string) (string, error) {
	component, isBeside, ok := componentOf(name)
	key := n.prefix + component + suffix
	isPlain := ok && !isBeside && key != n.prefix
	switch {
	case len(name) > unix.NAME_MAX || (isPlain && len(key) > wire.MaxKeyBytes):
		return "", syscall.ENAMETOOLONG
	case isPlain:
		return key, nil
	}

	if child := n.GetChild(name); child != nil {
		switch child := child.Operations().(type) {
		case *objectNode:
			if suffix == "" {
				return child.load().object.Key, nil
			}
		case *folderNode:
			if suffix != "" {
				return child.prefix, nil
			}
		}
	}
	if !utf8.ValidString(name) {
		return "", fault.Errorf(fault.InvalidArgument, "the name is not valid UTF-8, as a key must be")
	}
	return "", fault.Errorf(fault.InvalidArgument, "the name ends like the escaped name of another key").
		WithHint("append %s to the name", escapeSuffix)
}

// Create creates a file, which only this mount shows until it is published.
func (n *folderNode) Create(
	ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	store, key, err := n.beginEntry(ctx, name, "")
	if err != nil {
		return nil, nil, 0, n.m.failKey("create", n.path()+name, err)
	}
	opener, err := n.m.writerOf(ctx)
	if err != nil {
		return nil, nil, 0, n.m.failKey("create", n.path()+name, err)
	}
	state := fileState{
		keyAttributes: newAttributes(syscall.S_IFREG, mode),
		object:        wire.Object{Key: key, Modified: time.Now()},
		isDirty:       true,
		isRewritten:   true,
	}
	if err := n.checkCreate(ctx, store, state.nextObject(state.object)); err != nil {
		return nil, nil, 0, n.m.failKey("create", n.path()+name, err)
	}

	state.staged = n.m.staging.NewFile()
	var file *objectNode
	n.guarded(func() { file = n.m.inodes.create(ctx, n, store.table, state) })
	if file.load().staged != state.staged { // it cannot be revived yet
		state.staged.Close()
		return nil, nil, 0, syscall.ESTALE
	}
	h := file.newWriter(opener)
	n.guarded(func() { h.hasChanges = true })
	n.noteEdit()
	return file.entry(out), h, writerFlags, 0
}

// checkCreate is objectStore.checkPut. Without a row policy, a success is valid for all keys, and is cached.
func (n *folderNode) checkCreate(ctx context.Context, store objectStore, o wire.Object) error {
	var age time.Duration
	n.guarded(func() { age = time.Since(n.createChecked) })
	if age < n.m.opts.Refresh && !store.table.Restricted {
		return nil
	}
	if err := store.checkPut(ctx, o); err != nil {
		return err
	}
	n.guarded(func() { n.createChecked = time.Now() })
	return nil
}

// Unlink deletes a file. Its open handles keep working, but publish nothing.
func (n *folderNode) Unlink(ctx context.Context, name string) syscall.Errno {
	store, key, err := n.beginEntry(ctx, name, "")
	if err != nil {
		return n.m.failKey("unlink", n.path()+name, err)
	}
	file := n.m.inodes.get(store.table, key)
	if file == nil {
		return syscall.ESTALE
	}

	return n.m.runChange(ctx, "unlink", n.path()+name, func() error {
		if n.m.inodes.get(store.table, key) != file { // by a change that held the lock
			return syscall.ESTALE
		}
		if err := store.delete(file.load().object); err != nil {
			return err
		}
		n.guarded(file.markUnlinked)
		n.noteEdit()
		n.keepIfEmpty(store)
		return nil
	}, file)
}

// markUnlinked records that the file has lost its name. The caller holds objectInodes.mu.
func (n *objectNode) markUnlinked() {
	n.state.isUnlinked = true
	n.m.inodes.remove(n)
	n.m.inodes.removed = time.Now()
}

// Rename renames a file within its bucket. Otherwise it returns EXDEV, after which mv copies and deletes.
func (n *folderNode) Rename(
	ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	if no := n.m.admitWriter(ctx); no != 0 {
		return no
	}
	target, isInBucket := parent.(*folderNode)
	child := n.GetChild(name)
	switch {
	case !isInBucket:
		return syscall.EROFS
	case flags&^unix.RENAME_NOREPLACE != 0:
		return syscall.EINVAL
	case target.bucket != n.bucket || (child != nil && child.IsDir()):
		return syscall.EXDEV
	}

	store, from, err := n.beginEntry(ctx, name, "")
	if err != nil {
		return n.m.failKey("rename", n.path()+name, err)
	}
	to, err := target.keyOf(newName, "")
	if err != nil {
		return n.m.failKey("rename", target.path()+newName, err)
	}
	file := n.m.inodes.get(store.table, from)
	replaced := n.m.inodes.get(store.table, to)
	if file == nil || file == replaced {
		return syscall.ESTALE
	}

	locked := []*objectNode{file}
	if replaced != nil {
		locked = append(locked, replaced)
	}
	return n.m.runChange(ctx, "rename", n.path()+name, func() error {
		if n.m.inodes.get(store.table, from) != file { // by a change that held the lock
			return syscall.ESTALE
		}
		if err := file.rename(to, flags == unix.RENAME_NOREPLACE, replaced); err != nil {
			return err
		}
		n.noteEdit()
		n.keepIfEmpty(store)
		target.noteEdit()
		return nil
	}, locked...)
}

// rename gives the file another key. The caller holds its lock, and that of replaced unless it is nil.
func (n *objectNode) rename(to string, noReplace bool, replaced *objectNode) error {
	s := n.load()
	move := n.store().rename
	hasPublishedContent := s.object.Content != 0 && s.object.Size > 0
	if s.isRewritten && !hasPublishedContent {
		move = n.redirect
	}
	o, err := move(s.object, to, noReplace)
	if err != nil {
		return err
	}

	n.guarded(func() {
		if replaced != nil && replaced.state.object.Key == to {
			replaced.markUnlinked()
		}
		n.m.inodes.remove(n)
		n.m.inodes.removed = time.Now()
		n.state.setObject(o)
		if n.state.failure == nil {
			n.m.inodes.add(n)
		}
	})
	return nil
}

// redirect renames a file that has never published content, and returns the version of the target that it will replace.
// That version stays current until then, so it survives a killed writer.
func (n *objectNode) redirect(old wire.Object, to string, noReplace bool) (wire.Object, error) {
	current, err := n.store().head(n.m.life, to)
	switch {
	case err != nil:
		return wire.Object{}, err
	case noReplace && current.Sequence != 0:
		return wire.Object{}, syscall.EEXIST
	case isLocked(old) || isLocked(current):
		return wire.Object{}, refusalError(wire.ObjectLocked)
	}

	next := old
	next.Key = to
	next.Sequence = current.Sequence
	next.Size = current.Size
	if err := n.store().checkPut(n.m.life, n.load().nextObject(next)); err != nil {
		return wire.Object{}, err
	}
	next.Content = 0
	return next, n.store().delete(old)
}

func isLocked(o wire.Object) bool {
	return o.LegalHold == wire.HoldOn || time.Now().Before(o.Retention.Until)
}

// Mkdir creates a directory marker: an empty object whose key ends with a slash.
func (n *folderNode) Mkdir(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	store, prefix, err := n.beginEntry(ctx, name, "/")
	if err != nil {
		return nil, n.m.failKey("mkdir", n.path()+name, err)
	}
	attributes := newAttributes(syscall.S_IFDIR, mode)
	no := n.m.runChange(ctx, "mkdir", n.path()+name, func() error {
		err := store.putMarker(prefix, attributes)
		if err == errChangedElsewhere {
			return syscall.EEXIST
		}
		return err
	})
	if no != 0 {
		return nil, no
	}
	child := n.folderChild(ctx, name, keyFolder{n.bucket, prefix}, store.table)
	child.setState(folderState{attributes, true}, time.Now())
	n.noteEdit()
	return child.entry(out), 0
}

func (s objectStore) putMarker(prefix string, a keyAttributes) error {
	_, err := s.put(wire.Object{Key: prefix, Metadata: a.addTo(nil)}, strings.NewReader(""), wire.Object{})
	return err
}

// Rmdir deletes the marker of an empty directory.
func (n *folderNode) Rmdir(ctx context.Context, name string) syscall.Errno {
	store, prefix, err := n.beginEntry(ctx, name, "/")
	if err != nil {
		return n.m.failKey("rmdir", n.path()+name, err)
	}
	if n.m.inodes.hasUnlistedBelow(store.table, prefix) {
		return syscall.ENOTEMPTY
	}
	first, err := n.firstKeys(ctx, prefix)
	if err != nil {
		return n.m.failKey("rmdir", n.path()+name, err)
	}
	var marker wire.Object
	for _, marker = range first {
		if !isMarker(&marker, prefix) {
			return syscall.ENOTEMPTY
		}
	}

	return n.m.runChange(ctx, "rmdir", n.path()+name, func() error {
		if err := store.delete(marker); err != nil {
			return err
		}
		n.noteEdit()
		n.keepIfEmpty(store)
		return nil
	})
}

func (n *folderNode) firstKeys(ctx context.Context, prefix string) ([]wire.Object, error) {
	return callCluster(ctx, n.m, func(ctx context.Context) ([]wire.Object, error) {
		return n.firstTwo(ctx, n.m.opts.Buckets, prefix)
	})
}

// keepIfEmpty creates the marker of a directory whose last key was removed, so that the directory still exists. After
// a failure, for example without the privilege INSERT, it disappears as in S3.
func (n *folderNode) keepIfEmpty(store objectStore) {
	s := n.load()
	if n.prefix == "" || s.hasMarker {
		return
	}
	if first, err := n.firstKeys(n.m.life, n.prefix); err == nil && len(first) == 0 {
		_ = store.putMarker(n.prefix, s.keyAttributes)
	}
}

// Setattr stores the mode and the modification time in the directory's marker. A bucket's own directory cannot have a
// marker, and keeps them in memory, because rsync and tar fail if they cannot set them.
func (n *folderNode) Setattr(
	ctx context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut,
) syscall.Errno {
	store, err := n.beginEdit(ctx)
	if err != nil {
		return n.m.failKey("setattr", n.path(), err)
	}
	s := n.load()
	if next := s.with(in); !next.equal(s.keyAttributes) {
		no := n.m.runChange(ctx, "setattr", n.path(), func() error { return n.storeAttributes(store, next) })
		if no != 0 {
			return no
		}
		n.setState(folderState{next, n.prefix != ""}, time.Now())
	}
	if _, setsTime := in.GetMTime(); setsTime {
		n.guarded(func() { n.edited = time.Time{} })
	}
	return n.Getattr(ctx, nil, out)
}

func (n *folderNode) storeAttributes(store objectStore, a keyAttributes) error {
	if n.prefix == "" {
		return nil
	}
	marker, err := store.head(n.m.life, n.prefix)
	if err != nil {
		return err
	}
	if marker.Sequence == 0 {
		return store.putMarker(n.prefix, a)
	}
	_, err = store.setAttributes(marker, a)
	if fault.IsCode(err, fault.Held) && isMarker(&marker, n.prefix) { // object lock allows a new version
		_, err = store.put(fileState{keyAttributes: a}.nextObject(marker), strings.NewReader(""), marker)
	}
	return err
}
