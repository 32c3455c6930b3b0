package rights

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// ForFeed returns the rules of a table's change feed, which has the same field ids. A role that may read any column may
// also read the feed's own columns. rules may be nil.
func ForFeed(rules *wire.Rules) *wire.Rules {
	if rules == nil {
		return nil
	}
	feed := *rules
	feed.Grants = slices.Clone(rules.Grants)
	var roles []string
	for _, g := range rules.Grants {
		if g.Field == 0 || g.Privileges&wire.Select == 0 || slices.Contains(roles, g.Role) {
			continue
		}
		roles = append(roles, g.Role)
		for _, f := range naming.FeedFields() {
			feed.Grants = append(feed.Grants, wire.Grant{Role: g.Role, Field: f.ID, Privileges: wire.Select})
		}
	}
	return &feed
}

// The field ids of key and value in naming.TopicFields and naming.RejectFields.
const keyField, valueField = 4, 5

// ForRawRecords returns the rules of a typed topic's log and rejected records. Privileges on columns do not count, and
// keys and values have all tags of the table. A user with any policy or mask sees no record; see State.Access. rules
// may be nil.
func ForRawRecords(rules *wire.Rules) *wire.Rules {
	if rules == nil {
		return nil
	}
	raw := &wire.Rules{
		Owner:       rules.Owner,
		RawRecords:  true,
		RowSecurity: rules.RowSecurity || len(rules.Policies) > 0,
		NeedsGrant:  rules.NeedsGrant,
		Grants:      withoutMatches(rules.Grants, func(g wire.Grant) bool { return g.Field != 0 }),
	}
	for _, tag := range rules.Tags {
		onKey := wire.Tag{Field: keyField, Name: tag.Name}
		onValue := wire.Tag{Field: valueField, Name: tag.Name}
		if !slices.Contains(raw.Tags, onKey) {
			raw.Tags = append(raw.Tags, onKey, onValue)
		}
	}
	return raw
}

// ForCopy returns the rules that a copy of a table gets under another name. Masks cannot protect raw records, so a copy
// of tagged records shows no rows until its owner creates a policy. rules may be nil.
func ForCopy(rules *wire.Rules) *wire.Rules {
	rules = Private(rules)
	if rules == nil || !rules.RawRecords {
		return rules
	}
	copied := *rules
	copied.RawRecords = false
	copied.RowSecurity = rules.RowSecurity || len(rules.Tags) > 0
	return &copied
}
