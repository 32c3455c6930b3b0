package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/admin"
	"github.com/tarnlake/tarn/client/tarntest"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// startExample starts a node with some cities. Usually tarn server has started one.
func startExample() *tarntest.Node {
	node, err := tarntest.New()
	check(err)
	_, err = node.Client.Exec(ctx, "CREATE TABLE cities (name VARCHAR PRIMARY KEY, people BIGINT)")
	check(err)
	_, err = node.Client.Exec(ctx, "INSERT INTO cities VALUES ('Oslo', 717710), ('Rome', 2746984)")
	check(err)
	return node
}

func Example() {
	node := startExample()
	defer node.Close()

	c, err := client.Dial(ctx, node.Addr, client.WithoutCredentials())
	check(err)
	defer c.Close()
	_, err = c.Exec(ctx, "CREATE TABLE orders (id BIGINT, day DATE, total DECIMAL(12,2), note VARCHAR)")
	check(err)

	type Order struct {
		ID    int64
		Day   time.Time
		Total client.Decimal
		Note  *string
	}
	orders, err := client.NewAppender[Order](ctx, c, "orders")
	check(err)
	day := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.Local)
	check(orders.Append(Order{ID: 1, Day: day, Total: client.NewDecimal(1999, 2)}))
	check(orders.Flush())

	for order, err := range client.Select[Order](ctx, c, "SELECT * FROM orders WHERE day = $1", day) {
		check(err)
		fmt.Println(order.ID, order.Day.Format(time.DateOnly), order.Total, order.Note)
	}
	// Output: 1 2026-03-01 19.99 <nil>
}

func ExampleDial() {
	node := startExample()
	defer node.Close()
	os.Setenv("TARN_ADDR", node.Addr)
	defer os.Unsetenv("TARN_ADDR")

	c, err := client.Dial(ctx, "")
	check(err)
	defer c.Close()
	_, err = c.Exec(ctx, "SELECT * FROM towns")
	fmt.Println(errors.Is(err, client.ErrTableNotFound))
	// Output: true
}

func ExampleSelect() {
	node := startExample()
	defer node.Close()

	for people, err := range client.Select[int64](ctx, node.Client, "SELECT sum(people) FROM cities") {
		check(err)
		fmt.Println(people)
	}
	// Output: 3464694
}

func ExampleAppender() {
	node := startExample()
	defer node.Close()

	type City struct {
		Name       string
		Population float64 `db:"people"`
	}
	cities, err := client.NewAppender[City](ctx, node.Client, "cities")
	check(err)
	check(cities.Append(City{"Bern", 137_000}))
	fmt.Println(cities.Append(City{"Atlantis", 0.5}))
	check(cities.Flush())
	fmt.Println(cities.Committed(), "row")
	// Output:
	// column "people": "0.5" is not of type BIGINT: it would be rounded
	// 1 row
}

func ExampleClient_Exec() {
	node := startExample()
	defer node.Close()

	deleted, err := node.Client.Exec(ctx, "DELETE FROM cities WHERE name IN ($1, $2)", "Oslo", "Bern")
	check(err)
	fmt.Println(deleted)
	// Output: 1
}

func ExampleClient_Query() {
	node := startExample()
	defer node.Close()

	rows, err := node.Client.Query(ctx, "SELECT people FROM cities WHERE people > $1", 1_000_000)
	check(err)
	for batch, err := range rows.Batches() {
		check(err)
		fmt.Println(batch.Column(0).(*array.Int64).Int64Values())
	}
	// Output: [2746984]
}

// cityBatch returns a batch with one city.
func cityBatch(name string) arrow.RecordBatch {
	schema := arrow.NewSchema([]arrow.Field{{Name: "name", Type: arrow.BinaryTypes.String}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	b.Field(0).(*array.StringBuilder).Append(name)
	return b.NewRecordBatch()
}

func ExampleClient_Append() {
	node := startExample()
	defer node.Close()

	_, err := node.Client.Append(ctx, "cities", cityBatch("Bern"))
	check(err)
	_, err = node.Client.Append(ctx, "cities", cityBatch("Bern"))
	fmt.Println(errors.Is(err, client.ErrKeyExists))
	_, err = node.Client.Upsert(ctx, "cities", cityBatch("Bern"))
	fmt.Println(err)
	// Output:
	// true
	// <nil>
}

func ExampleClient_Load() {
	node := startExample()
	defer node.Close()

	batches := func(yield func(arrow.RecordBatch, error) bool) { yield(cityBatch("Bern"), nil) }
	for range 2 {
		receipt, err := node.Client.Load(ctx, "cities", batches, client.LoadOptions{Key: "census-2026"})
		check(err)
		fmt.Println(receipt.Duplicate)
	}
	// Output:
	// false
	// true
}

func ExampleClient_Write() {
	node := startExample()
	defer node.Close()

	changes := []client.TableWrite{{Table: "cities", Mode: "upsert", Rows: cityBatch("Bern")}}
	move := client.MovePosition{Table: "cities", Name: "census", To: "page 2"}
	check(node.Client.Write(ctx, changes, move))
	fmt.Println(errors.Is(node.Client.Write(ctx, changes, move), client.ErrConflict))

	positions, err := node.Client.Positions(ctx, "cities")
	check(err)
	fmt.Println(positions[0].Value)
	// Output:
	// true
	// page 2
}

func ExampleClient_Begin() {
	node := startExample()
	defer node.Close()

	tx, err := node.Client.Begin(ctx)
	check(err)
	defer tx.Rollback(ctx)
	_, err = tx.Exec(ctx, "DELETE FROM cities WHERE name = $1", "Rome")
	check(err)
	for _, q := range []client.Querier{tx, node.Client} {
		for count, err := range client.Select[int](ctx, q, "SELECT count(*) FROM cities") {
			check(err)
			fmt.Println(count)
		}
	}
	check(tx.Commit(ctx))
	// Output:
	// 1
	// 2
}

func ExampleClient_Split() {
	node := startExample()
	defer node.Close()

	split, err := node.Client.Split(ctx, 4, "SELECT people FROM cities WHERE people > $1", 0)
	check(err)
	defer split.Close()

	var total atomic.Int64
	var readers sync.WaitGroup
	for _, part := range split.Parts { // a string, so the reader could be on another machine
		readers.Go(func() {
			rows, err := node.Client.ReadPart(ctx, part)
			check(err)
			for people, err := range client.Structs[int64](rows) {
				check(err)
				total.Add(people)
			}
		})
	}
	readers.Wait()
	fmt.Println(total.Load())
	// Output: 3464694
}

func ExampleClient_Changes() {
	node := startExample()
	defer node.Close()
	_, err := node.Client.Exec(ctx, "ALTER TABLE cities SET (changes = '7 days')")
	check(err)

	for batch, err := range node.Client.Changes(ctx, "cities", client.ChangesOptions{}) {
		check(err)
		if batch.Rows != nil {
			fmt.Println(batch.Rows.NumRows(), "rows")
		}
	}
	// Output: 2 rows
}

func ExampleClient_PutObject() {
	node := startExample()
	defer node.Close()
	check(admin.New(node.Client).CreateBucket(ctx, "notes"))

	_, err := node.Client.PutObject(ctx, "notes", "today.txt", strings.NewReader("Hello"), client.PutOptions{})
	check(err)
	object, err := node.Client.OpenObject(ctx, "notes", "today.txt")
	check(err)
	defer object.Close()
	_, err = io.Copy(os.Stdout, object)
	check(err)
	// Output: Hello
}
