package backup

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/internal/schema"
)

// bindViews translates the ids in the planned views to this cluster, so that a view finds a source that was renamed or
// altered after the backup. The planned tables must have their ids.
func (p *plan) bindViews(cluster string) {
	isOwn := p.backup.Cluster == cluster
	local := p.localTables(isOwn)
	for _, t := range p.tables {
		if t.Options.View == nil {
			continue
		}
		copied := &t.copied
		for _, id := range t.Inputs {
			if local[id] != 0 {
				copied.Inputs = append(copied.Inputs, local[id])
			}
		}
		slices.Sort(copied.Inputs)
		if p.command.Follow == nil {
			v := *p.backup.TableByID(t.ID).Options.View
			v.Sources = p.localSources(v.Sources, local, isOwn)
			copied.Options.View = &v
		}
	}

	if p.command.Follow != nil { // a second site has all names as in the backup, and binds by them when it is promoted
		return
	}
	for i, stored := range p.command.Views {
		v := *stored
		v.Sources = p.localSources(v.Sources, local, isOwn)
		p.command.Views[i] = &v
	}
}

// localTables maps the ids of the backup's tables to their counterparts. In order of preference, that is the planned
// copy, the table itself, a copy that was restored under the table's name, and the dropped table itself.
func (p *plan) localTables(isOwn bool) map[catalog.TableID]catalog.TableID {
	if at := p.command.Follow; at != nil {
		return at.Tables
	}
	stored := map[catalog.TableID]Table{}
	for _, t := range p.backup.Tables {
		stored[t.ID] = t
	}

	live := map[catalog.TableID]catalog.TableID{}
	restored := map[catalog.TableID]catalog.TableID{}
	dropped := map[catalog.TableID]catalog.TableID{}
	for _, t := range catalog.Relatives(p.view) {
		isSameTable := isOwn && hasSchemaOf(t, stored[t.ID])
		if isSameTable && t.IsDropped {
			dropped[t.ID] = t.ID
		} else if isSameTable {
			live[t.ID] = t.ID
		}
		for _, o := range t.Originals {
			from := stored[o.Table]
			if o.Cluster == p.backup.Cluster && !t.IsDropped && t.HasHadName(from.Name) && hasSchemaOf(t, from) {
				restored[o.Table] = max(restored[o.Table], t.ID)
			}
		}
	}

	local := map[catalog.TableID]catalog.TableID{}
	for id := range stored {
		local[id] = cmp.Or(live[id], restored[id], dropped[id])
	}
	for _, t := range p.tables {
		local[t.ID] = t.localID()
	}
	return local
}

// hasSchemaOf reports whether a table has ever had the columns of a backup's table. Its id is not enough, because a
// recovered cluster may have reused it.
func hasSchemaOf(t purges.Relative, stored Table) bool {
	if len(stored.Schemas) == 0 {
		return false
	}
	last := stored.Schemas[len(stored.Schemas)-1]
	return slices.ContainsFunc(t.Schemas, func(s wire.SchemaInfo) bool {
		return s.ID == last.ID && slices.EqualFunc(s.Fields, last.Fields, isSameColumn)
	})
}

func isSameColumn(a, b schema.Field) bool { return a.ID == b.ID && a.Name == b.Name }

// localSources returns sources with the ids of this cluster. The catalog binds those without a counterpart by name.
func (p *plan) localSources(
	stored wire.ViewSources, local map[catalog.TableID]catalog.TableID, isOwn bool,
) wire.ViewSources {
	sources := stored.WithoutIDs()
	for i, source := range stored {
		sources[i].Table = int64(local[catalog.TableID(source.Table)])
		if isOwn && source.Table != 0 && sources[i].Table == 0 {
			sources[i].IsMissing = true // anyone may have taken its name, so the catalog must check the owner
		}
		if isOwn && source.View != "" && p.keepsView(source.View) {
			sources[i].View = source.View
		}
	}
	return sources
}

// keepsView reports whether the cluster still has a view of its own backup, and gets no copy of it.
func (p *plan) keepsView(id string) bool {
	hasID := func(v *wire.View) bool { return v.ID == id }
	return !slices.ContainsFunc(p.command.Views, hasID) && slices.ContainsFunc(p.view.Namespace.Views(), hasID)
}
