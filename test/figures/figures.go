package main

import (
	"fmt"
	"io"
	"os"
	"text/tabwriter"
)

// A figure is one code metric: a line of the report.
type figure struct {
	name  string
	value string
}

// printFigures prints a checkout's code metrics, beside the metrics of an older checkout if base is given.
func printFigures(base, root string) error {
	now, err := measure(root)
	if err != nil {
		return err
	}
	if base == "" {
		return printColumns(os.Stdout, now)
	}

	before, err := measure(base)
	if err != nil {
		return err
	}
	before = append([]figure{{value: "before"}}, before...)
	now = append([]figure{{value: "now"}}, now...)
	return printColumns(os.Stdout, before, now)
}

// printColumns prints the metrics of one or more checkouts as aligned columns. All must have the same metric names.
func printColumns(w io.Writer, trees ...[]figure) error {
	out := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	for i, f := range trees[0] {
		fmt.Fprint(out, f.name)
		for _, figures := range trees {
			fmt.Fprint(out, "\t", figures[i].value)
		}
		fmt.Fprintln(out)
	}
	return out.Flush()
}

func measure(root string) ([]figure, error) {
	t, err := readTree(root)
	if err != nil {
		return nil, err
	}
	figures := t.codeFigures()
	built, err := buildFigures(root)
	return append(figures, built...), err
}
