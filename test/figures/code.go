package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
)

const (
	listed    = 6  // entries in each ranking
	longLines = 70 // a longer function is counted as long
)

// codeFigures computes code metrics, excluding tests and generated files.
func (t *tree) codeFigures() []figure {
	perPackage := map[string]int{}
	exported := map[string]int{}
	hidden := 0
	parallel := 0
	most := 0
	var lengths []int
	longest := figure{name: "  longest"}
	for _, s := range t.files {
		if s.test() {
			continue
		}
		perPackage[s.pkg()]++
		exported[s.pkg()] += exportedNames(s.code)
		hidden += len(initialisers(s.code))
		parallel += len(parallels(s.code))

		for _, d := range s.code.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			from := t.fset.Position(f.Pos()).Line
			n := t.fset.Position(f.End()).Line - from + 1
			if n > most {
				most = n
				longest.value = fmt.Sprintf("%d  %s:%d %s", n, s.name, from, f.Name.Name)
			}
			lengths = append(lengths, n)
		}
	}

	figures := slices.Concat(t.lineFigures(), functionFigures(lengths), []figure{longest})
	figures = append(figures, top("files of a package", perPackage, listed)...)
	figures = append(figures, top("exported names of a package", exported, listed)...)
	figures = append(figures, t.methodFigures()...)
	return append(figures,
		figure{"initialisers that change state", fmt.Sprint(hidden)},
		figure{"parallel assignments", fmt.Sprint(parallel)},
		figure{"  per 1,000 lines of functions", fmt.Sprintf("%.1f", perThousand(parallel, sum(lengths)))})
}

func functionFigures(lengths []int) []figure {
	if len(lengths) == 0 {
		return nil
	}
	slices.Sort(lengths)
	fit, _ := slices.BinarySearch(lengths, longLines+1)
	over := len(lengths) - fit
	return []figure{
		{"functions", fmt.Sprint(len(lengths))},
		{"  lines, median", fmt.Sprint(lengths[len(lengths)/2])},
		{"  lines, 90th percentile", fmt.Sprint(lengths[len(lengths)*9/10])},
		{
			fmt.Sprintf("  over %d lines", longLines),
			fmt.Sprintf("%d (%.2f %%)", over, perThousand(over, len(lengths))/10),
		},
	}
}

func perThousand(part, whole int) float64 { return 1000 * float64(part) / float64(max(whole, 1)) }

func sum(all []int) int {
	total := 0
	for _, n := range all {
		total += n
	}
	return total
}

// exportedNames counts the types, functions, constants and variables that a file exports; not methods and fields.
func exportedNames(code *ast.File) int {
	n := 0
	ast.Inspect(code, func(x ast.Node) bool {
		var names []*ast.Ident
		switch x := x.(type) {
		case *ast.FuncDecl:
			if x.Recv == nil && x.Name.IsExported() {
				n++
			}
			return false
		case *ast.TypeSpec:
			names = []*ast.Ident{x.Name}
		case *ast.ValueSpec:
			names = x.Names
		default:
			return true
		}
		for _, id := range names {
			if id.IsExported() {
				n++
			}
		}
		return false
	})
	return n
}

// lineFigures counts lines, including comments and blank lines.
func (t *tree) lineFigures() []figure {
	lines := map[bool]int{}
	for _, s := range t.files {
		lines[s.test()] += t.fset.File(s.code.Pos()).LineCount()
	}
	return []figure{{"lines of code", fmt.Sprint(lines[false])}, {"lines of tests", fmt.Sprint(lines[true])}}
}

// methodFigures lists the types with the most methods.
func (t *tree) methodFigures() []figure {
	methods := map[string]int{}
	for _, s := range t.files {
		for _, d := range s.code.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && !s.test() {
				methods[s.pkg()+"."+receiver(f.Recv.List[0].Type)]++
			}
		}
	}
	return top("methods per type", methods, listed)
}

// receiver returns a method's receiver type name, without pointer and type parameters.
func receiver(t ast.Expr) string {
	name, _, _ := strings.Cut(types.ExprString(t), "[")
	return strings.TrimPrefix(name, "*")
}

// top lists the largest counts, largest first.
func top(title string, counts map[string]int, places int) []figure {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})

	figures := []figure{{name: title}}
	for i := range places {
		f := figure{name: fmt.Sprintf("  %d.", i+1)}
		if i < len(names) {
			f.value = fmt.Sprintf("%d  %s", counts[names[i]], names[i])
		}
		figures = append(figures, f)
	}
	return figures
}
