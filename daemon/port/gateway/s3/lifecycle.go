package s3

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// lifecycle is a lifecycle configuration. It lacks what Tarn refuses: NoncurrentVersionTransition, and the Date of a
// Transition.
type lifecycle struct {
	strict
	Rules repeated[lifecycleRule] `xml:"Rule"`
}

type lifecycleRule struct {
	strict
	ID     string  `xml:",omitempty"`
	Prefix *string // the older form of Filter
	Filter *filter
	Status string

	Expiration  *expiration
	Transitions repeated[transition]  `xml:"Transition"`
	Noncurrent  *noncurrentExpiration `xml:"NoncurrentVersionExpiration"`
	Abort       *uploadExpiration     `xml:"AbortIncompleteMultipartUpload"`
}

// predicates are the conditions of a filter. Several of them must be inside And.
type predicates struct {
	strict
	Prefix      *string
	Tags        tags   `xml:"Tag"`
	LargerThan  *int64 `xml:"ObjectSizeGreaterThan"`
	SmallerThan *int64 `xml:"ObjectSizeLessThan"`
}

type filter struct {
	predicates
	And *predicates
}

type expiration struct {
	strict
	Date          *time.Time
	Days          *int
	DeleteMarkers bool `xml:"ExpiredObjectDeleteMarker,omitempty"`
}

type transition struct {
	strict
	Days         *int
	StorageClass string
}

type noncurrentExpiration struct {
	strict
	Days  int  `xml:"NoncurrentDays"`
	Newer *int `xml:"NewerNoncurrentVersions,omitempty"`
}

type uploadExpiration struct {
	strict
	Days int `xml:"DaysAfterInitiation"`
}

func (p *predicates) count() int {
	n := len(p.Tags)
	for _, isSet := range []bool{p.Prefix != nil && *p.Prefix != "", p.LargerThan != nil, p.SmallerThan != nil} {
		if isSet {
			n++
		}
	}
	return n
}

// hasLegacyPrefix reports whether a rule selects by its element Prefix. mc adds an empty Filter to such a rule.
func (r *lifecycleRule) hasLegacyPrefix() bool {
	f := orZero(r.Filter)
	return r.Prefix != nil && f.And == nil && f.count() == 0
}

// selection returns the conditions of a rule, from whichever of their three places has them.
func (r *lifecycleRule) selection() (*predicates, error) {
	switch f := r.Filter; {
	case f == nil && r.Prefix == nil:
		return nil, errMalformedXML.hint("a rule needs a Filter; an empty Filter selects the whole bucket")
	case r.hasLegacyPrefix():
		return &predicates{Prefix: r.Prefix}, nil
	case (r.Prefix != nil && *r.Prefix != "") || f.count() > 1 || (f.And != nil && f.count() > 0):
		return nil, errMalformedXML.hint("a rule with several conditions must have all of them in Filter and And")
	default:
		return cmp.Or(f.And, &f.predicates), nil
	}
}

func orZero[T any](p *T) T { return *cmp.Or(p, new(T)) }

// parse converts a rule. The node validates the combination of its filter and actions.
func (r *lifecycleRule) parse() (rule wire.LifecycleRule, _ error) {
	p, err := r.selection()
	if err != nil {
		return rule, err
	}
	e := orZero(r.Expiration)
	noncurrent := orZero(r.Noncurrent)
	abort := orZero(r.Abort)
	switch {
	case r.Status != "Enabled" && r.Status != "Disabled":
		return rule, errMalformedXML.hint("the status of a rule is Enabled or Disabled")
	case e.Days != nil && e.Date != nil:
		return rule, errMalformedXML.hint("an expiration has either Days or a Date")
	case e.DeleteMarkers && (e.Days != nil || e.Date != nil):
		return rule, errMalformedXML.hint("an expiration with Days or a Date cannot have ExpiredObjectDeleteMarker")
	case noncurrent.Newer != nil && *noncurrent.Newer < 1:
		return rule, Errorf(InvalidArgument, "NewerNoncurrentVersions must be a positive integer.")
	case (e.Days != nil && *e.Days < 1) || (r.Noncurrent != nil && noncurrent.Days < 1) ||
		(r.Abort != nil && abort.Days < 1):
		return rule, Errorf(InvalidArgument, "The days of an expiration must be a positive integer.")
	}

	rule = wire.LifecycleRule{
		ID:                  r.ID,
		Disabled:            r.Status == "Disabled",
		Prefix:              orZero(p.Prefix),
		HasLegacyPrefix:     r.hasLegacyPrefix(),
		LargerThan:          p.LargerThan,
		SmallerThan:         p.SmallerThan,
		ExpireDays:          orZero(e.Days),
		ExpireDate:          orZero(e.Date),
		ExpireDeleteMarkers: e.DeleteMarkers,
		NoncurrentDays:      noncurrent.Days,
		NewerNoncurrent:     orZero(noncurrent.Newer),
		AbortUploadDays:     abort.Days,
	}
	for _, t := range r.Transitions {
		if t.Days == nil {
			return rule, errMalformedXML.hint("a transition needs Days")
		}
		rule.Transitions = append(rule.Transitions, wire.Transition{Days: *t.Days, StorageClass: t.StorageClass})
	}
	rule.Tags, err = p.Tags.ofObject()
	return rule, err
}

