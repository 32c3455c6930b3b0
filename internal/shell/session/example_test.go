package session_test

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/internal/shell/session"
)

func ExampleSession_Transact() {
	s := session.New(nil) // with a Client, also for BEGIN
	done, err := s.Transact(context.Background(), "SELECT 1")
	fmt.Println(done, err)
	// Output: false <nil>
}
