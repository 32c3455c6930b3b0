package planner

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// maxCachedRequest is the size in bytes up to which a request is looked up in the result cache.
const maxCachedRequest = 64 << 10

// CacheLookup is a statement's entry in the result cache. The zero value stands for a statement that bypasses the
// cache.
type CacheLookup struct {
	*resultcache.Entry
	query   *sql.Cacheable
	state   *catalog.State // in which sources were resolved
	sources resultcache.Sources
}

// PrepareCached is like prepare for the request of a client, who decodes pages. If the result cache has the response,
// it neither parses nor plans the statement. Without evict, the response is the schema. sess must be from
// Session.WithOneState. The caller must close the entry, even after an error.
func (s *Planner) PrepareCached(
	ctx context.Context, sess session.Session, request []byte, pages format.Features, evict func(error),
) (p Prepared, c CacheLookup, err error) {
	p, err = s.prepare(ctx, sess, len(request), func() (*sql.Statement, error) {
		d, err := descriptorOf(ctx, sess, request)
		if err != nil {
			return nil, err
		}
		NoteText(ctx, d)
		if err := sql.CheckSize(d.SQL); err != nil {
			return nil, err
		}
		s.awaitFeeds(ctx, d.SQL)
		if err := s.checkSchemaVersion(ctx, sess, d.SchemaVersion); err != nil {
			return nil, err
		}
		if len(request) <= maxCachedRequest && s.mayCache(ctx, d) {
			c = s.lookUp(ctx, sess, d.Statement, responseForm{IsSchema: evict == nil, Pages: pages})
		}
		if c.IsHit() {
			return &sql.Statement{}, nil
		}
		return s.parseDescriptor(d)
	}, evict)
	return p, c, err
}

// mayCache reports whether a call may use the result cache. The scans of tarn-sqld belong to a statement that has used
// it already, and a serializable transaction must know its scans.
func (s *Planner) mayCache(ctx context.Context, d transport.Descriptor) bool {
	isPlainSQL := d.Query == nil && d.At == (expr.At{}) && d.Postgres == nil && d.Repeat == 0
	return s.results != nil && isPlainSQL && !d.NoResultCache && !d.NoPushdown &&
		!auth.IsDelegated(ctx) && session.CanDistribute(ctx) && !isSerializable(ctx)
}

// responseForm is the part of a cache key that depends on the call instead of its statement.
type responseForm struct {
	IsSchema bool
	Pages    format.Features
}

// lookUp opens the entry of a statement, if it is a deterministic query.
func (s *Planner) lookUp(
	ctx context.Context, sess session.Session, statement wire.Statement, form responseForm,
) (c CacheLookup) {
	p, err := s.parsed.Prepare(statement)
	if err != nil || p.Cacheable() == nil {
		return CacheLookup{}
	}
	c.query = p.Cacheable()

	c.state, err = sess.State(ctx, s.engine.Catalog)
	if err != nil {
		return CacheLookup{}
	}
	var ok bool
	c.sources, ok = resultcache.Resolve(ctx, c.state, c.query, s.services.Views.Sources)
	if !ok {
		return CacheLookup{}
	}

	caller, _ := auth.PrincipalOf(ctx)
	key, err := json.Marshal([]any{
		form, caller, sess.Archived, statement.TimeZone, statement.ExactDecimals,
		statement.Parameters,
	})
	if err != nil {
		return CacheLookup{}
	}
	c.Entry = s.results.Open(string(key)+c.query.Text, c.sources)
	return c
}

// Store completes the entry of a statement that has succeeded. The engine has read the state of the lookup. tarn-sqld
// has read a later state, so its result is stored only if the sources are still the same.
func (s *Planner) Store(ctx context.Context, c CacheLookup) {
	if c.Entry == nil {
		return
	}
	if isFromEngine := c.Version != "" && c.Version != "0"; !isFromEngine {
		state, err := s.engine.Catalog.Read(ctx)
		if err != nil || state.Definitions() != c.state.Definitions() || !session.CanDistribute(ctx) {
			return
		}
		sources, _ := resultcache.Resolve(ctx, state, c.query, s.services.Views.Sources)
		if !slices.Equal(sources, c.sources) {
			return
		}
	}
	c.Store()
}
