package catalog

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/tiering/policy"
)

// A bucket is the table photos.objects with four companions; see wire.VersionsSuffix. The catalog cannot see keys,
// chunks or locks, so it accepts only the commits of package bucket, which keep the five tables consistent. See
// docs/internals/gateway.md.

// OperationObjects is the CommitSegments.Operation of writes to a bucket.
const OperationObjects = "objects"

// SequencePosition is the position of a bucket's table with the last sequence number. Each write moves it, which
// serializes the writers.
const SequencePosition = "$sequence"

// reservedSequences is more than a bucket can use between two backups.
const reservedSequences = 1 << 40

// skipSequences makes t, a copy of a table from a backup, skip the ids of the versions and uploads that were written
// after the backup, because clients may still have them.
func (t *tableState) skipSequences() {
	if t.options.Bucket != nil {
		p, _ := t.positions.Get(SequencePosition)
		p.Name = SequencePosition
		p.Value = strconv.FormatInt(t.positionNumber(SequencePosition)+reservedSequences, 10)
		edit(&t.positions).Set(p.Name, p)
	}
}

// skipBucketSequences calls skipSequences for all buckets.
func (s *State) skipBucketSequences() {
	for _, old := range s.TableStore.tables.Values() {
		if old.options.Bucket != nil {
			t := *old
			t.skipSequences()
			s.TableStore.set(&t)
		}
	}
}

var bucketSuffixes = []string{wire.VersionsSuffix, wire.UploadsSuffix, wire.PartsSuffix, wire.ChunksSuffix}

var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// CheckBucketName rejects a name that S3 does not allow, or whose schema is reserved.
func CheckBucketName(name string) error {
	_, err := netip.ParseAddr(name)
	isAddress := err == nil
	if isAddress || !bucketName.MatchString(name) || strings.Contains(name, "..") {
		return fault.Errorf(fault.InvalidArgument, "bucket name %.80q: "+
			"want 3 to 63 lowercase letters, digits, '-' or '.', with a letter or digit at both ends", name)
	}
	if in, _ := wire.SplitName(wire.BucketTable(name)); in == "" || name == wire.TablesBucket {
		return fault.Errorf(fault.InvalidArgument, "bucket name %q is reserved", name).WithHint("use another name")
	}
	return nil
}

// withBucketLayout completes the definition of a new bucket.
func withBucketLayout(c wire.CreateTable) (wire.CreateTable, error) {
	if c.Options.Bucket == nil {
		return c, nil
	}
	if len(c.Fields)+len(c.PartitionBy)+len(c.SortBy)+len(c.Options.PrimaryKey)+len(c.Options.Checks) > 0 {
		return c, fault.Errorf(fault.InvalidArgument, "a bucket has fixed columns and keys").
			WithHint("tarn bucket create NAME")
	}
	c.Fields = wire.ObjectFields()
	c.SortBy = []string{c.Fields[0].Name}
	c.Options.PrimaryKey = c.SortBy
	c.Options.RetainFor = cmp.Or(c.Options.RetainFor, topicRetainFor)
	c.Options.Bucket = mergeBucketOptions(nil, c.Options.Bucket)
	return c, nil
}

// bucketCompanion completes the definition of a companion of the bucket t.
func (t *tableState) bucketCompanion(c *wire.CreateTable, suffix string) {
	c.Fields = wire.ObjectFields()
	c.SortBy = []string{c.Fields[0].Name}
	c.Options.RetainFor = t.options.RetainFor
	c.Options.RetainVersions = t.options.RetainVersions
	c.Options.Profile = t.options.Profile
	switch suffix {
	case wire.VersionsSuffix:
		c.Fields = append(c.Fields, schema.Field{Name: "is_delete_marker", Type: arrow.FixedWidthTypes.Boolean})
		c.Options.Lookup = c.SortBy
	case wire.ChunksSuffix:
		c.Fields = wire.ChunkFields()
		c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
		c.Options.StoragePolicy = t.options.StoragePolicy
	default:
		c.Fields = c.Fields[:len(c.Fields)-1]
	}
}

