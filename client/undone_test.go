package client_test

import (
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

// TestIsUndone follows the rows of version 2 through rollbacks. A history has the target of each version from 3 on; 0: no rollback.
func TestIsUndone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		targets []int64
		want    bool
	}{
		{nil, false}, {[]int64{1}, true}, {[]int64{0, 2}, false}, {[]int64{1, 2}, false}, {[]int64{1, 0, 0, 4}, true}, {[]int64{1, 2, 3}, true},
	} {
		history := []wire.Commit{{Version: 1}, {Version: 2}}
		for i, to := range c.targets {
			commit := wire.Commit{Version: int64(3 + i)}
			if to > 0 {
				commit.Operation = "rollback"
				commit.Detail = fmt.Sprintf("to version %d", to)
			}
			history = append(history, commit)
		}
		if got := client.IsUndone(history, 2); got != c.want {
			t.Errorf("after rollbacks to %v: %t; want %t", c.targets, got, c.want)
		}
	}
}
