package sql

import (
	"slices"
	"strconv"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Prepared is the part of parsing that depends only on a statement's text and time zone. It knows neither the catalog
// nor the caller, so it never becomes stale. It is safe for concurrent use.
type Prepared struct {
	// Cacheable returns the statement as the result cache sees it, or nil if it is a Ping or not a deterministic query.
	Cacheable func() *Cacheable

	scanned *scannedText
	generic func() *Statement // see parseGeneric
}

// Cache has the recently used prepared statements. It is safe for concurrent use.
type Cache struct {
	statements *lru.Cache[cacheKey, *Prepared]
}

type cacheKey struct{ text, zone string }

// Sizes in bytes.
const (
	cacheBytes       = 4 << 20
	maxPreparedBytes = cacheBytes / 8
	preparedOverhead = 1 << 10
	tokenBytes       = 384 // the token, its syntax node and its expression node
)

// NewCache returns an empty cache.
func NewCache() *Cache { return &Cache{lru.New[cacheKey, *Prepared](cacheBytes)} }

// Prepare returns the prepared form of a statement's text and time zone. It fails for lexical errors and for several
// statements.
func (c *Cache) Prepare(source wire.Statement) (*Prepared, error) {
	key := cacheKey{source.SQL, source.TimeZone}
	if p, found := c.statements.Get(key); found {
		return p, nil
	}
	scanned, err := scanStatement(key.text)
	if err != nil {
		return nil, err
	}

	p := &Prepared{
		scanned: scanned,
		generic: sync.OnceValue(func() *Statement { return scanned.parseGeneric(key.zone) }),
		Cacheable: sync.OnceValue(func() *Cacheable {
			if query := syntax.First(scanned.text); !query.IsQuery() || ParsePing(query) != nil {
				return nil
			}
			tree, _ := scanned.tree() // an invalid statement is not cacheable
			return CacheableOf(tree)
		}),
	}
	const textCopies = 5 // as sent, numbered, decoded, in output names and in Cacheable
	bytes := preparedOverhead + textCopies*len(key.text) + len(key.zone) + tokenBytes*scanned.input.Len()
	if bytes <= maxPreparedBytes {
		c.statements.Put(key, p, int64(bytes))
	}
	return p, nil
}

// Bind returns the same as ParseStatement, for a source with the prepared text and time zone. The caller may change the
// fields of the Statement and of its Query, but not the values that they refer to.
func (p *Prepared) Bind(source wire.Statement) (*Statement, error) {
	generic := p.generic()
	values := make([]*expr.Value, len(source.Parameters))
	for i, a := range source.Parameters {
		if _, isInterval := intervalText(a); !isInterval { // which is no literal
			values[i] = parameterLiteral(a)
		}
	}
	if generic == nil || source.Repeat > 1 || slices.Contains(values, nil) {
		return p.scanned.parse(source)
	}
	if err := checkParameters(p.scanned.input, source.Parameters); err != nil {
		return nil, err
	}

	s := *generic
	source.SQL = s.Source.SQL
	source.TimeZone = s.Source.TimeZone
	s.Source = source
	if s.Query != nil {
		s.Query = bindQuery(*s.Query, values)
		s.Query.ExactDecimals = source.ExactDecimals
	}
	return &s, nil
}

// placeholder is the value of each parameter in a generic parse. Clauses that need the value itself, such as
// LIMIT and LIKE, reject its kind.
var placeholder = &expr.Value{Kind: "placeholder"}

// parseGeneric parses a query with placeholders for its parameters. It returns nil for other statements, and if the
// result may depend on the parameter values. Such statements are lowered from their tree for each execution.
func (s *scannedText) parseGeneric(zone string) *Statement {
	if !s.input.IsQuery() {
		return nil
	}
	sl := &statementLowerer{scannedText: s, generic: true}
	generic, err := sl.anyStatement(wire.Statement{TimeZone: zone})
	if err != nil || len(sl.written) > 0 {
		return nil
	}
	if generic.Query == nil && (generic.Refusal == nil || sl.readParameter) {
		return nil
	}
	return generic
}

// bindQuery returns q with values in place of its placeholders.
func bindQuery(q expr.Query, values []*expr.Value) *expr.Query {
	q.Select = slices.Clone(q.Select)
	for i, item := range q.Select {
		q.Select[i].Expr = bindExpr(item.Expr, values)
	}
	q.Where = bindExpr(q.Where, values)
	q.GroupBy = slices.Clone(q.GroupBy)
	for i, key := range q.GroupBy {
		q.GroupBy[i] = bindExpr(key, values)
	}
	q.Having = bindExpr(q.Having, values)
	q.OrderBy = slices.Clone(q.OrderBy)
	for i, key := range q.OrderBy {
		q.OrderBy[i].Expr = bindExpr(key.Expr, values)
	}
	return &q
}

// bindExpr returns e, which may be nil, with values in place of its placeholders. Subtrees without placeholders are
// shared.
func bindExpr(e *expr.Expr, values []*expr.Value) *expr.Expr {
	if e == nil {
		return nil
	}
	if e.Lit == placeholder {
		n, _ := strconv.Atoi(e.Name[1:])
		return &expr.Expr{Op: expr.Literal, Name: e.Name, Lit: values[n-1]}
	}

	bound := e
	for i, arg := range e.Args {
		if boundArg := bindExpr(arg, values); boundArg != arg {
			if bound == e {
				bound = new(*e)
				bound.Args = slices.Clone(e.Args)
			}
			bound.Args[i] = boundArg
		}
	}
	return bound
}
