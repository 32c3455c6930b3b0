package fault_test

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
)

func ExampleError() {
	missing := fault.Errorf(fault.TableNotFound, "there is no table %q", "ordres").WithHint("tarn table list")
	err := fmt.Errorf("reading: %w", missing)

	fmt.Println(fault.IsCode(err, fault.TableNotFound), fault.ExitCode(err))
	fmt.Println(fault.FromError(err).Hint)
	// Output:
	// true 4
	// tarn table list
}
