// Package webhook sends the changes of feeds to URLs: in order, at least once, and signed as Standard Webhooks
// (https://www.standardwebhooks.com).
//
// A webhook's progress is a position of its feed. The position names the next batch before the batch is sent, so that
// every retry has the same id and the same changes, whichever node sends it.
package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/retry"
)

// Service manages webhooks, and delivers the changes of the feeds that this node owns. It is safe for concurrent use.
type Service struct {
	feeds  *feed.Service
	client *http.Client
}

// New returns a Service.
func New(feeds *feed.Service) *Service { return &Service{feeds: feeds, client: newClient()} }

// progress is the value of a webhook's position.
type progress struct {
	Next     int64  `json:"next"`          // the first offset that was not delivered
	End      int64  `json:"end,omitempty"` // of the batch that may have been sent; 0: none
	Failures int    `json:"failures,omitempty"`
	Error    string `json:"error,omitempty"`

	RetryAfter time.Duration `json:"retry_after,omitempty"` // as the receiver has requested
}

// hook is a webhook in one catalog state.
type hook struct {
	objdef.Webhook
	progress
	feed     *catalog.Feed
	position wire.Position

	isAtStart bool // the position is catalog.WebhookAtStart
}

func hooksOf(view *catalog.State, t *catalog.Snapshot) (all []*hook) {
	for _, w := range view.TableStore.Webhooks(t.ID) {
		f, err := catalog.FeedOf(view, t.Name)
		if err != nil {
			return nil
		}
		h := &hook{Webhook: w, feed: f, position: view.TableStore.Position(t.ID, catalog.WebhookPrefix+w.Name)}
		if json.Unmarshal([]byte(h.position.Value), &h.progress) != nil {
			h.Next, _ = strconv.ParseInt(h.position.Value, 10, 64) // the first value
		}
		if h.Next == catalog.WebhookAtStart {
			h.isAtStart = true
			h.Next = f.Start
		}
		all = append(all, h)
	}
	return all
}

// isStopped reports whether the feed lacks the webhook's next changes.
func (h *hook) isStopped() bool { return h.feed.IsBroken || h.Next < h.feed.Start }

var backoff = retry.Policy{Delay: time.Second, MaxDelay: 5 * time.Minute}

func (h *hook) isDue(now time.Time) bool {
	isWaiting := h.Failures > 0 &&
		now.Sub(h.position.Moved).Abs() < max(backoff.Backoff(h.Failures), min(h.RetryAfter, time.Hour))
	mayRun := h.Stopped == "" && !h.IsSuspended && !h.isStopped()
	return mayRun && (h.Next < h.feed.End || h.isAtStart) && !isWaiting
}

// Job returns the job that delivers the changes.
func (s *Service) Job() job.Job {
	follower := &stream.Follower{
		Lake:    s.feeds.Lake,
		Follows: func(t *catalog.Snapshot) bool { return t.Kind == wire.KindFeed },
		Due:     s.due,
	}
	return follower.Job("webhooks")
}

func (s *Service) due(view *catalog.State, t *catalog.Snapshot) (tasks []stream.Task) {
	for _, h := range hooksOf(view, t) {
		if h.isDue(s.feeds.Engine.Catalog.Now()) && s.feeds.Owns(view, t.ID) {
			name := fmt.Sprintf("webhook %q of table %q", h.Name, h.feed.Source.Name)
			tasks = append(tasks, stream.Task{
				Name:     name,
				Run:      func(ctx context.Context) error { return s.deliver(ctx, h) },
				Job:      attempts.JobID{Kind: attempts.JobWebhook, Table: h.feed.Source.ID, Name: h.Name},
				Progress: h.Next,
			})
		}
	}
	return tasks
}

// batchBytes limits the events of a request, unless it has only one event.
const batchBytes = 512 << 10

// deliver sends a webhook's next batch. The move before the request also fails on a node whose catalog state is stale.
func (s *Service) deliver(ctx context.Context, h *hook) error {
	if h.isAtStart { // so that a later gap stops the webhook
		return s.move(ctx, h, progress{Next: h.Next})
	}

	events, end, err := s.read(ctx, h)
	if err == nil && len(events) > 0 {
		sending := h.progress
		sending.End = end
		if err := s.move(ctx, h, sending); err != nil {
			return err
		}
		err = fault.Storable(s.send(ctx, h, events))
	}

	if err != nil {
		status, _ := errors.AsType[statusError](err)
		failed := progress{
			Next:       h.Next,
			End:        h.End,
			Failures:   h.Failures + 1,
			Error:      fault.Redact(err),
			RetryAfter: status.retryAfter,
		}
		if err := s.move(ctx, h, failed); err != nil {
			return err
		}
		return stream.Recorded(err)
	}
	return s.move(ctx, h, progress{Next: end})
}

// read returns the events of the batch that may have been sent, or else of a new batch, as the webhook's user sees
// them.
func (s *Service) read(ctx context.Context, h *hook) (events []feed.Event, end int64, _ error) {
	ctx = auth.AsWebhook(ctx, h.Name, auth.Role(cmp.Or(h.User, rights.Admin)))
	for end = h.Next; end == h.Next || end < h.End; {
		more, next, err := s.feeds.Events(ctx, h.feed, end, cmp.Or(h.End, h.feed.End), batchBytes, h.Where)
		if err != nil {
			return nil, 0, err
		}
		events = append(events, more...)
		end = next
	}
	return events, end, nil
}

func (s *Service) move(ctx context.Context, h *hook, to progress) error {
	value, _ := json.Marshal(to) // these types always have JSON
	err := s.feeds.Move(ctx, catalog.MovePosition{
		Table: h.feed.Table.ID,
		Name:  catalog.WebhookPrefix + h.Name,
		From:  h.position.Value,
		To:    string(value),
	})
	if err == nil {
		h.progress = to
		h.position.Value = string(value)
	}
	return err
}
