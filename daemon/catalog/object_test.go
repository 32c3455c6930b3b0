package catalog

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

// stateParts has the structs whose fields must be declared, by their names in ObjectKind.fields.
var stateParts = map[string]any{
	"State":      State{},
	"TableStore": TableStore{},
	"tableState": tableState{},
	"Namespace":  namespace.Namespace{},
	"Vaults":     vaults.Vaults{},
	"External":   external.External{},
	"Rights":     rights.State{},
	"trust":      auth.State{},
}

// notObjects has the fields of stateParts that belong to no ObjectKind. A restore does not report them as missing.
var notObjects = []struct{ part, fields string }{
	// The machines of one cluster, and their keys.
	{"State", "Topology Epochs Keys recovery isSuccessor protocol"},
	{"trust", "Cluster CAs Rotation GossipKeys S3Root Joins"},

	// The progress of commands and jobs.
	{"State", "index time clock leapFrom unstoredLeapFrom by byEngine barrier isPrivate"},
	{"State", "Proposals statements statementsEvictedAt fences fenceHorizon"},
	{"State", "parts manifests cleansManifests JobAttempts summary"},
	{"TableStore", "restores staged"},
	{"Vaults", "copies wanted backups verified"},

	// The readers that are connected to this cluster.
	{"State", "Leases"},

	// Entries on their way to the table system.audit.
	{"State", "audit"},

	// Counters, and indexes of the tables.
	{"TableStore", "lastID segments shared topics syncStates materialized referencing companions"},
	{"TableStore", "formerFeeds unspilled changes altered"},

	// The definition and the history of a table itself.
	{"tableState", "id name kind parent created options lastField schemas partition formerPartitions sort keyedSince"},
	{"tableState", "sources inputs originals predecessors layouts formerNames sourceNames viewHashes"},
	{"tableState", "History commits all live leases producers keys producersEvictedAt newest"},
	{"tableState", "tombstoneMark tombstoneMerges layout rewrite"},
}

func TestAllPartsOfTheStateAreDeclared(t *testing.T) {
	declared := map[string]bool{}
	for _, k := range objectKinds {
		for _, field := range k.fields {
			declared[field] = true
		}
	}
	for _, other := range notObjects {
		for field := range strings.FieldsSeq(other.fields) {
			declared[other.part+"."+field] = true
		}
	}

	for part, value := range stateParts {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(value)) {
			name := part + "." + field.Name
			if !declared[name] && stateParts[field.Name] == nil {
				t.Errorf("%s is neither in the fields of an ObjectKind nor in notObjects", name)
			}
			delete(declared, name)
		}
	}
	for name := range declared {
		t.Errorf("%s is declared, but does not exist", name)
	}
}

func TestObjectKindsAreComplete(t *testing.T) {
	for _, k := range objectKinds {
		for rule, holds := range map[string]bool{
			"Backup, Purge and Dump":                k.Backup != 0 && k.Purge != 0 && k.Dump != 0,
			"NotRestored and fields":                k.NotRestored != "" && len(k.fields) > 0,
			"either list or ofTable":                (k.list == nil) != (k.ofTable == nil),
			"restore exactly if it has BackupValue": (k.restore != nil) == (k.Backup == BackupValue),
			"both inSchema and drop, or neither":    (k.inSchema == nil) == (k.drop == nil),
		} {
			if !holds {
				t.Errorf("the kind %q needs %s", k.Name, rule)
			}
		}
	}
}

// The secrets in withAllObjects. A recovery cannot replace keptSecret, so checkpoints have it.
const (
	removedSecret = "secret-of-a-bucket"
	keptSecret    = "secret-of-a-definition"
)

func (w *world) change(changes ...Change) {
	w.t.Helper()
	for _, c := range changes {
		w.must(Command{Change: c})
	}
}

func createUser(name string) Change {
	return &ChangeRights{CreateRole: &objdef.CreateRole{Name: name, Role: wire.Role{Login: true}}}
}

func dropUser(name string) Command {
	return Command{Change: &ChangeRights{DropRoles: &objdef.DropNames{Names: []string{name}}}}
}

