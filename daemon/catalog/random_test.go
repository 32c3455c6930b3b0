package catalog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
)

// TestRandomCommands applies DDL and DML to all kinds of tables, without the checks that a node makes before it
// proposes them. State.Apply does not contain panics, so each one fails the test.
func TestRandomCommands(t *testing.T) {
	const commandsPerLake = 200
	written := map[wire.TableKind]int{}
	accepted := 0
	lakes := kit.Size(10, 1000)
	for seed := range lakes {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := &randomLake{world: newWorld(t), random: rand.New(rand.NewPCG(uint64(seed), 0)), written: written}
			defer l.report()
			if seed%2 == 1 {
				l.s.protocol = protocols.NewestProtocol
			}
			l.epoch = l.must(openEpoch("storage")).Epoch
			for _, text := range []string{"CREATE USER ana", "CREATE SCHEMA s AUTHORIZATION ana"} {
				l.must(Command{Change: l.parse(l.s, text)})
			}
			for range 2 {
				accepted += l.run(commandsPerLake / 2)
			}
		})
	}

	t.Logf("%d of %d commands were accepted; commits by kind: %v", accepted, lakes*commandsPerLake, written)
	for _, kind := range tablekind.All() {
		if written[kind.Kind] == 0 {
			t.Errorf("no command has written to a table of the kind %q", kind.Kind)
		}
	}
}

// randomStatements are templates. {t} is a table or view, {c} one of its columns, {new} a name that may be free, and
// {a|b} one of a and b.
var randomStatements = []string{
	"CREATE {|OR REPLACE} TABLE {new} (id {INT|BIGINT PRIMARY KEY}, {price|x} {INT|TEXT}, day DATE) " +
		"{||PARTITION BY (day)} {|WITH (changes = '1 day')}",
	"CREATE {|OR REPLACE} TABLE {new} (id BIGINT, price INT) WITH (topic = 'json' {|, changes = '1 day'})",
	"CREATE {|OR REPLACE} TABLE {new} WITH (topic = 'raw')",
	"CREATE {|OR REPLACE} VIEW {new} {|WITH (security_invoker = false)} AS SELECT {c} AS id FROM {t}",
	"CREATE {|OR REPLACE} MATERIALIZED VIEW {new} {|WITH (changes = '1 day')} AS SELECT {c} AS id FROM {t}",
	"CREATE TABLE {new} CLONE {t}",
	"DROP {TABLE|VIEW} {t}",
	"UNDROP TABLE {new}",
	"UNDROP TABLE {new} AS {new}",
	"RESTORE {t} TO VERSION 1",
	"ALTER TABLE {t} RENAME TO {a|b|c|objects|a$changes}",
	"ALTER TABLE {t} SET SCHEMA {s|public|bkt}",
	"ALTER TABLE {t} ADD COLUMN {x|price|_commit_version|_offset} {INT|TEXT}",
	"ALTER TABLE {t} DROP COLUMN {c} {|CASCADE}",
	"ALTER TABLE {t} RENAME COLUMN {c} TO {x|id|price|_commit_version} {|CASCADE}",
	"ALTER TABLE {t} ALTER COLUMN {c} TYPE {BIGINT|TEXT|DOUBLE|TIMESTAMP} {|CASCADE}",
	"ALTER TABLE {t} ALTER COLUMN {c} {SET|DROP} NOT NULL",
	"ALTER TABLE {t} ADD PRIMARY KEY ({c})",
	"ALTER TABLE {t} SET ({changes = '1 day'|topic = 'json'|topic = 'raw'|retain_versions = 2})",
	"ALTER TABLE {t} RESET ({changes|topic})",
	"ALTER TABLE {t} ALTER COLUMN {c} {SET|UNSET} TAG pii",
	"ALTER TABLE {t} OWNER TO {ana|admin}",
	"GRANT SELECT ({c}) ON {t} TO ana",
	"CREATE POLICY p ON {t} USING ({c} IS NOT NULL)",
	"DROP POLICY p ON {t}",
	"CREATE TASK {nightly|s.nightly} SCHEDULE '@daily' AS DELETE FROM {t}",
	"{CREATE SCHEMA s AUTHORIZATION ana|DROP SCHEMA s CASCADE|DROP SCHEMA bkt CASCADE|DROP USER ana|CREATE USER ana}",
}