// ruleOf is the inverse of parse.
func ruleOf(rule wire.LifecycleRule) lifecycleRule {
	p := predicates{
		Prefix:      unlessZero(rule.Prefix),
		Tags:        tagsOf(rule.Tags),
		LargerThan:  rule.LargerThan,
		SmallerThan: rule.SmallerThan,
	}
	r := lifecycleRule{
		ID: rule.ID, Status: "Enabled", Filter: &filter{predicates: p},
		Expiration: unlessZero(expiration{
			Date:          unlessZero(rule.ExpireDate),
			Days:          unlessZero(rule.ExpireDays),
			DeleteMarkers: rule.ExpireDeleteMarkers,
		}),
		Noncurrent: unlessZero(noncurrentExpiration{
			Days:  rule.NoncurrentDays,
			Newer: unlessZero(rule.NewerNoncurrent),
		}),
		Abort: unlessZero(uploadExpiration{Days: rule.AbortUploadDays}),
	}
	if p.count() > 1 {
		r.Filter = &filter{And: &p}
	}
	if rule.HasLegacyPrefix {
		r.Prefix = &rule.Prefix
		r.Filter = nil
	}
	if rule.Disabled {
		r.Status = "Disabled"
	}
	for _, t := range rule.Transitions {
		r.Transitions = append(r.Transitions, transition{Days: &t.Days, StorageClass: t.StorageClass})
	}
	return r
}

// getLifecycle answers GetBucketLifecycleConfiguration.
func (q *Request) getLifecycle() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	if len(b.Options.Lifecycle) == 0 {
		return errNoLifecycle.with("BucketName", q.bucket)
	}
	var c lifecycle
	for _, rule := range b.Options.Lifecycle {
		c.Rules = append(c.Rules, ruleOf(rule))
	}
	return q.sendXML("LifecycleConfiguration", c)
}

// putLifecycle answers PutBucketLifecycleConfiguration.
func (q *Request) putLifecycle() error {
	var req lifecycle
	if err := q.readRequiredXML(&req); err != nil {
		return err
	}
	if len(req.Rules) == 0 {
		return errMalformedXML.hint("a configuration needs a rule; DeleteBucketLifecycle removes all of them")
	}

	var rules []wire.LifecycleRule
	for _, r := range req.Rules {
		rule, err := r.parse()
		if err != nil {
			return err
		}
		rule.ID = cmp.Or(rule.ID, rand.Text()) // tools edit and remove rules by id
		rules = append(rules, rule)
	}
	return q.alterBucket(wire.BucketOptions{Lifecycle: rules})
}

// deleteLifecycle answers DeleteBucketLifecycle.
func (q *Request) deleteLifecycle() error {
	return q.noContent(q.alterBucket(wire.BucketOptions{Lifecycle: []wire.LifecycleRule{}}))
}

// restoreObject answers RestoreObject. A vault has one speed, so all of S3's retrieval tiers mean the same.
func (q *Request) restoreObject() error {
	var req struct {
		strict
		Days                 int
		GlacierJobParameters struct {
			strict
			Tier string
		}
	}
	v, err := q.version()
	if err := cmp.Or(err, q.readRequiredXML(&req)); err != nil {
		return err
	}
	if !slices.Contains([]string{"", "Standard", "Bulk", "Expedited"}, req.GlacierJobParameters.Tier) {
		return errMalformedXML.hint("the tier is Standard, Bulk or Expedited")
	}

	r, err := rpc.Call(q.ctx, q.Lake, wire.ActionRestoreObject, wire.RestoreObject{
		Bucket:        q.bucket,
		ObjectVersion: v,
		Days:          req.Days,
	})
	switch err := cmp.Or(err, refused(r)); {
	case err != nil:
		return err
	case r.Object.IsRestoring:
		return errRestoring
	case r.Object.IsArchived:
		q.w.WriteHeader(http.StatusAccepted)
	}
	return nil
}
