package client_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon"
)

// A node runs in the same process here. Usually it is one that tarn server has started.
func Example() {
	ctx := context.Background()
	node, stop := startExampleNode(ctx)
	defer stop()

	c, err := client.Dial(ctx, node.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	fields := []schema.Field{
		{Name: "city", Type: arrow.BinaryTypes.String},
		{Name: "people", Type: arrow.PrimitiveTypes.Int64},
	}
	if _, err := c.CreateTable(ctx, wire.CreateTable{Name: "cities", Fields: fields}); err != nil {
		log.Fatal(err)
	}

	b := array.NewRecordBuilder(memory.DefaultAllocator, (&schema.Schema{Fields: fields}).Arrow())
	b.Field(0).(*array.StringBuilder).AppendValues([]string{"Oslo", "Rome"}, nil)
	b.Field(1).(*array.Int64Builder).AppendValues([]int64{717_710, 2_746_984}, nil)
	receipt, err := c.Append(ctx, "cities", b.NewRecordBatch())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(receipt.Rows, "rows are durable")

	result, err := c.SQL(ctx, "SELECT city FROM cities WHERE people > 1000000")
	if err != nil {
		log.Fatal(err)
	}
	for batch, err := range result.Batches() {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(batch.Column(0))
	}
	// Output:
	// 2 rows are durable
	// ["Rome"]
}

// startExampleNode starts a node in a directory that stop removes.
func startExampleNode(ctx context.Context) (node *daemon.Node, stop func()) {
	dir, err := os.MkdirTemp("", "tarn-example-")
	if err != nil {
		log.Fatal(err)
	}
	node, err = daemon.Start(ctx, daemon.Config{
		Dir:    dir,
		Listen: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		log.Fatal(err)
	}
	return node, func() {
		node.Close()
		os.RemoveAll(dir)
	}
}
