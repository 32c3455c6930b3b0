package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/naming"
)

const (
	quotaWarning = 0.8

	// roomWarning is below three quarters, where the first user can be refused.
	roomWarning = 0.6

	namedOwners = 3
)

// quotaUse is one limit of a schema, with its usage.
type quotaUse struct {
	schema, setting string
	toDrop          string // for the advice
	limit           int64
	of              func(catalog.Usage) int64
	used            int64
}

func storageIn(u catalog.Usage) int64 { return u.Storage }

func definitionsIn(u catalog.Usage) int64 { return u.Definitions }

func (u quotaUse) fraction() float64 { return float64(u.used) / float64(u.limit) }

// fillingQuotas returns the limits that are nearly reached.
func fillingQuotas(s *catalog.State) (all []quotaUse) {
	for _, q := range s.Quotas() {
		for _, u := range []quotaUse{
			{setting: "max_storage", limit: q.Storage, of: storageIn, toDrop: "tables (see system.table_storage)"},
			{setting: "max_definitions", limit: q.Definitions, of: definitionsIn, toDrop: "tables, views or columns"},
		} {
			u.schema = q.Schema
			u.used = u.of(s.UsageOf(q.Schema))
			if u.limit != 0 && u.fraction() >= quotaWarning {
				all = append(all, u)
			}
		}
	}
	return all
}

// quotas returns one problem for all schemas, so that many schemas do not hide other problems.
func (f Facts) quotas() []wire.Problem {
	if f.Catalog == nil {
		return nil
	}
	all := fillingQuotas(f.Catalog)
	if len(all) == 0 {
		return nil
	}
	p := wire.Problem{
		Code:  QuotaFilling,
		Level: wire.LevelWarning,
		Text:  "a schema has nearly reached its quota",
		Next:  `tarn query "SELECT * FROM system.schemas"`,
	}
	if !f.IsForAdmin {
		return []wire.Problem{p}
	}

	worst := slices.MaxFunc(all, func(a, b quotaUse) int { return cmp.Compare(a.fraction(), b.fraction()) })
	byOwner := map[string]int64{}
	for owner, usage := range f.Catalog.UsageByOwner(worst.schema) {
		byOwner[owner] = worst.of(usage)
	}
	p.Text = fmt.Sprintf("schema %s uses %s of its quota %s of %s", worst.schema,
		bytesize.Format(worst.used), worst.setting, bytesize.Format(worst.limit))
	if len(byOwner) > 0 { // it may have only views
		p.Text += "; the largest owners: " + largestOwners(byOwner)
	}
	if len(all) > 1 {
		p.Text += fmt.Sprintf("; system.schemas shows %s", fault.Count(len(all)-1, "more such quota"))
	}
	p.Next = fmt.Sprintf("drop %s, or: ALTER SCHEMA %s SET %s = 'SIZE'",
		worst.toDrop, naming.SQLName(worst.schema), worst.setting)
	return []wire.Problem{p}
}

// definitions returns a problem if the room for definitions is running out.
func (f Facts) definitions() []wire.Problem {
	if f.Catalog == nil || float64(f.Catalog.DefinitionBytes()) < roomWarning*float64(f.DefinitionRoom) {
		return nil
	}
	text := fmt.Sprintf("the definitions of tables and views take %s of their %s of memory",
		bytesize.Format(f.Catalog.DefinitionBytes()), bytesize.Format(f.DefinitionRoom))
	if f.IsForAdmin {
		text += "; the largest owners: " + largestOwners(f.Catalog.DefinitionBytesByOwner())
	}
	return []wire.Problem{{
		Code:  DefinitionsFilling,
		Level: wire.LevelWarning,
		Text:  text,
		Next:  "raise --memory-limit of all nodes; or drop wide tables, and then see: tarn table expire --help",
	}}
}

// largestOwners returns a text such as "ana (90.1 MiB), admin (2.0 KiB)".
func largestOwners(bytes map[string]int64) string {
	owners := slices.Sorted(maps.Keys(bytes))
	slices.SortStableFunc(owners, func(a, b string) int { return cmp.Compare(bytes[b], bytes[a]) })
	var texts []string
	for _, owner := range owners[:min(len(owners), namedOwners)] {
		texts = append(texts, fmt.Sprintf("%s (%s)", cmp.Or(owner, rights.Admin), bytesize.Format(bytes[owner])))
	}
	return strings.Join(texts, ", ")
}
