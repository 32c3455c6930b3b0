package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestCachedPlansReadNoCatalog(t *testing.T) {
	l := startLake(t, nil)
	c := l.dial(t, "").PgConn()
	wantAnswer(t, c, "CREATE TABLE docs (j TEXT, k JSONB)", "CREATE TABLE")
	readsOfThreeQueries := func() int {
		before := catalogReads(l, c)
		for range 3 {
			wantAnswer(t, c, "SELECT count(*) FROM (SELECT j FROM docs GROUP BY j)", "0")
		}
		return catalogReads(l, c) - before
	}

	planning := readsOfThreeQueries()
	cached := readsOfThreeQueries()
	if planning == 0 || cached != 0 {
		t.Errorf("planning has read the catalog %d times, and %d times for cached plans", planning, cached)
	}
}

// catalogReads returns the counter of an idle session.
func catalogReads(l *testLake, c *pgconn.PgConn) int {
	l.Server.mu.Lock()
	defer l.Server.mu.Unlock()
	s := l.Server.sessions[c.PID()]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plans.catalogReads
}

// TestCachedPlansFollowParameters executes one statement with parameters that need different translations.
func TestCachedPlansFollowParameters(t *testing.T) {
	c := startLake(t, nil).dial(t, "")
	for _, test := range []struct {
		ids  []int64
		want string
	}{{[]int64{1, 2}, "2"}, {[]int64{1, 2, 3}, "3"}, {[]int64{}, "0"}, {nil, "0"}, {[]int64{7}, "1"}} {
		if got, err := ask(t, c, "SELECT count(*) FROM orders WHERE id = ANY($1)", test.ids); got != test.want {
			t.Errorf("%v: got %s, %v; want %s", test.ids, got, err, test.want)
		}
	}
}
