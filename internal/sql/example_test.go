package sql_test

import (
	"fmt"
	"log"

	"github.com/tarnlake/tarn/internal/sql"
)

func ExampleParse() {
	q, err := sql.Parse("select year(ts) y, count(*) from orders group by y limit 3")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(q.Table, *q.Limit)
	fmt.Println(sql.Format(q))
	// Output:
	// orders 3
	// SELECT year(ts) AS y, count(*) FROM orders GROUP BY y LIMIT 3
}
