package duck

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/lru"
)

// A repeated statement is checked and described only once, because each step takes DuckDB about as long as a short
// query. A key has all inputs of its step, so nothing invalidates an entry.

// caches are shared by the connections of a database.
type caches struct {
	accepted       *lru.Cache[cacheKey, bool] // the statements that have passed Conn.check, with Conn.readsCatalog
	columns        *lru.Cache[cacheKey, []Column]
	roundsDecimals *lru.Cache[cacheKey, bool]
}

type cacheKey [sha256.Size]byte

const (
	cacheBytes = 1 << 20 // of each cache
	entryBytes = 256     // of an entry, or of a column without its name
)

func newCaches() caches {
	return caches{
		lru.New[cacheKey, bool](cacheBytes), lru.New[cacheKey, []Column](cacheBytes),
		lru.New[cacheKey, bool](cacheBytes),
	}
}

// checkKey hashes the inputs of Conn.check: the text, and the names of the objects that the connection has defined.
func (c *Conn) checkKey(text string) cacheKey {
	var defined []string
	for o := range c.defined {
		defined = append(defined, string(o.kind)+" "+o.name)
	}
	slices.Sort(defined)
	return sha256.Sum256(fmt.Appendf(nil, "%q%s", defined, withoutIntegers(text)))
}

// separateInteger matches digits that cannot be a part of a built-in name, even within quotes.
var separateInteger = regexp.MustCompile(`([ (,=<>])[0-9]+\b`)

// withoutIntegers replaces integers by 0, so that lookups of different keys are checked once. It does not use Tarn's
// scanner, on which the check must not depend.
func withoutIntegers(text string) string {
	// of a text that is worth the search
	const maxBytes = 4096
	if len(text) > maxBytes || strings.Contains(strings.ToLower(text), "uescape") { // it can make =0064 a letter
		return text
	}
	return separateInteger.ReplaceAllString(text, "${1}0")
}

// bindKey hashes the inputs of DuckDB's binder. A type can depend on a parameter's value, as in round(price, $1).
func (c *Conn) bindKey(text string) cacheKey {
	inputs := fmt.Appendf(nil, "%q%q%q", text, c.zone, c.definitions)
	for _, s := range c.sources {
		inputs = fmt.Appendf(inputs, "table %q", s.name)
		for i, column := range s.columns {
			inputs = fmt.Appendf(inputs, "%q%q", s.Schema.Field(i).Name, column.typeName)
		}
	}
	for _, value := range c.parameters {
		inputs = fmt.Appendf(
			inputs, "parameter %q%t%x", value.DataType(), value.IsNull(0), sha256.Sum256([]byte(value.ValueStr(0))),
		)
	}
	return sha256.Sum256(inputs)
}

// Describe returns the result columns of a query, or the error of Prepare. The caller owns the slice.
func (c *Conn) Describe(query string) ([]Column, error) {
	key := c.bindKey(query)
	if columns, found := c.db.columns.Get(key); found {
		text, err := c.bind(query)
		return slices.Clone(columns), cmp.Or(err, c.guardNanoseconds(text))
	}

	s, err := c.Prepare(query)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	columns, err := s.Columns()
	if err == nil && s.kind != pivotKind { // its columns depend on the rows
		bytes := entryBytes
		for _, column := range columns {
			bytes += entryBytes + len(column.Name)
		}
		c.db.columns.Put(key, slices.Clone(columns), int64(bytes))
	}
	return columns, err
}
