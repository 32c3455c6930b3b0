package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// This file declares tables, views, and the objects that the record of a table includes.

func init() {
	declare(ObjectKind{
		Name:        tableObject,
		Backup:      BackupPlanned,
		NotRestored: "it was excluded",
		Purge:       PurgeSearch,
		Dump:        DumpIncludes,
		fields:      []string{"TableStore.tables", "Namespace.tables"},
		list:        listTables,
		isVisible:   seesRelation,
		inSchema:    tablesInSchema,
		drop:        dropTables,
		revoke:      revokeOnTables,
		dependents: []dependentKind{
			{"index", dependentIndexes},
			{"foreign key", dependentForeignKeys},
			{"tag", dependentTags},
			{"materialized view", dependentMaterializedViews},
		},
		advise: func(m *missingObject) { m.Next = m.restoreCommand("--table", m.Name) },
	})
	declare(ObjectKind{
		Name:        "dropped table",
		Backup:      BackupName,
		NotRestored: "a backup has no dropped or replaced tables; an earlier backup may have it",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"TableStore.dropped", "TableStore.purging"},
		list:        listDroppedTables,
		revoke:      revokeOnDroppedTables,
		advise:      func(m *missingObject) { m.Next = fault.Command("tarn backup list", m.vault) },
	})
	declare(ObjectKind{
		Name:        viewObject,
		Backup:      BackupPlanned,
		NotRestored: "it was excluded",
		Purge:       PurgeSearch,
		Dump:        DumpIncludes,
		fields:      []string{"Namespace.views"},
		list:        func(s *State) []Object { return describeEach(s.Namespace.Views(), describeView) },
		snapshot:    storeEach(func(s *State) []*wire.View { return s.Namespace.Views() }, takeView),
		isVisible:   seesRelation,
		inSchema:    viewsInSchema,
		drop:        dropViews,
		revoke:      revokeOnViews,
		dependents:  []dependentKind{{"view", dependentViews}},
		advise:      func(m *missingObject) { m.Next = m.restoreCommand() },
	})
	declare(ObjectKind{
		Name:        "policy",
		Backup:      BackupPlanned,
		NotRestored: "its table has kept its current policies",
		Purge:       PurgeSearch,
		Dump:        DumpIncludes,
		fields:      []string{"tableState.rules"},
		ofTable:     listPolicies,
		dependents:  []dependentKind{{"policy", dependentPolicies}},
		isVisible:   managesTable,
	})
	declare(ObjectKind{
		Name:        "webhook",
		Backup:      BackupPlanned,
		NotRestored: "its table was restored under another name, or without its change feed",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"tableState.webhooks"},
		ofTable:     listWebhooks,
		dependents:  []dependentKind{{"webhook", dependentWebhooks}},
		resume:      resumeWebhook,
	})
	declare(ObjectKind{
		Name:        "named version",
		Backup:      BackupPlanned,
		NotRestored: "it has expired, or its table was excluded",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"tableState.namedVersions"},
		ofTable:     listNamedVersions,
		isVisible:   managesTable,
	})
	declare(ObjectKind{
		Name:        "legal hold",
		Backup:      BackupPlanned,
		NotRestored: "it has ended, or its table was excluded or renamed",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"tableState.legalHolds"},
		ofTable:     listLegalHolds,
	})
	declare(ObjectKind{
		Name:        "position",
		Backup:      BackupPlanned,
		NotRestored: "its table was restored under another name",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"tableState.positions"},
		ofTable:     listPositions,
		isVisible:   managesTable,
	})
}

// isInternalTable reports whether a table is temporary, or Tarn has created it for its own use.
func isInternalTable(t *Snapshot) bool {
	return naming.IsTemporary(t.Name) || naming.IsSystemTable(t.Name) || naming.IsSyncInternal(t.Name) || t.Parent != 0
}

func seesRelation(s *State, who rights.Subject, o Object) bool {
	return s.AccessTo(who, o.Name).IsVisible()
}

func managesTable(s *State, who rights.Subject, o Object) bool {
	return o.Table != nil && s.AccessTo(who, o.Table.Name).Manages()
}

// ownerIn returns the owner in rules, which may be nil.
func ownerIn(rules *wire.Rules) string {
	if rules == nil {
		return ""
	}
	return rules.Owner
}

