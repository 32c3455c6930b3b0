package cli

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/internal/schema"
)

// generateFlags are the flags of "tarn generate".
type generateFlags struct {
	rows, fileRows int64
	seed           uint64
	format         string
}

// lakeFormats are the file formats that tarn generate writes.
var lakeFormats = []string{"parquet", "csv", "ndjson", "arrow"}

func generateCommand(term *terminal) *cobra.Command {
	var f generateFlags
	c := &cobra.Command{
		Use:   "generate DIR",
		Short: "Generate sample retail data for demos and tests",
		Long: `Generate sample retail data, with one directory per table: products, orders,
order_lines and clicks. Like real data, it is skewed and includes returns, guest
orders and late rows. The same seed and row count always produce the same rows.
Existing files are not overwritten: the command fails unless they are the same.

The last two lines of output are a test query and its expected result, as CSV.`,
		Example: `  tarn generate ./shop
  tarn generate ./shop --rows 100000000 --seed 7 --format csv
  tarn ingest orders ./shop/orders --create --partition-by 'month(ordered_at)' --sort-by ordered_at`,
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: completeDirs,
	}
	flags := c.Flags()
	flags.Int64Var(&f.rows, "rows", generate.DefaultRows, "`N` total number of rows")
	flags.Uint64Var(&f.seed, "seed", 1, "`N` random seed")
	flags.StringVar(&f.format, "format", "parquet", "`FORMAT` file format: parquet, csv, ndjson or arrow")
	flags.Int64Var(&f.fileRows, "file-rows", 250_000, "start a new file after about `N` rows")
	_ = c.RegisterFlagCompletionFunc("format", oneOf(lakeFormats...))
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.check(); err != nil {
			return err
		}
		return generateFiles(term, args[0], f)
	}
	return c
}

func (f generateFlags) check() error {
	if f.rows < 1 || f.fileRows < 1 {
		return fault.Errorf(fault.InvalidArgument, "--rows and --file-rows must be 1 or more")
	}
	if !slices.Contains(lakeFormats, f.format) {
		return fault.Errorf(fault.InvalidArgument, "--format %q is not one of parquet, csv, ndjson and arrow%s",
			f.format, fault.DidYouMean(f.format, lakeFormats))
	}
	return nil
}

func generateFiles(term *terminal, dir string, f generateFlags) error {
	for _, table := range generate.Retail(f.seed, f.rows) {
		started := time.Now()
		files, err := writeTable(filepath.Join(dir, table.Name), table, f)
		if err != nil {
			return err
		}
		err = term.printLine(
			"%s: %s in %s, %s",
			table.Name,
			fault.Count(table.Rows, "row"),
			fault.Count(files, "file"),
			time.Since(started).Round(time.Millisecond),
		)
		if err != nil {
			return err
		}
	}
	return printAnswers(term, generate.Count(f.seed, f.rows))
}

// printAnswers prints a query about the orders and its correct result, which is
// computed from the model of the shop, not from the files.
func printAnswers(term *terminal, t generate.Totals) error {
	revenue := schema.DecimalText(decimal128.FromI64(t.Revenue), 2)
	err := term.printLine("SELECT count(*), sum(total), count(return_of), count(*) - count(customer_id) FROM orders")
	if err != nil {
		return err
	}
	return term.printLine("correct result: %d,%s,%d,%d", t.Orders, revenue, t.Returns, t.Guests)
}

// writeTable writes a table's files into dir and returns their number.
func writeTable(dir string, table generate.Table, f generateFlags) (files int, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	var out *dataFile
	for batch := range table.Batches() {
		if out == nil {
			files++
			name := filepath.Join(dir, fmt.Sprintf("%s-%04d.%s", table.Name, files, f.format))
			out, err = newDataFile(name, f.format, table.Schema)
			if err != nil {
				return files, err
			}
		}
		if err := out.write(batch); err != nil {
			return files, err
		}
		if out.rows >= f.fileRows {
			if err := out.close(); err != nil {
				return files, err
			}
			out = nil
		}
	}
	if out == nil {
		return files, nil
	}
	return files, out.close()
}

// dataFile is an output file. A new one is removed after a write error.
type dataFile struct {
	name  string
	file  io.WriteCloser
	isNew bool
	sink  sink.Sink
	rows  int64
}

func newDataFile(name, format string, s *arrow.Schema) (_ *dataFile, err error) {
	d := &dataFile{name: name, isNew: true}
	d.file, err = os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, fs.ErrExist) {
		d.isNew = false
		d.file, err = openComparison(name)
	}
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("choose another directory")
	}

	d.sink, err = sink.New(format, d.file, s, sink.Options{})
	if err != nil {
		return nil, d.fail(err)
	}
	return d, nil
}

func (d *dataFile) write(batch arrow.RecordBatch) error {
	d.rows += batch.NumRows()
	if err := d.sink.Write(batch); err != nil {
		return d.fail(err)
	}
	return nil
}

func (d *dataFile) close() error {
	if err := d.sink.Close(); err != nil {
		return d.fail(err)
	}
	return d.file.Close()
}

func (d *dataFile) fail(err error) error {
	d.file.Close()
	if d.isNew {
		os.Remove(d.name)
	}
	return fmt.Errorf("%s: %w", d.name, err)
}

// A comparison takes the place of an output file that exists, so that the command can be repeated. It writes nothing,
// and Close fails unless the file has exactly the written bytes.
type comparison struct {
	hash.Hash
	name string
	want []byte
}

func openComparison(name string) (*comparison, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	existing := sha256.New()
	if _, err := io.Copy(existing, f); err != nil {
		return nil, err
	}
	return &comparison{Hash: sha256.New(), name: name, want: existing.Sum(nil)}, nil
}

// Close implements io.Closer.
func (c *comparison) Close() error {
	if bytes.Equal(c.Sum(nil), c.want) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "%s: the file exists with other content", c.name).
		WithHint("choose another directory")
}
