package catalog

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func grantOn(table, role string, p wire.Privileges) *ChangeRights {
	c := objdef.GrantOn{On: objdef.OnTables, Names: []string{table}, Roles: []string{role}, Privileges: p}
	return &ChangeRights{Grant: &c}
}

func revokeOn(table, role string) *ChangeRights {
	c := grantOn(table, role, wire.Select)
	c.Grant.Revoke = true
	return c
}

// worldWithConsumer is worldWithCompanions at protocol 1, with the users ana and bob. ana reads both topics.
func worldWithConsumer(t *testing.T) *world {
	w := worldWithCompanions(t)
	for _, user := range []string{"ana", "bob"} {
		w.change(&ChangeRights{CreateRole: &objdef.CreateRole{Name: user}})
	}
	w.change(grantOn("t", "ana", wire.Select), grantOn("other", "ana", wire.Select))
	return w
}

func (w *world) finalizeUpgrade() {
	w.must(speaking("storage", 1, 2))
	w.must(finalize(2))
}

// wantReaders compares the users with SELECT on a topic, its log and its rejected records.
func (w *world) wantReaders(topic, want string) {
	w.t.Helper()
	var all []string
	for _, suffix := range []string{"", naming.LogSuffix, naming.RejectsSuffix} {
		var readers []string
		for _, user := range []credential.Role{"ana", "bob"} {
			if w.s.AccessTo(w.s.Rights.Subject("token", user), w.newestOf(topic+suffix).Name).Has(wire.Select) {
				readers = append(readers, string(user))
			}
		}
		all = append(all, strings.Join(readers, " "))
	}
	kit.WantEqual(w.t, "the readers of "+topic, strings.Join(all, "|"), want)
}

func TestConsumersKeepRecordsAtFinalization(t *testing.T) {
	w := worldWithConsumer(t)
	w.wantReaders("t", "ana|ana|ana")
	w.refuse(Command{Change: revokeOn("t$log", "ana")}, fault.Unsupported)
	w.change(&DropTable{Name: "other"})

	w.finalizeUpgrade()
	w.change(&UndropTable{Name: "other"})
	w.wantReaders("other", "ana|ana|ana")
	w.change(grantOn("t", "bob", wire.Select|wire.Delete))
	w.wantReaders("t", "ana bob|ana|ana")
	mayDelete := w.s.AccessTo(w.s.Rights.Subject("token", "bob"), "t$rejects").Has(wire.Delete)
	kit.WantEqual(t, "DELETE follows the topic", mayDelete, true)

	w.change(revokeOn("t$log", "ana"), grantOn("t$log", "bob", wire.Select))
	w.wantReaders("t", "ana bob|bob|ana")
	w.refuse(Command{Change: grantOn("t$log", "ana", wire.Delete)}, fault.Unsupported)
	w.refuse(Command{Change: grantOn("t$changes", "ana", wire.Select)}, fault.Unsupported)
}

func TestReadersOfRecordsFollowTheirTopic(t *testing.T) {
	w := worldWithConsumer(t)
	w.finalizeUpgrade()
	typed := func(name string) *CreateTable {
		options := wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicJSON}}
		c := wire.CreateTable{Name: name, Fields: fields(), Options: options, Replace: true}
		return &CreateTable{CreateTable: c}
	}
	w.change(grantOn("t", "bob", wire.Select), &DropTable{Name: "t"}, &UndropTable{Name: "t"}, typed("t"))
	w.wantReaders("t", "ana bob|ana|ana")
	w.must(inOneTransaction(typed("t"), revokeOn("t", "ana")))
	w.wantReaders("t", "bob||")

	raw := wire.CreateTable{Name: "raw", Options: wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}}}
	w.change(&CreateTable{CreateTable: raw}, grantOn("raw", "ana", wire.Select), grantOn("raw", "bob", wire.Select))
	w.must(inOneTransaction(typed("raw"), revokeOn("raw", "bob")))
	w.wantReaders("raw", "ana|ana|")
}

// A load may add the column after the proposer has checked the policy.
func TestCatalogRefusesPolicyOverInferredNames(t *testing.T) {
	w := newWorld(t)
	object := kit.Must(schema.ParseType("STRUCT(a INT)"))
	inferred := schema.Field{Name: "to", Type: object, Nullable: true, IsInferred: true}
	w.change(&CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: []schema.Field{inferred}}})
	enable := &ChangeRights{Rules: &objdef.AlterRules{Name: "t", RowSecurity: new(true)}}
	w.change(enable) // as the replicas of the previous release do
	w.finalizeUpgrade()
	w.refuse(Command{Change: enable}, fault.InvalidArgument)
}
