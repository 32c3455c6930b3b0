package charset_test

import (
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/tarnlake/tarn/format/files/source/charset"
)

func ExampleNewReader() {
	name, known := charset.Find("Latin-1")
	if !known {
		log.Fatal("unknown encoding")
	}
	r, err := charset.NewReader(strings.NewReader("caf\xe9"), name)
	if err != nil {
		log.Fatal(err)
	}

	text, err := io.ReadAll(r)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s (%s)\n", text, name)
	// Output: café (windows-1252)
}
