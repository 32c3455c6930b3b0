package tablerules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// Defaults and limits of table options.
const (
	DefaultFlushInterval  = 20 * time.Millisecond
	MinFlushInterval      = 5 * time.Millisecond
	MaxFlushInterval      = 5 * time.Second
	DefaultRetainVersions = 1000
	DefaultRetainFor      = 7 * 24 * time.Hour
)

// Profiles are the compression profiles of segments; the first is the default. A test compares them
// with format/codec.
var Profiles = []string{"default", "fast", "compact"}

// CheckOptions rejects values that no table can have. ResolveIndexes checks the options that name columns.
func CheckOptions(o wire.TableOptions) error {
	hasTier := o.Tier != "" && o.Tier != wire.Auto
	hasPolicy := o.StoragePolicy != "" && o.StoragePolicy != wire.Auto

	var err error
	switch {
	case o.FlushInterval != 0 && (o.FlushInterval < MinFlushInterval || o.FlushInterval > MaxFlushInterval):
		err = fmt.Errorf("flush_interval is %v; want %v to %v", o.FlushInterval, MinFlushInterval, MaxFlushInterval)
	case o.RetainVersions < 0:
		err = fmt.Errorf("retain_versions is %d; want 1 or more", o.RetainVersions)
	case o.Profile != "" && !slices.Contains(Profiles, o.Profile):
		err = fmt.Errorf("profile is %q; want %s", o.Profile, strings.Join(Profiles, ", "))
	case hasTier && !slices.Contains(disktier.Names, o.Tier):
		err = fmt.Errorf("tier is %q; want %s or %s", o.Tier, strings.Join(disktier.Names, ", "), wire.Auto)
	case hasTier && hasPolicy:
		err = fmt.Errorf("a table has either a tier (%s) or a storage policy (%s); set one of them to %s",
			o.Tier, o.StoragePolicy, wire.Auto)
	case o.RetainFor < 0:
		err = fmt.Errorf("retain_for is %v; want 0 or more", o.RetainFor)
	case o.Scheme != "" && o.Scheme != wire.Auto:
		err = checkOwnScheme(o.Scheme)
	}
	if err != nil {
		return base.Invalid(err)
	}

	return CheckProperties(o.Properties)
}

func checkOwnScheme(text string) error {
	sc, err := tiering.ParseScheme(text)
	if err != nil {
		return err
	}
	if sc.Copies() {
		return fmt.Errorf(
			"scheme %v makes copies, as for fresh segments; merged segments need at least two data shards, as in 4+2",
			sc)
	}
	return nil
}

// WithDefaults returns the options in effect: o, with the default for each option that it does not set.
func WithDefaults(o wire.TableOptions) wire.TableOptions {
	all := MergeOptions(wire.DefaultTableOptions(), o)
	all.Checks = o.Checks
	all.Indexes = o.Indexes
	all.ForeignKeys = o.ForeignKeys
	all.Comment = o.Comment
	all.Properties = o.Properties
	all.View = o.View
	return all
}

// MergeOptions returns the table options old, overridden by those set in changed. The value wire.Auto resets an option.
func MergeOptions(old, changed wire.TableOptions) wire.TableOptions {
	if changed.FlushInterval != 0 {
		old.FlushInterval = changed.FlushInterval
	}
	if changed.RetainVersions != 0 {
		old.RetainVersions = changed.RetainVersions
	}
	if changed.RetainFor != 0 {
		old.RetainFor = changed.RetainFor
	}
	if changed.Profile != "" {
		old.Profile = changed.Profile
	}

	old.Scheme = tablekind.Override(old.Scheme, changed.Scheme)
	old.Tier = tablekind.Override(old.Tier, changed.Tier)
	old.SequenceBy = tablekind.Override(old.SequenceBy, changed.SequenceBy)
	old.StoragePolicy = tablekind.Override(old.StoragePolicy, changed.StoragePolicy)
	old.Topic = tablekind.MergeTopicOptions(old.Topic, changed.Topic)
	old.Bucket = tablekind.MergeBucketOptions(old.Bucket, changed.Bucket)
	old.Changes = tablekind.Override(old.Changes, changed.Changes)
	if changed.Lookup != nil {
		old.Lookup = changed.Lookup
	}
	if changed.Text != nil {
		old.Text = changed.Text
	}

	if changed.PrimaryKey != nil {
		old.PrimaryKey = changed.PrimaryKey
		old.PrimaryKeyName = changed.PrimaryKeyName
	}
	if len(old.PrimaryKey) == 0 {
		old.PrimaryKeyName = ""
	}

	return old
}

// maxPropertyBytes limits the properties of a table or schema, because every node keeps them in memory.
const maxPropertyBytes = 64 << 10

// CheckProperties rejects properties that are too large.
func CheckProperties(p wire.Properties) error {
	const overhead = 32
	if n := p.Bytes() + overhead*len(p); n > maxPropertyBytes {
		return fault.Errorf(fault.LimitExceeded, "the properties take %d bytes; the limit is %d", n, maxPropertyBytes)
	}
	return nil
}

// CheckDefinition rejects options that are invalid, and a name or options that the table's kind does not allow.
func CheckDefinition(kind *tablekind.Traits, name string, o wire.TableOptions) error {
	if err := CheckOptions(o); err != nil {
		return err
	}
	if o.Topic.Format != "" && !base.IsPlainName(tablekind.TopicName(kind.ParentName(name))) {
		return fault.Errorf(fault.InvalidArgument, "topic name %.80q: Kafka allows letters, digits, '_', '-' and '.'",
			name)
	}
	return kind.CheckDefinition(name, o)
}
