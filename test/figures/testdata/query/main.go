// Command query reads one number with the Go client.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/tarnlake/tarn/client"
)

func main() {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.DefaultAddr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	result, err := c.SQL(ctx, "SELECT count(*) FROM orders")
	if err != nil {
		log.Fatal(err)
	}
	for batch, err := range result.Batches() {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(batch)
	}
}
