package catalog

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// dependentIndexes finds the indexes that do not support a column's new type. Such an index stops by being dropped.
func dependentIndexes(_ *State, c *definitionChange) []dependent {
	if c.next == nil || c.isReplacement() {
		return nil
	}
	return slices.Concat(
		c.brokenIndexes("lookup", &c.next.options.Lookup), c.brokenIndexes("text", &c.next.options.Text),
	)
}

func (c *definitionChange) brokenIndexes(option string, indexed *[]string) (found []dependent) {
	for _, f := range c.columns().Fields {
		if !slices.Contains(*indexed, f.Name) {
			continue
		}
		err := tablerules.CheckIndexed(option, f)
		if err == nil {
			continue
		}
		found = append(found, dependent{
			name:      "a " + option + " index",
			isVisible: true,
			removal: fmt.Sprintf("ALTER TABLE %s SET (%s = '…'), without that column",
				naming.SQLName(c.old.name), option),
			problem: err.Error(),
			stop: func() {
				*indexed = slices.DeleteFunc(slices.Clone(*indexed), func(name string) bool { return name == f.Name })
				c.notes = append(c.notes, fmt.Sprintf("drop the %s index of %s", option, f.Name))
			},
		})
	}
	return found
}

// dependentTags finds the tags that a replacement would lose. The grants remain, so the next replacement could bring
// the column back without its mask.
func dependentTags(_ *State, c *definitionChange) (found []dependent) {
	if !c.isReplacement() || c.old.rules == nil {
		return nil
	}
	for _, tag := range c.old.rules.Tags {
		before, after := c.column(tag.Field)
		isInheritedAgain := tag.IsInherited && c.next.traits().IsRefreshed
		if before == nil || after != nil || isInheritedAgain {
			continue
		}
		found = append(found, dependent{
			name:      fmt.Sprintf("tag %q", tag.Name),
			isVisible: true,
			removal: fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s UNSET TAG %s",
				naming.SQLName(c.old.name), expr.Col(before.Name), tag.Name),
			problem: tablerules.ColumnProblem(before, nil),
		})
	}
	return found
}

func dependentPolicies(s *State, c *definitionChange) (found []dependent) {
	rules := c.old.rules
	if c.next == nil || rules == nil {
		return nil
	}
	for i, p := range rules.Policies {
		if !c.isReplacement() { // which gets the rules as they are
			p.Using = tablerules.WithTextLiterals(c.column, p.Using)
			p.Check = tablerules.WithTextLiterals(c.column, p.Check)
		}
		problem := cmp.Or(tablerules.ConditionProblem(c.column, p.Using),
			tablerules.ConditionProblem(c.column, p.Check))
		if problem == "" && reflect.DeepEqual(p, rules.Policies[i]) {
			continue
		}
		found = append(found, dependent{
			name:      fmt.Sprintf("policy %q", p.Name),
			isVisible: s.caller().Owns(rules),
			removal:   fmt.Sprintf("DROP POLICY %s ON %s", p.Name, naming.SQLName(c.old.name)),
			problem:   problem,
			follow:    func() { c.next.rules = rights.WithPolicy(c.next.rules, i, p) },
			stop:      func() { c.next.rules = rights.StopPolicy(c.next.rules, i, c.old.newest.Schema, problem) },
		})
	}
	return found
}

func dependentWebhooks(s *State, c *definitionChange) (found []dependent) {
	feed := s.TableStore.companion(c.old.id, wire.KindFeed)
	if c.next == nil || feed == nil {
		return nil
	}
	for i, w := range feed.webhooks {
		d := webhookDependent(s.caller(), c.old.name, w)
		if c.isReplacement() || c.next.options.Changes == "" {
			found = append(found, d)
			continue
		}
		if w.Where == nil {
			continue
		}

		store := func(changed objdef.Webhook) {
			current, _ := s.TableStore.tables.Get(feed.id)
			next := *current
			next.webhooks = slices.Clone(next.webhooks)
			next.webhooks[i] = changed
			s.TableStore.set(&next)
		}
		where := tablerules.WithTextLiterals(c.column, w.Where)
		d.problem = tablerules.ConditionProblem(c.column, where)
		d.follow = func() {
			w.Where = rights.ConditionForSchema(where, c.schemas(), c.columns())
			store(w)
		}
		d.stop = func() {
			columns := &schema.Schema{Fields: slices.Concat(naming.FeedFields(), c.old.newest.Schema.Fields)}
			w.Stopped = fmt.Sprintf("%s; the condition was %s", d.problem, rights.WithNames(w.Where, columns))
			w.Where = nil
			store(w)
		}
		found = append(found, d)
	}
	return found
}

// webhookDependent returns a webhook as the dependent of a change that drops its feed.
func webhookDependent(who rights.Subject, table string, w objdef.Webhook) dependent {
	return dependent{
		name:      fmt.Sprintf("webhook %q", w.Name),
		isVisible: who.IsAdmin(),
		removal:   fmt.Sprintf("tarn webhook drop %s %s", fault.ShellWord(table), w.Name),
		problem:   "its change feed is dropped",
	}
}
