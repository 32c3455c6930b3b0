package tarntest_test

import (
	"context"
	"fmt"
	"log"

	"github.com/tarnlake/tarn/client/tarntest"
)

// A test calls Start(t) instead, which also closes the node.
func ExampleNew() {
	node, err := tarntest.New()
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	fmt.Println(node.Client.Exec(context.Background(), "CREATE TABLE orders (id BIGINT)"))
	fmt.Println(node.Client.Exec(context.Background(), "INSERT INTO orders VALUES (1), (2)"))
	// Output:
	// 0 <nil>
	// 2 <nil>
}