// tableValue is the Object.Value of a table. Few callers need its JSON, so it is built on demand.
type tableValue struct{ table *tableState }

// MarshalJSON encodes all of a table except its segments and secrets.
func (v tableValue) MarshalJSON() ([]byte, error) {
	value := struct {
		Table     tableRecord
		Commits   []Commit
		Producers []string
		Keys      []string
	}{Table: v.table.record(nil), Commits: v.table.Commits()}
	v.table.producers.Each(func(id string, _ producerState) { value.Producers = append(value.Producers, id) })
	v.table.keys.Each(func(key string, _ Keyed) { value.Keys = append(value.Keys, key) })

	value.Table.Webhooks = slices.Clone(value.Table.Webhooks)
	for i := range value.Table.Webhooks {
		value.Table.Webhooks[i].Secret = ""
	}
	return json.Marshal(value)
}

func listTables(s *State) []Object {
	tables := slices.DeleteFunc(s.TableStore.tables.Values(), (*tableState).isShadow)
	return describeEach(tables, func(t *tableState) Object {
		o := describeTable(t)
		o.notDumped = notDumped(s, t)
		return o
	})
}

// notDumped describes what pg_dump omits of a table, or returns "". A dump has only plain tables and plain materialized
// views, so every other kind gets a warning.
func notDumped(s *State, t *tableState) string {
	var parts []string
	switch t.kind {
	case wire.KindTable:
		if slices.ContainsFunc(t.newest.Schema.Fields, func(f schema.Field) bool { return f.IsInferred }) {
			parts = append(parts, "which of its column types are INFERRED")
		}
	case wire.KindBucket:
		return fmt.Sprintf("bucket %q", naming.BucketOf(t.name))
	case wire.KindMaterializedView:
		if v := t.options.View; v.Every != 0 || v.Incremental || v.TimeZone != "" {
			parts = append(parts, "its time zone, INCREMENTAL and REFRESH EVERY")
		}
	default:
		parts = append(parts, fmt.Sprintf("its settings and positions as a %s", t.kind))
	}
	for _, companion := range s.TableStore.companionsOf(t.id) {
		if companion.kind != wire.KindViewState { // a refresh rebuilds it
			parts = append(parts, companion.name)
		}
	}
	if parts == nil {
		return ""
	}
	return fmt.Sprintf("parts of table %q: %s", t.name, strings.Join(parts, "; "))
}

func describeTable(t *tableState) Object {
	o := Object{
		Name:       t.name,
		Owner:      ownerIn(t.rules),
		Value:      tableValue{t},
		Hint:       "ALTER TABLE " + naming.SQLName(t.name) + " OWNER TO admin",
		IsInternal: isInternalTable(t.newest),
	}
	if by := tablerules.PolicyOf(t.options); by != nil {
		o.Dependencies = dependenciesOn(vaultObject, by.Vaults...)
	}
	if t.traits().IsRefreshed {
		o.sources = t.options.View.Sources
	}
	return o
}

// tablesInSchema omits companions, which are dropped with their parents.
func tablesInSchema(s *State, schema string) (all []Object) {
	for _, name := range s.Namespace.NamesInSchema(schema) {
		if t, isTable := s.findTable(name); isTable && t.parent == 0 {
			all = append(all, describeTable(t))
		}
	}
	return all
}

// dropTables refuses a bucket with objects, because its users need not know that a schema has the same name.
func dropTables(s *State, tables []Object) error {
	for _, o := range tables {
		drop := DropTable{Name: o.Name, IsEmptyBucket: true, Cascade: true}
		if _, err := drop.apply(s); err != nil {
			return err
		}
	}
	return nil
}

func revokeOnTables(s *State, role string) {
	for _, t := range s.TableStore.tables.Values() {
		if rules := rights.WithoutRole(t.rules, role); rules != t.rules {
			s.TableStore.set(t.withRules(rules))
		}
	}
}

// listDroppedTables gives the tables no owner, because a dropped table does not keep a role from being dropped.
func listDroppedTables(s *State) (all []Object) {
	for _, d := range s.TableStore.dropped.Scan {
		all = append(all, Object{Name: d.name, Value: tableValue{d.tableState}, IsInternal: isInternalTable(d.newest)})
	}
	for _, t := range s.TableStore.purging.Scan {
		all = append(all, Object{Name: t.name, Value: tableValue{t}, IsInternal: true})
	}
	return all
}