// withAllObjects returns a state with an object of each kind, except for a primary cluster. An object that can depend
// on a user has a user of its own.
func withAllObjects(t *testing.T) *world {
	w := newWorld(t)
	for user := range strings.FieldsSeq("table view schema task copy webhook policy mask token certificate grantee") {
		w.change(createUser(user))
	}
	token := CreateToken(testTrust().token)
	token.Role = "token"
	certificate := IssueCertificate(testTrust().certificate)
	certificate.Role = "certificate"
	w.change((*InitTrust)(&testTrust().state), &token, &certificate)

	create := createTable("t")
	create.Change.(*CreateTable).Options.Changes = "1 day"
	id := w.must(create).Table.ID
	w.must(createTable("gone"))
	w.change(
		&DropTable{Name: "gone"},
		&CreateSequence{ID: "A", Name: "numbers"},
		&CreateSchema{Name: "shop", Owner: "schema"},
		&CreateView{objdef.CreateView{Name: "v", Query: "SELECT 1"}},
		&ChangeRights{Rules: &objdef.AlterRules{Name: "v", Owner: "view"}},
		&CreateTask{Task: objdef.Task{Name: "nightly", Schedule: "@daily", Statement: "DELETE FROM t"}, Owner: "task"},
		&SetCopyJob{Table: id, URL: "s3://photos/*", Every: time.Hour, Role: "copy"},
		&SetRemote{Name: "old", KeyID: "id", Secret: removedSecret, Readers: []string{"grantee"}},
		&AddVault{Name: "shelf", Place: "/mnt/shelf", Key: removedSecret},
		&SetSchedule{Vault: "shelf", Every: time.Hour},
		&NameVersion{wire.NameVersion{Table: "t", Name: "audited"}},
		&SetHold{Name: "case", Table: "t"},
		&MovePosition{Table: id, Name: "loader", To: "7"},
		&CreateWebhook{
			Table:   "t",
			Feed:    w.s.TableStore.Companion(id, wire.KindFeed).ID,
			Webhook: objdef.Webhook{Name: "hook", URL: "https://example.com", User: "webhook", Secret: keptSecret},
		},
		&EditRegistry{Edit: subjects.Edit{
			Schema:  &subjects.Schema{ID: 1, Text: `"long"`},
			Subject: &subjects.Subject{Name: "t-value", Versions: []subjects.Version{{Number: 1, ID: 1}}},
		}},
	)

	grants := []wire.Grant{{Role: "grantee", Privileges: wire.Select}}
	policies := []wire.Policy{{Name: "own", Commands: wire.Select, Roles: []string{"policy"}}}
	rules := &wire.Rules{Owner: "table", Grants: grants, Policies: policies}
	w.s.TableStore.set(w.s.TableStore.tableEvenDropped(id).withRules(rules))
	hasRole := &expr.Expr{Op: expr.Call, Name: wire.HasRole, Args: []*expr.Expr{expr.Str("mask")}}
	w.s.Rights.Masks = []objdef.Mask{{Name: "hide", Tag: "pii", Using: hasRole, Key: keptSecret}}
	w.s.Rights.Defaults = []rights.Default{{Grant: grants[0]}}
	w.s.Rights.Audit = &wire.Rules{Grants: grants}
	w.s.trust.Provider = &wire.Provider{Issuer: "https://example.com"}
	w.s.purges = []*purges.Purge{{
		ID:      1,
		Erasure: purges.Erasure{Names: []string{"id"}, Targets: []purges.Target{{Table: id}}},
	}}
	w.s.RestoredReceipts = []wire.PurgeReceipt{{ID: 7, RestoredFrom: "earlier"}}
	w.s.protocol = protocols.NewestProtocol
	w.s.quotas = []Quota{{Schema: "shop", Storage: 1 << 30}}
	w.s.TableStore.formerTables = []formerTable{{Name: "gone", Version: 1}}
	return w
}

// objectText returns a line with the name and the value of each object.
func objectText(s *State) (text string) {
	for o := range s.Objects() {
		text += fmt.Sprintf("%s %s %s\n", o, o.Detail, kit.Must(json.Marshal(o.Value)))
	}
	return text
}

func TestSnapshotsHaveAllObjects(t *testing.T) {
	s := withAllObjects(t).s
	s.follow = &Follow{Cluster: "primary"}
	for _, k := range objectKinds {
		if len(k.objects(s)) == 0 {
			t.Errorf("withAllObjects has no %s", k.Name)
		}
	}
	want := objectText(s)
	if got := objectText(reencoded(t, s)); got != want {
		t.Errorf("the snapshot has\n%s\nwant\n%s", got, want)
	}
}

func TestObjectsHideSecrets(t *testing.T) {
	s := withAllObjects(t).s
	if text := objectText(s); strings.Contains(text, removedSecret) || strings.Contains(text, keptSecret) {
		t.Errorf("an object shows its secret:\n%s", text)
	}
	if strings.Contains(plainRecords(t, encoded(t, s.ForDisks())), removedSecret) {
		t.Error("a checkpoint has a secret key")
	}
	if n := strings.Count(plainRecords(t, encoded(t, s)), removedSecret); n != 2 {
		t.Errorf("the snapshot has %d secret keys; want 2", n)
	}
}

