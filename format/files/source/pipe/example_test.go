package pipe_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/format/files/source/pipe"
	"golang.org/x/sys/unix"
)

func ExampleOpen() {
	dir, err := os.MkdirTemp("", "tarn-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "rows.csv")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		log.Fatal(err)
	}
	go os.WriteFile(path, []byte("id,country\n"), 0) // usually another process

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	file, err := pipe.Open(ctx, path, func() { log.Printf("%s has no writer yet", path) })
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()

	text, err := io.ReadAll(file)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(string(text))
	// Output: id,country
}
