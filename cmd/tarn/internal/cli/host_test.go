package cli

import (
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
)

// TestHostPlaceholders: on other systems, each command of Linux exists, and says why it does not run.
func TestHostPlaceholders(t *testing.T) {
	newRoot := func() *cobra.Command {
		root := &cobra.Command{Use: "tarn"}
		root.AddCommand(&cobra.Command{Use: "cluster"}, &cobra.Command{Use: "disk"})
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		return root
	}
	term := &terminal{getenv: noEnv}
	linux := newRoot()
	addHostCommands(linux, &connection{term: term}, &output{terminal: term})
	other := newRoot()
	addHostPlaceholders(other)

	for _, path := range [][]string{nil, {"cluster"}, {"disk"}} {
		want, _, _ := linux.Find(path)
		got, _, _ := other.Find(path)
		if !slices.Equal(commandNames(got), commandNames(want)) {
			t.Errorf("%s has %q; on Linux it has %q", got.CommandPath(), commandNames(got), commandNames(want))
		}
	}

	other.SetArgs([]string{"cluster", "init", "--dir", "lake"})
	err := other.Execute()
	if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "tarn cluster init needs Linux") {
		t.Errorf("got %v", err)
	}
}

// TestPortableImports finds the most likely break of the other systems without compiling for them, which the suite
// platforms does.
func TestPortableImports(t *testing.T) {
	t.Parallel()
	list := exec.Command("go", "list", "-deps", ".")
	list.Env = append(os.Environ(), "GOOS=windows")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"daemon/catalog", "fuse", "tiering", "internal/share", "internal/inherit"} {
		if slices.Contains(strings.Fields(string(out)), "github.com/tarnlake/tarn/"+name) {
			t.Errorf("the build for Windows imports %s, which needs Linux", name)
		}
	}
}
