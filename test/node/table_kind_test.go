package node_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc/metadata"
)

// kindCase creates a table of one kind, and lists the names in kindOperations that must succeed on it. All others must
// be refused. The lists are written by hand, so that a mistake in a declaration is not repeated here.
type kindCase struct {
	create  func(f *kindFixture, schema string) (parent string)
	suffix  string
	allowed string
}

var kindCases = map[wire.TableKind]kindCase{
	wire.KindTable: {createdBy(plainTableSQL), "", "insert delete copy iceberg files position rename columns " +
		"options comment feed drop undrop clone restore rollback version hold grant"},
	wire.KindTypedTopic: {createdBy(typedTopicSQL), "", "insert delete produce copy iceberg files position rename " +
		"columns options comment feed drop undrop clone restore rollback version hold grant"},
	wire.KindTopic: {createdBy("CREATE TABLE %s.t WITH (topic = 'raw')"), "",
		"delete produce files rename options comment drop undrop clone restore version hold grant"},
	wire.KindMaterializedView: {createdBy(additiveViewSQL), "",
		"files rename options refresh comment feed drop undrop clone restore hold grant"},
	wire.KindTemporary: {(*kindFixture).createTemporary, "",
		"insert delete files position rename columns options comment drop clone rollback"},
	wire.KindSyncState: {(*kindFixture).createSyncState, "",
		"insert delete files position options comment drop undrop clone restore hold grant"},
	wire.KindSystem: {(*kindFixture).createSystem, "", "files clone hold"},
	wire.KindBucket: {(*kindFixture).createBucket, "", "objects options comment feed drop undrop hold grant"},

	wire.KindTopicLog:       {createdBy(typedTopicSQL), "$log", "delete files undrop clone restore hold"},
	wire.KindTopicRejects:   {createdBy(typedTopicSQL), "$rejects", "delete files undrop clone restore hold"},
	wire.KindLoadHistory:    {createdBy(loadedTableSQL), "$files", "delete files undrop clone restore hold"},
	wire.KindFeed:           {createdBy(feedTableSQL), "$changes", "files undrop clone restore hold"},
	wire.KindViewState:      {createdBy(additiveViewSQL), "$state", "files undrop clone restore hold"},
	wire.KindBucketVersions: {(*kindFixture).createBucket, "$versions", "hold"},
	wire.KindBucketUploads:  {(*kindFixture).createBucket, "$uploads", "hold"},
	wire.KindBucketParts:    {(*kindFixture).createBucket, "$parts", "hold"},
	wire.KindBucketChunks:   {(*kindFixture).createBucket, "$chunks", "hold"},
}

const (
	kindColumns     = " (id INT, n INT)"
	plainTableSQL   = "CREATE TABLE %[1]s.t" + kindColumns
	typedTopicSQL   = plainTableSQL + " WITH (topic = 'json')"
	feedTableSQL    = plainTableSQL + " WITH (changes = '1 day')"
	loadedTableSQL  = plainTableSQL + "; COPY %[1]s.t FROM 's3://photos/rows.csv'"
	additiveViewSQL = "CREATE MATERIALIZED VIEW %s.t AS SELECT id, sum(n) AS n FROM source GROUP BY id"

	kindSession transport.SessionKey = "user:one"
)

// kindOperation has the ways in which a client can ask for an operation.
type kindOperation struct {
	name            string
	isTransactional bool

	// statements have the placeholders {table}, {column} for the table's last column that is no string, and {new} for
	// an unused name.
	statements []string
	call       kindCommand // nil: none
}

