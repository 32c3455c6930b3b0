package wire

import (
	"crypto/sha256"
	"fmt"
	"time"
)

// Limits and units of objects.
const (
	ChunkBytes       = 1 << 20 // of each chunk but the last of a content
	MaxKeyBytes      = 1024
	MaxParts         = 10_000
	MaxPutBytes      = 5 << 30 // of one PutObject or PutPart
	MaxObjectChanges = 1000    // in one call
	MaxListed        = 1000    // entries of one page
)

// Object is the metadata of an object version, a delete marker or a multipart upload.
type Object struct {
	Key      string    `json:"key"`
	Size     int64     `json:"size,omitempty"`
	ETag     string    `json:"etag,omitempty"` // without quotes
	Modified time.Time `json:"modified,omitzero"`
	Version  int64     `json:"version,omitempty"`  // equal to Sequence; 0: the null version
	Sequence int64     `json:"sequence,omitempty"` // grows with each write to the bucket; the id of an upload
	Checksum Checksum  `json:"checksum,omitzero"`

	IsDeleteMarker bool   `json:"is_delete_marker,omitempty"`
	IsLatest       bool   `json:"is_latest,omitempty"`     // in a listing of versions
	StorageClass   string `json:"storage_class,omitempty"` // "": STANDARD

	// Listings omit the remaining fields; but see ListObjects.WithMetadata.
	ContentType string            `json:"content_type,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"` // such as Cache-Control
	Retention   Retention         `json:"retention,omitzero"`
	LegalHold   string            `json:"legal_hold,omitempty"` // HoldOn or HoldOff; "": never set
	Parts       []ObjectPart      `json:"parts,omitempty"`      // of a completed multipart upload
	// content id of its chunks; with Parts, the minimum of the upload id and the parts' ids
	Content int64 `json:"content,omitempty"`
	// Modified before the first rename; zero: it was never renamed
	OriginallyModified time.Time `json:"originally_modified,omitzero"`

	IsArchived    bool      `json:"is_archived,omitempty"`   // its content is in a vault, and cannot be read now
	IsRestoring   bool      `json:"is_restoring,omitempty"`  // from its vault
	RestoredUntil time.Time `json:"restored_until,omitzero"` // of an archived object that can be read
}

// Uploaded returns the time at which the content was written. Unlike Modified, a rename does not change it.
func (o *Object) Uploaded() time.Time {
	if o.OriginallyModified.IsZero() {
		return o.Modified
	}
	return o.OriginallyModified
}

// MetadataHash returns a hash of Metadata and Tags, which can change without a new version.
func (o *Object) MetadataHash() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%+q%+q", o.Metadata, o.Tags)))
}

// Checksum is an additional checksum, as S3 spells it. The node stores it without verifying it.
type Checksum struct {
	Algorithm string `json:"algorithm,omitempty"`
	Type      string `json:"type,omitempty"`
	Value     string `json:"value,omitempty"`
}

// Retention protects an object version against deletion until a time.
type Retention struct {
	Mode  string    `json:"mode,omitempty"` // Governance or Compliance
	Until time.Time `json:"until,omitzero"`
}

// ObjectPart is a part of a multipart upload.
type ObjectPart struct {
	Number   int       `json:"number"`
	Size     int64     `json:"size"`
	Content  int64     `json:"content"` // id of its chunks
	Checksum string    `json:"checksum,omitempty"`
	ETag     string    `json:"etag,omitempty"`    // only in a PartList
	Modified time.Time `json:"modified,omitzero"` // only in a PartList
}

// ObjectOp is the kind of an ObjectChange.
type ObjectOp string

// The kinds of changes, with the fields of ObjectChange that they use besides Object.Key.
const (
	PutObject    ObjectOp = "put"        // Object, If; with content
	DeleteObject ObjectOp = "delete"     // Version, If, BypassGovernance
	SetTags      ObjectOp = "tags"       // Version, Object.Tags
	SetRetention ObjectOp = "retention"  // Version, Object.Retention, BypassGovernance
	SetLegalHold ObjectOp = "legal-hold" // Version, Object.LegalHold
	SetMetadata  ObjectOp = "metadata"   // Version, If, Object.Metadata, which replaces all user metadata
	RenameObject ObjectOp = "rename"     // From, IfFrom, If; Object.Metadata replaces the metadata unless it is empty
	CreateUpload ObjectOp = "upload"     // Object; the result's Sequence is the upload id
	PutPart      ObjectOp = "part"       // Upload, Part, Object.ETag and Checksum; with content
	// Upload, If, Object.ETag and Checksum, and Number and Content of Object.Parts
	CompleteUpload ObjectOp = "complete"
	AbortUpload    ObjectOp = "abort" // Upload, If.Modified
)