func TestDropRoleVisitsAllObjects(t *testing.T) {
	w := withAllObjects(t)
	w.must(dropUser("grantee"))
	if text := objectText(w.s); strings.Contains(text, "grantee") {
		t.Errorf("an object names the dropped role:\n%s", text)
	}

	for user := range w.s.Rights.Roles {
		err := w.refuse(dropUser(user), fault.InvalidArgument).Err
		_, reason, _ := strings.Cut(err.Message, "because ")
		if !strings.HasPrefix(strings.TrimPrefix(reason, "it owns "), user) || err.Hint == "" {
			t.Errorf("DROP USER %s: %v; want the name of its object, and a hint", user, err)
		}
	}
}

// withObjects returns a copy of a state with the objects of a backup.
func withObjects(s *State, all Inventory, sel ObjectSelection) (*State, error) {
	planned, _, err := PlanObjects(s, all, sel)
	if err != nil {
		return nil, err
	}
	next := new(*s)
	if err := planned.restoreBeforeTables(next); err != nil {
		return nil, err
	}
	return next, planned.restoreAfterTables(next, nil, true /* isWhole */)
}

func TestInventoryReportsAllThatItDoesNotRestore(t *testing.T) {
	inventory := kit.Must(InventoryOf(withAllObjects(t).s, true))
	kit.NoError(t, inventory.Check())
	isMissing := func(s *State, kind string) bool { return len(inventory.ofKind(kind).MissingIn(s)) > 0 }

	w := newWorld(t)
	w.s.protocol = protocols.NewestProtocol
	w.change((*InitTrust)(&testTrust().state), createTable("t").Change)
	own := kit.Must(withObjects(w.s, inventory, ObjectSelection{IsWhole: true, IsOwn: true, Tables: []string{"t"}}))
	if len(own.Tasks)+len(own.External.Jobs) > 0 || !isMissing(own, taskObject) {
		t.Error("a job without its owner must be reported instead of restored")
	}

	w.s = kit.Must(withObjects(w.s, inventory, ObjectSelection{IsWhole: true, Tables: []string{"t"}}))
	for _, k := range objectKinds {
		if k.Backup == BackupValue && isMissing(w.s, k.Name) {
			t.Errorf("a %s is missing", k.Name)
		}
		if k.staysDropped && !isMissing(own, k.Name) {
			t.Errorf("the cluster's own backup has brought back a %s", k.Name)
		}
	}
	kit.WantEqual(t, "suspended objects", len(SuspendedByRestore(w.s)), 3)
	for _, o := range inventory.NotRestoredIn(NewState(), "shelf", "2026") {
		if o.Reason == "" || !strings.HasPrefix(o.Next, "tarn ") {
			t.Errorf("%+v lacks a reason or a command", o)
		}
	}

	w.change(&CreateTask{Task: objdef.Task{Name: "nightly", Statement: "DELETE FROM other"}, Replace: true})
	if !isMissing(w.s, taskObject) {
		t.Error("another task with the same name counts as restored")
	}
}

func TestInventoryHasSecretsOnlyOnRequest(t *testing.T) {
	s := withAllObjects(t).s
	secretsIn := func(all Inventory) int { return strings.Count(string(kit.Must(json.Marshal(all))), "secret-of-") }
	plain := kit.Must(InventoryOf(s, false))
	encrypted := kit.Must(InventoryOf(s, true))
	kit.WantEqual(t, "secrets in a plain vault", secretsIn(plain), 0)
	kit.WantEqual(t, "secrets in an encrypted vault", secretsIn(encrypted), 3)
	kit.WantEqual(t, "secrets of missing objects", secretsIn(encrypted.MissingIn(NewState())), 0)

	site := NewState()
	site.follow = &Follow{}
	first := kit.Must(withObjects(site, plain, ObjectSelection{Follows: true}))
	second := kit.Must(withObjects(first, plain, ObjectSelection{Follows: true}))
	if first.Rights.Masks[0].Key == "" || second.Rights != first.Rights {
		t.Errorf("a second site needs one new key for a mask: %v, then %v", first.Rights.Masks, second.Rights.Masks)
	}
}

func TestForgedInventory(t *testing.T) {
	for _, k := range objectKinds {
		if k.Backup != BackupValue {
			continue
		}
		for _, value := range []string{"null", "7", "{}", `{"future":1}`} {
			forged := SavedObject{ObjectSummary: wire.ObjectSummary{Kind: k.Name}, Value: json.RawMessage(value)}
			_, err := withObjects(NewState(), Inventory{forged}, ObjectSelection{IsWhole: true})
			if !fault.IsCode(err, fault.InvalidArgument) {
				t.Errorf("a %s with the value %s: %v", k.Name, value, err)
			}
		}
	}
	if (Inventory{{ObjectSummary: wire.ObjectSummary{Kind: "future"}}}).Check() == nil {
		t.Error("an unknown kind is accepted")
	}
}
