// Command dist generates the man pages and the third-party notices of the packages. deploy/package/build.sh runs it.
//
//	dist man BIN DIR VERSION    writes a page to DIR for each command of the programs in BIN
//	dist notices DIR…           prints the licenses of all code that the main packages in DIR… link
package main

import (
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 4 && args[0] == "man":
		return manual{bin: args[1], dir: args[2], version: args[3]}.write()
	case len(args) > 1 && args[0] == "notices":
		return writeNotices(os.Stdout, args[1:])
	}
	return fmt.Errorf("usage: dist man BIN DIR VERSION, or dist notices DIR…")
}
