package purges

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

func TestEachTableKindHasPurgeRule(t *testing.T) {
	for _, traits := range tablekind.All() {
		if _, isDeclared := tablePurgeRules[traits.Kind]; !isDeclared {
			t.Errorf("tablePurgeRules lacks the kind %s", traits.Kind)
		}
	}
}

func TestUndeclaredTableKindKeepsPurgeOpen(t *testing.T) {
	e := Erasure{Table: "t", Column: "email", Names: []string{"email"}, Targets: []Target{{Table: 1}}}
	suspects := e.SuspectsIn([]Relative{{ID: 2, TableDefinition: tabledef.TableDefinition{Name: "u", Kind: "future"}}})
	if len(suspects) != 1 || suspects[0].Problem == "" {
		t.Errorf("got the suspects %+v; want table 2 with a problem", suspects)
	}
}
