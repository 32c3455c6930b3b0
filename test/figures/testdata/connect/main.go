// Command connect finds a node: the smallest program with the Go client.
package main

import (
	"context"
	"log"

	"github.com/tarnlake/tarn/client"
)

func main() {
	c, err := client.Dial(context.Background(), client.DefaultAddr)
	if err != nil {
		log.Fatal(err)
	}
	c.Close()
}
