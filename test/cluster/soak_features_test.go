package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/sliding"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// featureClient uses the features that have no port of their own, one in each step. A call that has timed out may take
// effect later, so no two uses expect anything of the same rows.
type featureClient struct {
	flightConnection
	t         testing.TB
	bank      *bankTest
	receiver  *webhooktest.Receiver // of the changes of debits
	committed *atomic.Int64         // the newest acknowledged state of debits

	uses    int      // so far, of all features
	moves   int      // between tiers
	served  []int    // the indexes of the features that have succeeded since the last reset
	scratch []string // the tables that the next reset drops
}

var features = []func(*featureClient, context.Context, clientSettings) error{
	(*featureClient).readAsUser, (*featureClient).readView, (*featureClient).readPast, (*featureClient).load,
	(*featureClient).search, (*featureClient).moveTiers, (*featureClient).archive, (*featureClient).backUp,
	(*featureClient).monitor, (*featureClient).checkWebhook,
}

func (c *featureClient) use(ctx context.Context, s clientSettings, feature int) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	c.uses++
	if err := features[feature](c, ctx, s); err != nil {
		return err
	}
	c.served = append(c.served, feature)
	return nil
}

func (c *featureClient) step(ctx context.Context, s clientSettings) error {
	return c.use(ctx, s, c.uses%len(features))
}

// check makes sure that each feature works in each round.
func (c *featureClient) check(ctx context.Context, s clientSettings) error {
	for feature := range features {
		if slices.Contains(c.served, feature) {
			continue
		}
		if err := c.use(ctx, s, feature); err != nil {
			return err
		}
	}
	return nil
}

func (c *featureClient) reset(ctx context.Context, s clientSettings) error {
	if err := c.connect(ctx, s); err != nil {
		return err
	}
	for _, table := range c.scratch {
		if err := c.run(ctx, "DROP TABLE IF EXISTS "+table); err != nil {
			return err
		}
	}
	c.scratch = nil
	c.served = nil
	return nil
}