var kindOperations = map[tablekind.Operation]kindOperation{
	tablekind.Insert: {"insert", true, []string{
		"INSERT INTO {table} SELECT * FROM {table}",
		"UPDATE {table} SET {column} = NULL",
	}, (*kindFixture).appendRow},
	tablekind.AlterColumns: {"columns", true, []string{
		"ALTER TABLE {table} ADD COLUMN {new} INT",
		"ALTER TABLE {table} DROP COLUMN {column}",
		"ALTER TABLE {table} RENAME COLUMN {column} TO {new}",
		"ALTER TABLE {table} ALTER COLUMN {column} TYPE VARCHAR",
		"ALTER TABLE {table} ALTER COLUMN {column} SET NOT NULL",
		"ALTER TABLE {table} ADD CHECK ({column} IS NOT NULL)",
	}, nil},
	tablekind.Comment: {"comment", true, []string{
		"COMMENT ON TABLE {table} IS 'text'",
		"COMMENT ON COLUMN {table}.{column} IS 'text'",
	}, nil},
	tablekind.Grant: {"grant", false, []string{
		"GRANT ALL ON {table} TO ana",
		"ALTER TABLE {table} OWNER TO ana",
		"CREATE POLICY {new} ON {table} USING (true)",
	}, nil},
	tablekind.Delete:        {"delete", true, []string{"DELETE FROM {table}", "TRUNCATE {table}"}, nil},
	tablekind.Rename:        {"rename", true, []string{"ALTER TABLE {table} RENAME TO {new}"}, nil},
	tablekind.AlterOptions:  {"options", true, []string{"ALTER TABLE {table} SET (profile = 'fast')"}, nil},
	tablekind.AddFeed:       {"feed", true, []string{"ALTER TABLE {table} SET (changes = '2 days')"}, nil},
	tablekind.Copy:          {"copy", false, []string{"COPY {table} FROM 's3://photos/rows.csv'"}, nil},
	tablekind.Clone:         {"clone", false, []string{"CREATE TABLE {new} CLONE {table}"}, nil},
	tablekind.Rollback:      {"rollback", false, []string{"RESTORE TABLE {table} TO VERSION AS OF 1"}, nil},
	tablekind.Drop:          {"drop", true, nil, (*kindFixture).drop},
	tablekind.AlterRefresh:  {"refresh", true, nil, (*kindFixture).alterRefresh},
	tablekind.MovePosition:  {"position", true, nil, (*kindFixture).movePosition},
	tablekind.Produce:       {"produce", false, nil, (*kindFixture).produce},
	tablekind.WriteObjects:  {"objects", false, nil, (*kindFixture).putObject},
	tablekind.CommitIceberg: {"iceberg", false, nil, (*kindFixture).commitIceberg},
	tablekind.ReadFiles:     {"files", false, nil, (*kindFixture).listFiles},
	tablekind.Undrop:        {"undrop", false, nil, (*kindFixture).undrop},
	tablekind.RestoreAs:     {"restore", false, nil, (*kindFixture).restoreAs},
	tablekind.NameVersion:   {"version", false, nil, (*kindFixture).nameVersion},
	tablekind.Hold:          {"hold", false, nil, (*kindFixture).hold},
}

func TestTableKindMatrixIsComplete(t *testing.T) {
	t.Parallel()
	source := string(kit.Must(os.ReadFile("../../api/wire/table_kind.go")))
	constants := regexp.MustCompile(`TableKind = "(\w+)"`).FindAllStringSubmatch(source, -1)
	kit.WantEqual(t, "the number of declared kinds", len(tablekind.All()), len(constants))
	for _, constant := range constants {
		kind := wire.TableKind(constant[1])
		hasName := kind != wire.KindShadow
		if tablekind.Of(kind).Kind != kind || (hasName && kindCases[kind].create == nil) {
			t.Errorf("kind %q needs a declaration in package tablekind, and an entry in kindCases", kind)
		}
	}
	for _, op := range tablekind.Operations() {
		if op.String() == "" || len(kindOperations[op].commands()) == 0 {
			t.Errorf("operation %#x needs a name, and an entry in kindOperations", uint32(op))
		}
		if tablekind.Of("undeclared").CheckInternal("t", op) == nil {
			t.Errorf("an undeclared kind allows %v", op)
		}
	}
}

