package e2e

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	parquetgo "github.com/parquet-go/parquet-go"
)

// fileReader is a program or a library that reads one tree of the mount.
type fileReader struct {
	name   string
	format string // parquet or arrow

	read   func(readJob) (*cellTable, error) // in this process; or else:
	script string                            // in testdata/files; one process reads all tables
}

var fileReaders = []fileReader{
	{name: "duckdb", format: "parquet", read: readWithDuckDB},
	{name: "arrow-go", format: "parquet", read: readWithArrowGo},
	{name: "parquet-go", format: "parquet", read: readWithParquetGo},
	{name: "arrow-go-ipc", format: "arrow", read: readIPCWithArrowGo},
	{name: "pyarrow", format: "parquet", script: "readers.py"},
	{name: "pandas", format: "parquet", script: "readers.py"},
	{name: "polars", format: "parquet", script: "readers.py"},
	{name: "clickhouse", format: "parquet", script: "readers.py"},
	{name: "spark", format: "parquet", script: "readers.py"},
	{name: "pyarrow-ipc", format: "arrow", script: "readers.py"},
	{name: "polars-ipc", format: "arrow", script: "readers.py"},
	{name: "clickhouse-ipc", format: "arrow", script: "readers.py"},
	{name: "hyparquet", format: "parquet", script: "readers.mjs"},
	{name: "parquet-wasm", format: "parquet", script: "readers.mjs"},
}

// readJob is one table for a reader.
type readJob struct {
	Dir   string   `json:"dir"`
	Files []string `json:"files"` // below Dir, for readers that take single files
	// a script writes Out.error, Out.json (a cellTable), or the Arrow streams Out.*.arrows
	Out string `json:"out"`
}

// start returns the function that gives the result of each of the jobs.
func (r fileReader) start(t *testing.T, jobs []readJob) func(readJob) (*cellTable, error) {
	if r.script == "" {
		return r.read
	}
	runScript(t, r.script, r.name, jobs)
	return scriptResult
}

// readersDir returns the directory with the packages of Python and JavaScript, or skips the test.
func readersDir(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("TARN_READERS")
	if dir == "" {
		t.Skip("TARN_READERS is not set: make integration SUITE=files installs this reader, and runs it")
	}
	return dir
}

func runScript(t *testing.T, script, reader string, jobs []readJob) {
	t.Helper()
	input, err := json.Marshal(jobs)
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(readersDir(t), "bin", "python")
	if filepath.Ext(script) == ".mjs" {
		program = "node"
	}

	cmd := exec.CommandContext(t.Context(), program, filepath.Join("testdata", "files", script), reader)
	cmd.Env = append(os.Environ(), "TZ=UTC", "TMPDIR="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stdin = bytes.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", reader, err, tail(string(out)))
	}
}

func scriptResult(job readJob) (*cellTable, error) {
	if text, err := os.ReadFile(job.Out + ".error"); err == nil {
		return nil, errors.New(string(text))
	}
	if text, err := os.ReadFile(job.Out + ".json"); err == nil {
		c := &cellTable{}
		return c, json.Unmarshal(text, c)
	}
	streams, err := filepath.Glob(job.Out + ".*.arrows")
	if err != nil {
		return nil, err
	}
	return readEach(streams, addArrowStream)
}

func readEach(paths []string, add func(*cellTable, *os.File) error) (*cellTable, error) {
	c := &cellTable{}
	for _, path := range paths {
		if err := addFile(c, path, add); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
	}
	return c, nil
}

func addFile(c *cellTable, path string, add func(*cellTable, *os.File) error) (err error) {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic in the reader: %v", p)
		}
	}()
	return add(c, f)
}

func addArrowStream(c *cellTable, f *os.File) error {
	r, err := ipc.NewReader(f)
	if err != nil {
		return err
	}
	return c.addAll(r)
}

func addArrowFile(c *cellTable, f *os.File) error {
	r, err := ipc.NewFileReader(f)
	if err != nil {
		return err
	}
	defer r.Close()
	for i := range r.NumRecords() {
		batch, err := r.RecordBatch(i)
		if err != nil {
			return err
		}
		c.add(batch)
	}
	return nil
}

func addParquetFile(c *cellTable, f *os.File) error {
	p, err := file.NewParquetReader(f)
	if err != nil {
		return err
	}
	r, err := pqarrow.NewFileReader(p, pqarrow.ArrowReadProperties{BatchSize: 10_000}, memory.DefaultAllocator)
	if err != nil {
		return err
	}
	batches, err := r.GetRecordReader(context.Background(), nil, nil)
	if err != nil {
		return err
	}
	return c.addAll(batches)
}

func readWithArrowGo(job readJob) (*cellTable, error)    { return readEach(job.Files, addParquetFile) }
func readIPCWithArrowGo(job readJob) (*cellTable, error) { return readEach(job.Files, addArrowFile) }

// readWithDuckDB takes the rows out of DuckDB as a file of its own, because its driver for Go does not have all types.
func readWithDuckDB(job readJob) (*cellTable, error) {
	db, err := sql.Open("duckdb", "")
	if err != nil {
		return nil, err
	}
	defer db.Close()

	// its dictionaries take -0.0 for 0.0
	const options = "FORMAT parquet, COMPRESSION uncompressed, DICTIONARY_SIZE_LIMIT 0"
	_, err = db.Exec(fmt.Sprintf("COPY (FROM %s) TO %s (%s)", duckFiles(job.Dir), duckText(job.Out), options))
	if err != nil {
		return nil, err
	}
	return readEach([]string{job.Out}, addParquetFile)
}

func duckFiles(dir string) string { return "read_parquet(" + duckText(dir+"/**/*.parquet") + ")" }

// readWithParquetGo takes the rows out of parquet-go as a file of its own, because they are not Arrow's.
func readWithParquetGo(job readJob) (*cellTable, error) {
	return readEach(job.Files, func(c *cellTable, f *os.File) error {
		var copied bytes.Buffer
		if err := copyWithParquetGo(&copied, f); err != nil {
			return err
		}
		if err := os.WriteFile(job.Out, copied.Bytes(), 0o600); err != nil {
			return err
		}
		return addFile(c, job.Out, addParquetFile)
	})
}

func copyWithParquetGo(to io.Writer, from *os.File) error {
	r := parquetgo.NewReader(from)
	defer r.Close()
	w := parquetgo.NewWriter(to, r.Schema())

	// The wrappers hide the methods that would copy pages without decoding them.
	if _, err := parquetgo.CopyRows(struct{ parquetgo.RowWriter }{w}, struct{ parquetgo.RowReader }{r}); err != nil {
		return err
	}
	return w.Close()
}