// ContentField returns the id of the column whose values are computed from a bucket's chunks, or 0. Segments store null
// for it.
func (t *Snapshot) ContentField() int32 {
	if t.Options.Bucket == nil && !strings.HasSuffix(t.Name, wire.VersionsSuffix) {
		return 0
	}
	return t.Schema.Fields[t.Schema.Index(wire.ContentColumn)].ID
}

// StoredFields returns the columns other than ContentField.
func (t *Snapshot) StoredFields() []schema.Field {
	content := t.ContentField()
	return slices.DeleteFunc(slices.Clone(t.Schema.Fields), func(f schema.Field) bool { return f.ID == content })
}

func mergeBucketOptions(old, changed *wire.BucketOptions) *wire.BucketOptions {
	if changed == nil {
		return old
	}
	next := *cmp.Or(old, &wire.BucketOptions{})
	next.Versioning = cmp.Or(changed.Versioning, next.Versioning)
	next.ObjectLock = cmp.Or(changed.ObjectLock, next.ObjectLock)
	if changed.Lifecycle != nil {
		next.Lifecycle = changed.Lifecycle
	}
	if changed.Tags != nil {
		next.Tags = changed.Tags
	}

	if len(next.Lifecycle) == 0 {
		next.Lifecycle = nil
	}
	if len(next.Tags) == 0 {
		next.Tags = nil
	}
	return &next
}

func checkBucketOptions(o wire.TableOptions) error {
	b := o.Bucket
	if b == nil {
		return nil
	}

	storagePolicy := parsePolicy(o.StoragePolicy)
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

// ChunkPolicy returns the storage policy of a bucket's content, or nil.
func ChunkPolicy(o wire.TableOptions) *policy.Policy { return parsePolicy(o.StoragePolicy) }

// checkBucketAlter rejects a change of a bucket other than its options and comments. next is the altered copy of t.
func (t *tableState) checkBucketAlter(a wire.AlterTable, next *tableState) error {
	isComment := a.Comment != nil || a.Column.IsComment()
	switch old := t.options.Bucket; {
	case old == nil && next.options.Bucket != nil:
		return fault.Errorf(fault.Unsupported, "table %q cannot become a bucket", t.name).
			WithHint("tarn bucket create NAME")
	case old == nil || isComment:
		return nil
	case a.Options == nil:
		return t.newest.CheckNotBucket("a change of the name, columns or constraints")
	case a.Options.StoragePolicy != "" && a.Options.Bucket == nil && HasTransitions(old.Lifecycle):
		return fault.Errorf(fault.InvalidArgument, "the storage policy of bucket %q is set by its lifecycle rules",
			wire.BucketOf(t.name)).
			WithHint("change or remove their transitions")
	}
	return nil
}

// CheckNotBucket rejects an operation, such as "a rollback", on the tables of a bucket.
func (t *Snapshot) CheckNotBucket(operation string) error {
	if !wire.IsOfBucket(t.Name, t.Options) {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "%s is not supported for table %q, because it belongs to a bucket",
		operation, t.Name).
		WithHint("write objects with an S3 client; CREATE TABLE … AS SELECT copies the rows")
}

func (t *tableState) checkBucketCommit(c *CommitSegments) error {
	if c.Operation == OperationObjects || c.Operation == OperationMerge || c.Restore != nil {
		return nil
	}
	return t.newest.CheckNotBucket("changing rows")
}

// checkBucketDrop rejects the drop of a bucket with objects if it has object lock, or if it must be empty.
func (s *State) checkBucketDrop(t *tableState, ifEmpty bool) error {
	if t.options.Bucket == nil {
		return nil
	}
	versions, ok := s.findTable(t.name + wire.VersionsSuffix)
	hasVersions := ok && versions.newest.Commit.TotalRows != 0
	if t.newest.Commit.TotalRows == 0 && !hasVersions {
		return nil
	}
	if ifEmpty || t.options.Bucket.ObjectLock != nil {
		return fault.Errorf(fault.InvalidArgument, "bucket %q is not empty", wire.BucketOf(t.name)).
			WithState(fault.DependentObjects).
			WithHint("delete its objects, versions and delete markers first")
	}
	return nil
}
