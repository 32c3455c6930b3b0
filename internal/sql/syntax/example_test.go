package syntax_test

import (
	"fmt"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func ExampleSplit() {
	for _, s := range syntax.Split("BEGIN; SELECT ';' FROM orders -- all") {
		fmt.Println(s.Tokens[0].Is("select"), s.String())
	}
	// Output:
	// false BEGIN
	// true SELECT ';' FROM orders
}
