package testnode

import (
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// CreateNumbers creates the table t (n BIGINT) through node i.
func (c *Cluster) CreateNumbers(i int) {
	c.T.Helper()
	fields := []schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}
	_, err := c.Dial(i).CreateTable(c.T.Context(), wire.CreateTable{Name: "t", Fields: fields})
	if err != nil {
		c.T.Fatal(err)
	}
}

// AppendNumbers adds rows through a node.
func (c *Cluster) AppendNumbers(i int, from, rows int64) error {
	fields := []arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for k := range rows {
		b.Field(0).(*array.Int64Builder).Append(from + k)
	}
	batch := b.NewRecordBatch()
	defer batch.Release()
	_, err := c.Dial(i).Append(c.T.Context(), "t", batch)
	return err
}

// ShopScript creates a table of which user ana sees the German rows with masked addresses. All hidden values have
// the word secret.
const ShopScript = `CREATE SCHEMA shop;
	CREATE TABLE shop.orders (id BIGINT PRIMARY KEY, country VARCHAR, email VARCHAR, code VARCHAR, total INTEGER,
		CHECK (total >= 0 OR email = ''));
	INSERT INTO shop.orders VALUES (1, 'DE', 'secret1', '10', 5), (2, 'FR', 'secret2', 'secret', 6),
		(3, 'DE', 'secret3', '30', 7), (4, NULL, NULL, 'secret', 8);
	CREATE TABLE shop.salaries (secret BIGINT);
	CREATE ROLE analyst;
	CREATE USER ana IN ROLE analyst ATTRIBUTES (country = 'DE');
	GRANT USAGE ON SCHEMA shop TO analyst;
	GRANT SELECT, INSERT, UPDATE, DELETE ON shop.orders TO analyst;
	CREATE POLICY own ON shop.orders TO analyst USING (country = user_attribute('country'));
	ALTER TABLE shop.orders ALTER email SET TAG pii;
	CREATE MASK hide ON TAG pii USING '***'`

// NewShop returns a cluster after ShopScript, with clients for the administrator and for ana.
func NewShop(t *testing.T, nodes int, vaults ...string) (c *Cluster, admin, ana *rpc.Client) {
	c = &Cluster{T: t, Config: daemon.Config{VaultRoots: vaults}}
	c.Form(nodes)
	admin = c.Dial(0)
	RunScript(t, admin, ShopScript)
	return c, admin, c.DialAs(nodes-1, "laptop", "ana")
}

// AccountColumns defines the columns of Accounts.
const AccountColumns = "(id BIGINT PRIMARY KEY, n BIGINT, noise BIGINT)"

// Accounts returns rows with AccountColumns, in which n is 0.
func Accounts(rows int, id func(row int) int) arrow.RecordBatch {
	long := arrow.PrimitiveTypes.Int64
	fields := []arrow.Field{{Name: "id", Type: long}, {Name: "n", Type: long}, {Name: "noise", Type: long}}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for row := range rows {
		for i, value := range []int64{int64(id(row)), 0, rand.Int64()} {
			b.Field(i).(*array.Int64Builder).Append(value)
		}
	}
	return b.NewRecordBatch()
}

// CreateAccounts creates a table with the ids from 0 to rows-1.
func CreateAccounts(t testing.TB, c *rpc.Client, table string, rows int) {
	Execute(t, c, "CREATE TABLE %s %s", table, AccountColumns)
	_, err := c.Load(t.Context(), table, "", func(yield func(arrow.RecordBatch, error) bool) {
		const step = 1 << 16
		for first := 0; first < rows; first += step {
			batch := Accounts(min(step, rows-first), func(row int) int { return first + row })
			if !yield(batch, nil) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
