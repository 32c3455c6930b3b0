package registry

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

// topicOf returns the table of the topic of a subject such as orders-value, which need not exist.
func topicOf(subject string) (topic string, ok bool) {
	topic, ok = strings.CutSuffix(subject, "-value")
	if !ok {
		topic, ok = strings.CutSuffix(subject, "-key")
	}
	return tablekind.TopicTable(topic), ok && topic != "" && !naming.IsTemporary(topic)
}

// Readable returns the subjects that the caller may read, sorted by name.
func Readable(ctx context.Context, view *catalog.State) []*subjects.Subject {
	c := &call{view: view, state: view.Registry, who: access.Caller(ctx, view)}
	return c.readable()
}

func (c *call) readable() []*subjects.Subject {
	return slices.DeleteFunc(
		slices.Clone(c.state.Subjects), func(s *subjects.Subject) bool { return !c.mayRead(s.Name) },
	)
}

func (c *call) mayRead(subject string) bool {
	return c.mayReadTopic(subject) || c.mayReadOther(subject)
}

func (c *call) mayReadTopic(subject string) bool {
	topic, ok := topicOf(subject)
	return ok &&
		(c.view.AccessTo(c.who, topic).IsVisible() ||
			(!c.view.Namespace.IsTaken(topic) && c.view.CheckCreates(c.who, topic) == nil))
}

// mayReadOther reports whether the caller has a built-in role, or needs the subject for a reference from a topic's
// schema.
func (c *call) mayReadOther(subject string) bool {
	if _, isTopic := topicOf(subject); isTopic || c.who.Rank != "" {
		return !isTopic
	}
	if c.imported == nil {
		c.imported = c.importedSubjects()
	}
	return c.imported[subject]
}

// importedSubjects returns the subjects to which the schemas of the caller's topics refer, directly or not.
func (c *call) importedSubjects() map[string]bool {
	ids := map[int32]bool{}
	for _, s := range c.state.Subjects {
		if c.mayReadTopic(s.Name) {
			for _, v := range s.Versions {
				ids[v.ID] = true
			}
		}
	}
	c.state.AddImports(ids)

	names := map[string]bool{}
	for _, s := range c.state.Schemas {
		for _, r := range s.References {
			names[r.Subject] = names[r.Subject] || ids[s.ID]
		}
	}
	return names
}

// checkRegisters rejects a caller who may not add versions to a subject.
func (c *call) checkRegisters(subject string) error {
	return c.checkWrites(subject, func(a rights.Access, topic string) error {
		if a.Has(wire.Insert) {
			return nil
		}
		return a.Lacks(topic, wire.Insert, "")
	})
}

// checkManages rejects a caller who may not delete or configure a subject, or the registry if subject is "".
func (c *call) checkManages(subject string) error {
	if subject == "" && c.who.Rank != credential.Admin {
		return rights.Denied("permission denied: %s needs the role admin to configure the schema registry", c.who.User)
	}
	return c.checkWrites(subject, func(a rights.Access, topic string) error {
		if a.Manages() {
			return nil
		}
		return a.NeedsOwner(topic)
	})
}

// checkWrites authorizes a change of a subject. onTopic decides if the subject belongs to an existing topic.
func (c *call) checkWrites(subject string, onTopic func(rights.Access, string) error) (err error) {
	topic, isTopic := topicOf(subject)
	switch {
	case !isTopic && !c.who.Rank.May(credential.Writer):
		return rights.Denied(
			"permission denied: %s needs the role writer to change subject %q, which is not named after a topic",
			c.who.User, subject)
	case !isTopic:
	case c.view.Namespace.IsTaken(topic):
		err = onTopic(c.view.AccessTo(c.who, topic), topic)
	default:
		err = c.view.CheckCreates(c.who, topic)
	}
	if err != nil && !c.mayReadTopic(subject) { // the same error whether or not the topic exists
		return rights.Denied("permission denied: %s has no privilege on topic %q, and may not create it",
			c.who.User, topic)
	}
	return err
}
