package fuse

import (
	"context"
	"strconv"
	"strings"
	"syscall"
)

// xattrs lists the extended attributes of a part, in the order of Listxattr.
var xattrs = []struct {
	name  string
	value func(p *tablePart) string
}{
	{"user.tarn.table", func(p *tablePart) string { return p.table }},
	{"user.tarn.segment", func(p *tablePart) string { return p.segment.ID }},
	{"user.tarn.rows", func(p *tablePart) string { return strconv.FormatInt(p.segment.Rows, 10) }},
	// This is the version that added the segment.
	{"user.tarn.version", func(p *tablePart) string { return strconv.FormatInt(p.segment.Added, 10) }},
	{"user.tarn.checksum", func(p *tablePart) string { return p.segment.Hash }}, // hash of the segment file
}

// Getxattr returns one extended attribute of a data file.
func (n *partNode) Getxattr(_ context.Context, name string, dest []byte) (uint32, syscall.Errno) {
	for _, x := range xattrs {
		if x.name == name {
			return copyXattr(dest, x.value(n.part))
		}
	}
	return noXattr(name)
}

// Getxattr finds nothing, because only data files have extended attributes.
func (*baseNode) Getxattr(_ context.Context, name string, _ []byte) (uint32, syscall.Errno) {
	return noXattr(name)
}

// noXattr returns the error for a missing attribute. After EOPNOTSUPP, ls -l stops requesting security.selinux and
// system.posix_acl_access for every file.
func noXattr(name string) (uint32, syscall.Errno) {
	if strings.HasPrefix(name, "user.") {
		return 0, syscall.ENODATA
	}
	return 0, syscall.EOPNOTSUPP
}

// Listxattr returns the names of a data file's extended attributes.
func (n *partNode) Listxattr(_ context.Context, dest []byte) (uint32, syscall.Errno) {
	names := ""
	for _, x := range xattrs {
		names += x.name + "\x00"
	}
	return copyXattr(dest, names)
}

// copyXattr copies the value like getxattr(2): for an empty buffer it returns
// only the size.
func copyXattr(dest []byte, value string) (uint32, syscall.Errno) {
	if len(value) > len(dest) {
		return uint32(len(value)), syscall.ERANGE
	}
	return uint32(copy(dest, value)), 0
}
