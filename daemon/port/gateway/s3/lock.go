package s3

import (
	"cmp"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

const (
	modeHeader  = "X-Amz-Object-Lock-Mode"
	untilHeader = "X-Amz-Object-Lock-Retain-Until-Date"
	holdHeader  = "X-Amz-Object-Lock-Legal-Hold"
)

func isMode(mode string) bool { return mode == wire.Governance || mode == wire.Compliance }

func isHold(status string) bool { return status == wire.HoldOn || status == wire.HoldOff }

// readLock reads the retention and the legal hold of a new object.
func (q *Request) readLock(o *wire.Object) (err error) {
	const needsBoth = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied."
	o.LegalHold = q.header.Get(holdHeader)
	mode := q.header.Get(modeHeader)
	until := q.header.Get(untilHeader)
	switch {
	case o.LegalHold != "" && !isHold(o.LegalHold):
		return invalidArgument(holdHeader, o.LegalHold, "Legal Hold must be either of 'ON' or 'OFF'")
	case mode == "" && until == "":
		return nil
	case mode == "":
		return invalidArgument(modeHeader, "", needsBoth)
	case until == "":
		return invalidArgument(untilHeader, "", needsBoth)
	case !isMode(mode):
		return invalidArgument(modeHeader, mode, "Unknown wormMode directive.")
	}
	o.Retention, err = q.newRetention(mode, until)
	return err
}

func (q *Request) newRetention(mode, until string) (r wire.Retention, err error) {
	r.Mode = mode
	r.Until, err = time.Parse(time.RFC3339, until)
	switch {
	case err != nil:
		return r, invalidArgument(untilHeader, until, "The retain until date must be provided in ISO 8601 format")
	case !r.Until.After(q.Now):
		return r, invalidArgument(untilHeader, until, "The retain until date must be in the future!")
	}
	return r, nil
}

type lockConfiguration struct {
	strict
	ObjectLockEnabled string
	Rule              *lockRule
}

type lockRule struct {
	strict
	DefaultRetention defaultRetention
}

type defaultRetention struct {
	strict
	Mode        string
	Days, Years *int
}

// getLockConfiguration answers GetObjectLockConfiguration.
func (q *Request) getLockConfiguration() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	lock := b.Options.ObjectLock
	if lock == nil {
		return errNoBucketLock.with("BucketName", q.bucket)
	}

	c := lockConfiguration{ObjectLockEnabled: "Enabled"}
	if lock.Mode != "" {
		c.Rule = &lockRule{DefaultRetention: defaultRetention{
			Mode:  lock.Mode,
			Days:  unlessZero(lock.Days),
			Years: unlessZero(lock.Years),
		}}
	}
	return q.sendXML("ObjectLockConfiguration", c)
}

func unlessZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}

// putLockConfiguration answers PutObjectLockConfiguration.
func (q *Request) putLockConfiguration() error {
	var req lockConfiguration
	if err := q.readXML(&req); err != nil {
		return err
	}
	if req.ObjectLockEnabled != "Enabled" {
		return errMalformedXML.hint("ObjectLockEnabled must be Enabled")
	}
	lock, err := req.Rule.retention()
	if err != nil {
		return err
	}

	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	if b.Options.Versioning != wire.VersioningEnabled {
		return Errorf(InvalidBucketState,
			"Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration")
	}
	return q.alterBucket(wire.BucketOptions{ObjectLock: &lock})
}

// retention validates a rule, which may be nil.
func (r *lockRule) retention() (lock wire.DefaultRetention, err error) {
	const maxYears = 100
	if r == nil {
		return lock, nil
	}
	d := r.DefaultRetention
	lock.Mode = d.Mode
	switch {
	case !isMode(d.Mode) || (d.Days == nil) == (d.Years == nil):
		return lock, errMalformedXML.hint(
			"a default retention needs the mode GOVERNANCE or COMPLIANCE, and either Days or Years",
		)
	case d.Days != nil:
		lock.Days = *d.Days
		return lock, checkPeriod("Days", lock.Days, 365*maxYears)
	}
	lock.Years = *d.Years
	return lock, checkPeriod("Years", lock.Years, maxYears)
}

func checkPeriod(unit string, n, limit int) error {
	switch {
	case n < 1:
		return invalidArgument(unit, strconv.Itoa(n), "Default retention period must be a positive integer value.")
	case n > limit:
		return invalidArgument(unit, strconv.Itoa(n), "Default retention period too large.")
	}
	return nil
}

// headLockable returns the version that the URL names, in a bucket with object lock.
func (q *Request) headLockable() (wire.Object, error) {
	r, err := q.head()
	if err == nil && !r.HasLock {
		err = errNeedsLock
	}
	return r.Object, err
}

type retention struct {
	strict
	Mode, RetainUntilDate string
}

// getRetention answers GetObjectRetention.
func (q *Request) getRetention() error {
	o, err := q.headLockable()
	if err != nil {
		return err
	}
	if o.Retention.Mode == "" {
		return errNoObjectLock
	}
	return q.sendXML("Retention", retention{
		Mode:            o.Retention.Mode,
		RetainUntilDate: o.Retention.Until.UTC().Format(time.RFC3339Nano),
	})
}

// putRetention answers PutObjectRetention. An empty element removes the retention.
func (q *Request) putRetention() error {
	var req retention
	bypass, err := q.flag(bypassHeader)
	if err := cmp.Or(err, q.readRequiredXML(&req)); err != nil {
		return err
	}

	c := wire.ObjectChange{Op: wire.SetRetention, BypassGovernance: bypass}
	if req != (retention{}) {
		if !isMode(req.Mode) {
			return errMalformedXML.hint("the mode is GOVERNANCE or COMPLIANCE")
		}
		c.Object.Retention, err = q.newRetention(req.Mode, req.RetainUntilDate)
	}
	if err != nil {
		return err
	}
	return q.changeVersion(c)
}

type legalHold struct {
	strict
	Status string
}

// getLegalHold answers GetObjectLegalHold.
func (q *Request) getLegalHold() error {
	o, err := q.headLockable()
	if err != nil {
		return err
	}
	if o.LegalHold == "" {
		return errNoObjectLock
	}
	return q.sendXML("LegalHold", legalHold{Status: o.LegalHold})
}

// putLegalHold answers PutObjectLegalHold.
func (q *Request) putLegalHold() error {
	var req legalHold
	if err := q.readRequiredXML(&req); err != nil {
		return err
	}
	if !isHold(req.Status) {
		return errMalformedXML.hint("the status is ON or OFF")
	}
	return q.changeVersion(wire.ObjectChange{Op: wire.SetLegalHold, Object: wire.Object{LegalHold: req.Status}})
}
