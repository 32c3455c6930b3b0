package wire_test

import (
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
)

// An action declares the role that its caller needs.
func ExampleAction() {
	fmt.Println(wire.ActionExpire.Name, wire.ActionExpire.Role)
	// Output: tarn.table.expire admin
}
