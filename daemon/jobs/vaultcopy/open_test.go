package vaultcopy

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/tiering/vault"
)

// TestOwnership checks the guards against a wrong or unmounted vault directory.
func TestOwnership(t *testing.T) {
	v, err := vault.Open(vault.Dir(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		cluster   string
		isNew, ok bool
	}{{"a", false, false}, {"a", true, true}, {"a", false, true}, {"b", false, false}, {"b", true, false}} {
		if err := Claim(v, step.cluster, step.isNew); step.ok && err != nil || !step.ok && !fault.IsCode(err, fault.Conflict) {
			t.Errorf("claim %d, %+v: %v", i, step, err)
		}
	}

	id, err := Identify(v)
	if again, _ := Identify(v); err != nil || id == "" || again != id {
		t.Fatalf("ids %q and %q, %v; want one stable id", id, again, err)
	}
	for wanted, ok := range map[string]bool{id: true, "": true, "other": false} {
		if err := checkID(v, catalog.Vault{ID: wanted}); (err == nil) != ok {
			t.Errorf("expecting id %q: %v", wanted, err)
		}
	}
}
