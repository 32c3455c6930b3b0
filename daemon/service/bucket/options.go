package bucket

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/tiering/disktier"
	"github.com/tarnlake/tarn/tiering/policy"
)

// vaultClass is the storage class of objects in vaults, which need RestoreObject.
const vaultClass = "GLACIER"

// classOfTier has S3's storage class for each tier that is slower than hot. All of them can be read at once.
var classOfTier = map[string]string{"warm": "STANDARD_IA", "cold": "GLACIER_IR", "archive": "GLACIER_IR"}

// tierOfClass has the tier for each of S3's storage classes; "" stands for the vaults.
var tierOfClass = map[string]string{"STANDARD_IA": "warm", "GLACIER_IR": "cold", vaultClass: "", "DEEP_ARCHIVE": ""}

// classByAge returns the storage class that a bucket's options prescribe for an object that was written at a time.
type classByAge func(uploaded time.Time) string

func (s *Service) storageClasses(b *bucket) classByAge {
	by := tablerules.PolicyOf(b.chunks.Options)
	if by == nil {
		return func(time.Time) string { return classOfTier[b.objects.Options.Tier] }
	}
	now, _ := s.Now()
	return func(uploaded time.Time) string {
		if d := by.At(now.Sub(uploaded), nil); d.Vaults == nil {
			return classOfTier[d.Tier]
		}
		return vaultClass
	}
}

// TableOptions validates a new bucket's options or a change of them, and returns the options for its table. Transitions
// become a storage policy.
func (s *Service) TableOptions(ctx context.Context, req wire.AlterBucket) (o wire.TableOptions, _ error) {
	o.Bucket = &req.Options
	if err := CheckOptions(req.Options); err != nil || req.Options.Lifecycle == nil {
		return o, err
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return o, err
	}
	if tablekind.HasTransitions(req.Options.Lifecycle) {
		o.StoragePolicy, err = storagePolicy(view, req.Options.Lifecycle)
	} else if b, _, missing := resolve(ctx, view, req.Name); missing == nil && tablekind.HasTransitions(b.Lifecycle) {
		o.StoragePolicy = wire.Auto
	}
	return o, err
}

// Limits of a bucket's options.
const (
	maxRules           = 1000
	maxOptionBytes     = 256 << 10
	maxDays            = 36_500
	maxRuleID          = 255 // characters
	maxNewerNoncurrent = 100
)

// CheckOptions rejects options that exceed a limit, and invalid rules.
func CheckOptions(o wire.BucketOptions) error {
	if text, err := json.Marshal(o); err != nil || len(text) > maxOptionBytes || len(o.Lifecycle) > maxRules {
		return fault.Errorf(fault.InvalidArgument, "the options of a bucket have at most %d lifecycle rules and %d KiB",
			maxRules, maxOptionBytes>>10)
	}
	if lock := o.ObjectLock; lock != nil && *lock != (wire.DefaultRetention{}) {
		if !isMode(lock.Mode) || lock.Mode == "" || !areDays(lock.Days, lock.Years) || lock.Years > maxDays/365 ||
			(lock.Days == 0) == (lock.Years == 0) {
			return fault.Errorf(fault.InvalidArgument, "a default retention needs the mode GOVERNANCE or COMPLIANCE, "+
				"and either days or years, up to 100 years")
		}
	}
	return checkLifecycle(o.Lifecycle)
}

func checkLifecycle(rules []wire.LifecycleRule) error {
	isTaken := map[string]bool{}
	for i, r := range rules {
		if problem := cmp.Or(problemOfRule(r), problemOfFilter(r), problemOfExpiration(r)); problem != "" {
			return fault.Errorf(fault.InvalidArgument, "lifecycle rule %d: %s", i+1, problem)
		}
		if r.ID != "" && isTaken[r.ID] {
			return fault.Errorf(fault.InvalidArgument, "lifecycle rule %d: the id %q is not unique", i+1, r.ID)
		}
		isTaken[r.ID] = true
	}
	return nil
}

func areDays(days ...int) bool { return slices.Min(days) >= 0 && slices.Max(days) <= maxDays }

