package catalog

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
)

func init() { register(&CreateWebhook{}, &DropWebhook{}, &SkipWebhook{}) }

// WebhookPrefix, with a webhook's name, is the position of a change feed that holds the webhook's progress. Its first
// value is the offset of the next change.
const WebhookPrefix = "webhook/"

// maxWebhooks limits the webhooks of a table.
const maxWebhooks = 100

// CreateWebhook adds a webhook to the change feed of a table. The proposer has validated its URL, secret and condition.
type CreateWebhook struct {
	Table   string         `json:"table"`
	Feed    TableID        `json:"feed"` // whose field ids the condition has
	Webhook objdef.Webhook `json:"webhook"`
}

func (*CreateWebhook) kind() changeKind { return changeKind{"create_webhook", 0} }

func (c *CreateWebhook) audit(*State, Result) audit.Entry {
	return audit.Entry{
		Change: "webhook create",
		Object: c.Table,
		Detail: c.Webhook.Name + " to " + objdef.OriginOf(
			c.Webhook.URL,
		) + " as " + cmp.Or(
			c.Webhook.User,
			rights.Admin,
		),
	}
}

func (c *CreateWebhook) apply(s *State) (Result, error) {
	w := c.Webhook
	old, ok := findFeed(s, c.Table)
	switch {
	case !ok || old.id != c.Feed:
		return Result{}, fault.Errorf(fault.Conflict, "the change feed of table %q was dropped concurrently", c.Table)
	case !base.IsPlainName(w.Name) || len(WebhookPrefix+w.Name) > base.MaxIDBytes:
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"webhook name %.80q: want up to 240 letters, digits, '_', '-' or '.'", w.Name)
	case old.webhookIndex(w.Name) >= 0 && !old.hasStoppedWebhook(w.Name):
		return Result{}, fault.Errorf(fault.TableExists, "table %q already has a webhook %q", c.Table, w.Name).
			WithHint("tarn webhook list")
	case len(old.webhooks) == maxWebhooks && !old.hasStoppedWebhook(w.Name):
		return Result{}, fault.Errorf(fault.LimitExceeded, "table %q has reached the limit of %d webhooks",
			c.Table, maxWebhooks)
	}
	if err := s.Rights.CheckRoles(cmp.Or(w.User, rights.Admin)); err != nil {
		return Result{}, err
	}

	t := *old
	if i := t.webhookIndex(w.Name); i >= 0 { // it continues where it has stopped
		t.webhooks = slices.Clone(t.webhooks)
		t.webhooks[i] = w
		s.TableStore.set(&t)
		return Result{}, nil
	}
	t.webhooks = append(slices.Clip(t.webhooks), w)
	slices.SortFunc(t.webhooks, func(a, b objdef.Webhook) int { return cmp.Compare(a.Name, b.Name) })
	return Result{}, moveWebhook(s, &t, w.Name, t.positionNumber(feedEnd))
}

// moveWebhook moves a webhook to an offset of its feed, an unpublished copy, and stores the feed.
func moveWebhook(s *State, t *tableState, webhook string, offset int64) error {
	old, _ := t.positions.Get(WebhookPrefix + webhook)
	move := MovePosition{Name: WebhookPrefix + webhook, From: old.Value, To: strconv.FormatInt(offset, 10)}
	if err := move.applyTo(s, t); err != nil {
		return err
	}
	s.TableStore.set(t)
	return nil
}

// SkipWebhook discards the undelivered changes of a webhook before an offset.
type SkipWebhook struct {
	wire.WebhookName
	To int64 `json:"to"`
}

func (*SkipWebhook) kind() changeKind { return changeKind{"skip_webhook", 0} }

func (c *SkipWebhook) audit(*State, Result) audit.Entry {
	return audit.Entry{
		Change: "webhook skip",
		Object: c.Table,
		Detail: c.Name + " to offset " + strconv.FormatInt(c.To, 10),
	}
}

func (c *SkipWebhook) apply(s *State) (Result, error) {
	t, err := feedWithWebhook(s, c.WebhookName)
	if err != nil {
		return Result{}, err
	}
	return Result{}, moveWebhook(s, t, c.Name, c.To)
}

// DropWebhook removes a webhook with its position.
type DropWebhook wire.WebhookName

func (*DropWebhook) kind() changeKind { return changeKind{"drop_webhook", onFullDisk} }

func (c *DropWebhook) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "webhook drop", Object: c.Table, Detail: c.Name}
}

func (c *DropWebhook) apply(s *State) (Result, error) {
	t, err := feedWithWebhook(s, wire.WebhookName(*c))
	if err != nil {
		return Result{}, err
	}
	t.webhooks = slices.DeleteFunc(slices.Clone(t.webhooks), func(w objdef.Webhook) bool { return w.Name == c.Name })
	collections.Edit(&t.positions).Delete(WebhookPrefix + c.Name)
	s.TableStore.set(t)
	return Result{}, nil
}

// feedWithWebhook returns a copy of the feed that has a webhook.
func feedWithWebhook(s *State, w wire.WebhookName) (*tableState, error) {
	t, ok := findFeed(s, w.Table)
	if !ok || t.webhookIndex(w.Name) < 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "table %q has no webhook %q", w.Table, w.Name).
			WithHint("tarn webhook list")
	}
	return new(*t), nil
}

func (t *tableState) webhookIndex(name string) int {
	return slices.IndexFunc(t.webhooks, func(w objdef.Webhook) bool { return w.Name == name })
}

func (t *tableState) hasStoppedWebhook(name string) bool {
	i := t.webhookIndex(name)
	return i >= 0 && (t.webhooks[i].Stopped != "" || t.webhooks[i].IsSuspended)
}

// Webhooks returns the webhooks of a change feed, sorted by name. Do not change the slice, because it is shared.
func (ts *TableStore) Webhooks(feed TableID) []objdef.Webhook {
	if t, ok := ts.tables.Get(feed); ok {
		return t.webhooks
	}
	return nil
}
