package rights

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

const maxPublicPrefixes = 100

// PublicPrefixes returns the prefixes of a bucket that anyone may read. rules may be nil.
func PublicPrefixes(rules *wire.Rules) wire.Prefixes {
	if rules == nil {
		return nil
	}
	return rules.Public
}

// Private returns rules without public prefixes. A bucket that returns after a drop gets them, because the drop may
// have been meant to end its publication. rules may be nil.
func Private(rules *wire.Rules) *wire.Rules {
	if PublicPrefixes(rules) == nil {
		return rules
	}
	private := *rules
	private.Public = nil
	return &private
}

// Publish adds a public prefix, or removes all that begin with it. After a revocation, no key below it is public.
func (e *Editor) Publish(c wire.Publish) error {
	if c.Revoke {
		return e.unpublish(c)
	}
	switch {
	case slices.Contains(e.Public, c.Prefix):
		return nil
	case strings.HasSuffix(c.Prefix, "*"):
		return invalid("the prefix %.80q cannot have a wildcard; omit the *", c.Prefix)
	case len(c.Prefix) > wire.MaxKeyBytes || len(e.Public) >= maxPublicPrefixes:
		return fault.Errorf(fault.LimitExceeded, "bucket %q may have %d public prefixes of up to %d bytes",
			c.Bucket, maxPublicPrefixes, wire.MaxKeyBytes)
	}
	e.Public = append(slices.Clone(e.Public), c.Prefix)
	slices.Sort(e.Public)
	return nil
}

func (e *Editor) unpublish(c wire.Publish) error {
	var kept wire.Prefixes
	for _, prefix := range e.Public {
		if strings.HasPrefix(prefix, c.Prefix) {
			continue
		}
		if strings.HasPrefix(c.Prefix, prefix) {
			wider := c.Bucket + "/" + prefix
			return fault.Errorf(fault.InvalidArgument,
				"%.80q would stay public, because %q is public", c.Prefix, wider).
				WithHint("tarn bucket unpublish %s", fault.ShellWord(wider))
		}
		kept = append(kept, prefix)
	}

	mayBeMistyped := len(kept) > 0 && len(kept) == len(e.Public)
	if mayBeMistyped {
		return fault.Errorf(fault.InvalidArgument, "no public prefix of bucket %q begins with %.80q",
			c.Bucket, c.Prefix).
			WithHint("tarn bucket show %s", c.Bucket)
	}
	e.Public = kept
	return nil
}
