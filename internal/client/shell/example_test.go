package shell_test

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/shell"
)

func ExampleShell_RunScript() {
	// with a Client, also for statements
	s := shell.New(shell.Options{Printer: sink.Printer{Out: os.Stdout, Format: "table"}})
	err := s.RunScript(context.Background(), "report.sql", strings.NewReader("\\timing on\n\\graph\n"))
	fmt.Println(err)
	// Output:
	// Timing is on.
	// report.sql:2: unknown command \graph
	//   try: \? lists the commands
}
