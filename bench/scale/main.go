// Command scale computes the tables of docs/internals/scale.md: how Tarn behaves at 10, 100 and 1,000 nodes and at an
// exabyte. It runs the real code where possible (placement, the catalog's state and its encoding, gossip's settings)
// and uses formulas elsewhere.
//
//	go run ./bench/scale                        prints all tables; how long each took goes to stderr
//	go run ./bench/scale -nodes 100             leaves larger clusters out of the simulation of placement
//	go run ./bench/scale -write docs/internals/scale.md   puts the tables in their places in the page
//
// Everything is computed from fixed seeds: the output is reproducible, except for memory sizes, which depend on the Go
// release.
package main

import (
	"flag"
	"fmt"
	"os"
	"time"
)

func main() {
	nodes := flag.Int("nodes", 1000, "simulate placement for clusters of up to this many nodes")
	page := flag.String("write", "", "write the tables into this Markdown file instead of printing them")
	only := flag.String("only", "", "compute only this section, such as metadata")
	flag.Parse()
	if err := run(*nodes, *page, *only); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func run(nodes int, page, only string) error {
	tables := map[string]table{}
	for _, s := range sections(nodes) {
		if only != "" && s.name != only {
			continue
		}
		start := time.Now()
		made, err := s.tables()
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %v\n", s.name, time.Since(start).Round(time.Millisecond))
		for _, t := range made {
			tables[t.name] = t
			if page == "" {
				fmt.Printf("%s\n\n%s\n", t.name, t)
			}
		}
	}
	if page == "" {
		return nil
	}
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	filled, err := fill(string(text), tables)
	if err != nil {
		return err
	}
	return os.WriteFile(page, []byte(filled), 0o644)
}

// section computes the tables for one part of scale.md.
type section struct {
	name   string
	tables func() ([]table, error)
}

func sections(nodes int) []section {
	return []section{
		{"placement", func() ([]table, error) { return placementTables(upTo(nodes)) }},
		{"repair", repairTables},
		{"nines", ninesTables},
		{"metadata", metadataTables},
		{"gossip", gossipTables},
	}
}
