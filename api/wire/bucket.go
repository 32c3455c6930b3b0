package wire

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// Actions on buckets. Objects are read and written with ObjectCall.
var (
	ActionCreateBucket = declareByGrants[AlterBucket, None](
		"tarn.bucket.create", credential.Writer, once, "create a bucket",
	)
	ActionAlterBucket = declareByGrants[AlterBucket, None]("tarn.bucket.alter", credential.Writer, once,
		"change the options of a bucket")
	ActionDropBucket = declareByGrants[BucketName, None](
		"tarn.bucket.drop", credential.Writer, once, "drop an empty bucket",
	)
	ActionGetBucket = declareByGrants[BucketName, Bucket](
		"tarn.bucket.get", credential.Reader, retry, "describe a bucket",
	)
	ActionListBuckets = declareByGrants[None, BucketList](
		"tarn.bucket.list", credential.Reader, retry, "list buckets",
	)
	ActionListObjects = declareByGrants[ListObjects, ObjectList]("tarn.bucket.objects", credential.Reader, retry,
		"list objects, versions or multipart uploads")
	ActionListParts = declareByGrants[ListParts, PartList]("tarn.bucket.parts", credential.Reader, retry,
		"list the parts of a multipart upload")
	ActionRestoreObject = declareByGrants[RestoreObject, ObjectResult]("tarn.bucket.restore", credential.Writer, retry,
		"restore an archived object from its vault")
)

// ActionPublish is not named tarn.bucket.…, so that no gateway may call it; see ActionInfo.IsGatewayWrite.
var ActionPublish = declare[Publish, None]("tarn.access.publish", credential.Admin, once,
	"make a bucket or prefix public, or private again")

// Publish lets anyone read the current objects below a prefix, through a gateway.
type Publish struct {
	Bucket string `json:"bucket"`
	Prefix string `json:"prefix,omitempty"` // "": the whole bucket
	Revoke bool   `json:"revoke,omitempty"` // make all keys below Prefix private instead
}

// Prefixes is a sorted list of prefixes of keys.
type Prefixes []string

