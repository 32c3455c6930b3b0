package e2e

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestFuzzUser runs an ordinary user's random statements on three nodes with little memory. No node or port ends or
// panics, and another user's writes and queries succeed on every node. The long form, the suite fuzz-user, also limits
// the time of each.
func TestFuzzUser(t *testing.T) {
	t.Parallel()
	span, seed, long := fuzzSettings(t)
	t.Logf("TARN_FUZZ_SEED=%d", seed)
	cluster, ana, bob := startUserCluster(t)
	patience := kit.Patience
	if long {
		patience = 10 * time.Second
	}

	ctx, cancel := context.WithTimeout(t.Context(), span)
	defer cancel()
	hostile := slices.Sorted(maps.Values(hostileStatements()))
	var all sync.WaitGroup
	for i, n := range cluster.Nodes {
		f := &userFuzzer{
			t:        t,
			node:     n,
			user:     ana.at(n),
			asker:    &userAsker{hostile: hostile},
			outcomes: map[string]int{},
		}
		f.asker.Rand = rand.New(rand.NewPCG(seed, uint64(i)))
		other := bob.at(n)
		all.Go(func() { f.run(ctx) })
		all.Go(func() { watchOtherUser(ctx, t, other, patience) })
		all.Go(func() { watchMemory(ctx, n) })
	}
	all.Wait()

	for _, n := range cluster.Nodes {
		wantNoCrash(n)
	}
}

// startUserCluster starts three nodes, with the tables of the generators for ana, and the table other for bob.
func startUserCluster(t *testing.T) (cluster *testproc.Cluster, ana, bob visitor) {
	cluster = testproc.StartCluster(t, 3,
		"--memory-limit", fuzzLimit, "--sqld", testproc.SQLD, "--postgres", "127.0.0.1:0", "--trash-for", "1s")
	cluster.Tarn("bucket", "create", "files")
	const script = `CREATE USER ana; CREATE SCHEMA sa AUTHORIZATION ana; GRANT CREATE ON SCHEMA public TO ana;
		GRANT USAGE ON SCHEMA files TO ana; ALTER TABLE files.objects OWNER TO ana;
		CREATE USER bob; CREATE TABLE other (n INTEGER); GRANT ALL ON other TO bob`
	for statement := range strings.SplitSeq(script, ";") {
		cluster.Tarn("query", statement)
	}

	first := cluster.Nodes[0]
	nobody := visitor{CA: []byte(cluster.Tarn("cluster", "ca"))}
	ana = nobody.named(first, "ana", "ana")
	c := kit.Must(ana.at(first).client(t.Context()))
	defer c.Close()
	for _, statement := range slices.Concat(edgeTableScript(), hostileTables()) {
		kit.NoError(t, readAll(t.Context(), c, statement))
	}
	return cluster, ana, nobody.named(first, "bob", "bob")
}

// at returns the visitor with the addresses of a node.
func (v visitor) at(n *testproc.Node) visitor {
	v.Node = n.Addr
	v.HTTP = n.HTTP
	v.Postgres = n.Announced("PostgreSQL")
	return v
}

// userFuzzer sends statements to one node, through its PostgreSQL port and through Flight.
type userFuzzer struct {
	t     *testing.T
	node  *testproc.Node
	user  visitor
	asker *userAsker

	session  *pgx.Conn
	outcomes map[string]int // by error code
}

// statementTime is how long the user waits before it cancels a statement.
const statementTime = 2 * time.Second

func (f *userFuzzer) run(ctx context.Context) {
	c := kit.Must(f.user.client(f.t.Context()))
	defer c.Close()
	for ctx.Err() == nil {
		statements := f.asker.next()
		usesFlight := len(statements) == 1 && f.asker.oneIn(2)
		for _, statement := range statements {
			limited, cancel := context.WithTimeout(ctx, statementTime)
			if usesFlight {
				f.record(statement, readAll(limited, c, statement))
			} else {
				f.record(statement, f.execute(limited, statement))
			}
			cancel()
		}
		if !f.node.IsRunning() {
			f.t.Errorf("%s has ended during or after %.300q", f.node.Name, statements)
			break
		}
	}

	f.t.Logf("outcomes on %s: %v", f.node.Name, f.outcomes)
	total := 0
	for _, count := range f.outcomes {
		total += count
	}
	if total > 200 && f.outcomes["ok"] < total/10 {
		f.t.Errorf("only %d of %d statements succeeded, so the test proves little", f.outcomes["ok"], total)
	}
}

// execute runs a statement in the PostgreSQL session, which a cancellation closes.
func (f *userFuzzer) execute(ctx context.Context, statement string) (err error) {
	if f.session == nil || f.session.IsClosed() {
		f.session, err = f.user.postgres(ctx)
		if err != nil {
			return err
		}
	}
	return f.session.PgConn().Exec(ctx, statement).Close()
}

// record counts the outcome of a statement, which must not be an internal error.
func (f *userFuzzer) record(statement string, err error) {
	outcome := "canceled"
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		outcome = e.Code
	} else if e, ok := errors.AsType[*fault.Error](err); ok {
		outcome = string(e.Code)
	} else if err == nil {
		outcome = "ok"
	}
	f.outcomes[outcome]++

	isInternal := outcome == "XX000" || outcome == string(fault.Internal)
	if isInternal && !workerLimit.MatchString(err.Error()) {
		f.t.Errorf("%.1500v\nin: %.400s", err, statement)
	}
}

// workerLimit matches the reasons for which a user's own tarn-sqld ends by design: DuckDB cannot interrupt or account
// for all of its work.
var workerLimit = regexp.MustCompile(`after it was canceled|ended because a statement|OutOfMemoryException`)

// watchOtherUser writes and reads a small table until ctx ends.
func watchOtherUser(ctx context.Context, t *testing.T, v visitor, patience time.Duration) {
	c := kit.Must(v.client(t.Context()))
	defer c.Close()
	statements := []string{
		"INSERT INTO other VALUES (1)",
		"INSERT INTO other SELECT n FROM other LIMIT 1",
		"SELECT sum(n) FROM other",
		"SELECT md5(n::TEXT) FROM other LIMIT 1",
	}

	var times []time.Duration
	for len(times) < len(statements) || !within(ctx.Done(), 200*time.Millisecond) {
		statement := statements[len(times)%len(statements)]
		probe := func(ctx context.Context) error { return readAll(ctx, c, statement) }
		times = append(times, timeProbe(t, v.HTTP, statement, probe, patience))
	}
	slices.Sort(times)
	t.Logf("the other user had %d answers: median %v, slowest %v", len(times), times[len(times)/2], times[len(times)-1])
}

// wantNoCrash is like wantNoRestart, but accepts that ana's own tarn-sqld ends at one of its limits.
func wantNoCrash(n *testproc.Node) {
	n.T.Helper()
	log := n.Log()
	if at := regexp.MustCompile(`panic|fatal error|process exited`).FindStringIndex(log); at != nil {
		n.T.Errorf("a process of %s has ended or panicked: %.5000s", n.Name, log[at[0]:])
	} else if !n.IsRunning() {
		n.T.Errorf("%s has ended", n.Name)
	}
	for line := range strings.Lines(log) {
		hasEnded := strings.Contains(line, "WARN") && strings.Contains(line, "tarn-sqld has ended")
		if hasEnded && !workerLimit.MatchString(line) {
			n.T.Errorf("%.1000s", line)
		}
	}
}
