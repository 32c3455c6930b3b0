package credential_test

import (
	"fmt"

	"github.com/tarnlake/tarn/api/credential"
)

func ExampleRole_May() {
	fmt.Println(credential.Writer.May(credential.Reader), credential.Writer.May(credential.Admin))
	// Output: true false
}
