// Package compat lists the versions of Tarn's stored and transmitted formats, and has the error for a newer one:
//
//	if err := compat.Disk.Check(header.Version); err != nil {
//		return err
//	}
//
// A reader checks the version before it interprets anything else. Segments have their version in package format, and
// the cluster has its own in package catalog. See docs/internals/formats.md.
package compat

import (
	"errors"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
)

// Format is a stored or transmitted format.
type Format struct {
	Name    string // in errors and in docs/internals/formats.md
	Version int    // the newest that this build reads
}

var all []Format

func declare(name string, version int) Format {
	all = append(all, Format{name, version})
	return all[len(all)-1]
}

// All returns the formats of this package. The caller must not change the slice.
func All() []Format { return all }

// Stored formats. Where Tarn 1.0 began above version 1, only development builds wrote the lower ones.
var (
	NodeDirectory         = declare("node directory", 3)
	Disk                  = declare("disk", 2)
	ParityShard           = declare("parity shard", 1)
	DeletionFile          = declare("deletion file", 1)
	CatalogCommand        = declare("catalog command", 1)
	CatalogSnapshot       = declare("catalog snapshot", 5)
	Manifest              = declare("manifest", 2)
	IncrementalCheckpoint = declare("incremental checkpoint", 1)
	Journal               = declare("journal", 1)
	EncryptedFile         = declare("encrypted file", 1)
	KeyRing               = declare("key ring", 1)
	Vault                 = declare("vault", 1)
	Backup                = declare("backup", 1)
	ReplicationState      = declare("replication state", 1)
	Token                 = declare("token", 1)
)

// Transmitted formats.
var (
	ClientRequest  = declare("client request", 1)
	GossipMetadata = declare("gossip metadata", 1)
	ScanFragment   = declare("scan fragment", 1)
	SQLDRequest    = declare("tarn-sqld request", 1)
	SyncRequest    = declare("tarn-sync request", 1)
)

// ErrNewer is wrapped by the errors of Format.Check, Format.Unreleased and Newer. What only another build can read is
// not damaged: a caller must not replace it, or fall back to older data.
var ErrNewer = errors.New("a newer format")

// Check returns fault.Unsupported if a version is newer than this build reads.
func (f Format) Check(version int) error {
	if version <= f.Version {
		return nil
	}
	return Newer("the %s has format version %d, but this build reads up to version %d",
		f.Name, version, f.Version)
}

// Unreleased returns the error for a version from before the first release.
func (f Format) Unreleased(version int) error {
	message := fmt.Sprintf("the %s has format version %d: an earlier development build of Tarn has written it, "+
		"and no release reads it", f.Name, version)
	return fault.Errorf(fault.Unsupported, "%w", newerError(message)).
		WithHint("nothing was changed; to move its data, see \"Development builds\" in " +
			"/usr[/local]/share/doc/tarn/CHANGELOG.md")
}

// Newer returns the error for something that only a later release can read, with a message in the syntax of fmt.
func Newer(format string, args ...any) *fault.Error {
	return fault.Errorf(fault.Unsupported, "%w", newerError(fmt.Sprintf(format, args...))).
		WithHint("use a newer tarn: the release that has written it, or a later one")
}

type newerError string

func (e newerError) Error() string { return string(e) }

func (newerError) Is(target error) bool { return target == ErrNewer }

// In adds a place, such as a path, to an error. For ErrNewer the place becomes part of the message of the fault.Error,
// which is all that reaches a user.
func In(place string, err error) error {
	if errors.Is(err, ErrNewer) {
		e := fault.FromError(err)
		return Newer("%s: %s", place, e.Message).WithHint("%s", e.Hint)
	}
	return fmt.Errorf("%s: %w", place, err)
}

// Magic returns the first bytes of a binary format: a prefix, and the version as one byte.
func (f Format) Magic(prefix string) string { return prefix + string([]byte{byte(f.Version)}) }

// CheckMagic is Check for the first bytes of a file; see Magic. It returns nil if they lack the prefix.
func (f Format) CheckMagic(prefix string, head []byte) error {
	if len(head) <= len(prefix) || string(head[:len(prefix)]) != prefix {
		return nil
	}
	return f.Check(int(head[len(prefix)]))
}

// Mark is the version of a format in JSON, to be embedded in the outermost object.
type Mark struct {
	FormatVersion int `json:"format_version"`
}

// Mark returns the mark of the newest version.
func (f Format) Mark() Mark { return Mark{f.Version} }
