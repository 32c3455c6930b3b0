package syntax_test

import (
	"fmt"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func ExampleSplit() {
	for _, s := range syntax.Split("BEGIN; SELECT ';' FROM orders -- all") {
		fmt.Println(s.IsQuery(), s.String())
	}
	// Output:
	// false BEGIN
	// true SELECT ';' FROM orders
}

func ExampleRewrite() {
	tree := syntax.First("select price * 2 as twice  from orders").Tree()
	tree = syntax.Rewrite(tree, func(n syntax.Node) syntax.Node {
		if column, ok := n.(*syntax.ColumnRef); ok && column.Path.Is("price") {
			return syntax.NewBinary(syntax.NewColumn("net"), "+", syntax.NewColumn("sales tax"))
		}
		return n
	})
	fmt.Println(syntax.Format(tree))
	// Output: select (net + "sales tax") * 2 as twice  from orders
}
