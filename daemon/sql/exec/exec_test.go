package exec

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// openEngine starts the storage engine of a single node, with a disk in memory.
func openEngine(t *testing.T) *engine.Engine {
	const cluster, node, disk, dir = "cluster", "node", "disk", "/disk"
	files := crashfs.New()
	kit.NoError(t, tiering.Format(files, dir, cluster, disk))
	logger := slog.New(slog.DiscardHandler)

	e := kit.Must(engine.Open(engine.Config{
		Disks:   []*tiering.Disk{kit.Must(tiering.Mount(files, dir, cluster))},
		Replica: replica.Config{Dir: t.TempDir(), Node: node, Cluster: cluster, Bootstrap: true, Logger: logger},
		Logger:  logger,
		Memory:  256 << 20,
		Parts:   format.NewCache(16 << 20),
		NoMerge: true,
		Registration: func() (*catalog.RegisterNode, error) {
			disks := []topology.DiskFacts{{ID: disk, Tier: disktier.Names[0], Bytes: 1 << 40}}
			protocols := protocols.BuildProtocols()
			return &catalog.RegisterNode{Node: node, Name: node, Protocols: protocols, Disks: disks}, nil
		},
		LoadScrub: func(string) repair.ScrubState { return repair.ScrubState{} },
	}))
	t.Cleanup(func() { kit.NoError(t, e.Close()) })

	ctx := auth.AsNode(t.Context())
	kit.NoError(t, e.Register(ctx))
	kit.NoError(t, e.Begin(ctx))
	return e
}

// newExecutor returns a SQL layer without a port and without tarn-sqld. Its services know only plain tables.
func newExecutor(t *testing.T) *Executor {
	metrics := prometheus.NewRegistry()
	cfg := Config{
		Config: planner.Config{
			Metrics:    metrics,
			Engine:     openEngine(t),
			ScanMemory: scan.NewPool(64<<20, 2),
			Meters:     &activity.Meters{},
			Registry:   activity.New("node0000", nil),
		},
		MemoryLimit:   256 << 20,
		Memory:        receive.New(64<<20, 16<<20, "the test"),
		Committed:     activity.NewWrites(metrics),
		CheckLogSpace: func() error { return nil },
	}
	return New(cfg, func(*Executor) Services {
		return Services{Queries: planner.Services{
			Auditor:    noAudit{},
			ContentFor: func(context.Context, *catalog.State, *catalog.Snapshot) scan.ContentReader { return nil },
			Views: planner.MaterializedViews{
				NeedsPending:   func(*catalog.Snapshot) bool { return false },
				CheckPopulated: func(*catalog.State, *catalog.Snapshot) error { return nil },
				Rewrite:        withoutView,
			},
		}}
	})
}

func withoutView(
	context.Context, session.Session, *catalog.State, *scan.Plan, func(error),
) (*scan.Plan, *catalog.Snapshot) {
	return nil, nil
}

type noAudit struct{ planner.Auditor }

func (noAudit) RecordQuery(context.Context, *catalog.State, *catalog.Snapshot, *expr.Query, *scan.Plan) error {
	return nil
}

// recordedOutput keeps the values of a result's first column, and counts the blocks that arrive as stored pages.
type recordedOutput struct {
	Output
	pages format.Features

	values []string
	blocks int
}

func (o *recordedOutput) Pages() format.Features                            { return o.pages }
func (o *recordedOutput) SetDiagnostic()                                    {}
func (o *recordedOutput) Record(*resultcache.Entry)                         {}
func (o *recordedOutput) Begin(context.Context, int64, *arrow.Schema) error { return nil }
func (o *recordedOutput) End() error                                        { return nil }

func (o *recordedOutput) Write(part scan.Part) error {
	if part.Batch == nil {
		o.blocks++
		return nil
	}
	for row := range int(part.Batch.NumRows()) {
		o.values = append(o.values, part.Batch.Column(0).ValueStr(row))
	}
	return nil
}

func localSession(t *testing.T) session.Session {
	return session.Default(auth.AsLocalClient(t.Context()))
}

// run returns the first column of a statement's result.
func run(t *testing.T, s *Executor, sess session.Session, text string) string {
	t.Helper()
	var out recordedOutput
	if err := s.Run(t.Context(), sess, []byte(text), &out); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return strings.Join(out.values, " ")
}

func TestInsertSelectWithoutAServer(t *testing.T) {
	s := newExecutor(t)
	sess := localSession(t)
	run(t, s, sess, "CREATE TABLE source (n INT)")
	run(t, s, sess, "INSERT INTO source VALUES (1), (2), (3)")
	run(t, s, sess, "CREATE TABLE target (n BIGINT)")

	const insert = "INSERT INTO target SELECT 10 * n FROM source WHERE n > 1"
	retried := sess
	retried.StatementID = "s1"
	kit.WantEqual(t, "the count", run(t, s, retried, insert), "2")
	run(t, s, retried, insert)
	kit.WantEqual(t, "the rows", run(t, s, sess, "SELECT n FROM target ORDER BY n"), "20 30")

	dry := sess
	dry.IsDryRun = true
	kit.WantEqual(t, "the count of a dry run", run(t, s, dry, "DELETE FROM target WHERE n = 20"), "1")
	kit.WantEqual(t, "the rows after it", run(t, s, sess, "SELECT count(*) FROM target"), "2")
}

// TestZeroSessionHasNoRights checks that only the argument decides, whoever the caller of the context is.
func TestZeroSessionHasNoRights(t *testing.T) {
	s := newExecutor(t)
	run(t, s, localSession(t), "CREATE TABLE t (n INT)")

	ctx := auth.AsLocalClient(t.Context())
	for _, text := range []string{"SELECT n FROM t", "INSERT INTO t VALUES (1)", "DROP TABLE t"} {
		err := s.Run(ctx, session.Session{}, []byte(text), &recordedOutput{})
		if code := fault.FromError(err).Code; code != fault.PermissionDenied && code != fault.TableNotFound {
			t.Errorf("%s: %v; want a refusal", text, err)
		}
	}
}

func TestStoredPagesAreNotDecoded(t *testing.T) {
	s := newExecutor(t)
	sess := localSession(t)
	run(t, s, sess, "CREATE TABLE t (n BIGINT)")
	run(t, s, sess, "INSERT INTO t VALUES (1)"+strings.Repeat(", (2)", 20_000))

	out := recordedOutput{pages: ^format.Features(0)}
	kit.NoError(t, s.Run(t.Context(), sess, []byte("SELECT n FROM t"), &out))
	if out.blocks == 0 || len(out.values) > 0 {
		t.Errorf("got %d blocks and %d decoded rows; want only blocks", out.blocks, len(out.values))
	}
}
