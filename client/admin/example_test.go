package admin_test

import (
	"context"
	"fmt"
	"log"

	"github.com/tarnlake/tarn/client/admin"
	"github.com/tarnlake/tarn/client/tarntest"
)

func Example() {
	ctx := context.Background()
	node, err := tarntest.New()
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	if _, err := node.Client.Exec(ctx, "CREATE TABLE numbers (n BIGINT)"); err != nil {
		log.Fatal(err)
	}

	tables, err := admin.New(node.Client).Tables(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for _, table := range tables {
		fmt.Println(table.Name, table.Rows)
	}
	// Output: numbers 0
}
