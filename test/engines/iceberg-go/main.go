// Iceberg-go reads one table of a REST catalog with the library iceberg-go, and prints its rows as an Arrow stream.
//
//	iceberg-go -uri http://127.0.0.1:9000 -token TOKEN -table shop.orders -snapshot 3 \
//		-filter '{"type":"eq","term":"id","value":7}'
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog/rest"
	_ "github.com/apache/iceberg-go/io/gocloud/s3"
	"github.com/apache/iceberg-go/table"
)

var (
	uri      = flag.String("uri", "", "address of the catalog")
	token    = flag.String("token", "", "static token")
	name     = flag.String("table", "", "NAMESPACE.TABLE")
	snapshot = flag.Int64("snapshot", 0, "snapshot to read (default: the newest)")
	columns  = flag.String("columns", "*", "columns to read, separated by commas")
	filter   = flag.String("filter", "", "condition, in the JSON of Iceberg's REST protocol")
	rows     = flag.String("append", "", "rows in JSON to append, instead of reading")
)

func main() {
	flag.Parse()

	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	catalog, err := rest.NewCatalog(ctx, "tarn", *uri, rest.WithOAuthToken(*token))
	if err != nil {
		return err
	}

	loaded, err := catalog.LoadTable(ctx, strings.Split(*name, "."))
	if err != nil {
		return err
	}

	if *rows != "" {
		return appendRows(ctx, loaded)
	}

	options, err := scanOptions(loaded.Schema())
	if err != nil {
		return err
	}

	return printRows(ctx, loaded.Scan(options...))
}

func scanOptions(schema *iceberg.Schema) ([]table.ScanOption, error) {
	options := []table.ScanOption{table.WithSelectedFields(strings.Split(*columns, ",")...)}
	if *snapshot != 0 {
		options = append(options, table.WithSnapshotID(*snapshot))
	}

	if *filter == "" {
		return options, nil
	}

	condition, err := iceberg.ParseExpr([]byte(*filter), schema)

	return append(options, table.WithRowFilter(condition)), err
}

func printRows(ctx context.Context, scan *table.Scan) error {
	schema, batches, err := scan.ToArrowRecords(ctx)
	if err != nil {
		return err
	}

	out := ipc.NewWriter(os.Stdout, ipc.WithSchema(schema))

	for batch, err := range batches {
		if err != nil {
			return err
		}

		if err := out.Write(batch); err != nil {
			return err
		}

		batch.Release()
	}

	return out.Close()
}

func appendRows(ctx context.Context, to *table.Table) error {
	schema, err := table.SchemaToArrowSchema(to.Schema(), nil, false, false)
	if err != nil {
		return err
	}

	parsed, err := array.TableFromJSON(memory.DefaultAllocator, schema, []string{*rows})
	if err != nil {
		return err
	}

	_, err = to.AppendTable(ctx, parsed, parsed.NumRows(), nil)

	return err
}
