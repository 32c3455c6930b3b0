package tablekind

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A bucket is the table photos.objects with four companions; see naming.VersionsSuffix. The catalog cannot see keys,
// chunks or locks, so it accepts only the commits of package bucket, which keep the five tables consistent. See
// docs/internals/gateway.md.

var bucketObjects = Traits{
	Kind:         wire.KindBucket,
	allows:       administer | AddFeed,
	internal:     WriteObjects,
	reason:       bucketReason,
	hint:         bucketHint,
	layout:       withBucketLayout,
	checkName:    checkBucketTable,
	checkOptions: checkBucketOptions,
	checkAlter:   checkBucketPolicy,
	companions: []wire.TableKind{
		wire.KindBucketVersions, wire.KindBucketUploads, wire.KindBucketParts, wire.KindBucketChunks,
	},
	Storage: Storage{
		ContentIn:            wire.KindBucketChunks,
		retainFor:            shortRetention,
		hasDisposableHistory: true,
		LaterRows:            LoadLaterObjects,
	},
}

var bucketVersions = Traits{
	Kind:     wire.KindBucketVersions,
	allows:   Hold,
	internal: WriteObjects,
	reason:   bucketReason,
	hint:     bucketHint,
	Companion: Companion{
		Suffix:        naming.VersionsSuffix,
		Rules:         rights.ForRawRecords,
		IsInseparable: true,
		define:        defineVersions,
	},
	Storage: Storage{ContentIn: wire.KindBucketChunks, hasDisposableHistory: true, LaterRows: LoadLaterObjects},
}

var bucketUploads = Traits{
	Kind:     wire.KindBucketUploads,
	allows:   Hold,
	internal: WriteObjects,
	reason:   bucketReason,
	hint:     bucketHint,
	Companion: Companion{
		Suffix:             naming.UploadsSuffix,
		Rules:              rights.ForRawRecords,
		IsInseparable:      true,
		IgnoresParentHolds: true,
		define:             defineUploads,
	},
	Storage: Storage{hasDisposableHistory: true, LaterRows: LoadLaterObjects},
}

var bucketParts = Traits{
	Kind:     wire.KindBucketParts,
	allows:   Hold,
	internal: WriteObjects,
	reason:   bucketReason,
	hint:     bucketHint,
	Companion: Companion{
		Suffix:             naming.PartsSuffix,
		Rules:              rights.ForRawRecords,
		IsInseparable:      true,
		IgnoresParentHolds: true,
		define:             defineUploads,
	},
	Storage: Storage{hasDisposableHistory: true, LaterRows: LoadLaterObjects},
}

var bucketChunks = Traits{
	Kind:     wire.KindBucketChunks,
	allows:   Hold,
	internal: WriteObjects,
	reason:   bucketReason,
	hint:     bucketHint,
	Companion: Companion{
		Suffix:        naming.ChunksSuffix,
		Rules:         rights.ForRawRecords,
		IsInseparable: true,
		define:        defineChunks,
	},
	Storage: Storage{
		IsEventLog:           true,
		SkipsIndexes:         true,
		HasLargeValues:       true,
		smallSegments:        true,
		hasDisposableHistory: true,
		LaterRows:            LoadLaterObjects,
	},
	SkipsWriteAudit: true,
}

const (
	bucketReason = "it belongs to a bucket"
	bucketHint   = "write objects with an S3 client, and manage the bucket through {table}; " +
		"CREATE TABLE … AS SELECT copies the rows"
)

func defineVersions(c *wire.CreateTable, bucket wire.TableOptions) {
	inheritBucketOptions(c, bucket)
	c.Fields = append(
		naming.ObjectFields(),
		schema.Field{Name: "is_delete_marker", Type: arrow.FixedWidthTypes.Boolean},
	)
	c.SortBy = []string{c.Fields[0].Name}
	c.Options.Lookup = c.SortBy
}

// defineUploads defines the multipart uploads or their parts, which have the columns of an object without its content.
func defineUploads(c *wire.CreateTable, bucket wire.TableOptions) {
	inheritBucketOptions(c, bucket)
	fields := naming.ObjectFields()
	c.Fields = fields[:len(fields)-1]
	c.SortBy = []string{c.Fields[0].Name}
}

func defineChunks(c *wire.CreateTable, bucket wire.TableOptions) {
	inheritBucketOptions(c, bucket)
	c.Fields = naming.ChunkFields()
	c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
	c.Options.StoragePolicy = bucket.StoragePolicy
}

func inheritBucketOptions(c *wire.CreateTable, bucket wire.TableOptions) {
	c.Options.RetainFor = bucket.RetainFor
	c.Options.RetainVersions = bucket.RetainVersions
	c.Options.Profile = bucket.Profile
}