func TestTableKindsByOperations(t *testing.T) {
	t.Parallel()
	for kind, c := range kindCases {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			f := &kindFixture{kindCase: c, kind: kind}
			f.Node, f.kafka = kafkatest.StartNode(t, "CREATE ROLE ana; CREATE TABLE source"+kindColumns)
			f.ctx = metadata.AppendToOutgoingContext(t.Context(), transport.SessionHeader, string(kindSession))
			buckettest.Create(t, f.Client, wire.BucketOptions{}).Put("rows.csv", "id,n\n1,2\n")
			for _, op := range tablekind.Operations() {
				f.testOperation(op)
			}
			if err := f.Engine.Catalog.View().Check(); err != nil {
				t.Error(err)
			}
		})
	}
}

// kindCommand asks for an operation on the table of a fixture.
type kindCommand func(*kindFixture, context.Context) error

func (o kindOperation) commands() map[string]kindCommand {
	all := map[string]kindCommand{}
	if o.call != nil {
		all[o.name] = o.call
	}
	for _, statement := range o.statements {
		all[statement] = func(f *kindFixture, ctx context.Context) error { return f.execute(ctx, statement) }
	}
	return all
}

// kindFixture is a node with a table of one kind.
type kindFixture struct {
	*testnode.Node
	kindCase
	kind  wire.TableKind
	kafka *kafkatest.Client
	ctx   context.Context

	names  int
	parent string            // the name of the table, or of its parent
	table  *catalog.Snapshot // nil: a command has changed it, so the next command needs a new table
}

func (f *kindFixture) testOperation(op tablekind.Operation) {
	o := kindOperations[op]
	isAllowed := slices.Contains(strings.Fields(f.allowed), o.name)
	for text, command := range o.commands() {
		variants := map[string]kindCommand{"alone": command}
		if o.isTransactional {
			variants["in a transaction"] = inKindTransaction(command)
		}
		if o.isTransactional && f.suffix != "" && !isAllowed {
			variants["after a drop of the parent"] = inKindTransaction((*kindFixture).dropParent, command)
			if !strings.HasPrefix(string(f.kind), "bucket") {
				variants["after a rename of the parent"] = inKindTransaction((*kindFixture).renameParent, command)
			}
		}

		for variant, command := range variants {
			f.prepare()
			err := command(f, f.ctx)
			if (isAllowed && err != nil) || (!isAllowed && !f.isRefusal(op, err)) {
				f.T.Errorf("%s, %s: got %v; allowed: %t", text, variant, err, isAllowed)
			}
			if err == nil {
				f.table = nil
			}
		}
	}
}

// isRefusal reports whether a command has failed because of the table's kind, and not for some other reason.
func (f *kindFixture) isRefusal(op tablekind.Operation, err error) bool {
	if err == nil {
		return false
	}
	e := fault.FromError(err)
	isTransient := f.kind == wire.KindTemporary || f.kind == wire.KindSystem
	switch {
	case f.kind == wire.KindSystem && e.Code == fault.PermissionDenied:
		return true
	case op == tablekind.Produce:
		// Kafka has no access to their schemas
		return e.Message == kafkatest.ErrorText(code.InvalidTopic) || isTransient
	case op == tablekind.ReadFiles, op == tablekind.WriteObjects:
		return e.Code == fault.TableNotFound
	case isTransient && (op == tablekind.Undrop || op == tablekind.RestoreAs): // no copy is kept
		return e.Code == fault.TableNotFound
	case isTransient && (op == tablekind.Grant || op == tablekind.Copy): // refused for all names in their schemas
		return e.Code == fault.Unsupported
	}
	return e.Code == fault.Unsupported && e.State == fault.WrongObjectType
}

