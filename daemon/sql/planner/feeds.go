package planner

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// awaitFeeds waits until the change feeds that a statement reads, also through views, have all earlier commits, so that
// a client reads its own writes. The statement itself reports any error.
func (s *Planner) awaitFeeds(ctx context.Context, sql string) {
	state := s.engine.Catalog.View()
	mayNameFeed := strings.Contains(sql, "$") && strings.Contains(strings.ToLower(sql), naming.FeedSuffix)
	if !mayNameFeed && !state.HasViewOfFeed() { // most statements save a parse
		return
	}

	var queue []string
	for _, name := range tableNames(syntax.First(sql).Tree()) {
		queue = append(queue, access.Matching(ctx, state, name)...)
	}
	ctx = access.Trusted(ctx) // a view may run as its owner
	for seen := map[string]bool{}; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if seen[name] {
			continue
		}
		seen[name] = true
		if v, isView := access.View(ctx, state, name); isView {
			for _, source := range v.Sources {
				queue = append(queue, source.Current)
			}
		} else if strings.HasSuffix(name, naming.FeedSuffix) {
			_, _ = s.services.CatchUpFeed(ctx, name)
		}
	}
}
