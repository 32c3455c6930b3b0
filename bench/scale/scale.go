// Package scale computes the tables of docs/internals/scale.md: how Tarn behaves at 10, 100 and 1,000 nodes and at an
// exabyte. It runs the real code where possible (placement, the catalog's state and its encoding, gossip's settings)
// and uses formulas elsewhere.
//
// Everything is computed from fixed seeds: the output is reproducible, except for memory sizes, which depend on the Go
// release.
package scale

import (
	"fmt"
	"os"
	"time"
)

// Compute writes the tables into a Markdown page, or prints them if page is empty. It simulates placement for clusters
// of up to the given number of nodes.
func Compute(nodes int, page string) error {
	tables := map[string]table{}
	for _, s := range sections(nodes) {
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
