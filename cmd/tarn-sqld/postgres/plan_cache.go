package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planCache has the plans of a session's queries, prepared or not. Planning resolves search_path and translates the
// dialect, and may need several calls to the node for names and types. A plan that has needed such calls carries the
// node's schema version, and the node rejects it after DDL.
type planCache struct {
	byKey *lru.Cache[string, queryPlan] // see session.planKey

	schemaVersion string // "": unknown
	catalogReads  int    // counts the calls for names and types
}

// queryPlan is a query in Tarn's dialect, with resolved table names.
type queryPlan struct {
	sql           string
	parameters    int    // the number that sql uses
	schemaVersion string // "": the plan does not depend on the catalog
	readsCatalogs bool   // sql is for the emulated system catalogs
}

const (
	maxPlanCacheBytes = 256 << 10
	planOverhead      = 128 // bytes
)

func newPlanCache() planCache { return planCache{byKey: lru.New[string, queryPlan](maxPlanCacheBytes)} }

func (c *planCache) add(key string, p queryPlan) {
	c.byKey.Put(key, p, int64(planOverhead+len(key)+len(p.sql)))
}

// planKey returns all inputs of a query's plan except the catalog, or "" if the plan must not be cached. A transaction
// that has written may see its own DDL, which can be rolled back.
func (s *session) planKey(st syntax.Statement, parameters wire.Parameters) string {
	if !st.IsQuery() || queryTag(st) != "SELECT" || s.tx.written || len(st.Source()) > maxPlanCacheBytes/8 {
		return ""
	}
	signature := dialect.Signature(parameters)
	return strings.Join(
		[]string{
			s.settings.get("search_path"), s.settings.get("timezone"), strconv.FormatBool(s.hasTemporary), signature,
			s.settings.get("datestyle"), st.String(),
		},
		"\x00",
	)
}

// planOnce returns the job for a query from the plan cache, or plans the query and adds it when it has run.
func (s *session) planOnce(key string, st syntax.Statement, parameters wire.Parameters) (job, error) {
	p, found := s.plans.byKey.Get(key)
	if !found {
		return s.planAndAdd(key, st, parameters)
	}

	request := s.request(p, parameters)
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			j, err := s.planAndAdd(key, st, parameters)
			if err != nil {
				return nil, err
			}
			return j.schema(ctx)
		},
		open: func(ctx context.Context) (source, error) {
			rows, err := queryNode(ctx, s.node, request)
			if err == nil || fault.FromError(err).State != wire.StalePlan {
				return rows, err
			}
			s.plans.byKey.Remove(key)
			if s.plans.schemaVersion == p.schemaVersion {
				s.plans.schemaVersion = ""
			}
			j, err := s.planAndAdd(key, st, parameters)
			if err != nil {
				return nil, err
			}
			return j.open(ctx)
		},
	}, nil
}

// planAndAdd plans a query, whose job adds the plan to the cache. The plan gets the schema version from before its
// catalog reads, so it is valid whenever the node still has this version.
func (s *session) planAndAdd(key string, st syntax.Statement, parameters wire.Parameters) (job, error) {
	version := s.plans.schemaVersion
	reads := s.plans.catalogReads
	resolved, err := s.parseAndResolve(st)
	if err != nil {
		return job{}, err
	}

	j := s.planNode(resolved.tree, parameters)
	translate := s.translatePlan
	if readsSystemCatalogs(resolved) {
		j = s.planCatalog(resolved.tree, parameters)
		translate = s.translateCatalogPlan
		for range syntax.All[*syntax.Call](resolved.tree) {
			return j, nil // a function may read or change the session
		}
	}
	j.open = func(ctx context.Context) (source, error) {
		p, err := translate(ctx, resolved.tree, parameters)
		if err != nil {
			return nil, err
		}
		rows, err := queryNode(ctx, s.node, s.request(p, parameters))
		switch {
		case err != nil || s.planKey(st, parameters) != key: // the session has changed since Bind
		case s.plans.catalogReads == reads:
			s.plans.add(key, p)
		case version != "":
			p.schemaVersion = version
			s.plans.add(key, p)
		default:
			// on failure, the next execution tries again
			found, _ := rpc.Call(ctx, s.node, wire.ActionSchemaVersion, wire.None{})
			s.plans.schemaVersion = found.Version
		}
		return rows, err
	}
	return j, nil
}

// translatePlan returns the plan of a statement whose table names are resolved.
func (s *session) translatePlan(ctx context.Context, st syntax.Stmt, parameters wire.Parameters) (queryPlan, error) {
	st, err := s.translate(ctx, st, parameters)
	if err != nil {
		return queryPlan{}, err
	}
	return queryPlan{sql: syntax.Format(st), parameters: dialect.CountParameters(st)}, nil
}

// request returns the node's request for a plan, with the session's current settings. A client may declare more
// parameters than its statement uses.
func (s *session) request(p queryPlan, parameters wire.Parameters) wire.Statement {
	if p.readsCatalogs {
		r := s.catalog(s.settings.current).Request(p.sql, parameters)
		r.SchemaVersion = p.schemaVersion
		return r
	}

	r := wire.Statement{
		SQL:           p.sql,
		Parameters:    parameters[:min(len(parameters), p.parameters)],
		SchemaVersion: p.schemaVersion,
		TimeZone:      s.settings.zone().String(),
		NoResultCache: s.settings.get("result_cache") == "off",
		DateOrder:     string(s.settings.dateOrder()),
		ExactDecimals: true,
		IsLaterPart:   s.tx.part > 1,
		ShortRows:     true,
	}
	if slices.ContainsFunc(r.Parameters, func(v arrow.Array) bool { return v.DataType().ID() == arrow.LIST }) {
		r.SQL, r.Parameters = withInLists(p.sql, r.Parameters)
	}
	return r
}
