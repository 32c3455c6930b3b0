package dialect_test

import (
	"fmt"
	"log"

	"github.com/tarnlake/tarn/format/files/source/dialect"
)

func ExampleFind() {
	file := []byte("Cities in 2024\n\ncity;people\n'Oslo';717710\n'Rome; Italy';2746984\n")
	table, err := dialect.Find(file, true, dialect.Options{
		Look: func(text []byte) dialect.Look { return dialect.LookOfText(string(text)) },
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("delimiter %c, quote %c, header %t in line %d\n", table.Delimiter, table.Quote, table.Header, table.Line)

	rows := dialect.NewSample(file[table.Start:], true, table.Dialect)
	for row, ok := rows.Next(); ok; row, ok = rows.Next() {
		fmt.Printf("%s\n", row.Fields[0].Text)
	}
	// Output:
	// delimiter ;, quote ', header true in line 3
	// city
	// Oslo
	// Rome; Italy
}
