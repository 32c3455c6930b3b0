package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// loadJSON loads a file for each text into table t.
func loadJSON(r *testnode.Node, opts load.Options, texts ...string) error {
	opts.Table = "t"
	for _, text := range texts {
		path := filepath.Join(r.T.TempDir(), "rows.json")
		kit.NoError(r.T, os.WriteFile(path, []byte(text), 0o600))
		opts.Files = append(opts.Files, path)
	}
	_, err := kit.Must(load.Open(r.T.Context(), r.Client, opts)).Run(r.T.Context())
	return err
}

// TestLoadBesideEvolution changes the column after a load has read its type, and before it sends its rows.
func TestLoadBesideEvolution(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, own, other, want string }{
		{"VARCHAR", `"17"`, `17`, `"17"`},
		{"STRUCT(a VARCHAR)", `{"a":"[1]"}`, `{"a":1}`, `{"a":"[1]"}`},
		{"BIGINT", `9007199254740993`, `true`, `9007199254740993`},
	} {
		for _, evolves := range []bool{true, false} {
			r := testnode.StartWithDisks(t, 1)
			r.Query("CREATE TABLE t (id INT, c " + c.column + " INFERRED)")
			opts := load.Options{Evolve: evolves, OnRead: func(string, *source.Source) {
				kit.NoError(t, loadJSON(r, load.Options{Evolve: true}, `{"id":2,"c":`+c.other+"}"))
			}}
			err := loadJSON(r, opts, `{"id":1,"c":`+c.own+"}")
			if !evolves {
				r.WantCode(err, fault.SchemaMismatch)
				continue
			}
			kit.NoError(t, err)
			r.Want("SELECT c FROM t WHERE id = 1", c.want)
		}
	}
}

// TestCreateAgreesWithEvolution has files whose samples conflict: a column that CSV has too becomes text.
func TestCreateAgreesWithEvolution(t *testing.T) {
	t.Parallel()
	for _, evolves := range []bool{false, true} {
		r := testnode.StartWithDisks(t, 1)
		csv := filepath.Join(t.TempDir(), "rows.csv")
		kit.NoError(t, os.WriteFile(csv, []byte("id,shared\n1,x\n"), 0o600))
		kit.NoError(t, loadJSON(r, load.Options{Create: true, Evolve: evolves, Files: []string{csv}},
			`{"id":2,"shared":17,"big":9007199254740993}`, `{"id":3,"big":1e300}`))
		r.Want("SELECT shared, big FROM t ORDER BY id", "x|null 17|9007199254740993 (null)|1e300")
	}
}

func TestEvolutionFitsAllFiles(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id INT, c BIGINT INFERRED)")
	kit.NoError(t, loadJSON(r, load.Options{Evolve: true}, `{"id":1,"c":9007199254740993}`, `{"id":2,"c":0.5}`))
	r.Want("SELECT c FROM t ORDER BY id", "9007199254740993 0.5")
}

func TestLoadKeepsKeysOfHiddenRowsOutOfTheSchema(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE t (id INT, fixed STRUCT(a BIGINT));
		ALTER TABLE t ENABLE ROW LEVEL SECURITY;
		ALTER TABLE t ADD u STRUCT(a BIGINT) INFERRED`)
	evolve := load.Options{Evolve: true}
	kit.NoError(t, loadJSON(r, evolve, `{"id":1,"u":{"ana@x.org":1},"to":{"bob@x.org":2},"city":"Rome"}`))
	r.Want(`SELECT u, "to", city FROM t`, `{"ana@x.org":1}|{"bob@x.org":2}|Rome`)

	err := loadJSON(r, evolve, `{"id":2,"fixed":{"eve@x.org":3}}`)
	kit.WantEqual(t, "state", fault.FromError(err).State, fault.NotInPrerequisiteState)
	if definition := r.Query("SHOW CREATE TABLE t")[0]; strings.Contains(definition, "@") {
		t.Errorf("the schema has a key: %s", definition)
	}
}

func TestRollbackNeedsValuesToFit(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll("CREATE TABLE t (c BIGINT); INSERT INTO t VALUES (1)")
	fits := r.VersionOf("t")
	r.Query("INSERT INTO t VALUES (9007199254740993)")
	misfits := r.VersionOf("t")
	r.RunAll("TRUNCATE t; ALTER TABLE t ALTER c TYPE DOUBLE")

	rollBack := func(to int64) error {
		req := wire.RollbackTable{Name: "t", To: expr.At{Version: to}}
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionRollback, req)
		return err
	}
	err := rollBack(misfits)
	r.WantCode(err, fault.InvalidArgument)
	kit.WantEqual(t, "hint", fault.FromError(err).Hint, fmt.Sprint("tarn table clone t NEW --at ", misfits))
	kit.NoError(t, rollBack(fits))
	r.Want("SELECT c FROM t", "1")
}