func problemOfRule(r wire.LifecycleRule) string {
	switch {
	case utf8.RuneCountInString(r.ID) > maxRuleID:
		return "its id has more than 255 characters"
	case r.NewerNoncurrent < 0 || r.NewerNoncurrent > maxNewerNoncurrent:
		return "NewerNoncurrentVersions must be from 1 to 100"
	case !areDays(r.ExpireDays, r.NoncurrentDays, r.AbortUploadDays):
		return "days must be from 1 to 36,500"
	case r.ExpireDays+r.NoncurrentDays+r.AbortUploadDays+len(r.Transitions) == 0 && r.ExpireDate.IsZero() &&
		!r.ExpireDeleteMarkers:
		return "it has no action"
	case r.NewerNoncurrent > 0 && r.NoncurrentDays == 0:
		return "NewerNoncurrentVersions requires NoncurrentDays"
	case slices.ContainsFunc(r.Transitions, func(t wire.Transition) bool { return !areDays(t.Days) }):
		return "the days of a transition must be from 0 to 36,500"
	}
	return ""
}

func problemOfFilter(r wire.LifecycleRule) string {
	byAttributes := len(r.Tags) > 0 || r.LargerThan != nil || r.SmallerThan != nil
	switch {
	case len(r.Prefix) > wire.MaxKeyBytes:
		return "its prefix has more than 1,024 bytes"
	case r.LargerThan != nil && *r.LargerThan < 0:
		return "ObjectSizeGreaterThan must not be negative"
	case r.SmallerThan != nil && *r.SmallerThan < 1:
		return "ObjectSizeLessThan must be positive"
	case r.LargerThan != nil && r.SmallerThan != nil && *r.LargerThan >= *r.SmallerThan:
		return "ObjectSizeGreaterThan must be below ObjectSizeLessThan"
	case byAttributes && r.HasLegacyPrefix:
		return "a rule with a legacy prefix cannot be filtered by tags or size"
	case byAttributes && (r.ExpireDeleteMarkers || r.AbortUploadDays > 0):
		return "delete markers and uploads cannot be filtered by tags or size"
	case len(r.Transitions) > 0 && r.HasFilter():
		return "transitions apply to whole buckets, so their rule cannot have a filter"
	}
	return ""
}

func problemOfExpiration(r wire.LifecycleRule) string {
	hasDays := r.ExpireDays > 0
	hasDate := !r.ExpireDate.IsZero()
	isTooLate := func(t wire.Transition) bool { return t.Days >= r.ExpireDays }
	switch {
	case !r.ExpireDate.Truncate(policy.Day).Equal(r.ExpireDate): // boto3 takes "20350101" for seconds since 1970
		return "the date " + r.ExpireDate.Format(time.RFC3339Nano) +
			" is not at midnight UTC; write it like 2035-01-01T00:00:00Z"
	case (hasDays && hasDate) || (r.ExpireDeleteMarkers && (hasDays || hasDate)):
		return "an expiration has only one of Days, Date and ExpiredObjectDeleteMarker"
	case hasDate && len(r.Transitions) > 0:
		return "an expiration by date and a transition by days need separate rules"
	case hasDays && slices.ContainsFunc(r.Transitions, isTooLate):
		return "the expiration must have more days than each transition"
	}
	return ""
}

// storagePolicy translates the transitions of lifecycle rules, for example to "hot for 30 days, warm until 1 year, then
// vault tape".
func storagePolicy(view *catalog.State, rules []wire.LifecycleRule) (string, error) {
	var all []wire.Transition
	for _, r := range rules {
		if !r.Disabled {
			all = append(all, r.Transitions...)
		}
	}
	slices.SortStableFunc(all, func(a, b wire.Transition) int { return cmp.Compare(a.Days, b.Days) })

	by := &policy.Policy{Steps: []policy.Step{{Tier: disktier.Names[0]}}}
	for _, t := range all {
		tier, known := tierOfClass[t.StorageClass]
		if !known {
			tier = strings.ToLower(t.StorageClass)
		}
		if (!known && !slices.Contains(disktier.Names, tier)) || by.Vaults != nil {
			return "", fault.Errorf(fault.InvalidArgument, "cannot move objects to the storage class %.40q",
				t.StorageClass).
				WithHint("the classes are, in this order: STANDARD_IA (warm), GLACIER_IR (cold), ARCHIVE, " +
					"and GLACIER or DEEP_ARCHIVE (the vaults)")
		}
		by.Steps[len(by.Steps)-1].Until = max(time.Duration(t.Days)*policy.Day, time.Hour)
		if tier != "" {
			by.Steps = append(by.Steps, policy.Step{Tier: tier})
			continue
		}
		for _, v := range view.Vaults.All() {
			by.Vaults = append(by.Vaults, v.Name)
		}
		if by.Vaults == nil {
			return "", fault.Errorf(fault.InvalidArgument,
				"the storage class %s needs a vault, and the cluster has none", t.StorageClass).
				WithHint("tarn vault create NAME PLACE --durable")
		}
	}
	return by.String(), nil
}
