package inherit_test

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"

	"github.com/tarnlake/tarn/internal/inherit"
)

// The child is a shell here. A child in Go calls inherit.Conn(3), and serves the connection with
// inherit.Listener.
func ExamplePair() {
	ours, theirs, err := inherit.Pair()
	if err != nil {
		log.Fatal(err)
	}
	defer ours.Close()

	child := exec.Command("sh", "-c", "echo hello >&3")
	child.ExtraFiles = []*os.File{theirs}
	if err := child.Run(); err != nil {
		log.Fatal(err)
	}
	theirs.Close()

	text, err := io.ReadAll(ours)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(string(text))
	// Output: hello
}