func revokeOnDroppedTables(s *State, role string) {
	for _, d := range s.TableStore.dropped.Values() {
		if rules := rights.WithoutRole(d.rules, role); rules != d.rules {
			next := *d
			next.tableState = d.withRules(rules)
			collections.Edit(&s.TableStore.dropped).Set(d.id, &next)
		}
	}
}

func describeView(v *wire.View) Object {
	o := Object{
		Name:         v.Name,
		Owner:        ownerIn(v.Rules),
		Value:        v,
		Dependencies: dependenciesOn(tableObject, v.Dependencies...),
		Hint:         "ALTER VIEW " + naming.SQLName(v.Name) + " OWNER TO admin",
		sources:      v.Sources,
		IsInternal:   naming.IsTemporary(v.Name),
	}
	if !o.IsInternal {
		o.saved = v
	}
	return o
}

func takeView(s *State, v *wire.View) error {
	if err := s.Namespace.CheckFree(v.Name); err != nil {
		return err
	}
	s.Namespace = s.Namespace.WithView(v)
	return namespace.CheckView(v)
}

func viewsInSchema(s *State, schema string) (all []Object) {
	for _, name := range s.Namespace.NamesInSchema(schema) {
		if v, isView := s.Namespace.View(name); isView {
			all = append(all, describeView(v))
		}
	}
	return all
}

func dropViews(s *State, views []Object) error {
	for _, o := range views {
		drop := DropView{Name: o.Name}
		if _, err := drop.apply(s); err != nil {
			return err
		}
	}
	return nil
}

func revokeOnViews(s *State, role string) {
	for _, v := range s.Namespace.Views() {
		if rules := rights.WithoutRole(v.Rules, role); rules != v.Rules {
			s.setViewRules(v, rules)
		}
	}
}

func listPolicies(_ *State, t *tableState) []Object {
	if t.rules == nil {
		return nil
	}
	return describeEach(t.rules.Policies, func(p wire.Policy) Object {
		return Object{
			Name:         p.Name,
			Value:        p,
			Dependencies: dependenciesOn(roleObject, rights.RolesOf(p)...),
			Hint:         fmt.Sprintf("DROP POLICY %s ON %s", p.Name, naming.SQLName(t.name)),
		}
	})
}

// listWebhooks returns the webhooks of a change feed as objects of its source, which is how users name them.
func listWebhooks(s *State, feed *tableState) []Object {
	return describeEach(feed.webhooks, func(w objdef.Webhook) Object {
		source := cmp.Or(s.TableStore.EvenDropped(feed.parent), feed.newest)
		drop := fmt.Sprintf("tarn webhook drop %s %s", fault.ShellWord(source.Name), w.Name)
		recreation := ""
		if w.Secret == "" {
			recreation = webhookCommand(source.Name, feed, w)
		}
		w.Secret = ""
		return Object{
			Name:         w.Name,
			Table:        source,
			Detail:       objdef.OriginOf(w.URL),
			Value:        w,
			Dependencies: dependenciesOn(roleObject, w.User),
			Hint:         drop,
			isSuspended:  w.IsSuspended,
			recreation:   recreation,
			Secrets: []wire.ExposedSecret{{
				Secret:  fmt.Sprintf("the secret of webhook %s of table %s", w.Name, source.Name),
				Replace: drop + "; then create it again",
			}},
		}
	})
}

func listNamedVersions(s *State, t *tableState) []Object {
	return describeEach(retention.LastingNames(t.namedVersions, s.ExpiryTime()), func(n wire.NamedVersion) Object {
		return Object{Name: n.Name, Detail: fmt.Sprint("version ", n.Version), Value: n}
	})
}

func listLegalHolds(s *State, t *tableState) []Object {
	return describeEach(t.legalHolds, func(h legalHold) Object {
		return Object{
			Name:         h.Name,
			Value:        h,
			Dependencies: dependenciesOn(vaultObject, h.VaultNames()...),
			IsInternal:   !h.Active(s.ExpiryTime()),
		}
	})
}

func listPositions(_ *State, t *tableState) []Object {
	isBookkeeping := t.maxPositions() == MaxTopicPositions
	return describeEach(t.positions.Values(), func(p storedPosition) Object {
		return Object{Name: p.Name, Value: p, IsInternal: isBookkeeping || IsOwnPosition(p.Name)}
	})
}
