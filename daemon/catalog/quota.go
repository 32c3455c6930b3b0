package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

func init() {
	register(&SetQuota{})
	declare(ObjectKind{
		Name:         "quota",
		Backup:       BackupValue,
		NotRestored:  "the cluster has removed or changed it, or its upgrade is not finalized",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"State.quotas"},
		list:         func(s *State) []Object { return describeEach(s.quotas, describeQuota) },
		snapshot:     storeEach((*State).Quotas, (*State).storeQuota),
		isVisible:    func(s *State, who rights.Subject, o Object) bool { return s.SeesSchema(who, o.Name) },
		restore:      restoreIn(beforeTables, restoreQuotas),
		staysDropped: true,
		advise:       adviseWith(adviseQuota),
	})
}

// Quota has the limits of a schema, in bytes; 0: none. Its JSON is part of the disk and vault formats.
type Quota struct {
	Schema      string `json:"schema"` // a canonical name; see rights.SchemaName
	Storage     int64  `json:"storage,omitzero"`
	Definitions int64  `json:"definitions,omitzero"`
}

// Usage is what counts towards the quota of a schema, in bytes. Old versions and dropped tables do not.
type Usage struct{ Storage, Definitions int64 }

// Quotas returns all quotas, sorted by schema. Do not change the slice, because it is shared.
func (s *State) Quotas() []Quota { return s.quotas }

// QuotaOf returns the quota of a schema with a canonical name, which may have no limits.
func (s *State) QuotaOf(schema string) Quota {
	if i, found := s.findQuota(schema); found {
		return s.quotas[i]
	}
	return Quota{Schema: schema}
}

func (s *State) findQuota(schema string) (int, bool) {
	return slices.BinarySearchFunc(s.quotas, schema, func(q Quota, s string) int { return cmp.Compare(q.Schema, s) })
}

// UsageOf returns the usage of a schema with a canonical name, in logarithmic time.
func (s *State) UsageOf(schema string) (u Usage) {
	m := s.currentSummary()
	u.Storage, _ = m.stored.Get(schema)
	u.Definitions, _ = m.defined.Get(schema)
	return u
}

// UsageByOwner divides the usage of a schema's tables among their owners. It visits all tables.
func (s *State) UsageByOwner(schema string) map[string]Usage {
	all := map[string]Usage{}
	for _, t := range s.TableStore.tables.Scan {
		if u := all[ownerIn(t.rules)]; QuotaSchemaOf(t.name) == schema && !t.isShadow() {
			all[ownerIn(t.rules)] = Usage{u.Storage + t.newest.Bytes(), u.Definitions + t.currentDefinitionBytes()}
		}
	}
	return all
}

// RestrictedSchemas returns the schemas whose size may reveal rows that a subject cannot read. It visits all tables.
func (s *State) RestrictedSchemas(who rights.Subject) map[string]bool {
	all := map[string]bool{}
	for _, t := range s.TableStore.tables.Scan {
		if t.parent == 0 && !naming.IsSyncInternal(t.name) && !s.Rights.Access(who, t.name, t.rules).ReadsAll() {
			all[QuotaSchemaOf(t.name)] = true
		}
	}
	return all
}

// QuotaSchemaOf returns the schema whose quota a table, view or sequence counts towards, or "" for a system table.
func QuotaSchemaOf(name string) string {
	if naming.IsSystemTable(name) {
		return ""
	}
	return rights.SchemaOf(name)
}

// SetQuota sets or removes the limits of a schema.
type SetQuota objdef.SetQuota

func (*SetQuota) kind() changeKind { return changeKind{"set_quota", transactional | onFullDisk} }

func (c *SetQuota) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "schema alter", Object: c.Schema, Detail: describeQuota(c.changed(before)).Detail}
}

func (c *SetQuota) apply(s *State) (Result, error) {
	who := s.caller()
	if !who.IsAdmin() {
		return Result{}, rights.Denied("permission denied: %s needs the role admin to change a quota", who.User)
	}
	q := c.changed(s)
	if _, exists := s.findQuota(q.Schema); !exists { // otherwise its schema may have been dropped
		if err := s.checkSchemaVisible(who, q.Schema); err != nil {
			return Result{}, err
		}
	}
	return Result{}, s.storeQuota(q)
}

func (c *SetQuota) changed(s *State) Quota {
	q := s.QuotaOf(rights.SchemaName(c.Schema))
	q.Storage = *cmp.Or(c.Storage, &q.Storage)
	q.Definitions = *cmp.Or(c.Definitions, &q.Definitions)
	return q
}

// storeQuota adds or replaces a quota, or removes one without limits.
func (s *State) storeQuota(q Quota) error {
	isValidName := q.Schema == wire.DefaultSchema || base.CheckSchemaName(q.Schema) == nil
	if !isValidName || q.Storage < 0 || q.Definitions < 0 {
		return fault.Errorf(fault.InvalidArgument, "the quota of schema %.80q is invalid", q.Schema)
	}
	s.removeQuota(q.Schema)
	if q.Storage != 0 || q.Definitions != 0 {
		i, _ := s.findQuota(q.Schema)
		s.quotas = slices.Insert(slices.Clip(s.quotas), i, q)
	}
	return nil
}

func (s *State) removeQuota(schema string) {
	if i, found := s.findQuota(schema); found {
		s.quotas = slices.Concat(s.quotas[:i], s.quotas[i+1:])
	}
}

func describeQuota(q Quota) Object {
	detail := fmt.Sprintf("max_storage = %d, max_definitions = %d", q.Storage, q.Definitions)
	return Object{Name: q.Schema, Detail: detail, Value: q, saved: q}
}

