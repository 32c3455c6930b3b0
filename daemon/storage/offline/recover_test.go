package offline

import (
	"errors"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
)

func TestCheckReplica(t *testing.T) {
	state := catalog.NewState()
	for name, c := range map[string]struct {
		replica replica.Contents
		want    fault.Code
	}{
		"usable":        {replica.Contents{State: state, Node: "n", Cluster: "c", Last: 1}, ""},
		"damaged":       {replica.Contents{Problems: []error{errors.New("gap")}}, fault.Corrupt},
		"other node":    {replica.Contents{State: state, Node: "x", Cluster: "c", Last: 1}, fault.Conflict},
		"other cluster": {replica.Contents{State: state, Node: "n", Cluster: "x", Last: 1}, fault.Conflict},
		"empty":         {replica.Contents{State: state, Node: "n", Cluster: "c"}, fault.InvalidArgument},
	} {
		err := checkReplica(&c.replica, nodedir.Identity{Node: "n", Cluster: "c"})
		if (err == nil) != (c.want == "") || (err != nil && !fault.IsCode(err, c.want)) {
			t.Errorf("%s: got %v; want code %q", name, err, c.want)
		}
	}
}

func TestConfirmationNeedsClusterID(t *testing.T) {
	for typed, ok := range map[string]bool{"c1": true, "c": false, "": false, "yes": false} {
		err := checkConfirmation(func(RecoveryPlan) (string, error) { return typed, nil }, RecoveryPlan{Cluster: "c1"})
		if (err == nil) != ok {
			t.Errorf("%q: %v", typed, err)
		}
	}
}
