// Package policy parses and evaluates storage policies, which assign rows to tiers by age:
//
//	p, err := policy.Parse("hot for 30 days, warm until 1 year, then cold; delete after 10 years")
//	d := p.At(90*policy.Day, nil)   // warm, for 275 more days
//
// It does no I/O. Package merge moves the rows.
package policy

import (
	"fmt"
	"strings"
	"time"
)

// Time units of policies. Months and years have a fixed length, so that a decision depends only on a row's age.
const (
	Day   = 24 * time.Hour
	Week  = 7 * Day
	Month = 30 * Day
	Year  = 365 * Day
)

// Policy is a parsed storage policy. It is immutable and safe for concurrent use.
type Policy struct {
	Steps  []Step        // in order of age; the last one has no end, unless Vaults are set
	Vaults []string      // where rows go after the last step; nil: nowhere
	Keep   []Keep        // exceptions for frequently read rows
	Delete time.Duration // age at which rows are deleted; 0: never
	By     string        // column that gives a row's age; "": the table's only eligible time column
}

// Step is one stage of a storage policy: a tier and the age at which rows leave it.
type Step struct {
	Tier  string
	Until time.Duration // 0: never
}

// Keep is a rule that retains rows on a tier while they are read frequently.
type Keep struct {
	Tier  string
	Reads float64 // threshold: the rule applies above this many reads
	Per   time.Duration
}

// Decision is the placement that a policy prescribes for rows of a given age.
type Decision struct {
	Tier    string
	Vaults  []string      // vaults that must all receive the rows, which stay on the tier until then; nil: none
	Expired bool          // the rows are to be deleted
	Next    time.Duration // time until aging changes the decision; 0: never
	Kept    *Keep         // the exception that applies, or nil
}

// At returns the placement for rows of a given age. reads returns their read count within a period; nil means no reads.
func (p *Policy) At(age time.Duration, reads func(per time.Duration) float64) Decision {
	d := Decision{}
	if p.Delete > 0 {
		if age >= p.Delete {
			return Decision{Expired: true, Tier: p.Steps[len(p.Steps)-1].Tier}
		}
		d.Next = p.Delete - age
	}

	d.Vaults = p.Vaults
	for _, s := range p.Steps {
		d.Tier = s.Tier
		if s.Until == 0 {
			break
		}
		if age < s.Until {
			d.Next = sooner(d.Next, s.Until-age)
			d.Vaults = nil
			break
		}
	}

	for i, k := range p.Keep {
		wouldLeave := Slower(d.Tier, k.Tier) || d.Vaults != nil
		if wouldLeave && reads != nil && reads(k.Per) > k.Reads {
			d.Tier = k.Tier
			d.Vaults = nil
			d.Kept = &p.Keep[i]
		}
	}
	return d
}

// After returns the tier that follows the given tier in the policy, or "".
func (p *Policy) After(tier string) string {
	for _, s := range p.Steps {
		if Slower(s.Tier, tier) {
			return s.Tier
		}
	}
	return ""
}

// sooner returns the shorter of two durations; a is 0 if unset.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// String returns the canonical text of the policy, which Parse accepts.
func (p *Policy) String() string {
	var steps []string
	for i, s := range p.Steps {
		switch {
		case s.Until > 0 && i == 0:
			steps = append(steps, s.Tier+" for "+Text(s.Until))
		case s.Until > 0:
			steps = append(steps, s.Tier+" until "+Text(s.Until))
		case i > 0:
			steps = append(steps, "then "+s.Tier)
		default:
			steps = append(steps, s.Tier)
		}
	}

	if len(p.Vaults) > 0 {
		steps = append(steps, "then vault "+strings.Join(eachQuoted(p.Vaults), " and "))
	}

	clauses := []string{strings.Join(steps, ", ")}
	for _, k := range p.Keep {
		keep := fmt.Sprintf("keep %s while read more than %.0f times a %s", k.Tier, k.Reads, unitOf(k.Per))
		clauses = append(clauses, keep)
	}
	if p.Delete > 0 {
		clauses = append(clauses, "delete after "+Text(p.Delete))
	}
	if p.By != "" {
		clauses = append(clauses, "by "+quoteName(p.By))
	}
	return strings.Join(clauses, "; ")
}

// Text formats an age in years, days or hours, such as "30 days" or "1 year".
func Text(d time.Duration) string {
	for _, u := range units {
		if u.length == Month || u.length == Week {
			continue
		}
		if d >= u.length && d%u.length == 0 {
			n := int64(d / u.length)
			if n == 1 {
				return "1 " + u.name
			}
			return fmt.Sprintf("%d %ss", n, u.name)
		}
	}
	return d.String()
}