var templateChoice = regexp.MustCompile(`\{[^}]*\}`)

// randomLake is one catalog of TestRandomCommands.
type randomLake struct {
	*world
	random  *rand.Rand
	epoch   Epoch
	files   uint32
	hashes  statehash.Cache
	written map[wire.TableKind]int // accepted commits
	history []string               // the accepted commands, and the current one
}

func oneOf[T any](l *randomLake, values ...T) T { return values[l.random.IntN(len(values))] }

func (l *randomLake) report() {
	if cause := recover(); cause != nil {
		l.t.Errorf("panic: %v\n%s", cause, debug.Stack())
	}
	if l.t.Failed() {
		l.t.Log("after:\n" + strings.Join(l.history, "\n"))
	}
}

// run applies some commands, also on a replica that has just restarted. It returns how many were accepted.
func (l *randomLake) run(commands int) (accepted int) {
	first := l.s
	stored := encoded(l.t, first)
	restarted := reencoded(l.t, first)
	for range commands {
		if cmd, isAccepted := l.step(); isAccepted {
			restarted, _ = restarted.Apply(cmd, l.s.index)
			accepted++
		}
	}
	l.wantEncoding("a published state", first, stored)
	l.wantEncoding("a replica that has restarted", reencoded(l.t, restarted), encoded(l.t, l.s))
	wantSameHash(l.t, restarted, l.s)
	return accepted
}

