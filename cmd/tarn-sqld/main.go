// Tarn-sqld runs in DuckDB the SQL that a node's own engine does not support, such as joins. A node starts it on
// demand, as one child process for each user; see package worker.
//
// Operators run it as a server for PostgreSQL clients, which sends all statements to the nodes:
//
//	tarn-sqld serve --listen 127.0.0.1:5432 --addr 127.0.0.1:7460
package main

import (
	"flag"
	"fmt"
	"os"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/worker"
	"github.com/tarnlake/tarn/internal/failpoint"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		os.Exit(serveCommand(os.Args[2:]))
	}

	spillDir := flag.String("spill-dir", "", "`DIR` for spilling data that does not fit in memory")
	encryptSpill := flag.Bool("encrypt-spill", false, "fail a statement rather than spill data in plain text")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "To serve PostgreSQL clients, see: tarn-sqld serve --help\n"+
			"A node starts tarn-sqld itself, with these flags:")
		flag.PrintDefaults()
	}
	flag.Parse()
	worker.Main(duck.Options{
		SpillDir:     *spillDir,
		EncryptSpill: *encryptSpill,
		Unchecked:    failpoint.On(failpoint.SkipStatementCheck),
	})
}
