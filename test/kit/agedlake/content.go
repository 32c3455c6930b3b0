package agedlake

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"golang.org/x/sync/errgroup"
)

const schemaScript = testnode.ShopScript + `;
	GRANT SELECT ON system.audit TO analyst;
	ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT SELECT ON TABLES TO analyst;
	CREATE SCHEMA bulk;
	ALTER SCHEMA bulk SET max_storage = '1PiB';
	CREATE TABLE ledger (id BIGINT PRIMARY KEY, amount BIGINT) WITH (retain_for = '365d', changes = '365 days');
	CREATE MATERIALIZED VIEW totals AS SELECT id % 2 AS odd, count(*) AS n FROM ledger GROUP BY 1;
	CREATE SEQUENCE tickets;
	CREATE TABLE evidence (id BIGINT);
	INSERT INTO evidence VALUES (1), (2);
	CREATE TABLE people (name TEXT);
	INSERT INTO people VALUES ('eve@example.com'), ('bob@example.com'), ('kim@example.com');
	CREATE TABLE events (id BIGINT) WITH (topic = 'json');
	CREATE TABLE copied (id BIGINT);
	CREATE TABLE cold (p BIGINT, note TEXT) WITH (partition_by = 'p', tier = 'cold', scheme = '3+2');
	CREATE TABLE striped (id BIGINT, note TEXT);
	CREATE TABLE tiered (at DATE) WITH (partition_by = 'at', storage_policy = 'hot for 45 days, then cold');
	CREATE TABLE archived (at DATE) WITH (storage_policy = 'hot for 1 year, then vault tape');
	INSERT INTO archived VALUES (DATE '1999-01-01');
	CREATE TASK cleanup SCHEDULE '0 0 29 2 *' AS DELETE FROM copied WHERE id < 0`

// The table striped has rows that each fill a merged segment of the builder, and so form stripes with parity.
const (
	stripedRows  = 6
	stripedBytes = 32 << 10
)

func stripedNote(row int) string {
	return fmt.Sprintf("%x", buckettest.RandomContent(byte(row), stripedBytes))
}

// createObjects creates the objects that the lake has had from its first day.
func createObjects(c *testnode.Cluster) {
	t := c.T
	n := c.Nodes[0]
	n.RunAll(schemaScript)
	view := objdef.CreateView{Name: "credits", Query: "SELECT id, amount FROM ledger WHERE amount > 0"}
	view.Dependencies = []string{"ledger"}
	n.Commit(&catalog.CreateView{CreateView: view}) // CREATE VIEW would need tarn-sqld
	buckettest.Create(t, n.Client, wire.BucketOptions{Versioning: wire.VersioningEnabled})

	for row := range stripedRows {
		n.Query(fmt.Sprintf("INSERT INTO striped VALUES (%d, '%s')", row, stripedNote(row)))
	}

	// Only the held version has these rows.
	hold := wire.SetHold{Name: "lawsuit", Table: "evidence", Version: n.VersionOf("evidence")}
	testnode.Call(t, n.Client, wire.ActionSetHold, hold)
	n.Query("DELETE FROM evidence")

	remote := wire.Remote{Name: "partner", Endpoint: "https://s3.invalid", KeyID: "id", Secret: "key-of-the-partner"}
	testnode.Call(t, n.Client, wire.ActionSetRemote, remote)
	testnode.Call(t, n.Client, wire.ActionMovePosition, wire.MovePosition{Table: "copied", Name: "loader", To: "7"})
	n.Commit(&catalog.SetProvider{Provider: &wire.Provider{
		Issuer:      "https://id.invalid",
		ClientID:    "tarn",
		UserClaim:   "preferred_username",
		GroupsClaim: "groups",
		Lifetime:    time.Hour,
	}})
	n.Commit(&catalog.EditRegistry{Edit: subjects.Edit{
		Schema:  &subjects.Schema{ID: 1, Text: `"long"`},
		Subject: &subjects.Subject{Name: "numbers-value", Versions: []subjects.Version{{Number: 1, ID: 1}}},
	}})

	purge := wire.Purge{Table: "people", Column: "name", Values: []string{"eve@example.com"}}
	testnode.Call(t, n.Client, wire.ActionPurge, purge)
	kit.Until(t, func() error {
		view := n.Engine.Catalog.View()
		if receipt := catalog.ReceiptOf(view, view.Purges()[0]); receipt.State != wire.PurgeDone {
			return fmt.Errorf("the purge is not done: %+v", receipt)
		}
		return nil
	})
}

