package flight

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// streams has a node's topics, change feeds and webhooks.
type streams struct {
	topics   *topic.Service
	feeds    *feed.Service
	webhooks *webhook.Service
}

func newStreams(c Config, q *queries) *streams {
	lake := &stream.Lake{Engine: c.Engine, Node: c.Node, Rows: q.rows, CheckSpace: c.CheckLogSpace}
	feeds := feed.New(lake, c.ScanMemory, c.MemoryLimit/16)
	return &streams{
		topics:   topic.New(topic.Config{Lake: lake, Feeds: feeds, Memory: c.MemoryLimit / 8}),
		feeds:    feeds,
		webhooks: webhook.New(feeds),
	}
}

func (s *streams) register(h handlers) {
	handle(h, wire.ActionReplay, s.topics.Replay)
	handle(h, wire.ActionNextChanges, s.feeds.Next)
	handle(h, wire.ActionCreateWebhook, s.webhooks.Create)
	handle(h, wire.ActionDropWebhook, s.webhooks.Drop)
	handle(h, wire.ActionSkipWebhook, s.webhooks.Skip)
	handle(h, wire.ActionWebhooks, s.webhooks.List)
}

func (s *streams) jobs() []job.Job {
	return []job.Job{s.topics.BackfillJob(), s.feeds.Job()}
}

// awaitFeeds waits until the change feeds that a statement names have all earlier commits, so that a client reads its
// own writes. The statement itself reports any error.
func (s *streams) awaitFeeds(ctx context.Context, sql string) {
	if !strings.Contains(sql, "$") || !strings.Contains(strings.ToLower(sql), wire.FeedSuffix) {
		return
	}
	view := s.feeds.Engine.Catalog.View()
	seen := map[string]bool{}
	for _, ref := range syntax.First(sql).Tables() {
		for _, name := range access.Matching(ctx, view, wire.JoinName(ref.Schema, ref.Name)) {
			t, err := access.Resolve(ctx, view, name, expr.At{}, access.Describe)
			if err == nil && t.Kind == wire.KindFeed && !seen[name] {
				seen[name] = true
				_, _ = s.feeds.CatchUp(ctx, name)
			}
		}
	}
}

// withFormat returns the table that replaces a raw topic when ALTER TABLE gives it a format, or nil for any other
// change.
func (s *streams) withFormat(ctx context.Context, req wire.AlterTable) (*wire.CreateTable, error) {
	if req.Options == nil || slices.Contains([]string{"", wire.Auto, wire.TopicRaw}, req.Options.Topic.Format) {
		return nil, nil
	}
	view, err := s.topics.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := topic.Resolve(ctx, view, req.Name, access.Alter)
	if err != nil || t.Table.Name != req.Name {
		return nil, nil // the catalog reports any error
	}

	create := &wire.CreateTable{
		Name:    req.Name,
		Replace: true,
		Options: catalog.MergeOptions(wire.TableOptions{Comment: t.Table.Options.Comment}, *req.Options),
	}
	create.Fields, err = s.topics.InferColumns(ctx, t, create.Options)
	if err == nil && len(create.Fields) == 0 {
		err = fault.Errorf(fault.InvalidArgument,
			"the columns of topic %q cannot be inferred, because it has no recent record in the format %s",
			req.Name, req.Options.Topic.Format).
			WithHint("name at least one column: CREATE OR REPLACE TABLE %s (id BIGINT) WITH (topic = '%s') keeps "+
				"the records", req.Name, req.Options.Topic.Format)
	}
	return create, err
}
