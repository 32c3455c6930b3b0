package mvcc

import (
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// Archived locates a segment's data in vaults. It is set on archived segments, and on segments restored from an
// archive.
type Archived struct {
	File    base.SegmentID `json:"file"` // file name in the vaults
	Hash    string         `json:"hash"`
	Bytes   int64          `json:"bytes"`
	Vaults  []string       `json:"vaults"`
	Until   time.Time      `json:"until,omitzero"`    // expiry of the restored copy on disk; zero: not restored
	Intact  []string       `json:"intact,omitempty"`  // vaults whose copy was verified since the restore
	Deleted *FileHash      `json:"deleted,omitempty"` // the newest deletion file in the vaults; nil: no deleted rows

	DeletedRows int64      `json:"deleted_rows,omitempty"`
	Bases       []FileHash `json:"bases,omitempty"` // the files that Deleted extends, if it is a delta
}

// DeletionFiles returns the chain of deletion files in the vaults, the newest first.
func (a *Archived) DeletionFiles() []FileHash {
	if a.Deleted == nil {
		return nil
	}
	return append([]FileHash{*a.Deleted}, a.Bases...)
}

// FileHash identifies a segment file or deletion file in a vault, with its content hash.
type FileHash struct {
	File base.SegmentID `json:"file"`
	Hash string         `json:"hash"`
}

// IsCopied reports whether a segment that was restored from vaults still matches its copy there: no rows were deleted
// since.
func (s *Segment) IsCopied() bool {
	if s.Archived == nil {
		return false
	}
	deletedRows := int64(0)
	if s.Archived.Deleted != nil {
		deletedRows = s.Archived.DeletedRows
	}
	return s.Rows-s.LiveRows() == deletedRows
}

// IsArchived reports whether the rows of a segment are in vaults only.
func (s *Segment) IsArchived() bool { return s.Archived != nil && s.Archived.Until.IsZero() }

// VaultFiles returns a segment's files in its vaults: the segment file and its deletion files.
func (s *Segment) VaultFiles() []FileHash {
	if s.Archived == nil {
		return nil
	}
	return append([]FileHash{{s.Archived.File, s.Archived.Hash}}, s.Archived.DeletionFiles()...)
}

// Source identifies the segment of a backup from which a segment was copied.
type Source struct {
	File    FileHash     `json:"file"`
	Deleted FileHash     `json:"deleted,omitzero"` // its deletion file; File if Segment.IsAllDeleted
	Added   base.Version `json:"added"`            // the copy has the same, until it moves from or to a vault
	Vaults  string       `json:"vaults,omitempty"` // of an archived segment, sorted
}

func (s *Source) code(c *manifest.Codec) {
	for _, f := range []*FileHash{&s.File, &s.Deleted} {
		manifest.Int(c, &f.File)
		c.String(&f.Hash)
	}
	manifest.Int(c, &s.Added)
	c.String(&s.Vaults)
}