func restoreQuotas(r *restoration, all []decodedObject[Quota]) error {
	if r.isSecondSite() {
		r.quotas = nil
	}
	for _, o := range all {
		if _, exists := r.findQuota(o.value.Schema); exists {
			continue
		}
		if err := r.storeQuota(o.value); err != nil {
			return err
		}
	}
	if r.Protocol() < 2 {
		r.quotas = nil
	}
	return nil
}

func adviseQuota(m *missingObject, q Quota) {
	m.Next = fault.Command("tarn query", fmt.Sprintf("ALTER SCHEMA %s SET max_storage = %d, max_definitions = %d",
		naming.SQLName(q.Schema), q.Storage, q.Definitions))
}

// checkQuotas rejects a command, which has turned before into s, if a user's write has made a schema larger, and it
// exceeds its quota. The commands that a second site allows are Tarn's own work, such as merges and restores. A
// transaction is checked as a whole, at its commit.
func (s *State) checkQuotas(before *State, cmd Command) (err error) {
	if len(s.quotas) == 0 || cmd.has(onFollower) || s.isPrivate {
		return nil
	}
	s.TableStore.tables.Diff(before.TableStore.tables, func(old, now *tableState) {
		if err != nil || now == nil || s.isExemptFromQuota(now.newest) {
			return
		}
		schema := QuotaSchemaOf(now.name)
		if old == nil || QuotaSchemaOf(old.name) != schema || addsRowsTo(cmd.Change, now) {
			err = s.checkStorage(schema, before.UsageOf(schema).Storage, s.UsageOf(schema).Storage)
		}
	})
	if err != nil {
		return err
	}

	m := s.currentSummary()
	earlier := before.currentSummary().defined
	if m.defined == earlier || !definesObjects(cmd.Change) {
		return nil
	}
	for _, q := range s.quotas {
		old, _ := earlier.Get(q.Schema)
		if now, _ := m.defined.Get(q.Schema); q.Definitions != 0 && now > max(old, q.Definitions) {
			return errQuota(q.Schema, "max_definitions", q.Definitions, "drop tables, views or columns")
		}
	}
	return nil
}

// isExemptFromQuota reports whether the rows of a table are Tarn's own work: a feed, a shadow table, or a view
// that a purge rebuilds.
func (s *State) isExemptFromQuota(t *Snapshot) bool {
	isRebuilt := func(target purges.Target) bool { return target.Table == t.ID && target.Match == purges.MatchView }
	return t.Kind == wire.KindFeed || t.IsShadow() || slices.ContainsFunc(s.purges, func(p *purges.Purge) bool {
		return p.Stage == purges.Rewriting && slices.ContainsFunc(p.Targets, isRebuilt)
	})
}

// addsRowsTo reports whether a change gives a table rows for another purpose than a delete.
func addsRowsTo(change Change, t *tableState) bool {
	switch c := change.(type) {
	case *CommitSegments:
		hasRows := slices.ContainsFunc(c.Segments, func(s Segment) bool { return !s.Tombstones })
		deletesObjects := c.IsCleanup && c.Operation == OperationObjects // an engine's cleanup may have any rows
		return c.Table == t.id && hasRows && !deletesObjects && c.Operation != mvcc.OperationMerge
	case *RollbackTable:
		return true
	case *Transaction:
		return slices.ContainsFunc(c.Changes, func(cmd Command) bool { return addsRowsTo(cmd.Change, t) })
	}
	return false
}

// definesObjects is false for a change that enlarges definitions only as a side effect. A drop, for example, keeps a
// sequence that another table uses.
func definesObjects(change Change) bool {
	switch c := change.(type) {
	case *CommitSegments:
		return c.Create != nil
	case *DropTable, *DropView, *DropSchema, *DropSequence, *MovePosition, *FinishRewrite:
		return false
	case *Transaction:
		return slices.ContainsFunc(c.Changes, func(cmd Command) bool { return definesObjects(cmd.Change) })
	}
	return true
}

// CheckLoad rejects a load into t that has written so many bytes that its commit would exceed a quota. s is the state
// that the load sees, and committed that without its transaction. mayReplace is set if the load may remove rows of the
// table with the name of t.
func (s *State) CheckLoad(committed *State, t *Snapshot, bytes int64, mayReplace bool) error {
	if len(s.quotas) == 0 || s.isExemptFromQuota(t) {
		return nil
	}
	if old, exists := s.findTable(t.Name); exists && mayReplace {
		bytes -= old.newest.Bytes()
	}
	schema := QuotaSchemaOf(t.Name)
	return s.checkStorage(schema, committed.UsageOf(schema).Storage, s.UsageOf(schema).Storage+bytes)
}

func (s *State) checkStorage(schema string, before, after int64) error {
	if limit := s.QuotaOf(schema).Storage; limit != 0 && after > max(before, limit) {
		return errQuota(
			schema,
			"max_storage",
			limit,
			"drop tables, or delete rows or objects and wait for their merge,",
		)
	}
	return nil
}

// errQuota does not state the usage, which may reveal rows that the writer cannot read.
func errQuota(schema, setting string, limit int64, remedy string) error {
	return fault.Errorf(fault.QuotaExceeded, "schema %q would exceed its quota %s of %s",
		schema, setting, bytesize.Format(limit)).
		WithHint("%s in the schema, or ask an administrator for: ALTER SCHEMA %s SET %s = 'SIZE'",
			remedy, naming.SQLName(schema), setting)
}
