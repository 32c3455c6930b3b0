// Command lint checks the project's vocabulary and style rules, and prints code metrics. `make lint` and `make figures`
// run it.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	root := flag.String("tree", ".", "`directory` with the source to read")
	base := flag.String("base", "", "`directory` of an older checkout, for a second column of figures")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "usage: lint [-tree DIR] [-base DIR] check|figures")
		flag.PrintDefaults()
	}
	flag.Parse()

	var err error
	switch flag.Arg(0) {
	case "check":
		err = check(*root)
	case "figures":
		err = printFigures(*base, *root)
	default:
		flag.Usage()
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// check prints the rule violations, one per line.
func check(root string) error {
	t, err := readTree(root)
	if err != nil {
		return err
	}
	r, err := parseRules(rulesText)
	if err != nil {
		return err
	}

	findings := t.checkNames(r)
	findings = append(findings, t.checkProse(r)...)
	findings = append(findings, t.checkInitialisers()...)
	findings = append(findings, t.checkParallel(r)...)

	for _, f := range findings {
		fmt.Println(f)
	}
	if len(findings) > 0 {
		return fmt.Errorf("%d findings; the rules are in %s", len(findings), rulesFile)
	}
	return nil
}