// Covers reports whether a key has one of the prefixes.
func (p Prefixes) Covers(key string) bool {
	return slices.ContainsFunc(p, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// BucketOptions make a table a bucket. In AlterTable and AlterBucket, an empty string or nil means no change, and an
// empty list or map removes the rules or tags.
type BucketOptions struct {
	// VersioningEnabled or VersioningSuspended; "": never enabled
	Versioning string `json:"versioning,omitempty"`
	// nil: off. It needs versioning, and cannot be turned off.
	ObjectLock *DefaultRetention `json:"object_lock,omitempty"`
	Lifecycle  []LifecycleRule   `json:"lifecycle,omitzero"`
	CORS       []CORSRule        `json:"cors,omitzero"`
	Tags       map[string]string `json:"tags,omitzero"`
}

// LockText describes the object lock: "" if it is off, "on", or a default retention such as "COMPLIANCE for 30 days".
func (o BucketOptions) LockText() string {
	switch lock := o.ObjectLock; {
	case lock == nil:
		return ""
	case lock.Mode == "":
		return "on"
	case lock.Years != 0:
		return lock.Mode + " for " + fault.Count(lock.Years, "year")
	default:
		return lock.Mode + " for " + fault.Count(lock.Days, "day")
	}
}

// Values of BucketOptions.Versioning, Retention.Mode and Object.LegalHold, as S3 spells them.
const (
	VersioningEnabled   = "Enabled"
	VersioningSuspended = "Suspended"

	Governance = "GOVERNANCE" // the bucket's owner can bypass it
	Compliance = "COMPLIANCE" // nobody can shorten it

	HoldOn  = "ON"
	HoldOff = "OFF"
)

// DefaultRetention is the retention of new objects that name none. The zero value is no retention.
type DefaultRetention struct {
	Mode  string `json:"mode,omitempty"`
	Days  int    `json:"days,omitempty"`
	Years int    `json:"years,omitempty"`
}

// LifecycleRule expires the objects that match its filter, or moves the whole bucket to other tiers. Ages are in days;
// 0 means never.
type LifecycleRule struct {
	ID       string `json:"id,omitempty"`
	Disabled bool   `json:"disabled,omitempty"`

	Prefix      string            `json:"prefix,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	LargerThan  *int64            `json:"larger_than,omitempty"`  // bytes
	SmallerThan *int64            `json:"smaller_than,omitempty"` // bytes

	// HasLegacyPrefix is set if an S3 client has written Prefix without a Filter, so that it reads the same form back.
	HasLegacyPrefix bool `json:"has_legacy_prefix,omitempty"`

	ExpireDays          int       `json:"expire_days,omitempty"`
	ExpireDate          time.Time `json:"expire_date,omitzero"`
	ExpireDeleteMarkers bool      `json:"expire_delete_markers,omitempty"` // that are the only version of their key
	NoncurrentDays      int       `json:"noncurrent_days,omitempty"`
	NewerNoncurrent     int       `json:"newer_noncurrent,omitempty"` // versions that NoncurrentDays keeps
	AbortUploadDays     int       `json:"abort_upload_days,omitempty"`

	Transitions []Transition `json:"transitions,omitempty"` // only in a rule without a filter
}

// HasFilter reports whether the rule applies to only some objects.
func (r LifecycleRule) HasFilter() bool {
	return r.Prefix != "" || len(r.Tags) > 0 || r.LargerThan != nil || r.SmallerThan != nil
}

// Transition moves objects of an age to a storage class: STANDARD_IA is the tier warm, GLACIER_IR is cold, and GLACIER
// and DEEP_ARCHIVE are the cluster's vaults. The name of a tier is a storage class, too.
type Transition struct {
	Days         int    `json:"days"`
	StorageClass string `json:"storage_class"`
}

// CORSRule lets the pages of some origins send requests to a bucket. It grants no privilege. An origin or a header may
// have one wildcard, *.
type CORSRule struct {
	ID            string   `json:"id,omitempty"`
	Origins       []string `json:"origins"`
	Methods       []string `json:"methods"`
	Headers       []string `json:"headers,omitempty"`        // of requests
	ExposeHeaders []string `json:"expose_headers,omitempty"` // of responses
	MaxAgeSeconds *int     `json:"max_age_seconds,omitempty"`
}

// CORSRules has the CORS rules of a bucket. A missing bucket has none.
type CORSRules struct {
	Rules []CORSRule `json:"rules,omitempty"`
}

// BucketName names a bucket.
type BucketName struct {
	Name string `json:"name"`

	// CountDeleted asks ActionGetBucket for Bucket.DeletedBytes, which takes linear time in the recent writes.
	CountDeleted bool `json:"count_deleted,omitempty"`
}

// AlterBucket creates a bucket, or changes its options.
type AlterBucket struct {
	Name    string        `json:"name"`
	Options BucketOptions `json:"options,omitzero"`
}

// Bucket describes a bucket.
type Bucket struct {
	Name    string        `json:"name"`
	Created time.Time     `json:"created"`
	Options BucketOptions `json:"options,omitzero"`
	Objects int64         `json:"objects"` // current objects
	Bytes   int64         `json:"bytes"`   // stored content of all versions and uploads, without redundancy
	IsOwn   bool          `json:"is_own"`  // the caller may alter and drop it

	Public Prefixes `json:"public,omitempty"` // see Publish

	// DeletedBytes is the content that only old table versions keep: that of deleted and overwritten objects, and the
	// inputs of merges. See BucketName.CountDeleted.
	DeletedBytes int64 `json:"deleted_bytes,omitempty"`

	// the caller may not read all objects; Objects and Bytes are then zero
	Restricted bool `json:"restricted,omitempty"`
}

// PublicText describes the public keys, such as "css/*, img/*". It is "" for a private bucket.
func (b Bucket) PublicText() string {
	if len(b.Public) == 0 {
		return ""
	}
	return strings.Join(b.Public, "*, ") + "*"
}

// BucketList has the buckets on which the caller has a privilege, sorted by name.
type BucketList struct {
	Buckets []Bucket `json:"buckets"`
}

// ContentColumn is the last column of ObjectFields. It is computed from the bucket's chunks, for objects of up to
// MaxContentBytes.
const (
	ContentColumn   = "content"
	MaxContentBytes = 64 << 20
)
