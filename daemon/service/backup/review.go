package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
)

// A manifest can make a cluster write rows to a foreign vault, delete rows by a storage policy, or keep rows for ever.
// So an administrator reviews these settings, and confirms them by the digest of their text.

// review lists the vaults, storage policies, public prefixes, legal holds and administrators that the plan installs.
// All texts from the manifest are quoted, so that they cannot imitate other lines or control a terminal.
func (p *plan) review() wire.BackupReview {
	r := wire.BackupReview{Backup: p.backup.Name, Settings: slices.Clone(p.settings)}
	for _, t := range p.tables {
		if tablerules.PolicyOf(t.Options) != nil &&
			(t.local == nil || t.local.Options.StoragePolicy != t.Options.StoragePolicy) {
			r.Settings = append(
				r.Settings, fmt.Sprintf("storage policy of table %+q: %+q", t.Name, t.Options.StoragePolicy),
			)
		}
		for _, prefix := range rights.PublicPrefixes(t.Rules) {
			isKnown := t.local != nil && rights.PublicPrefixes(t.local.Rules).Covers(prefix)
			if !isKnown && t.Kind == wire.KindBucket {
				r.Settings = append(r.Settings, fmt.Sprintf("public access to %+q", naming.BucketOf(t.Name)+"/"+prefix))
			}
		}
	}
	for _, h := range p.holds {
		r.Settings = append(r.Settings, describeHold(h))
	}

	if len(r.Settings) > 0 {
		r.Digest = digestOf(fmt.Appendf(nil, "%q %q", p.backup.Cluster, r.Settings))[:40]
	}
	return r
}

// checkConfirmed rejects a plan whose settings differ from the confirmed settings.
func (p *plan) checkConfirmed(digest string) error {
	r := p.review()
	if r.Digest == "" || r.Digest == digest {
		return nil
	}
	return &unconfirmedError{
		fault.Errorf(fault.InvalidArgument,
			"backup %s installs settings that were not confirmed, and nothing was changed: %s",
			r.Backup, strings.Join(r.Settings, "; ")).
			WithHint("review them with the action %s, and confirm its digest", wire.ActionReviewBackup.Name), r.Digest,
	}
}

// unconfirmedError reports that a backup was not applied because its settings need a confirmation.
type unconfirmedError struct {
	error
	digest string // that confirms the settings
}

func (e *unconfirmedError) Unwrap() error { return e.error }

func describeHold(h wire.Hold) string {
	text := fmt.Sprintf("legal hold %+q on table %+q", h.Name, h.Table)
	if h.Partition != "" {
		text += fmt.Sprintf(", partition %+q", h.Partition)
	}
	if h.Version != 0 {
		text += fmt.Sprintf(", version %d", h.Version)
	}
	if len(h.Vaults) > 0 {
		text += fmt.Sprintf(", rows may be archived to %+q", h.Vaults)
	}
	if !h.Until.IsZero() {
		text += ", until " + h.Until.UTC().Format(time.RFC3339Nano)
	}
	if h.Locked {
		text += ", locked: it cannot be released"
	}
	return text
}

// activeHolds returns the holds that a copy of the tables gets.
func activeHolds(holds []wire.Hold, now time.Time) []wire.Hold {
	return slices.DeleteFunc(slices.Clone(holds), func(h wire.Hold) bool {
		return !h.Until.IsZero() && !h.Until.After(now)
	})
}

// holdsBeyond returns the holds that differ from all known holds.
func holdsBeyond(known, holds []wire.Hold) []wire.Hold {
	texts := map[string]bool{}
	for _, h := range known {
		texts[describeHold(h)] = true
	}
	return slices.DeleteFunc(slices.Clone(holds), func(h wire.Hold) bool { return texts[describeHold(h)] })
}

// checkHoldsSet returns an error for the first hold that a restore or promotion had to skip.
func checkHoldsSet(view *catalog.State, holds []wire.Hold) error {
	set := catalog.LegalHolds(view)
	for _, h := range activeHolds(holds, view.Time()) {
		if !slices.ContainsFunc(set, func(other wire.Hold) bool {
			return other.Name == h.Name && other.Table == h.Table
		}) {
			return fault.Errorf(fault.Conflict, "the tables are ready, but %s could not be set", describeHold(h)).
				WithHint("set it with tarn hold create, which gives the reason")
		}
	}
	return nil
}