// ObjectChange is an atomic, linearizable write to one key of a bucket, or to both keys of a rename.
type ObjectChange struct {
	Op      ObjectOp   `json:"op"`
	Object  Object     `json:"object"`
	Version *int64     `json:"version,omitempty"` // nil: the current version
	Upload  int64      `json:"upload,omitempty"`
	Part    int        `json:"part,omitempty"`
	If      Conditions `json:"if,omitzero"`

	// From is the key whose current version RenameObject moves to Object.Key. The version gets a new Sequence and
	// Modified, and keeps its Content and Uploaded.
	From   string     `json:"from,omitempty"`
	IfFrom Conditions `json:"if_from,omitzero"`

	BypassGovernance bool `json:"bypass_governance,omitempty"`

	// TableID, if set, is the id of the bucket's table. The call fails with fault.VersionNotFound if another bucket has
	// taken the name.
	TableID string `json:"table_id,omitempty"`
}

// Conditions are the preconditions of a change. Zero fields are not checked.
type Conditions struct {
	Absent   bool      `json:"absent,omitempty"`
	ETag     string    `json:"etag,omitempty"` // "*": any
	Size     *int64    `json:"size,omitempty"`
	Modified time.Time `json:"modified,omitzero"` // compared in whole seconds
	Sequence int64     `json:"sequence,omitempty"`

	MetadataHash string `json:"metadata_hash,omitempty"` // see Object.MetadataHash

	Noncurrent bool `json:"noncurrent,omitempty"` // for the delete of a version
}

// Refusal is why a read or a change of an object had no effect. It is not an error of the call, because other changes
// may succeed.
type Refusal string

// The reasons for a Refusal.
const (
	NoSuchKey          Refusal = "no such key"     // ObjectResult.Object is the delete marker, if there is one
	NoSuchVersion      Refusal = "no such version" // also for a DeleteObject
	IsDeleteMarker     Refusal = "the version is a delete marker"
	NoSuchUpload       Refusal = "no such upload"
	InvalidPart        Refusal = "a part is missing, or was uploaded again"
	PreconditionFailed Refusal = "precondition failed"
	ObjectLocked       Refusal = "the version is protected by object lock"
	NoObjectLock       Refusal = "the bucket has no object lock"
	NotArchived        Refusal = "the object is not archived"
	AccessDenied       Refusal = "permission denied by a grant or row policy"
)

// ObjectResult is the outcome of a read or a change. Object is the version that was read, written or deleted, or a new
// delete marker.
type ObjectResult struct {
	Object  Object  `json:"object,omitzero"`
	Refusal Refusal `json:"refusal,omitempty"`

	IsVersioned bool `json:"is_versioned,omitempty"` // the bucket has, or had, versioning
	HasLock     bool `json:"has_lock,omitempty"`     // the bucket has object lock
}

// ObjectVersion names a version of an object.
type ObjectVersion struct {
	Key     string `json:"key"`
	Version *int64 `json:"version,omitempty"` // nil: the current version
}

// RestoreObject restores an archived object's content for some days, in the background.
type RestoreObject struct {
	Bucket string `json:"bucket"`
	ObjectVersion
	Days int `json:"days"`
}

// What ListObjects lists, besides the current objects.
const (
	ListVersions = "versions" // all versions and delete markers; for each key the newest first
	ListUploads  = "uploads"  // multipart uploads; for each key the oldest first
)

// ListObjects requests a page of keys in bytewise order. Keys with Delimiter after Prefix are rolled up into common
// prefixes.
type ListObjects struct {
	Bucket    string `json:"bucket"`
	Of        string `json:"of,omitempty"` // "", ListVersions or ListUploads
	Prefix    string `json:"prefix,omitempty"`
	Delimiter string `json:"delimiter,omitempty"`
	Limit     int    `json:"limit"` // of objects and prefixes together; at most MaxListed

	WithMetadata bool `json:"with_metadata,omitempty"` // the objects have Metadata, Content and OriginallyModified

	After   string `json:"after,omitempty"`    // a key or common prefix
	AfterID *int64 `json:"after_id,omitempty"` // the page begins within the key After, behind this version or upload
}

// ObjectList is a page of a listing.
type ObjectList struct {
	Objects     []Object `json:"objects,omitempty"`
	Prefixes    []string `json:"prefixes,omitempty"`
	IsTruncated bool     `json:"is_truncated,omitempty"`

	// ListObjects.After and AfterID for the next page.
	After   string `json:"after,omitempty"`
	AfterID *int64 `json:"after_id,omitempty"`
}

// ListParts requests the parts of a multipart upload.
type ListParts struct {
	Bucket string `json:"bucket"`
	Key    string `json:"key"`
	Upload int64  `json:"upload"`
	After  int    `json:"after,omitempty"` // part number
	Limit  int    `json:"limit"`           // at most MaxParts
}

// PartList has an upload, or the Refusal NoSuchUpload, and its parts in order.
type PartList struct {
	ObjectResult
	Parts       []ObjectPart `json:"parts,omitempty"`
	IsTruncated bool         `json:"is_truncated,omitempty"`
}
