package gateway

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestIcebergNameIsNoNearMiss(t *testing.T) {
	l := newTestLake(t)
	l.script("CREATE SCHEMA shop; CREATE TABLE shop.a (n BIGINT); CREATE TABLE shop.b (n BIGINT)")
	commit := func(c wire.IcebergChange) error {
		req := wire.IcebergCommit{Tables: []wire.IcebergChange{c}}
		return rpc.Do(t.Context(), l.admin, wire.ActionIcebergCommit, req)
	}
	fields := []schema.Field{{Name: "n", Type: kit.Must(schema.ParseType("BIGINT"))}}
	namespace := wire.ChangeSchema{Name: "Shop", Create: true}
	create := wire.CreateTable{Name: "shop.A", Fields: fields}
	_, stageErr := rpc.Call(t.Context(), l.admin, wire.ActionIcebergStage, create)

	for what, err := range map[string]error{
		"create":    commit(wire.IcebergChange{Name: create.Name, Create: &create}),
		"stage":     stageErr,
		"rename":    commit(wire.IcebergChange{Name: "shop.b", Alter: []wire.AlterTable{{RenameTo: "shop.A"}}}),
		"namespace": rpc.Do(t.Context(), l.admin, wire.ActionIcebergNamespace, namespace),
	} {
		if err == nil || !strings.Contains(err.Error(), "differs only in case") {
			t.Errorf("%s: got %v, want a refusal of the name", what, err)
		}
	}
}