// writeMonth changes a table of each kind. The version of ledger gets a name such as month0.
func writeMonth(c *testnode.Cluster, number int) {
	t := c.T
	n := c.Nodes[0]
	name := fmt.Sprint("month", number)
	n.Queries(
		"INSERT INTO ledger VALUES "+numberRows(10*number, 10, 2),
		fmt.Sprintf("UPDATE ledger SET amount = -amount WHERE id = %d", 10*number+1),
		fmt.Sprintf("INSERT INTO cold VALUES (%d, '%s')", number, name),
		fmt.Sprintf("INSERT INTO tiered VALUES (DATE '%s')", time.Now().UTC().Format(time.DateOnly)),
	)
	testnode.Call(t, n.Client, wire.ActionNameVersion, wire.NameVersion{Table: "ledger", Name: name})

	bucket := buckettest.Bucket{T: t, Client: n.Client}
	bucket.Put("report", name)
	bucket.Put("in/"+name+".csv", fmt.Sprintf("id\n%d\n", number))

	token := testnode.Call(t, n.Client, wire.ActionCreateToken, wire.CreateToken{Name: name, Role: "writer"})
	var brokers []*kafkatest.Client
	for i, node := range c.Nodes {
		c.View(i) // has the token
		brokers = append(brokers, kafkatest.Dial(t, node))
		kit.WantEqual(t, "the Kafka login", brokers[i].Login(token.Text), 0)
	}
	onAnyBroker := func(event string, try func(*kafkatest.Client) bool) {
		c.Until(event, func() bool { return slices.ContainsFunc(brokers, try) })
	}
	records := kafkatest.Keyed(fmt.Sprintf(`%s={"id":%d}`, name, number))
	records[0].TimestampDelta64 = time.Now().UnixMilli()
	onAnyBroker("a record", func(k *kafkatest.Client) bool {
		return k.Produce("events", kafkatest.Anonymous, records) == fmt.Sprint(number)
	})
	onAnyBroker("an offset", func(k *kafkatest.Client) bool {
		return k.Commit(name, "events", int64(number)) == 0
	})
}

// createRecentObjects creates the objects that would expire, or would need a peer for the later writes.
func createRecentObjects(n *testnode.Node) {
	n.RunAll(`COPY copied FROM 's3://photos/in/*' (WATCH '1h');
		CREATE TABLE ledger_clone CLONE ledger;
		CREATE TABLE dropped (id BIGINT);
		INSERT INTO dropped VALUES (1);
		DROP TABLE dropped;
		CREATE TABLE hooked (id BIGINT) WITH (changes = '7 days')`)
	hook := wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "hooked", Name: "all"}, URL: "https://hook.invalid"}
	testnode.Call(n.T, n.Client, wire.ActionCreateWebhook, hook)
	buckettest.Bucket{T: n.T, Client: n.Client}.Put("large", buckettest.RandomContent(1, wire.ChunkBytes+1))
}

// awaitTiers waits until the table cold is on its tier, striped has parity, and archived is in its vault.
func awaitTiers(c *testnode.Cluster) {
	c.Nodes[0].Until("the moves to other tiers", func(view *catalog.State) bool {
		for _, n := range c.Nodes {
			n.Archiver.Wake()
		}
		isFresh := func(s *catalog.Segment) bool { return s.Level == 0 }
		isMoved := !slices.ContainsFunc(kit.Must(view.Table("cold")).Segments(), isFresh)
		hasParity := slices.ContainsFunc(kit.Must(view.Table("striped")).Segments(), func(s *catalog.Segment) bool {
			at, _ := view.Topology.Locate(s.ID)
			return !at.Group.Scheme.Copies()
		})
		return isMoved && hasParity && kit.Must(view.Table("archived")).Segments()[0].IsArchived()
	})
}

// bulkTable returns the shape of a table in the schema bulk. The first table has a fifth of the segments, and every
// tenth table has 40 columns.
func (s Size) bulkTable(number int) (name string, segments, columns int) {
	segments = s.Segments * 4 / 5 / (s.Tables - 1)
	if number == 0 {
		segments = s.Segments - segments*(s.Tables-1)
	}
	columns = 3
	if number%10 == 1 {
		columns = 40
	}
	return fmt.Sprint("bulk.t", number), segments, columns
}

// writeBulk fills the schema bulk. Each segment is alone in its partition, so none is ever merged.
func writeBulk(c *testnode.Cluster, size Size) {
	for _, n := range c.Nodes {
		n.Engine.StopMerging() // looking for merges would take a sixth of the time
	}

	var writers errgroup.Group
	writers.SetLimit(2 * Nodes)
	for number := range size.Tables {
		name, segments, columns := size.bulkTable(number)
		writers.Go(func() error { return writeBulkTable(c.Nodes[number%Nodes], name, segments, columns) })
	}
	kit.NoError(c.T, writers.Wait())
}

func writeBulkTable(n *testnode.Node, name string, segments, columns int) error {
	const segmentsPerCommit = 500
	var definitions []string
	for column := range columns {
		definitions = append(definitions, fmt.Sprintf("c%d BIGINT", column))
	}
	statements := []string{fmt.Sprintf("CREATE TABLE %s (%s) PARTITION BY (c0)", name, strings.Join(definitions, ", "))}
	for first := 0; first < segments; first += segmentsPerCommit {
		rows := numberRows(first, min(segmentsPerCommit, segments-first), columns)
		statements = append(statements, "INSERT INTO "+name+" VALUES "+rows)
	}

	for _, statement := range statements {
		if _, err := testnode.TrySQL(n.T.Context(), n.Client, statement); err != nil {
			return fmt.Errorf("%.60s: %w", statement, err)
		}
	}
	return nil
}

// numberRows returns a VALUES list such as "(7, 14, 21), (8, 16, 24)".
func numberRows(first, count, columns int) string {
	rows := make([]string, count)
	for row := range rows {
		values := make([]string, columns)
		for column := range values {
			values[column] = fmt.Sprint((first + row) * (column + 1))
		}
		rows[row] = "(" + strings.Join(values, ", ") + ")"
	}
	return strings.Join(rows, ", ")
}
