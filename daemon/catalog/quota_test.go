package catalog

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func withQuotas(t *testing.T) *world {
	w := newWorld(t)
	w.s.protocol = protocols.NewestProtocol
	return w
}

func TestStorageQuota(t *testing.T) {
	w := withQuotas(t)
	e := w.must(openEpoch("n")).Epoch
	in := w.must(createTable("s.t")).Table
	out := w.must(createTable("t")).Table
	w.must(commitOf(e, out, 1))
	w.must(commitOf(e, in, 2))
	full := w.must(commitOf(e, in, 3))
	used := w.s.UsageOf("s").Storage
	kit.WantEqual(t, "usage", used, full.Table.Bytes())
	w.change(&SetQuota{Schema: "s", Storage: &used})

	w.must(commitOf(e, in, 3)) // a retry
	w.must(commitOf(e, out, 4))
	w.change(&CreateTable{CreateTable: wire.CreateTable{Name: "s.empty", Fields: fields()}})
	for _, c := range []Change{
		commitOf(e, in, 5).Change,
		&Transaction{Changes: []Command{commitOf(e, out, 6), commitOf(e, in, 5)}},
		&CloneTable{Name: "t", As: "s.clone", At: 2},
		&AlterTable{Name: "t", RenameTo: "s.moved"},
	} {
		w.refuse(Command{Change: c}, fault.QuotaExceeded)
	}

	edited := func(edit func(*CommitSegments), ids ...uint32) Command {
		cmd := commitOf(e, in, ids...)
		edit(cmd.Change.(*CommitSegments))
		return cmd
	}
	remove := func(ids ...uint32) func(*CommitSegments) {
		return func(c *CommitSegments) {
			for _, id := range ids {
				c.Remove = append(c.Remove, segmentOf(e, in, id).ID)
			}
		}
	}
	w.must(edited(func(c *CommitSegments) { c.Operation = mvcc.OperationMerge }, 7))
	w.refuse(edited(func(c *CommitSegments) { c.IsCleanup = true }, 8), fault.QuotaExceeded)
	large := w.must(edited(func(c *CommitSegments) { c.Operation = mvcc.OperationMerge }, 8)).Version
	w.must(Command{Change: &Transaction{Changes: []Command{commitOf(e, in, 9), edited(remove(3, 7, 8), 10)}}})
	w.refuse(Command{Change: &RollbackTable{Name: "s.t", To: large}}, fault.QuotaExceeded)

	w.must(dropTable("s.t"))
	kit.WantEqual(t, "usage after a drop", w.s.UsageOf("s").Storage, 0)
	w.refuse(Command{Change: &UndropTable{Name: "s.t"}}, fault.QuotaExceeded)
	w.change(&SetQuota{Schema: "s", Storage: new(int64(0))}, &UndropTable{Name: "s.t"})
	kit.WantEqual(t, "quotas", len(w.s.Quotas()), 0)
}

func TestDefinitionQuota(t *testing.T) {
	w := withQuotas(t)
	w.change(createTable("t").Change, createTable("other.t").Change, viewOf("v", "other.t"))
	w.change(&SetQuota{Schema: "main", Definitions: new(w.s.UsageOf(wire.DefaultSchema).Definitions)})

	column := &schema.Field{Name: "more", Type: fields()[0].Type, Nullable: true}
	for _, c := range []Change{
		createTable("u").Change,
		viewOf("w", "t"),
		&CreateSequence{ID: "A", Name: "numbers"},
		&AlterTable{Name: "t", Add: column},
		&AlterTable{Name: "other.t", RenameTo: "moved"},
		&AlterTable{Name: "t", Comment: new("a comment")},
	} {
		w.refuse(Command{Change: c}, fault.QuotaExceeded)
	}
	w.change(&AlterTable{Name: "other.t", Add: column}, &AlterTable{Name: "t", Drop: fields()[1].Name})
	w.change(&DropTable{Name: "t"}, createTable("u").Change)
}

func TestQuotaNeedsFinalizedUpgrade(t *testing.T) {
	err := protocols.Protocol(1).CheckWritable(Command{Change: &SetQuota{Schema: "s"}})
	if !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("got %v; want a refusal", err)
	}
}

func TestAllPartsOfADefinitionCount(t *testing.T) {
	text := strings.Repeat("x", 1000)
	condition := expr.New(expr.Eq, expr.Col("a"), expr.Lit(expr.String, text))
	nested := arrow.ListOf(arrow.StructOf(arrow.Field{Name: text, Type: arrow.PrimitiveTypes.Int64}))
	for part, bytes := range map[string]int64{
		"check":        OptionsBytes(wire.TableOptions{Checks: []wire.Check{{Condition: condition}}}),
		"policy":       rulesBytes(&wire.Rules{Policies: []wire.Policy{{Check: condition}}}),
		"nested field": SchemaBytes([]schema.Field{{Name: "a", Type: nested}}),
	} {
		if bytes < int64(len(text)) {
			t.Errorf("a %s with %d bytes counts as %d", part, len(text), bytes)
		}
	}
}
