package fuse

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
)

// The keys of an object's metadata, with rclone's formats.
const (
	modeKey  = "mode"      // octal, with the file type: 100644
	mtimeKey = "mtime"     // seconds since 1970: 1767225600.250000000
	md5Key   = "md5chksum" // of a multipart upload; it is removed when the content changes
)

// permissionBits excludes set-user-ID, because every file appears to belong to the user who mounted.
const permissionBits = 0o777

// keyAttributes are the attributes of a file or directory in a bucket.
type keyAttributes struct {
	mode  uint32 // with the file type
	mtime time.Time
}

// attributesOf returns the attributes in an object's metadata. Missing and invalid values default to defaultMode, which
// includes the file type, and the time of the upload.
func attributesOf(o *wire.Object, defaultMode uint32) keyAttributes {
	a := keyAttributes{mode: defaultMode, mtime: o.Modified}
	if mode, err := strconv.ParseUint(o.Metadata[modeKey], 8, 16); err == nil {
		if fileType := uint32(mode) & syscall.S_IFMT; fileType == 0 || fileType == defaultMode&syscall.S_IFMT {
			a.setPermissions(uint32(mode))
		}
	}
	if sinceEpoch, err := time.ParseDuration(o.Metadata[mtimeKey] + "s"); err == nil {
		a.mtime = time.Unix(0, int64(sinceEpoch))
	}
	return a
}

func newAttributes(fileType, mode uint32) keyAttributes {
	return keyAttributes{mode: fileType | mode&permissionBits, mtime: time.Now()}
}

func (a *keyAttributes) setPermissions(mode uint32) {
	a.mode = a.mode&syscall.S_IFMT | mode&permissionBits
}

// with returns the attributes after a chmod or utimes. The owner and the access time are not stored.
func (a keyAttributes) with(in *fuse.SetAttrIn) keyAttributes {
	if mode, ok := in.GetMode(); ok {
		a.setPermissions(mode)
	}
	if mtime, ok := in.GetMTime(); ok {
		a.mtime = mtime
	}
	return a
}

func (a keyAttributes) equal(b keyAttributes) bool { return a.mode == b.mode && a.mtime.Equal(b.mtime) }

// addTo returns a copy of an object's metadata with the attributes.
func (a keyAttributes) addTo(metadata map[string]string) map[string]string {
	sinceEpoch := a.mtime.Sub(time.Unix(0, 0))
	seconds := fmt.Sprintf("%d.%09d", sinceEpoch.Abs()/time.Second, sinceEpoch.Abs()%time.Second)
	if sinceEpoch < 0 {
		seconds = "-" + seconds
	}

	all := map[string]string{}
	maps.Copy(all, metadata)
	all[modeKey] = strconv.FormatUint(uint64(a.mode), 8)
	all[mtimeKey] = seconds
	return all
}

// admitWriter allows changes only to the user who mounted, because they are made with that user's credentials.
func (m *lakeFS) admitWriter(ctx context.Context) syscall.Errno {
	if !m.opts.Writable {
		return syscall.EROFS
	}
	if caller, ok := fuse.FromContext(ctx); !ok || caller.Uid != m.owner.Uid {
		return syscall.EACCES
	}
	return 0
}

// checkMode checks a mask of access(2) against the mode of a file.
func (m *lakeFS) checkMode(ctx context.Context, mode, mask uint32) syscall.Errno {
	if mask&fuse.W_OK != 0 {
		if no := m.admitWriter(ctx); no != 0 {
			return no
		}
	}

	granted := mode
	switch caller, _ := fuse.FromContext(ctx); {
	case caller.Uid == 0:
		granted = fuse.R_OK | fuse.W_OK | mode | mode>>3 | mode>>6
	case caller.Uid == m.owner.Uid:
		granted = mode >> 6
	case caller.Gid == m.owner.Gid:
		granted = mode >> 3
	}
	if mask&^granted != 0 {
		return syscall.EACCES
	}
	return 0
}