func (c *featureClient) run(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := testnode.TrySQL(ctx, c.lake, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// want returns the error of a query. Another answer fails the test.
func (c *featureClient) want(ctx context.Context, lake *rpc.Client, query, want string) error {
	got, err := testnode.TrySQL(ctx, lake, query)
	if err != nil {
		return fmt.Errorf("%s: %w", query, err)
	}
	if got != want {
		c.t.Errorf("%s = %q; want %q", query, got, want)
	}
	return nil
}

// createScratch creates a table with a new name.
func (c *featureClient) createScratch(ctx context.Context, definition string) (table string, _ error) {
	table = fmt.Sprint("scratch", c.uses)
	c.scratch = append(c.scratch, table)
	return table, c.run(ctx, "CREATE TABLE "+table+" "+definition)
}

// readAsUser reads through a row policy and a mask, with a token that soon expires.
func (c *featureClient) readAsUser(ctx context.Context, s clientSettings) error {
	request := wire.CreateToken{Name: fmt.Sprint("laptop", c.uses), Role: "ana", For: time.Minute}
	token, err := rpc.Call(ctx, c.lake, wire.ActionCreateToken, request)
	if err != nil {
		return err
	}
	ana, err := s.dialAs(ctx, token.Text)
	if err != nil {
		return err
	}
	defer ana.Close()
	return c.want(ctx, ana, "SELECT id, email FROM shop.orders ORDER BY id", "1|***;3|***")
}

func (c *featureClient) readView(ctx context.Context, _ clientSettings) error {
	want := fmt.Sprint(2*sliding.Window, "|", sliding.Window-1)
	return c.want(ctx, c.lake, "SELECT sum(n), max(high) - min(low) FROM spans", want)
}

func (c *featureClient) readPast(ctx context.Context, _ clientSettings) error {
	age := min(time.Second, time.Since(c.bank.opened))
	return c.bank.auditAt(ctx, &flightSession{client: c.lake}, time.Now().Add(-age))
}

// load fills a table by a COPY from a bucket and by an append.
func (c *featureClient) load(ctx context.Context, _ clientSettings) error {
	table, err := c.createScratch(ctx, "(id BIGINT, batch BIGINT, line BIGINT, amount BIGINT)")
	if err != nil {
		return err
	}
	if err := c.run(ctx, "COPY "+table+" FROM 's3://photos/in/*' (ALLOW_MISSING_COLUMNS)"); err != nil {
		return err
	}
	if _, err := c.lake.Append(ctx, table, batchRows(1, 1)); err != nil {
		return err
	}
	want := fmt.Sprint(agedlake.Months+1, "|", rowsPerBatch)
	return c.want(ctx, c.lake, "SELECT count(id), count(batch) FROM "+table, want)
}

func (c *featureClient) search(ctx context.Context, _ clientSettings) error {
	const notes = 7 // has no common divisor with the number of features
	word := fmt.Sprint("word", c.uses)
	upsert := fmt.Sprintf(`INSERT INTO notes VALUES (%d, '%s', '[%d, 1]')
		ON CONFLICT (id) DO UPDATE SET body = excluded.body, v = excluded.v`, c.uses%notes, word, c.uses)
	if err := c.run(ctx, upsert); err != nil {
		return err
	}
	orders := []string{"bm25(body, '" + word + "') DESC", fmt.Sprintf("approx_distance(v, [%d, 1])", c.uses)}
	for _, order := range orders {
		if err := c.want(ctx, c.lake, "SELECT body FROM notes ORDER BY "+order+" LIMIT 1", word); err != nil {
			return err
		}
	}
	return nil
}

func (c *featureClient) moveTiers(ctx context.Context, _ clientSettings) error {
	c.moves++
	tier := agedlake.Tiers[c.moves%len(agedlake.Tiers)]
	return c.run(ctx, "ALTER TABLE refunds SET (tier = '"+tier+"')")
}

// archive writes a row that is due for the vault.
func (c *featureClient) archive(ctx context.Context, _ clientSettings) error {
	table, err := c.createScratch(ctx, "(at DATE) WITH (storage_policy = 'hot for 1 year, then vault tape')")
	if err != nil {
		return err
	}
	if err := c.run(ctx, "INSERT INTO "+table+" VALUES (DATE '1999-01-01')"); err != nil {
		return err
	}
	return c.want(ctx, c.lake, "SELECT count(*) FROM "+table, "1")
}

func (c *featureClient) backUp(ctx context.Context, _ clientSettings) error {
	backup := wire.CreateBackup{Vault: agedlake.BackupVault}
	if _, err := rpc.Call(ctx, c.lake, wire.ActionCreateBackup, backup); err != nil {
		return err
	}
	prune := wire.PruneBackups{Vault: agedlake.BackupVault, Keep: 2 * time.Minute}
	_, err := rpc.Call(ctx, c.lake, wire.ActionPruneBackups, prune)
	return err
}

// monitor reads system tables, and runs a query that needs tarn-sqld.
func (c *featureClient) monitor(ctx context.Context, _ clientSettings) error {
	for _, table := range []string{"queries", "query_log", "audit", "jobs", "task_history"} {
		if err := c.run(ctx, "SELECT * FROM system."+table+" LIMIT 100"); err != nil {
			return err
		}
	}
	const ranks = "SELECT max(r) FROM (SELECT dense_rank() OVER (ORDER BY id) AS r FROM debits)"
	return c.want(ctx, c.lake, ranks, fmt.Sprint(sliding.Window))
}

// checkWebhook waits for the inserts of each acknowledged state of debits, and wants them once and in order.
func (c *featureClient) checkWebhook(ctx context.Context, _ clientSettings) error {
	const rowsPerState = 2
	want := rowsPerState * (int(c.committed.Load()) - sliding.Window)
	inserts := c.deliveredInserts()
	for ; len(inserts) < want; inserts = c.deliveredInserts() {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the webhook has delivered %d of %d inserts", len(inserts), want)
		}
	}
	for i, change := range inserts {
		if id := sliding.Window + 1 + i/rowsPerState; !strings.Contains(change, fmt.Sprintf("id:%d ", id)) {
			c.t.Errorf("the webhook has delivered %q; want the id %d", change, id)
			break
		}
	}
	return nil
}

func (c *featureClient) deliveredInserts() []string {
	var changes []string
	c.receiver.Set(func() { changes = slices.Clone(c.receiver.Changes) })
	return slices.DeleteFunc(changes, func(change string) bool { return !strings.HasPrefix(change, "c") })
}