func inKindTransaction(commands ...kindCommand) kindCommand {
	return func(f *kindFixture, ctx context.Context) error {
		tx := kit.Must(f.Client.Begin(ctx))
		defer tx.Rollback(ctx)
		for i, command := range commands {
			err := command(f, tx.In(ctx))
			if err != nil && i < len(commands)-1 {
				f.T.Errorf("the preparation has failed: %v", err)
			}
			if err != nil {
				return err
			}
		}
		return tx.Commit(ctx)
	}
}

func (f *kindFixture) prepare() {
	if f.table == nil {
		f.parent = f.create(f, f.newName())
		f.table = kit.Must(f.Engine.Catalog.View().Table(f.parent + f.suffix))
		kit.WantEqual(f.T, "the kind of "+f.table.Name, f.table.Kind, f.kind)
	}
}

func (f *kindFixture) newName() string {
	f.names++
	return fmt.Sprint("name", f.names)
}

func createdBy(script string) func(*kindFixture, string) string {
	return func(f *kindFixture, schema string) string {
		f.RunAll("CREATE SCHEMA " + schema + ";" + fmt.Sprintf(script, schema))
		return schema + ".t"
	}
}

func (f *kindFixture) createNamed(name string) string {
	fields := kit.Must(f.Engine.Catalog.View().Table("source")).Schema.Fields
	f.Commit(&catalog.CreateTable{CreateTable: wire.CreateTable{Name: name, Fields: fields}})
	return name
}

func (f *kindFixture) createTemporary(name string) string {
	return f.createNamed(kindSession.Schema() + "." + name)
}

func (f *kindFixture) createSyncState(schema string) string {
	return f.createNamed(naming.SyncStateName(schema))
}

func (f *kindFixture) createSystem(name string) string { return f.createNamed("system." + name) }

func (f *kindFixture) createBucket(name string) string {
	create := wire.CreateTable{
		Name:    naming.BucketTable(name),
		Options: wire.TableOptions{Bucket: &wire.BucketOptions{}},
	}
	return kit.Must(f.Client.CreateTable(f.ctx, create)).Name
}

func (f *kindFixture) execute(ctx context.Context, statement string) error {
	columns := f.table.Schema.Fields
	for len(columns) > 1 && columns[len(columns)-1].Type.ID() == arrow.STRING { // TYPE VARCHAR would change nothing
		columns = columns[:len(columns)-1]
	}
	last := strconv.Quote(columns[len(columns)-1].Name)
	placeholders := strings.NewReplacer("{table}", f.table.Name, "{column}", last, "{new}", f.newName())
	_, err := testnode.TrySQL(ctx, f.Client, placeholders.Replace(statement))
	return err
}

func (f *kindFixture) appendRow(ctx context.Context) error {
	if f.kind == wire.KindTemporary { // a client shares its append streams, so they belong to no session
		return f.execute(ctx, "INSERT INTO {table} VALUES (0, 0)")
	}
	row := array.NewRecordBuilder(memory.DefaultAllocator, f.table.Schema.Arrow())
	for _, column := range row.Fields() {
		column.AppendEmptyValue()
	}
	_, err := f.Client.Append(ctx, f.table.Name, row.NewRecordBatch())
	return err
}

func (f *kindFixture) drop(ctx context.Context) error { return f.Client.DropTable(ctx, f.table.Name) }

func (f *kindFixture) dropParent(ctx context.Context) error { return f.Client.DropTable(ctx, f.parent) }

func (f *kindFixture) renameParent(ctx context.Context) error {
	_, err := f.Client.AlterTable(ctx, wire.AlterTable{Name: f.parent, RenameTo: f.newName()})
	return err
}

func (f *kindFixture) alterRefresh(ctx context.Context) error {
	_, err := f.Client.AlterTable(ctx, wire.AlterTable{Name: f.table.Name, RefreshEvery: new(time.Hour)})
	return err
}

func (f *kindFixture) movePosition(ctx context.Context) error {
	return f.Client.MovePosition(ctx, wire.MovePosition{Table: f.table.Name, Name: "p", To: "1"})
}