func checkBucketTable(name string) error {
	bucket := naming.BucketOf(name)
	if bucket == naming.UploadsBucket {
		return nil
	}
	if err := CheckBucketName(bucket); err != nil {
		return fault.Errorf(fault.InvalidArgument,
			"table %q is a bucket, so its name must have the form BUCKET.objects: %w", name, err)
	}
	return nil
}

var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// CheckBucketName rejects a name that S3 does not allow, or whose schema is reserved.
func CheckBucketName(name string) error {
	_, err := netip.ParseAddr(name)
	isAddress := err == nil
	if isAddress || !bucketName.MatchString(name) || strings.Contains(name, "..") {
		return fault.Errorf(fault.InvalidArgument, "bucket name %.80q: "+
			"want 3 to 63 lowercase letters, digits, '-' or '.', with a letter or digit at both ends", name)
	}
	if in, _ := wire.SplitName(naming.BucketTable(name)); in == "" || name == naming.TablesBucket {
		return fault.Errorf(fault.InvalidArgument, "bucket name %q is reserved", name).WithHint("use another name")
	}
	return nil
}

// MayBePublic is false for the bucket with the files of tables, and for the names system and system.….
func MayBePublic(bucket string) bool {
	first, _, _ := strings.Cut(bucket, ".")
	return bucket != naming.TablesBucket && first != "system"
}

// withBucketLayout completes the definition of a new bucket.
func withBucketLayout(c wire.CreateTable) (wire.CreateTable, error) {
	if len(c.Fields)+len(c.PartitionBy)+len(c.SortBy)+len(c.Options.PrimaryKey)+len(c.Options.Checks) > 0 {
		return c, fault.Errorf(fault.InvalidArgument, "a bucket has fixed columns and keys").
			WithHint("tarn bucket create NAME")
	}
	c.Fields = naming.ObjectFields()
	c.SortBy = []string{c.Fields[0].Name}
	c.Options.PrimaryKey = c.SortBy
	c.Options.Bucket = MergeBucketOptions(nil, c.Options.Bucket)
	return c, nil
}

// MergeBucketOptions returns the options old, overridden by those set in changed. Either may be nil.
func MergeBucketOptions(old, changed *wire.BucketOptions) *wire.BucketOptions {
	if changed == nil {
		return old
	}
	next := *cmp.Or(old, &wire.BucketOptions{})
	next.Versioning = cmp.Or(changed.Versioning, next.Versioning)
	next.ObjectLock = cmp.Or(changed.ObjectLock, next.ObjectLock)
	if changed.Lifecycle != nil {
		next.Lifecycle = changed.Lifecycle
	}
	if changed.CORS != nil {
		next.CORS = changed.CORS
	}
	if changed.Tags != nil {
		next.Tags = changed.Tags
	}

	if len(next.Lifecycle) == 0 {
		next.Lifecycle = nil
	}
	if len(next.CORS) == 0 {
		next.CORS = nil
	}
	if len(next.Tags) == 0 {
		next.Tags = nil
	}
	return &next
}

func checkBucketOptions(o wire.TableOptions) error {
	b := o.Bucket
	if b == nil {
		return fault.Errorf(fault.InvalidArgument, "the name of the table is reserved for a bucket")
	}

	storagePolicy := ParsePolicy(o.StoragePolicy)
	hasObjectKey := len(o.PrimaryKey) == 1 && o.PrimaryKey[0] == "key"
	switch {
	case !slices.Contains([]string{"", wire.VersioningEnabled, wire.VersioningSuspended}, b.Versioning):
		return fault.Errorf(fault.InvalidArgument, "versioning is %.40q; want Enabled or Suspended", b.Versioning)
	case b.ObjectLock != nil && b.Versioning != wire.VersioningEnabled:
		return fault.Errorf(fault.InvalidArgument, "object lock needs versioning to be enabled")
	case o.Topic != wire.TopicOptions{} || o.SequenceBy != "" || !hasObjectKey:
		return fault.Errorf(fault.InvalidArgument,
			"a bucket cannot be a topic, or have a sequence column or another primary key")
	case storagePolicy != nil && storagePolicy.Delete != 0:
		return fault.Errorf(fault.InvalidArgument, "the storage policy of a bucket cannot delete objects").
			WithHint("use a lifecycle rule with an expiration")
	}
	return nil
}

// HasTransitions reports whether lifecycle rules define a bucket's storage policy.
func HasTransitions(rules []wire.LifecycleRule) bool {
	return slices.ContainsFunc(rules, func(r wire.LifecycleRule) bool { return !r.Disabled && len(r.Transitions) > 0 })
}

func checkBucketPolicy(name string, old, changed wire.TableOptions) error {
	if changed.StoragePolicy == "" || changed.Bucket != nil || !HasTransitions(old.Bucket.Lifecycle) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "the storage policy of bucket %q is set by its lifecycle rules",
		naming.BucketOf(name)).
		WithHint("change or remove their transitions")
}
