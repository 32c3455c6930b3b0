package cli

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
)

// untilSaid cancels a command when it has written a text.
type untilSaid struct {
	text   string
	cancel context.CancelFunc

	mu  sync.Mutex
	all bytes.Buffer
}

func (u *untilSaid) Write(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all.Write(p)
	if strings.Contains(u.all.String(), u.text) {
		u.cancel()
	}
	return len(p), nil
}

// TestNamedPipes: a command that reads from a pipe without a writer says so, and ends at the
// first Ctrl-C.
func TestNamedPipes(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("table", "create", "t", "--schema", "a int64").ok("table t exists, version 1, 1 column")
	pipe := filepath.Join(c.dir, "x.csv")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"ingest", "new", pipe, "--create"},
		{"ingest", "t", pipe},
		{"ingest", "t", pipe, "--explain"},
		{"table", "list", "--cert", pipe},
		{"table", "list", "--token", "@" + pipe, "--ca", pipe},
		{"server", "--config", pipe},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		errs := &untilSaid{text: "x.csv is a named pipe: waiting", cancel: cancel}
		code := run(ctx, args, terminal{
			stdin:  strings.NewReader(""),
			stdout: &bytes.Buffer{},
			stderr: errs,
			getenv: func(name string) string { return c.env[name] },
		})
		if want := fault.ExitCode(fault.Errorf(fault.Canceled, "")); code != want {
			t.Errorf("tarn %s: status %d; want %d: %s", strings.Join(args, " "), code, want, errs.all.String())
		}

		w, err := os.OpenFile(pipe, os.O_WRONLY, 0) // ends the system call that the command has left behind
		if err != nil {
			t.Fatal(err)
		}
		w.Close()
	}

	// because x.csv may still have a reader that was left behind, and it would take the rows
	other := filepath.Join(c.dir, "y.csv")
	if err := syscall.Mkfifo(other, 0o600); err != nil {
		t.Fatal(err)
	}
	go os.WriteFile(other, []byte("a\n1\n2\n"), 0)
	c.run("ingest", "t", other).matches("2 rows")
}

// TestTerminalStaysSafe: names of files, columns and tables, and values, come from others.
func TestTerminalStaysSafe(t *testing.T) {
	t.Parallel()
	const evil = "\x1b]0;pwned\x07"
	c := newCLI(t)
	c.env["TARN_OUTPUT"] = "table"
	c.write("e"+evil+".csv", "a,"+evil+"c\nx,y"+evil+"\n")
	c.write("bad.csv", "a,b\n1,2\n"+evil+",3\n")
	file := "@e" + evil + ".csv"
	for _, args := range [][]string{
		{"ingest", "e", file, "--create"},
		{"ingest", "e", file, "--explain"},
		{"ingest", "e", file, "--atomic"},
		{"ingest", "e", "@bad.csv"},
		{"ingest", "n", "@bad.csv", "--create", "--types", "a=int64"},
		{"ingest", "none" + evil, file},
		{"table", "show", "e"},
		{"table", "show", evil},
		{"query", "SELECT * FROM e"},
		{"query", "SELECT " + evil},
		{"query", "--explain", "SELECT a FROM e WHERE a = '" + evil + "'"},
		{"segment", "list", "e"},
		{"status"},
		{evil},
		{"status", "--" + evil},
	} {
		r := c.run(args...)
		if i := strings.IndexAny(r.out+r.err, "\x1b\x07"); i >= 0 {
			t.Errorf("%q: control characters in the output:\n%q", args, r.out+r.err)
		}
	}
	// for programs
	c.run("query", "SELECT * FROM e", "--output", "csv").ok("a," + evil + "c\nx,y" + evil + "\nx,y" + evil)
}

// TestNullColumnOfArrowFile: pandas writes a column whose values are all None with the type null.
func TestNullColumnOfArrowFile(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := arrow.NewSchema(
		[]arrow.Field{{Name: "a", Type: arrow.PrimitiveTypes.Int64}, {Name: "n", Type: arrow.Null, Nullable: true}},
		nil,
	)
	a := array.NewInt64Builder(memory.DefaultAllocator)
	a.AppendValues([]int64{1, 2}, nil)
	var file bytes.Buffer
	w := ipc.NewWriter(&file, ipc.WithSchema(s))
	err := errors.Join(w.Write(array.NewRecordBatch(s, []arrow.Array{a.NewArray(), array.NewNull(2)}, 2)), w.Close())
	if err != nil {
		t.Fatal(err)
	}
	c.write("none.arrow", file.String())
	c.run("ingest", "none", "@none.arrow", "--create").matches("2 rows")
	c.run("ingest", "none", "@none.arrow").matches("2 rows")
	c.run("query", "SELECT count(*), sum(a), count(n) FROM none", "--output", "csv").matches("4,6,0")
}

// TestEmptyListsOfArrowFile: pandas writes a column whose lists are all empty as list<null>.
func TestEmptyListsOfArrowFile(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	lists := array.NewListBuilder(memory.DefaultAllocator, arrow.Null)
	lists.Append(true)
	column := lists.NewArray()
	s := arrow.NewSchema([]arrow.Field{{Name: "l", Type: column.DataType(), Nullable: true}}, nil)
	var file bytes.Buffer
	w := ipc.NewWriter(&file, ipc.WithSchema(s))
	if err := errors.Join(w.Write(array.NewRecordBatch(s, []arrow.Array{column}, 1)), w.Close()); err != nil {
		t.Fatal(err)
	}
	c.write("empty.arrow", file.String())
	c.write("full.json", `{"l":[{"x":1}]}`)
	c.run("ingest", "t", "@empty.arrow", "@full.json", "--create").matches("2 rows from 2 files")
	c.run("table", "show", "t").matches(`STRUCT\(x BIGINT\)\[\]`)
}