func (f *kindFixture) produce(context.Context) error {
	outcome := f.kafka.Produce(f.table.Name, kafkatest.Anonymous, kafkatest.Keyed(`a={"id":1}`))
	if outcome != "0" {
		return fault.Errorf(fault.Unsupported, "%s", outcome)
	}
	return nil
}

// putObject first gives the table the name of a bucket, if its kind allows that.
func (f *kindFixture) putObject(ctx context.Context) error {
	name := f.table.Name
	f.table = nil
	rename := wire.AlterTable{Name: name, RenameTo: naming.BucketTable(f.newName())}
	if _, err := f.Client.AlterTable(ctx, rename); err == nil {
		name = rename.RenameTo
	}
	bucket := strings.TrimSuffix(name, ".objects")
	_, err := f.Client.PutObject(ctx, bucket, buckettest.Change(wire.PutObject, "key"), strings.NewReader(""), nil)
	return err
}

func (f *kindFixture) commitIceberg(ctx context.Context) error {
	change := wire.IcebergChange{Name: f.table.Name}
	change.Writes = []wire.IcebergWrite{{Snapshot: wire.IcebergSnapshot{ID: 1}}}
	return rpc.Do(ctx, f.Client, wire.ActionIcebergCommit, wire.IcebergCommit{Tables: []wire.IcebergChange{change}})
}

func (f *kindFixture) listFiles(ctx context.Context) error {
	_, err := f.Client.WatchTable(ctx, wire.WatchTable{Name: f.table.Name})
	return err
}

func (f *kindFixture) undrop(ctx context.Context) error {
	undrop := wire.UndropTable{Name: f.table.Name}
	if f.suffix != "" {
		undrop.As = f.newName()
	}
	if err := f.dropParent(ctx); err != nil {
		return err
	}
	f.table = nil
	_, err := f.Client.UndropTable(ctx, undrop)
	return err
}

func (f *kindFixture) restoreAs(context.Context) error {
	vault := f.T.TempDir()
	f.BackUpTo(vault)
	_, err := f.Restore(wire.RestoreBackup{Vault: vault, Table: f.table.Name, As: f.newName()})
	return err
}

func (f *kindFixture) nameVersion(ctx context.Context) error {
	_, err := rpc.Call(ctx, f.Client, wire.ActionNameVersion, wire.NameVersion{Table: f.table.Name, Name: "v"})
	return err
}

func (f *kindFixture) hold(ctx context.Context) error {
	hold := wire.SetHold{Name: f.newName(), Table: f.table.Name, For: time.Hour}
	_, err := rpc.Call(ctx, f.Client, wire.ActionSetHold, hold)
	return err
}

func TestSwappedViewsKeepTheirStates(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE t (id INT, x INT, y INT); INSERT INTO t VALUES (1, 1, 100);
		CREATE MATERIALIZED VIEW a AS SELECT id, sum(x) AS total FROM t GROUP BY id;
		CREATE MATERIALIZED VIEW b AS SELECT id, sum(y) AS total FROM t GROUP BY id;
		REFRESH MATERIALIZED VIEW a; REFRESH MATERIALIZED VIEW b`)

	tx := kit.Must(r.Client.Begin(t.Context()))
	defer tx.Rollback(t.Context())
	ctx := tx.In(t.Context())
	testnode.RunIn(ctx, t, r.Client,
		"ALTER MATERIALIZED VIEW a RENAME TO c",
		"ALTER MATERIALIZED VIEW b RENAME TO a",
		"INSERT INTO t VALUES (1, 2, 200)")
	for query, want := range map[string]string{"SELECT total FROM a": "300", "SELECT total FROM c": "3"} {
		if got, err := testnode.TrySQL(ctx, r.Client, query); got != want {
			t.Errorf("%s = %q, %v; want %s", query, got, err, want)
		}
	}
}
