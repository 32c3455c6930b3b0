package catalog

import (
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/internal/naming"
)

// The catalog cannot tell whether the query of a view accepts new column types. It lists the views whose types have
// changed (RetypedViews), a job binds their queries, and NoteViewTypes records the result.

// typesOf returns a digest of the column types that a view gets from a source. It is never 0.
func (b *sourceBinder) typesOf(source wire.ViewSource) uint64 {
	digest := xxh3.New()
	switch r := b.now.byID(idOfSource(source)); {
	case r.view != nil:
		return b.outputTypes(r.view)
	case r.exists() && !source.IsPinned:
		for _, c := range source.Columns {
			if c.IsRead {
				fmt.Fprintln(digest, b.columnsOf(r).byIdentity[c.Field].Type)
			}
		}
	}
	return max(digest.Sum64(), 1)
}

// outputTypes is typesOf for a view, whose types follow from its query and its sources.
func (b *sourceBinder) outputTypes(v *wire.View) uint64 {
	if b.types[v.ID] == 0 {
		b.types[v.ID] = 1 // ends a cycle
		b.types[v.ID] = max(xxh3.HashString(fmt.Sprint(v.Query, b.typesOfAll(v.Sources))), 1)
	}
	return b.types[v.ID]
}

func (b *sourceBinder) typesOfAll(sources wire.ViewSources) (digests []uint64) {
	for _, source := range sources {
		digests = append(digests, b.typesOf(source))
	}
	return digests
}

// stopped returns the reason why a view with these sources cannot be computed, or "". Unlike wire.ViewSources.Stopped,
// it covers column types and the views below.
func (b *sourceBinder) stopped(sources wire.ViewSources) string {
	if reason := sources.Stopped(); reason != "" {
		return reason
	}
	for _, source := range sources {
		if !source.IsPinned && b.isStopped(source.Current) {
			return fmt.Sprintf("view %q is stopped", source.Current)
		}
	}
	return sources.Rejection()
}

func (b *sourceBinder) isStopped(name string) bool {
	if _, isKnown := b.stops[name]; !isKnown {
		b.stops[name] = false // ends a cycle
		b.stops[name] = b.stopped(b.now.viewSources(name)) != ""
	}
	return b.stops[name]
}

// viewSources returns the sources of a view or materialized view, and nil for other names.
func (s *State) viewSources(name string) wire.ViewSources {
	if v, isView := s.Namespace.View(name); isView {
		return v.Sources
	}
	if t, isTable := s.findTable(name); isTable && t.traits().IsRefreshed {
		return t.options.View.Sources
	}
	return nil
}

// StopReasons returns a function that says why an object, if it is a view or materialized view, cannot be computed. The
// function visits each view once, and is not safe for concurrent use.
func StopReasons(s *State) func(Object) string {
	b := newSourceBinder(s, s)
	return func(o Object) string { return b.stopped(o.sources) }
}

// RetypedView is a view or materialized view whose sources have other column types than at its creation.
type RetypedView struct {
	Name       string   `json:"name"`
	Types      []uint64 `json:"types"`                 // a digest for each source
	IsRejected bool     `json:"is_rejected,omitempty"` // the query does not accept them
}

// RetypedViews lists the views whose queries may have become invalid, or valid again. It takes linear time.
func RetypedViews(s *State) (found []RetypedView) {
	b := newSourceBinder(s, s)
	isOriginal := func(source wire.ViewSource, types uint64) bool {
		return source.Types == types && source.RejectedTypes == 0
	}
	names := s.Namespace.ViewNames()
	for _, t := range s.TableStore.snapshotsOf(s.TableStore.materialized) {
		names = append(names, t.Name)
	}
	for _, v := range boundViews(s, names) {
		if v.Sources.Stopped() != "" || naming.IsTemporary(v.Name) {
			continue
		}
		if types := b.typesOfAll(v.Sources); !slices.EqualFunc(v.Sources, types, isOriginal) {
			found = append(found, RetypedView{Name: v.Name, Types: types, IsRejected: v.Sources.Rejection() != ""})
		}
	}
	return found
}

func init() { register(&NoteViewTypes{}) }

// NoteViewTypes records whether the query of a view accepts the column types of its sources. It fails with
// fault.Conflict if the view or these types have changed meanwhile.
type NoteViewTypes struct{ RetypedView }

func (*NoteViewTypes) kind() changeKind { return changeKind{"note_view_types", routine} }

func (*NoteViewTypes) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteViewTypes) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	sources := slices.Clone(s.viewSources(c.Name))
	isOriginal := func(source wire.ViewSource, types uint64) bool { return source.Types == types }
	isRedefined := c.IsRejected && slices.EqualFunc(sources, c.Types, isOriginal)
	isCurrent := len(sources) > 0 && slices.Equal(newSourceBinder(s, s).typesOfAll(sources), c.Types)
	if isRedefined || !isCurrent {
		return Result{}, fault.Errorf(fault.Conflict, "view %q or one of its sources was changed concurrently", c.Name)
	}
	for i := range sources {
		sources[i].RejectedTypes = 0
		if c.IsRejected {
			sources[i].RejectedTypes = c.Types[i]
		}
	}
	s.setViewSources(c.Name, sources)
	return Result{}, nil
}
