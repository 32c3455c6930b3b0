package tables

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Everyday has ordinary queries that public benchmarks lack.
var Everyday = []harness.Workload{
	everyday("everyday-tutorials", "40 questions from tutorials", eventsAndFlights, tutorialsScript),
	everyday("everyday-duckdb", "Aggregates and joins that DuckDB executes", eventsAndFlights, inDuckDBScript),
	everyday("everyday-expressions", "Arithmetic, patterns and alternatives", eventsAndFlights, expressionsScript),
	{Name: "everyday-files", Title: "A Parquet file in a bucket", Run: queryFiles},
	{
		Name:  "everyday-nested",
		Title: "Casts of JSON paths, and sizes of maps",
		Needs: clickHouse,
		Run:   suite{database: nestedRequests, queries: scriptQueries(nestedScript)}.run,
	},
}

func everyday(name, title string, d *database, script string) harness.Workload {
	s := suite{database: d, queries: scriptQueries(script)}
	return harness.Workload{Name: name, Title: title, Run: s.run, Trial: s.trial}
}

var (
	//go:embed tutorials.sql
	tutorialsScript string
	//go:embed in_duckdb.sql
	inDuckDBScript string
	//go:embed expressions.sql
	expressionsScript string
)

// eventsAndFlights has two million events at the default row count. m is the first half of them.
var eventsAndFlights = &database{
	name:   "everyday",
	tables: []table{{name: "ev"}, {name: "m", inBucket: true}, {name: "fl"}, {name: "users"}},
	script: func(b *harness.Bench, _ string) ([]string, error) {
		flights, err := fetchFlights(b, 0)
		if err != nil {
			return nil, harness.Unavailable(err)
		}
		rows := b.Rows / 3
		return []string{
			pickMacro,
			fmt.Sprintf(`CREATE VIEW ev AS SELECT i AS id, TIMESTAMP '2026-01-01' + to_seconds(i * 4) AS ts,
				pick(i, 1, %d) AS user_id, ['view', 'view', 'view', 'click', 'cart', 'buy'][1 + pick(i, 2, 6)] AS kind,
				'/shop/' || pick(i, 3, 20) || '/item-' || pick(i, 4, 100) AS page, 'c' || pick(i, 5, 40) AS country,
				(pick(i, 6, 50000) / 100)::DECIMAL(12, 2) AS amount, pick(i, 7, 1000000) / 1000 AS score,
				md5(i::TEXT) AS session, pick(i, 8, 5000) AS product FROM range(%d) r(i)`, rows/20, rows),
			fmt.Sprintf("CREATE VIEW m AS FROM ev WHERE id < %d", rows/2),
			fmt.Sprintf("CREATE VIEW fl AS SELECT * RENAME (date AS ts) FROM '%s' LIMIT %d", flights[0], b.Rows/2),
			fmt.Sprintf(
				`CREATE VIEW users AS SELECT i::INT AS user_id, 'user' || i || '@site' || pick(i, 1, 30) || '.org'
				AS email, DATE '2025-01-01' + pick(i, 2, 365) AS joined,
				['free', 'team', 'pro'][1 + pick(i, 3, 3)] AS plan
				FROM range(%d) r(i)`,
				rows/20,
			),
		}, nil
	},
}

func putInBucket(ctx context.Context, n *engine.Node, path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := rpc.Do(ctx, n.Client, wire.ActionCreateBucket, wire.AlterBucket{Name: "files"}); err != nil {
		return err
	}
	put := wire.ObjectChange{
		Op:     wire.PutObject,
		Object: wire.Object{Key: filepath.Base(path), Size: int64(len(content))},
	}
	_, err = n.Client.PutObject(ctx, "files", put, bytes.NewReader(content), nil)
	return err
}

func queryFiles(ctx context.Context, b *harness.Bench) error {
	local := eventsAndFlights.locate(b).file(table{name: "m"})
	overFile := func(name, sql string) query {
		return query{name: name, sql: fmt.Sprintf(sql, "s3://files/m.parquet"), duckdb: fmt.Sprintf(sql, local)}
	}
	return suite{database: eventsAndFlights, queries: fixedQueries(
		overFile("one column", "SELECT sum(product) FROM '%s'"),
		overFile("count", "SELECT count(*) FROM '%s'"),
		overFile("one row group", "SELECT max(session), sum(amount) FROM read_parquet('%s') WHERE id < 1000"),
	)}.run(ctx, b)
}

// nestedRequests has 400,000 rows at the default row count.
var nestedRequests = &database{
	name:       "nested-requests",
	clickhouse: true,
	tables:     []table{{name: "r", clickhouse: "j JSON, labels Map(String, String), msg String"}},
	script: func(b *harness.Bench, _ string) ([]string, error) {
		return []string{pickMacro, fmt.Sprintf(`CREATE VIEW r AS SELECT json_object('id', md5(i::TEXT),
			'user', 'user' || pick(i, 1, 50000), 'at', 1732000000 + i, 'path', '/api/items/' || pick(i, 2, 9000),
			'req', json_object('code', 200 + 100 * pick(i, 3, 4), 'ms', pick(i, 4, 2000))) AS j,
			MAP {'pod': 'pod-' || pick(i, 5, 300), 'zone': 'z' || pick(i, 6, 3)} AS labels,
			['read', 'write', 'flush'][1 + pick(i, 7, 3)] || ' of block ' || pick(i, 8, 100000) || ' took '
				|| pick(i, 9, 900) || ' us on d' || pick(i, 10, 12) AS msg FROM range(%d) r(i)`, b.Rows/15)}, nil
	},
}

const nestedScript = `-- cast of a path
SELECT avg((j->'req'->'code')::INT) FROM r;
-- clickhouse: SELECT avg(j.req.code.:Int64) FROM r;

-- size of a map
SELECT sum(cardinality(labels)) FROM r;
-- clickhouse: SELECT sum(length(labels)) FROM r;

-- path below a function of DuckDB
SELECT max(reverse(j->>'user')) FROM r WHERE reverse(j->>'path') LIKE '1%';
-- clickhouse: SELECT max(reverse(j.user.:String)) FROM r WHERE reverse(j.path.:String) LIKE '1%';

-- pattern without a literal
SELECT count(*) FROM r WHERE regexp_matches(msg, '[a-z]+ [0-9]{2} us');
-- clickhouse: SELECT count(*) FROM r WHERE match(msg, '[a-z]+ [0-9]{2} us');
`