func (l *randomLake) wantEncoding(what string, s *State, want []byte) {
	got := encoded(l.t, s)
	if bytes.Equal(got, want) {
		return
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	from := max(0, same-100)
	l.t.Fatalf("%s has\n%.3000q; want\n%.3000q", what, got[from:], want[from:])
}

// step applies one command, and checks the invariants.
func (l *randomLake) step() (_ Command, isAccepted bool) {
	before := l.s
	known := len(l.history)
	cmd := Command{Time: before.time.Add(time.Second)}
	if l.random.IntN(5) == 0 {
		cmd.By = []audit.Caller{{Name: "ana", Role: "ana"}}
	}
	switch n := l.random.IntN(100); {
	case n == 0:
		cmd.Time = cmd.Time.AddDate(0, 0, 8)
		cmd.Change = oneOf[Change](l, &ExpireVersions{}, &PurgeDropped{}, &ReclaimVersions{})
		l.history = append(l.history, fmt.Sprintf("%T", cmd.Change))
	case n < 25:
		cmd.Change = l.transaction(cmd)
	default:
		cmd.Change = l.change(before)
	}

	cmd = cmd.ByNode()
	next, r := before.Apply(cmd, before.index+1)
	if r.Err != nil {
		l.history = l.history[:known]
		return cmd, false
	}

	kit.NoError(l.t, next.Check())
	kit.WantEqual(l.t, "the hash with a cache", next.Hash(&l.hashes), next.Hash(nil))
	if _, isCommit := cmd.Change.(*CommitSegments); isCommit {
		l.written[r.Table.Kind]++
	}
	l.s = next
	return cmd, true
}

// transaction collects changes that succeed in a private state, as a session does.
func (l *randomLake) transaction(cmd Command) *Transaction {
	l.history = append(l.history, "BEGIN")
	tx := &Transaction{}
	private := l.s.Private()
	for range 2 + l.random.IntN(10) {
		cmd.Change = l.change(private)
		next, r := private.Apply(cmd.ByNode(), private.index+1)
		if r.Err != nil || !cmd.IsTransactional() {
			l.history = l.history[:len(l.history)-1]
			continue
		}
		private = next
		tx.Changes = append(tx.Changes, Command{Change: cmd.Change})
	}
	l.history = append(l.history, "COMMIT")
	return tx
}

// change returns a random change for a state, and adds one line to the history.
func (l *randomLake) change(s *State) Change {
	if s.Namespace.TableCount() == 0 || l.random.IntN(5) < 3 {
		text := l.expand(s, oneOf(l, randomStatements...))
		l.history = append(l.history, text)
		return l.parse(s, text)
	}

	t := oneOf(l, s.Tables()...)
	internal := oneOf(l, "system.t", naming.SyncStateName("shop"), transport.SessionKey("key").Schema()+".t")
	c := oneOf[Change](l,
		&CreateTable{CreateTable: wire.CreateTable{Name: internal, Fields: fields()}},
		&CreateTable{CreateTable: wire.CreateTable{
			Name:    "bkt.objects",
			Options: wire.TableOptions{Bucket: &wire.BucketOptions{}},
		}},
		&NoteFiles{Table: t.ID},
		&NoteViewTypes{RetypedView{Name: t.Name, Types: newSourceBinder(s, s).typesOfAll(s.viewSources(t.Name))}},
		&SetHold{Name: "case", Table: t.Name, For: 10 * time.Second},
		&RetypeView{Name: t.Name, Fields: fields()[:1], Mode: wire.Additive, State: fields()[:2]},
		&CreateWebhook{
			Table:   strings.TrimSuffix(t.Name, naming.FeedSuffix),
			Feed:    t.ID,
			Webhook: objdef.Webhook{Name: "w", URL: "https://example.org"},
		},
	)
	if l.random.IntN(3) > 0 {
		c = l.commit(t)
	}
	if s.Protocol() >= protocols.RewriteProtocol && l.random.IntN(3) == 0 {
		t = l.tableToRewrite(s)
		c = l.rewriteStep(s, t)
	}
	l.history = append(l.history, fmt.Sprintf("%T on %s", c, t.Name))
	return c
}

// tableToRewrite prefers a table whose rewrite is running, and then an ordinary one.
func (l *randomLake) tableToRewrite(s *State) *Snapshot {
	all := s.Tables()
	if i := slices.IndexFunc(all, func(t *Snapshot) bool { return s.TableStore.RewriteOf(t.ID).IsRunning() }); i >= 0 {
		return all[i]
	}
	ordinary := slices.DeleteFunc(slices.Clone(all), func(t *Snapshot) bool { return t.Kind != wire.KindTable })
	return oneOf(l, append(ordinary, oneOf(l, all...))...)
}

// rewriteStep begins, continues or ends the rewrite of a table.
func (l *randomLake) rewriteStep(s *State, t *Snapshot) Change {
	r := s.TableStore.RewriteOf(t.ID)
	if !r.IsRunning() {
		column := oneOf(l, t.Schema.Names()...)
		change := oneOf(l,
			RewriteChange{PartitionBy: []string{column}},
			RewriteChange{Widen: &wire.Widen{Column: column, Type: "SMALLINT", Rewrites: true}},
		)
		begin := &BeginRewrite{Table: t.ID, Rewrite: Rewrite{ID: fmt.Sprint(s.index), Changes: []RewriteChange{change}}}
		return oneOf[Change](l, begin, begin, &AlterTable{Name: t.Name, SortBy: []string{column}})
	}
	shadow, err := s.TableByID(r.Shadow)
	if err != nil {
		return &BeginRewrite{Table: t.ID, Rewrite: *r}
	}
	return oneOf[Change](l,
		l.commit(shadow),
		l.commit(shadow),
		&AlterTable{Name: t.Name, CancelRewrite: true},
		&FinishRewrite{Table: t.ID, Shadow: r.Shadow},
		&FailRewrite{Table: t.ID, ID: r.ID, Failure: fault.Errorf(fault.BadInput, "a bad row")},
	)
}

// commit returns an append, a merge or an overwrite.
func (l *randomLake) commit(t *Snapshot) Change {
	l.files++
	c := commitOf(l.epoch, t, l.files).Change.(*CommitSegments)
	c.Operation = oneOf(l, "", "", OperationObjects, mvcc.OperationMerge)
	c.KeysAt = t.Version
	c.ValidatedIn = t.Schema.ID
	if ids := idsOf(t); len(ids) > 0 && oneOf(l, true, false) {
		c.Remove = []SegmentID{oneOf(l, ids...)}
	}
	return c
}

// expand fills in a template of randomStatements.
func (l *randomLake) expand(s *State, template string) string {
	names := append(s.Namespace.TableNames(), s.Namespace.ViewNames()...)
	name := oneOf(l, append(names, "a")...)
	return templateChoice.ReplaceAllStringFunc(template, func(choice string) string {
		switch choice {
		case "{t}":
			return sql.FormatTableName(name)
		case "{c}":
			return `"` + oneOf(l, columnNames(s, name)...) + `"`
		case "{new}":
			suffix := oneOf(l, "", "", oneOf(l, tablekind.All()...).Suffix)
			return oneOf(l, "a", "b", "c", "s.a", "s.b", "s.c", "bkt.objects") + suffix
		}
		return oneOf(l, strings.Split(strings.Trim(choice, "{}"), "|")...)
	})
}

// columnNames returns the columns of a table, or else the only column of all views.
func columnNames(s *State, name string) []string {
	if t, isTable := s.findTable(name); isTable {
		return t.newest.Schema.Names()
	}
	return []string{"id"}
}

// parse returns the change of a DDL statement.
func (l *randomLake) parse(s *State, text string) Change {
	c := kit.Must(sql.ParseStatement(wire.Statement{SQL: text})).Change
	find := func(name string) (string, []string) { return name, columnNames(s, name) }
	switch {
	case c.Create != nil:
		return &CreateTable{CreateTable: c.Create.Table}
	case c.CreateView != nil:
		c.CreateView.Sources = kit.Must(sql.BindView(c.CreateView.Query, find))
		c.CreateView.Output = []string{"id"}
		return &CreateView{*c.CreateView}
	case c.CreateMaterialized != nil:
		c.CreateMaterialized.Fields = fields()[:1]
		v := c.CreateMaterialized.Options.View
		v.Sources = kit.Must(sql.BindView(v.Query, find))
		v.Mode = wire.Additive
		v.State = fields()
		return &CreateTable{CreateTable: *c.CreateMaterialized}
	case c.Alter != nil:
		alter := AlterTable(c.Alter.Actions[0].Changes[0])
		alter.Name = c.Alter.Name
		alter.ValidatedAt = int64(l.recentVersion(s, alter.Name))
		return &alter
	case c.Clone != nil:
		return &CloneTable{Name: c.Clone.Name, As: c.Clone.As, At: l.recentVersion(s, c.Clone.Name)}
	case c.Rollback != nil:
		return &RollbackTable{Name: c.Rollback.Name, To: l.recentVersion(s, c.Rollback.Name)}
	case c.Drop != nil && c.Drop.View:
		return &DropView{Name: c.Drop.Names[0]}
	case c.Drop != nil:
		return &DropTable{Name: c.Drop.Names[0]}
	case c.Undrop != nil:
		return &UndropTable{Name: c.Undrop.Name, As: c.Undrop.As}
	case c.Rights != nil:
		return (*ChangeRights)(c.Rights)
	case c.CreateTask != nil:
		return (*CreateTask)(c.CreateTask)
	case c.CreateSchema != nil:
		return (*CreateSchema)(c.CreateSchema)
	}
	return (*DropSchema)(c.DropSchema)
}

func (l *randomLake) recentVersion(s *State, name string) Version {
	t, isTable := s.findTable(name)
	if !isTable {
		return 1
	}
	return oneOf(l, t.newest.Version, oneOf(l, t.Commits()...).Version)
}
